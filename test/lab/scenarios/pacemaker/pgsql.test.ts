/**
 * Synchronous PostgreSQL by heartbeat:pgsql changes over from Pacemaker and back, by the commands of the page, while a client writes.
 * Covers: docs/migrate.md importer node-agent/resources/ocf worker/decide/instances worker/decide/leases/role worker/decide/reconcile/handover worker/decide/reconcile/role-view node-agent/agent/leave.ts
 */
import { deepEqual, doesNotMatch, equal } from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Why } from '../../../../schemas/api/api.ts';
import { type Host, type Lab, Product, until, VIP } from '../../index.ts';
import { attributes, configure, pacemakerState, startPacemaker } from '../../services/pacemaker.ts';
import {
  copy,
  create,
  DATA,
  prepare,
  primariesOf,
  replaceData,
  rowsIn,
  stop,
  writerOf,
} from '../replicated/postgres.ts';
import { DEADLINE_MS, POSTGRES_BIN } from '../replicated/replicated.ts';
import { step } from '../steps.ts';
import { Changeover, CLUSTER, changeoverTest, installHoldfast } from './changeover.ts';

const TMP = '/srv/postgresql/tmp';
/** The name that the import gives to the promoting group. */
const GROUP = 'master-group';

const PARAMS = {
  pgctl: `${POSTGRES_BIN}/pg_ctl`,
  psql: `${POSTGRES_BIN}/psql`,
  pgdata: DATA,
  tmpdir: TMP,
  socketdir: '/srv/postgresql',
  rep_mode: 'sync',
  node_list: 'alice bob',
  master_ip: VIP,
  restart_on_promote: 'false',
};

const RESOURCES = [
  `<clone id="msPostgresql">
    ${attributes('ms', { promotable: 'true', 'promoted-max': '1', 'clone-max': '2', notify: 'true' }, 'meta_attributes')}
    <primitive id="pgsql" class="ocf" provider="heartbeat" type="pgsql">${attributes('pgsql', PARAMS)}<operations>
      <op id="pgsql-monitor" name="monitor" interval="3s" timeout="60s"/>
      <op id="pgsql-promoted" name="monitor" interval="2s" timeout="60s" role="Promoted"/>
      ${['start', 'stop', 'promote', 'demote', 'notify'].map((name) => `<op id="pgsql-${name}" name="${name}" interval="0" timeout="60s"/>`).join('')}
    </operations></primitive>
  </clone>`,
  `<group id="${GROUP}"><primitive id="vip-master" class="ocf" provider="heartbeat" type="IPaddr2">
    ${attributes('vip', { ip: VIP, cidr_netmask: '24' })}
    <operations><op id="vip-monitor" name="monitor" interval="10s" timeout="60s"/></operations>
  </primitive></group>`,
];

const CONSTRAINTS = [
  `<rsc_colocation id="with" rsc="${GROUP}" with-rsc="msPostgresql" with-rsc-role="Promoted" score="INFINITY"/>`,
  `<rsc_order id="up" first="msPostgresql" first-action="promote" then="${GROUP}" then-action="start" symmetrical="false"/>`,
  `<rsc_order id="down" first="msPostgresql" first-action="demote" then="${GROUP}" then-action="stop" symmetrical="false" kind="Optional"/>`,
];

/** Pacemaker 2.1.5 reads the agent's `crm_attribute -p -v -INFINITY` as options, so no instance would start. Holdfast does not call this program. */
const CRM_ATTRIBUTE = `#!/bin/sh
[ "$*" != "-p -v -INFINITY" ] || set -- --promotion --update=-INFINITY
exec /usr/lib/pacemaker/crm_attribute "$@"
`;

async function pacemakerHas(primary: Host, standby: Host): Promise<void> {
  const has = async () => {
    const state = await pacemakerState(primary);
    const status = (host: Host) =>
      new RegExp(
        `<node name="${host.name}">(?:\\s*<attribute [^>]*>)*?\\s*<attribute name="pgsql-status" value="([^"]*)"`,
      ).exec(state)?.[1];
    return status(primary) === 'PRI' && status(standby) === 'HS:sync';
  };
  await until(has, { deadlineMs: 120_000, everyMs: 1_000, what: `Pacemaker to have the primary on ${primary.name}` });
}

/** Pacemaker has the primary on bob, the second node, and a synchronous standby on alice. */
async function start(_: TestContext, lab: Lab): Promise<Changeover> {
  const [alice, bob] = [lab.host('alice'), lab.host('bob')];
  for (const host of [alice, bob]) {
    await prepare(host);
    await installHoldfast(host, lab);
    await host.mustExec(['mv', '/usr/sbin/crm_attribute', '/usr/lib/pacemaker']);
    await host.writeFile('/usr/sbin/crm_attribute', CRM_ATTRIBUTE, 0o755);
  }
  await create(bob, "unix_socket_directories = '/srv/postgresql'\n");
  await copy(alice, bob);
  await stop(bob);
  await startPacemaker(CLUSTER, [alice, bob]);
  await alice.mustExec(['crm_attribute', '--name', 'maintenance-mode', '--update', 'true']);
  await alice.mustExec(['crm_attribute', '--node', 'bob', '--name', 'pgsql-data-status', '--update', 'LATEST']);
  for (const xml of RESOURCES) await configure(alice, 'resources', xml);
  for (const xml of CONSTRAINTS) await configure(alice, 'constraints', xml);
  await alice.mustExec(['crm_attribute', '--name', 'maintenance-mode', '--delete']);
  const changeover = new Changeover(lab, await Product.create(lab, { cluster: CLUSTER }));
  await changeover.product.startCoordinator();
  await changeover.createCluster();
  await pacemakerHas(bob, alice);
  return changeover;
}

changeoverTest('heartbeat:pgsql changes over from Pacemaker and back', ['postgresql'], start, async (cluster, t) => {
  const { lab, alice, bob, product } = cluster;
  const writer = await writerOf(cluster);
  const primaries = await primariesOf({ lab, names: ['alice', 'bob'] });
  const command = (...words: string[]) => product.mustCli(words, { deadlineMs: DEADLINE_MS });
  const servers = () =>
    Promise.all([alice, bob].map((host) => host.mustExec(['head', '-1', `${DATA}/postmaster.pid`])));

  async function primaryOn(node: string, able: number): Promise<void> {
    const there = async () => {
      const group = (await cluster.status()).groups[GROUP];
      const { candidates } = JSON.parse(await command('why', GROUP, '--json')) as Why;
      const isSettled = group?.state === 'running' && group.outage?.settling !== true;
      return isSettled && group.owner === node && candidates.filter(({ eligible }) => eligible).length === able;
    };
    await until(there, { deadlineMs: DEADLINE_MS, everyMs: 1_000, what: `the primary on ${node}, ${able} nodes able` });
  }

  async function unnoticed(t: TestContext, work: () => Promise<void>): Promise<void> {
    await writer.writes();
    const before = [await servers(), writer.unanswered];
    await writer.through(t, work);
    deepEqual([await servers(), writer.unanswered], before, 'the same servers have written every row');
  }

  await step(t, 'Holdfast adopts the primary on bob and its standby, and Pacemaker goes', async (t) => {
    await unnoticed(t, async () => {
      await cluster.follow('Import the CIB');
      await cluster.follow(
        'Put Pacemaker into maintenance',
        'Join the nodes',
        'Adopt the resources',
        'Retire Pacemaker',
      );
      await primaryOn('bob', 2);
    });
    equal((await cluster.status()).groups[GROUP]?.epoch, 1);
    doesNotMatch(await command('status'), /may run twice/);
  });

  await step(t, 'a move and a power cut lose no row', async (t) => {
    await writer.through(t, () => command('move', GROUP, '--to', 'alice'));
    await primaryOn('alice', 2);
    await writer.through(t, async () => {
      await alice.powerCut();
      await primaryOn('bob', 1);
    });
    await writer.assertNoneLost(rowsIn(cluster));
    await alice.boot();
    await replaceData(alice, bob);
    await alice.mustExec(['rm', `${TMP}/PGSQL.lock`]);
    await until(async () => Object.values((await cluster.status()).nodes).every(({ state }) => state !== 'lost'), {
      deadlineMs: DEADLINE_MS,
      everyMs: 500,
      what: 'alice to be back',
    });
    await product.cli(['group', 'cleanup', 'mspostgresql']);
    await primaryOn('bob', 2);
  });

  await step(t, 'the host of the primary is shut down, and comes back as the standby by itself', async (t) => {
    await writer.through(t, async () => {
      await bob.exec(['systemctl', 'poweroff', '--no-block']);
      await primaryOn('alice', 1);
    });
    await until(() => bob.state.is === 'off', { deadlineMs: DEADLINE_MS, what: 'bob to power off' });
    await bob.boot();
    await primaryOn('alice', 2);
  });

  await step(t, 'Pacemaker finds the primary on alice, where it has moved meanwhile', async (t) => {
    await unnoticed(t, async () => {
      await cluster.follow('Leave the cluster', 'Delete the cluster', 'Start Pacemaker');
      await pacemakerHas(alice, bob);
    });
    doesNotMatch(await pacemakerState(alice), /<failure |managed="false"/);
  });

  await writer.assertNoneLost(rowsIn(cluster));
  deepEqual(primaries, ['bob', 'alice', 'bob', 'alice']);
});
