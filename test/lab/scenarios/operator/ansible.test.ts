/**
 * The playbooks of docs/automate.md, played over SSH by Debian's ansible-core, with the role from the package.
 * Covers: packaging/ansible docs/automate.md
 */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Host, installNginx, Lab, labUnavailable, repoRoot } from '../../index.ts';
import { offerPackages } from '../../product/packaged-node.ts';

const NODES = ['alice', 'bob'];
const PACKAGES = ['ansible-core', 'ansible-lint', 'python3-apt', 'openssh-server', 'openssh-client'];
const TOKEN_FILE = '/var/lib/holdfast-coordinator/admin.token';
const DOCUMENT = `cluster: shop # password-in-document
nodes: [alice, bob]
groups:
  web:
    resources:
      - vip: 192.0.2.10/24
      - service: nginx
`;
const manual = readFileSync(join(repoRoot, 'docs/automate.md'), 'utf8');
const [SITE = '', ROLL = ''] = [...manual.matchAll(/^```yaml\n([^`]*)/gm)].map(([, text]) => `---\n${text}`);

const sh = (host: Host, script: string) => host.mustExec(['sh', '-ec', script], { cwd: '/root', deadlineMs: 180_000 });

async function prepare(lab: Lab): Promise<void> {
  const admin = lab.host('admin');
  await offerPackages(admin, lab.dir, ['holdfast', 'holdfast-coordinator']);
  await sh(admin, 'apt-get install ./*.deb; mkdir .ssh; ssh-keygen -q -t ed25519 -N "" -f .ssh/id_ed25519');
  await sh(admin, `holdfast context set --url https://${admin.address('uplink')}:8443 --token-file ${TOKEN_FILE}`);
  await admin.writeFile('/root/.ssh/config', 'StrictHostKeyChecking accept-new\n');
  for (const host of NODES.map((name) => lab.host(name))) {
    await offerPackages(host, lab.dir, ['holdfast']);
    await installNginx(host);
    await host.writeFile('/root/.ssh/authorized_keys', await admin.readFile('/root/.ssh/id_ed25519.pub'));
    await host.writeFile('/etc/ssh/sshd_config', 'Subsystem sftp internal-sftp\n');
    await sh(host, 'id sshd || useradd --system sshd; ssh-keygen -A');
    await host.onBoot(async () => {
      // the laboratory's boot target wants no units
      await sh(host, 'mkdir -p /run/sshd; /usr/sbin/sshd; ! systemctl is-enabled holdfast || systemctl start holdfast');
    });
  }
  const variables =
    'holdfast_deb=/root/holdfast_quick.deb\nansible_user=root\nansible_python_interpreter=/usr/bin/python3';
  await admin.writeFile('/etc/ansible/hosts', `[shop]\n${NODES.join('\n')}\n[shop:vars]\n${variables}\n`);
  for (const [name, text] of Object.entries({ 'site.yml': SITE, 'roll.yml': ROLL, 'shop.yaml': DOCUMENT }))
    await admin.writeFile(`/root/${name}`, text);
}

test('the Ansible role', { skip: labUnavailable() ?? false, timeout: 900_000 }, async (t) => {
  await using lab = await Lab.create({ hosts: ['admin', ...NODES], init: 'systemd', packages: PACKAGES });
  await prepare(lab);
  const admin = lab.host('admin');
  const token = (await admin.readFile(TOKEN_FILE)).trim();
  const status = async () => JSON.parse(await sh(admin, 'holdfast status --cluster shop --json'));

  /** At -vvv, Ansible logs all module arguments and the command lines that it runs. */
  async function play(exit: number, ...args: readonly string[]) {
    const done = await admin.exec(['ansible-playbook', '-vvv', ...args], { cwd: '/root', deadlineMs: 300_000 });
    const log = `${done.stdout}${done.stderr}`;
    equal(done.code, exit, log.replaceAll(/^<.*\n/gm, '').slice(-5_000));
    doesNotMatch(log, /hfj1_\w|password-in-document/);
    ok(!log.includes(token));
    return { log, changed: [...log.matchAll(/ : ok=\d+ +changed=(\d+)/g)].map(([, count]) => Number(count)) };
  }

  await t.test('passes ansible-lint', async () => {
    await sh(
      admin,
      'mkdir lint; cp -r /usr/share/ansible/roles site.yml roll.yml lint; cd lint; ansible-lint --offline --strict --profile production 2>&1',
    );
  });

  await t.test('--check on new machines reports changes and makes none', async () => {
    deepEqual((await play(0, 'site.yml', '--check')).changed, [4, 3]);
    deepEqual(JSON.parse(await sh(admin, 'holdfast cluster list --json')).clusters, []);
    await sh(lab.host('alice'), 'test ! -e /usr/bin/holdfast; test ! -e /var/lib/holdfast/policy.yaml');
  });

  await t.test('reports why a join fails', async () => {
    const { log } = await play(2, 'site.yml', '--limit=bob', '-e', '{"holdfast_join_options": ["--reset=maybe"]}');
    match(log, /must be none, watchdog or sysrq/);
  });

  await t.test('sets up the cluster, and a second run changes nothing', async () => {
    await play(0, 'site.yml');
    equal((await status()).groups.web.state, 'running');
    deepEqual((await play(0, 'site.yml')).changed, [0, 0]);
    deepEqual((await play(0, 'site.yml', '--check')).changed, [0, 0]);
  });

  await t.test('refuses an invalid policy, and a document that interrupts a group', async () => {
    await play(2, 'site.yml', '--limit=bob', '-e', '{"holdfast_policy": {"allow": {"servise": []}}}');
    doesNotMatch(await lab.host('bob').readFile('/var/lib/holdfast/policy.yaml'), /servise/);
    const empty = JSON.stringify({ holdfast_document: { cluster: 'shop', nodes: NODES, groups: {} } });
    match((await play(2, 'site.yml', '--limit=bob', '-e', empty)).log, /set holdfast_apply_interrupt/);
    equal((await status()).revision, 1);
  });
});
