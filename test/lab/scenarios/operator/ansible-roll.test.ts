/**
 * The Ansible role patches and reboots a cluster, by the playbook of docs/automate.md.
 * Covers: packaging/ansible docs/automate.md cli/commands/node-slot
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { Lab, labUnavailable, until } from '../../index.ts';
import { ANSIBLE_LAB, NODES, prepareAnsible, sh } from './ansible.ts';

const PATCH = `- ansible.builtin.shell: test ! -e /root/broken && ! systemctl is-active nginx
  notify: patched
`;
/** Records the patched node, and the node that serves meanwhile. */
const HANDLER = `  handlers:
    - name: patched
      ansible.builtin.shell: echo {{ inventory_hostname }} $(curl -s -m 5 http://192.0.2.10/) >> /root/patched
      delegate_to: localhost
      vars: { ansible_become: false }
`;

test('the Ansible role rolls a cluster', { skip: labUnavailable() ?? false, timeout: 600_000 }, async (t) => {
  await using lab = await Lab.create(ANSIBLE_LAB);
  const { admin, play, status } = await prepareAnsible(lab);
  await admin.writeFile('/root/patch.yml', PATCH);
  await admin.writeFile('/root/roll.yml', `${await admin.readFile('/root/roll.yml')}${HANDLER}`);
  await sh(admin, 'holdfast cluster create shop; touch patched');
  for (const node of NODES) {
    const host = lab.host(node);
    await sh(host, 'apt-get install ./*.deb; rm -f /usr/sbin/shutdown');
    await host.writeFile('/var/www/html/index.html', node);
    // only the test can switch a host on again
    await host.writeFile(
      '/usr/sbin/shutdown',
      '#!/bin/sh\n(trap "" HUP; sleep 2; touch /run/reboot) >/dev/null 2>&1 &\nsleep 1\n',
      0o755,
    );
    await sh(admin, `holdfast node token create --node ${node} | ssh ${node} holdfast join - --allow service=nginx`);
  }
  await sh(admin, 'holdfast apply shop.yaml --wait 60s');
  const { owner, epoch } = (await status()).groups.web;
  const standby = owner === 'alice' ? 'bob' : 'alice';

  await t.test('neither --check nor a host with the name of another node drains anything', async () => {
    match((await play(2, 'roll.yml', '--limit=bob', '-e', 'holdfast_node=alice')).log, /This machine is node bob/);
    await play(0, 'roll.yml', '--check');
    equal((await sh(admin, 'holdfast events')).includes('slot.'), false);
  });

  await t.test('a failure on the standby stops the play before the owner', async () => {
    await sh(lab.host(standby), 'touch broken');
    await play(2, 'roll.yml');
    const { groups, slot } = await status();
    deepEqual([slot.node, slot.task, groups.web.state, groups.web.epoch], [standby, 'ansible', 'running', epoch]);
    await sh(lab.host(standby), 'rm broken');
  });

  await t.test('the next run resumes, and reboots each node while the other serves', async ({ signal }) => {
    async function rebootOnRequest(node: string): Promise<void> {
      const request = await lab.host(node).path('/run/reboot');
      await until(() => signal.aborted || existsSync(request), { deadlineMs: 240_000, what: `the reboot of ${node}` });
      if (!signal.aborted) await lab.host(node).reboot();
    }
    const onlyOwner = JSON.stringify({ holdfast_roll_needed: `{{ inventory_hostname == '${owner}' }}` });
    await Promise.all([play(0, 'roll.yml', '-e', onlyOwner), ...NODES.map(rebootOnRequest)]);
    equal(await admin.readFile('/root/patched'), `${standby} ${owner}\n${owner} ${standby}\n`);
    const { nodes, slot } = await status();
    deepEqual([slot, nodes.alice.state, nodes.bob.state], [undefined, 'ready', 'ready']);
  });

  await t.test('the play stops if an operator cancels the slot', async () => {
    const cancel = 'holdfast node ready {{ holdfast_node }}';
    const task = { 'ansible.builtin.command': cancel, delegate_to: 'localhost', vars: { ansible_become: false } };
    await admin.writeFile('/root/patch.yml', JSON.stringify([task]));
    match((await play(2, 'roll.yml', '-e', 'holdfast_roll_reboot=false')).log, /lost the maintenance slot/);
  });

  await t.test('nothing changes if no node needs it', async () => {
    deepEqual((await play(0, 'roll.yml', '-e', 'holdfast_roll_needed=false')).changed, [0, 0]);
  });
});
