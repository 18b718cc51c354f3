/** The type `vm`, and which domains the policy allows. */
import type { DeclarationOf } from '../../../schemas/resources/index.ts';
import { DOMAIN_NAME } from '../../../schemas/resources/workloads.ts';
import { namedList } from '../permission.ts';
import type { ResourceType } from '../resource.ts';
import { workloadType } from '../workload/type.ts';
import { domainWorkload } from './domain.ts';

const domains = namedList('vm', 'domain', DOMAIN_NAME);

export const vm: ResourceType<DeclarationOf<'vm'>> = {
  ...workloadType<DeclarationOf<'vm'>>(domainWorkload),
  splitBrainRisk: () => 'data',
  allowList: {
    option: { value: 'DOMAIN', hint: 'a libvirt domain: vm=billing' },
    meaning: 'libvirt domains by name; * stands for any characters.',
    example: 'vm: [billing]',
    entryProblem: domains.entryProblem,
  },
  permissions: ({ domain }) => [domains.permission(domain)],
};
