/** The type `drbd`. */

import type { DeclarationOf } from '../../../schemas/resources/index.ts';
import { listPermission } from '../permission.ts';
import type { ResourceType } from '../resource.ts';
import { diagnose } from './diagnose.ts';
import { DrbdResource, drbdResources } from './drbd.ts';

export const drbd: ResourceType<DeclarationOf<'drbd'>> = {
  create: DrbdResource.create,
  diagnose,
  splitBrainRisk: () => 'data',
  allowList: {
    option: { value: 'NAME', hint: 'DRBD resources: drbd=r0' },
    meaning: 'DRBD resources by name.',
    example: 'drbd: [r0]',
    defaults: { are: 'those of the DRBD configuration of this node', read: drbdResources },
    entryProblem: (entry) =>
      /^[A-Za-z0-9][A-Za-z0-9_.-]*$/.test(entry)
        ? undefined
        : `${JSON.stringify(entry)} is not the name of a DRBD resource`,
  },
  permissions: ({ resource }) => [listPermission('drbd', resource, `DRBD resource ${resource}`)],
  async alternatives(declared) {
    const named = (name: string) => ({ name, word: name, declared: { ...declared, resource: name } });
    return { word: declared.resource, names: (await drbdResources()).map(named) };
  },
};
