/** The types `container` and `compose`, and which of them the policy allows. */
import type { DeclarationOf } from '../../../schemas/resources/index.ts';
import { CONTAINER_NAME } from '../../../schemas/resources/workloads.ts';
import { isPlainPath, listPermission, matches, namedList, pathEntryProblem } from '../permission.ts';
import type { ResourceType } from '../resource.ts';
import { workloadType } from '../workload/type.ts';
import { ComposeWorkload } from './compose.ts';
import { containerWorkload } from './container.ts';

const containers = namedList('container', 'container', CONTAINER_NAME);

export const container: ResourceType<DeclarationOf<'container'>> = {
  ...workloadType<DeclarationOf<'container'>>(containerWorkload),
  splitBrainRisk: () => undefined,
  allowList: {
    option: { value: 'NAME', hint: 'a Docker or Podman container: container=shop' },
    meaning: 'Containers of Docker or Podman by name; * stands for any characters.',
    example: 'container: [shop]',
    entryProblem: containers.entryProblem,
  },
  permissions: ({ name }) => [containers.permission(name)],
};

export const compose: ResourceType<DeclarationOf<'compose'>> = {
  ...workloadType<DeclarationOf<'compose'>>((declared, context) => new ComposeWorkload(declared, context)),
  splitBrainRisk: () => undefined,
  allowList: {
    option: { value: 'PATH', hint: 'a Compose project: compose=/srv/shop' },
    meaning: 'Compose projects by path; * stands for one segment. Whoever can write their files runs code as root.',
    example: 'compose: [/srv/shop]',
    entryProblem: pathEntryProblem,
  },
  permissions: ({ path }) => [
    {
      ...listPermission('compose', path, `Compose project ${JSON.stringify(path)}`, (entry) => matches(entry, path)),
      danger: isPlainPath(path) ? undefined : `${JSON.stringify(path)} is not a plain absolute path`,
    },
  ],
};
