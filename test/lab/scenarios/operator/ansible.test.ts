/**
 * The playbooks of docs/automate.md, played over SSH by Debian's ansible-core, with the role from the package.
 * Covers: packaging/ansible docs/automate.md
 */
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { Lab, labUnavailable } from '../../index.ts';
import { ANSIBLE_LAB, NODES, prepareAnsible, sh } from './ansible.ts';

test('the Ansible role', { skip: labUnavailable() ?? false, timeout: 900_000 }, async (t) => {
  await using lab = await Lab.create(ANSIBLE_LAB);
  const { admin, play, status } = await prepareAnsible(lab);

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
    equal(JSON.parse(await sh(admin, 'holdfast leave --if-joined --json')).changed, false);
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
    deepEqual((await play(0, 'site.yml', '--limit=bob', '--check', '-e', empty)).changed, [1]);
    equal((await status()).revision, 1);
  });

  await t.test('does not write the policy on a node of another cluster', async () => {
    const other = JSON.stringify({ holdfast_cluster: 'blog', holdfast_policy: { allow: {} } });
    deepEqual((await play(2, 'site.yml', '--limit=bob', '-e', other)).changed, [0]);
  });

  await t.test('sends a mapping as JSON, to the coordinator of holdfast_context', async () => {
    await sh(admin, 'holdfast context set staging --url http://127.0.0.1:8443; holdfast context use staging');
    const document = { cluster: 'shop', nodes: NODES, groups: {} };
    const variables = { holdfast_context: 'default', holdfast_document: document, holdfast_apply_interrupt: true };
    await play(0, 'site.yml', '--limit=bob', '-e', JSON.stringify(variables));
    deepEqual(JSON.parse(await sh(admin, 'holdfast config get --context default')), document);
  });

  await t.test('reads holdfast_admin_become from the group of the nodes', async () => {
    await admin.writeFile('/etc/ansible/group_vars/shop.yml', 'holdfast_admin_become: true\n');
    match((await play(2, 'site.yml', '--limit=bob')).log, /<localhost> EXEC .*\/bin\/false /);
  });
});
