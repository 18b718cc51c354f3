/** The cgroups of a resource that change over time, as those of a recreated container. */
import { deepEqual } from 'node:assert/strict';
import { it } from 'node:test';
import { GuardError } from '../guard/index.ts';
import type { Resource } from '../resources/index.ts';
import { GroupHoldings } from './holdings.ts';

function setUp() {
  const state = { listed: [] as string[], held: new Set<string>(), populated: new Set<string>() };
  const guard = {
    hold: async (_group, { path }) => void state.held.add(path),
    unhold: async (_group, { path }) => {
      if (state.populated.has(path)) throw new GuardError('held', 'it is still there');
      state.held.delete(path);
    },
  };
  const resource = { holdings: async () => state.listed.map((path) => ({ kind: 'cgroup', path })) } as Resource;
  const holdings = new GroupHoldings(guard, 'db');
  const hold = (...listed: string[]) => {
    state.listed = listed;
    return holdings.hold(resource);
  };
  return { state, hold, verifyStop: () => holdings.verifyStop(resource, { ok: true }) };
}

it('a cgroup that the resource no longer lists is released', async () => {
  const { state, hold } = setUp();
  await hold('/a', '/b');
  await hold('/b', '/c');
  deepEqual([...state.held], ['/b', '/c']);
});

it('an unlisted cgroup stays held for as long as it has processes', async () => {
  const { state, hold } = setUp();
  await hold('/a');
  state.populated.add('/a');
  deepEqual([await hold('/b'), [...state.held]], [{ ok: true }, ['/a', '/b']]);
  state.populated.clear();
  await hold('/b');
  deepEqual([...state.held], ['/b']);
});

it('a stop releases the cgroups that the resource has listed earlier', async () => {
  const { state, hold, verifyStop } = setUp();
  await hold('/a', '/b');
  state.listed = ['/b'];
  deepEqual([await verifyStop(), [...state.held]], [{ ok: true }, []]);
});

it('a resource counts as refused until the guard accepts its holdings', async () => {
  let isFull = true;
  const hold = async () => {
    if (isFull) throw new GuardError('full', 'the limit is reached');
  };
  const holdings = new GroupHoldings({ hold, unhold: hold }, 'db');
  const resource = { holdings: async () => [{ kind: 'cgroup', path: '/a' }] } as Resource;
  deepEqual([(await holdings.hold(resource)).ok, holdings.isRefused(resource)], [false, true]);
  isFull = false;
  deepEqual([(await holdings.hold(resource)).ok, holdings.isRefused(resource)], [true, false]);
});
