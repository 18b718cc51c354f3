/** An OCF resource without processes of its own: how its stop is awaited and verified. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test as testOf } from 'node:test';
import { declare } from '../../../schemas/resources/index.ts';
import { Addresses, silent } from '../../system/index.ts';
import { keeperProgram, noCgroups, testCgroups, until } from '../../system/testing/system.ts';
import { OcfResource } from './ocf.ts';

const root = mkdtempSync(join(tmpdir(), 'holdfast-ocf-outside-'));
after(() => rmSync(root, { recursive: true, force: true }));
const agents = join(root, 'resource.d', 'test');
const state = join(root, 'state');
for (const directory of [agents, state]) mkdirSync(directory, { recursive: true });

const skip = noCgroups();
const cgroups = skip === undefined ? testCgroups() : undefined;
const test = (name: string, body: () => Promise<void>) => testOf(name, { skip }, body);
const signal = () => AbortSignal.timeout(60_000);
const probe = (resource: OcfResource) => resource.probe({ recurring: false, signal: signal() });

async function outside(id: string): Promise<OcfResource> {
  const context = {
    group: 'outside',
    announcer: { announce: async () => undefined, probe: async () => ({ taken: false }) as const },
    addresses: new Addresses(),
    cgroups,
    keeper: keeperProgram(),
    isSource: () => false,
    lifetimeSeconds: () => 10,
    log: silent,
  };
  const options = { root, stateDirectory: state };
  const resource = await OcfResource.create(
    declare({ type: 'ocf', agent: 'test:outside', params: {}, id }),
    context,
    options,
  );
  if ('problem' in resource) throw new Error(resource.problem);
  return resource;
}

// The resource is a file. Each stop is logged, and blocks before or after its work while `.before` or `.after` exists.
writeFileSync(
  join(agents, 'outside'),
  `#!/bin/sh
it="$HA_RSCTMP/$OCF_RESOURCE_INSTANCE.it"
case "$1" in
  meta-data) exit 3;;
  start) [ ! -e "$it.missing" ] || exit 5; touch "$it";;
  stop)
    echo x >> "$it.stops"
    while [ -e "$it.before" ]; do sleep 0.02; done
    [ -e "$it.lies" ] || rm -f "$it"
    while [ -e "$it.after" ]; do sleep 0.02; done;;
  monitor)
    if [ -e "$it.forks" ]; then setsid sleep 60 >/dev/null 2>&1 & fi
    [ ! -e "$it.missing" ] || exit 5; [ -e "$it" ] || exit 7;;
esac`,
  { mode: 0o755 },
);
const it = (id: string) => join(state, `${id}.it`);

test('a stop action that does the work is never killed, and a second call waits for it', async () => {
  const resource = await outside('slow');
  await resource.start(signal());
  assert.equal(resource.outside, true);
  writeFileSync(`${it('slow')}.before`, '');
  const order: string[] = [];
  const release = async () => void order.push(existsSync(`${it('slow')}.stops`) ? 'stop' : 'release');
  const early = await resource.forceStop(AbortSignal.timeout(100), release);
  assert.match(early.ok ? '' : early.reason, /its stop is still running/);
  assert.ok(existsSync(it('slow')));
  const stopped = resource.forceStop(signal());
  rmSync(`${it('slow')}.before`);
  assert.deepEqual(await stopped, { ok: true });
  assert.equal(existsSync(it('slow')), false);
  assert.equal(readFileSync(`${it('slow')}.stops`, 'utf8'), 'x\n', 'one stop for both');
  assert.deepEqual(order, ['release'], 'the guard has forgotten it before');
});

test('a new agent process waits for a stop that its predecessor began', async () => {
  const before = await outside('again');
  await before.start(signal());
  writeFileSync(`${it('again')}.after`, '');
  const unfinished = before.forceStop(signal());
  await until('it is taken away', () => !existsSync(it('again')));
  const next = await outside('again');
  const found = await probe(next);
  assert.match(found.state === 'failed' ? found.reason : found.state, /its stop still runs/);
  rmSync(`${it('again')}.after`);
  assert.deepEqual(await next.forceStop(signal()), { ok: true });
  assert.deepEqual(await unfinished, { ok: true });
  assert.deepEqual(await probe(next), { state: 'stopped' });
});

test('a new agent process detects a stop that has had no effect yet', async () => {
  const before = await outside('early');
  await before.start(signal());
  writeFileSync(`${it('early')}.before`, '');
  const unfinished = before.stop(signal());
  await until('the stop to begin', () => existsSync(`${it('early')}.stops`));
  const next = await outside('early');
  const first = await next.probe({ recurring: false, signal: signal() });
  rmSync(`${it('early')}.before`);
  assert.deepEqual(await unfinished, { ok: true });
  assert.deepEqual(first, { state: 'running', isStopping: true });
  await next.start(signal());
  assert.deepEqual(await probe(next), { state: 'running' });
});

test('an orphan of the monitor after a stop is not mistaken for that stop', async () => {
  const resource = await outside('forks');
  await resource.start(signal());
  writeFileSync(`${it('forks')}.forks`, '');
  assert.deepEqual(await resource.stop(signal()), { ok: true });
  rmSync(`${it('forks')}.forks`);
  await resource.start(signal());
  assert.deepEqual(await probe(resource), { state: 'running' });
});

test('a resource without processes counts as stopped only if its monitor confirms it', async () => {
  const resource = await outside('lies');
  await resource.start(signal());
  writeFileSync(`${it('lies')}.lies`, '');
  const stopped = await resource.stop(signal());
  assert.match(stopped.ok ? '' : stopped.reason, /^after its stop: its monitor says that it still runs/);
  rmSync(`${it('lies')}.lies`);
  assert.deepEqual(await resource.stop(signal()), { ok: true });
});

test('missing software proves a stop only if the resource never ran', async () => {
  const resource = await outside('removed');
  await resource.start(signal());
  writeFileSync(`${it('removed')}.missing`, '');
  for (const how of ['stop', 'forceStop'] as const) {
    const outcome = await resource[how](signal());
    assert.match(outcome.ok ? '' : outcome.reason, /without its software the stop cannot be verified/);
  }
  writeFileSync(`${it('never')}.missing`, '');
  const never = await outside('never');
  assert.ok(!(await never.start(signal())).ok);
  assert.deepEqual(await never.forceStop(signal()), { ok: true });
});
