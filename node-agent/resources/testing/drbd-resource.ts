/** For tests: a DRBD resource on top of a {@link FakeDrbd}. */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import { declare } from '../../../schemas/resources/index.ts';
import { Addresses, silent } from '../../system/index.ts';
import { DrbdResource } from '../drbd/drbd.ts';
import type { ResourceContext } from '../resource.ts';
import { FakeDrbd } from './drbd.ts';

const fakes: FakeDrbd[] = [];
after(() => {
  for (const fake of fakes) fake.remove();
});

export function fakeDrbd(version?: '8.4.11' | '9.2.14'): FakeDrbd {
  const fake = new FakeDrbd(version);
  fakes.push(fake);
  return fake;
}

const announcer = { announce: () => Promise.resolve(), probe: () => Promise.resolve({ taken: false } as const) };

function contextOf(cgroups: ResourceContext['cgroups']): ResourceContext {
  return {
    group: 'db',
    announcer,
    addresses: new Addresses(silent),
    cgroups,
    keeper: '/nowhere',
    isSource: () => false,
    lifetimeSeconds: () => 4,
    log: silent,
  };
}

export const create = (fake: FakeDrbd, cgroups: ResourceContext['cgroups'], host = 'n1', resource = 'r0', times = {}) =>
  DrbdResource.create(declare({ type: 'drbd', resource, times }), contextOf(cgroups), {
    drbd: fake.drbd,
    host,
  });

export async function createdOn(
  fake: FakeDrbd,
  cgroups: ResourceContext['cgroups'],
  times = {},
): Promise<DrbdResource> {
  const created = await create(fake, cgroups, 'n1', 'r0', times);
  assert.ok(created instanceof DrbdResource, 'problem' in created ? created.problem : '');
  return created;
}
