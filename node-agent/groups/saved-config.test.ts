/** The configuration on disk names every resource that may run, at every moment of a change. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { declare } from '../../schemas/resources/index.ts';
import { keyOf } from './plan.ts';
import { SavedConfig } from './saved-config.ts';

const vip = (id) => declare({ type: 'vip', id, address: `192.0.2.${id.charCodeAt(0)}/24` });
const vips = (ids) => [...ids].map(vip);
const configOf = (revision, groups) => ({
  revision,
  timing: LEASE_PROFILES.default,
  groups: Object.entries(groups).map(([name, ids]) => ({ name, on: ['alice'], resources: vips(ids) })),
});

/** `db` and `web` run under revision 1, and revision 2 has arrived. */
function changing(next, saveConfig = async () => {}) {
  const written = [];
  let running = { db: 'ab', web: 'c' };
  const saved = new SavedConfig({
    files: { saveConfig: (config) => saveConfig().then(() => written.push(config)) },
    groups: () => Object.entries(running).map(([name, ids]) => ({ name, declarations: vips(ids), live: vips(ids) })),
    everywhere: () => [],
    onNotWritable: () => {},
  });
  const first = configOf(1, running);
  saved.restore(first);
  saved.follow(first);
  saved.follow(configOf(2, next));
  /** The runners have these resources, and one of them is to start. @returns the saved state. */
  const starts = async (now, group, id) => {
    running = now;
    const problem = await saved.record(group, keyOf(vip(id)));
    const { revision, groups } = written.at(-1) ?? first;
    return (
      problem ?? [
        revision,
        ...groups.map(({ name, resources }) => `${name} ${resources.map((one) => one.id).join('')}`),
      ]
    );
  };
  return { starts, written };
}

test('a new resource is saved before it starts, beside those that another group has yet to stop', async () => {
  const { starts } = changing({ db: 'a', web: 'cd' });
  deepEqual(await starts({ db: 'ab', web: 'cd' }, 'web', 'd'), [1, 'db ab', 'web cd']);
});

test('the new revision is on disk when nothing of the old one is left', async () => {
  const { starts } = changing({ db: 'a', web: 'cd' });
  deepEqual(await starts({ db: 'a', web: 'cd' }, 'web', 'd'), [2, 'db a', 'web cd']);
});

test('a removed group stays until it is down, and a resource that moves is named by the group that has it', async () => {
  const { starts } = changing({ web: 'bcd' });
  deepEqual(await starts({ db: 'ab', web: 'cd' }, 'web', 'd'), [1, 'web cd', 'db ab']);
  deepEqual(await starts({ web: 'bcd' }, 'web', 'b'), [2, 'web bcd']);
});

test('a resource that two groups declare is saved in both, whichever runs it', async () => {
  const { starts } = changing({ db: 'ab', web: 'bcd' });
  deepEqual(await starts({ db: 'ab', web: 'cd' }, 'web', 'd'), [2, 'db ab', 'web bcd']);
});

test('a saved resource starts without a write; any other does not start on a full disk', async () => {
  const { starts, written } = changing({ db: 'ab', web: 'cd' }, () => Promise.reject(new Error('no space left')));
  deepEqual(await starts({ db: 'ab', web: 'c' }, 'db', 'a'), [1, 'db ab', 'web c']);
  match(await starts({ db: 'ab', web: 'cd' }, 'web', 'd'), /no space left/);
  equal(written.length, 0);
});
