/** What the guard would kill of an instance, with a real agent and real cgroups. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { declare } from '../../../../schemas/resources/index.ts';
import { Addresses, silent } from '../../../system/index.ts';
import { keeperProgram, noCgroups, testCgroups } from '../../../system/testing/system.ts';
import { Instances } from './instances.ts';
import { instanceMachine } from './machine.ts';
import { PromotableResource } from './promotable.ts';
import { PromoteResource } from './promote.ts';

/** Its server is `sleep`. The promote notes in which cgroup the server is at that moment. */
const AGENT = `#!/bin/sh
cd "$HA_RSCTMP"
case "$1" in
  meta-data) exit 3;;
  start) sleep 120 >/dev/null 2>&1 & echo $! > pid;;
  promote) cat "/proc/$(cat pid)/cgroup" > promoted;;
  demote) rm promoted;;
  monitor) [ -e pid ] || exit 7; [ ! -e promoted ] || exit 8;;
esac`;

const skip = noCgroups();
const cgroups = skip === undefined ? testCgroups() : undefined;

test('the server belongs to the lease from before its promote until after its demote', { skip }, async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'holdfast-promote-'));
  mkdirSync(join(root, 'resource.d/test'), { recursive: true });
  writeFileSync(join(root, 'resource.d/test/server'), AGENT, { mode: 0o755 });
  const instances = new Instances({
    node: 'alice',
    machine: instanceMachine(root, root),
    log: silent,
    onChange: answer,
  });
  /** As the coordinator of a cluster with one node. */
  function answer(): void {
    const views = instances.reports().map(({ group, session, role }) => ({
      ...{ group, session, life: 'l', version: 1, stored: 0, refused: 0, attributes: [] },
      instances: [{ node: 'alice', role, since: 1, prepared: 0 }],
    }));
    setImmediate(() => instances.heard(views, 0));
  }
  const context = {
    ...{ cgroups, keeper: keeperProgram(), addresses: new Addresses(), log: silent },
    announcer: { announce: async () => undefined, probe: async () => ({ taken: false }) as const },
    promotion: { instances, nameOf: (name: string) => name, hasPromoter: () => true },
    isSource: () => false,
    lifetimeSeconds: () => 10,
  };
  const instance = await PromotableResource.create(
    declare({ type: 'ocf', agent: 'test:server', params: {}, promotable: true }),
    { ...context, group: 'servers', everywhere: true },
    { root, stateDirectory: root },
  );
  const promote = await PromoteResource.create(declare({ type: 'promote', group: 'servers' }), {
    ...context,
    group: 'primary',
  });
  ok(!('problem' in instance) && !('problem' in promote));
  const signal = AbortSignal.timeout(60_000);
  const { end } = instance.attend();
  t.after(async () => {
    await instances.of('servers')?.processes.kill();
    end?.();
    rmSync(root, { recursive: true });
  });
  const [holding] = await promote.holdings();
  ok(holding?.kind === 'cgroup');
  const isHeld = (file: string) => holding.path.endsWith(/^0::(.*)$/m.exec(readFileSync(file, 'utf8'))?.[1] ?? '?');

  deepEqual(await instance.start(signal), { ok: true });
  const server = `/proc/${readFileSync(join(root, 'pid'), 'utf8').trim()}/cgroup`;
  equal(isHeld(server), false);
  deepEqual(await promote.start(signal), { ok: true });
  deepEqual([isHeld(join(root, 'promoted')), isHeld(server)], [true, true]);
  deepEqual(await promote.stop(signal), { ok: true });
  equal(isHeld(server), false);
  deepEqual(await instance.probe({ recurring: true, signal }), { state: 'running' });
});
