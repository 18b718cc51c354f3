/** An admin host with Ansible and the coordinator, and two new machines that it reaches over SSH. */
import { doesNotMatch, equal, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Host, installNginx, type Lab, type LabOptions, repoRoot } from '../../index.ts';
import { offerPackages } from '../../product/packaged-node.ts';

export const NODES = ['alice', 'bob'];
const PACKAGES = ['ansible-core', 'ansible-lint', 'python3-apt', 'openssh-server', 'openssh-client', 'sudo'];
export const ANSIBLE_LAB: LabOptions = { hosts: ['admin', ...NODES], init: 'systemd', packages: PACKAGES };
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

export const sh = (host: Host, script: string) =>
  host.mustExec(['sh', '-ec', script], { cwd: '/root', deadlineMs: 180_000 });

export async function prepareAnsible(lab: Lab) {
  const admin = lab.host('admin');
  await offerPackages(admin, lab.dir, ['holdfast', 'holdfast-coordinator']);
  await sh(admin, 'apt-get install ./*.deb; mkdir .ssh; ssh-keygen -q -t ed25519 -N "" -f .ssh/id_ed25519');
  await sh(admin, `holdfast context set --url https://${admin.address('uplink')}:8443 --token-file ${TOKEN_FILE}`);
  await admin.writeFile('/root/.ssh/config', 'StrictHostKeyChecking accept-new\n');
  for (const host of NODES.map((name) => lab.host(name))) {
    await offerPackages(host, lab.dir, ['holdfast']);
    await installNginx(host);
    await sh(host, "useradd --create-home --password '*' deploy");
    await host.writeFile(
      '/etc/sudoers',
      'deploy ALL=(ALL) NOPASSWD: ALL\nDefaults secure_path=/usr/sbin:/usr/bin\n',
      0o440,
    );
    for (const home of ['/root', '/home/deploy'])
      await host.writeFile(`${home}/.ssh/authorized_keys`, await admin.readFile('/root/.ssh/id_ed25519.pub'));
    await host.writeFile('/etc/ssh/sshd_config', 'Subsystem sftp internal-sftp\n');
    await sh(host, 'id sshd || useradd --system sshd; ssh-keygen -A');
    await host.onBoot(async () => {
      // the laboratory's boot target wants no units
      await sh(host, 'mkdir -p /run/sshd; /usr/sbin/sshd; ! systemctl is-enabled holdfast || systemctl start holdfast');
    });
  }
  // as on a workstation, sudo fails on the admin host; Ansible would skip it from root to root
  await admin.writeFile(
    '/etc/ansible/host_vars/localhost.yml',
    'ansible_become_exe: /bin/false\nansible_become_user: nobody\n',
  );
  const variables =
    'holdfast_deb=/root/holdfast_quick.deb\nansible_user=deploy\nansible_become=true\nansible_python_interpreter=/usr/bin/python3';
  await admin.writeFile('/etc/ansible/hosts', `[shop]\n${NODES.join('\n')}\n[all:vars]\n${variables}\n`);
  for (const [name, text] of Object.entries({ 'site.yml': SITE, 'roll.yml': ROLL, 'shop.yaml': DOCUMENT }))
    await admin.writeFile(`/root/${name}`, text);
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

  return { admin, play, status };
}
