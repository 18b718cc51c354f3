/** The handover of a running resource between two groups of a node, and the requests to the guard during it. */
import { deepEqual, equal } from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { it, type TestContext } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { OPERATION_TIMES } from '../../schemas/limits.ts';
import { FakeGuard } from '../agent/testing/loop.ts';
import { GuardClient } from '../guard/index.ts';
import type { Outcome, Probe, Resource } from '../resources/index.ts';
import { silent, systemClock } from '../system/index.ts';
import { until } from '../system/testing/system.ts';
import { Group } from './group.ts';
import { Regroup } from './regroup.ts';
import { declared } from './testing/track.ts';

const KEYS = ['address 192.0.2.10'];

interface Machine {
  up: boolean;
  readonly log: string[];
}

/** One address of the machine, whichever group probes it. */
class Address implements Resource {
  readonly id = 'ip';
  readonly type = 'vip';
  readonly times = OPERATION_TIMES.vip;
  readonly #machine: Machine;
  readonly #group: string;

  constructor(group: string, machine: Machine) {
    this.#group = group;
    this.#machine = machine;
  }

  holdings = async () => [{ kind: 'vip', interface: 'lan0', address: '192.0.2.10/24' } as const];
  probe = async (): Promise<Probe> => ({ state: this.#machine.up ? 'running' : 'stopped' });
  start = () => this.#does('start', true);
  stop = () => this.#does('stop', false);
  forceStop = () => this.#does('force', false);
  watch = () => () => undefined;
  inherit = () => void this.#machine.log.push(`${this.#group} inherits`);

  async #does(what: string, up: boolean): Promise<Outcome> {
    this.#machine.log.push(`${this.#group} ${what}`);
    // long enough for the other group to probe
    if (!up) await setTimeout(50);
    this.#machine.up = up;
    return { ok: true };
  }
}

/** `db` runs the address, and the configuration has moved it to `web`. */
async function moved(t: TestContext, passes: boolean, elsewhere: readonly string[] = [], type = 'vip') {
  const dir = mkdtempSync(join(tmpdir(), 'hf-regroup-'));
  const fake = await FakeGuard.listen(dir);
  const guard = await GuardClient.connect(dir);
  const machine: Machine = { up: false, log: [] };
  fake.onLine = (line) => machine.log.push(line.split(' ').slice(0, 3).join(' '));
  const groups: Group[] = [];
  const regroup = new Regroup({
    guard,
    canHandOver: passes,
    log: silent,
    clock: systemClock,
    groups: () => groups,
    config: () => undefined,
    labelOf: (group) => group,
    isOwnedElsewhere: (name) => elsewhere.includes(name),
  });
  const nothing = () => undefined;
  const planned = (name: string) => ({
    declared: declared('ip'),
    declaration: { type },
    resource: new Address(name, machine),
    exclusiveKeys: KEYS,
  });
  const add = (name: string, plan = [planned(name)]) => {
    const group = new Group(
      {
        name,
        guard,
        log: silent,
        onEvent: nothing,
        onDown: nothing,
        onStuck: nothing,
        onChange: nothing,
        clock: systemClock,
        ...regroup.optionsFor(name),
      },
      plan,
    );
    groups.push(group);
    group.begin();
    return group;
  };
  t.after(() => {
    for (const group of groups) group.dispose();
    guard.close();
    fake.end();
    rmSync(dir, { recursive: true });
  });
  const db = add('db');
  db.up(1, false);
  await until('db runs', () => db.report().state === 'running');
  const web = add('web');
  await until('web is down', () => web.isDown);
  const { leaving } = regroup.moves(
    new Map([
      ['db', { planned: [], refusals: [] }],
      ['web', { planned: [planned('web')], refusals: [] }],
    ]),
  );
  db.declare([], 2, { leaving: leaving.get('db') });
  machine.log.length = 0;
  return { db, web, machine, fake, planned };
}

it('the guard holds a resource for its new group before the old one forgets it', async (t) => {
  const { db, web, machine } = await moved(t, true);
  equal(db.report().resources.length, 1, 'it waits for the lease of its new group');
  web.up(1, false);
  await until('web runs', () => web.report().state === 'running');
  deepEqual(machine.log, ['hold web vip', 'web inherits', 'hold web vip']);
  deepEqual([db.report().resources, db.pending], [[], false]);
});

it('a resource stays with its old group if the new one no longer declares it while the guard is asked', async (t) => {
  const { db, web, machine, fake, planned } = await moved(t, true);
  web.declare([], 2);
  web.up(1, false);
  const { onLine } = fake;
  fake.onLine = (line) => {
    onLine(line);
    if (line.startsWith('hold web')) web.declare([], 3);
  };
  web.declare([planned('web')], 2, { inherited: new Set(db.keys) });
  await until('the guard holds it for db again', () => machine.log.includes('hold db vip'));
  deepEqual([db.has(KEYS), web.has(KEYS)], [true, false]);
});

it('the new group stops a resource that is removed just after the handover', async (t) => {
  const { db, web, machine, planned } = await moved(t, true);
  web.declare([], 2);
  web.up(1, false);
  const arriving = planned('web');
  const { holdings } = arriving.resource;
  arriving.resource.holdings = () => {
    web.declare([], 3);
    return holdings();
  };
  web.declare([arriving], 2, { inherited: new Set(db.keys) });
  await until('it is stopped', () => !machine.up);
  deepEqual(
    machine.log.filter((line) => /inherits|start|stop|force/.test(line)),
    ['web inherits', 'web stop'],
  );
});

it('a resource that its old group has begun to stop is started by the new one, and not before it is down', async (t) => {
  const { web, machine } = await moved(t, false);
  web.up(1, false);
  await until('web runs', () => web.report().state === 'running');
  deepEqual(
    machine.log.filter((line) => /start|stop|force/.test(line)),
    ['db stop', 'web start'],
  );
});

it('a resource is stopped at once if another node owns its new group', async (t) => {
  const { db, machine } = await moved(t, true, ['web']);
  await until('db has released the address', () => db.report().resources.length === 0);
  equal(machine.log[0], 'db stop');
});

it('a promotion is ended by its old group and begun by the new one', async (t) => {
  const { web, machine } = await moved(t, true, [], 'promote');
  web.up(1, false);
  await until('web runs', () => web.report().state === 'running');
  deepEqual(
    machine.log.filter((line) => /inherits|start|stop|force/.test(line)),
    ['db stop', 'web start'],
  );
});
