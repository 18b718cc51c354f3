/** One existing container of Docker or Podman. */
import type { BareOf } from '../../../schemas/resources/index.ts';
import { firstMissing } from '../workload/providers.ts';
import type { RuntimeContext } from '../workload/type.ts';
import { isActive, type Workload } from '../workload/workload.ts';
import { docker } from './docker.ts';
import { CONTAINER_SCOPES, type Container, nameOf } from './engine.ts';
import { podmanOf } from './podman.ts';

export function containerWorkload(
  { name, engine }: BareOf<'container'>,
  { command, isProvided }: RuntimeContext,
): Workload<Container> {
  const engines = () =>
    [docker, podmanOf(command)].filter((one) => (engine ?? one.name) === one.name && one.isInstalled());
  return {
    scopes: CONTAINER_SCOPES,
    async inspect(signal) {
      const answers = await Promise.allSettled(engines().map((one) => one.inspect(name, signal)));
      // an engine also accepts the beginning of an id
      const found = answers
        .flatMap((answer) => (answer.status === 'fulfilled' ? (answer.value ?? []) : []))
        .filter(({ inspected }) => nameOf(inspected) === name);
      const failed = answers.find((answer) => answer.status === 'rejected');
      if (found.length === 0 && failed !== undefined) throw failed.reason;
      return found;
    },
    async missing([container, second], signal) {
      if (second !== undefined)
        return `Docker and Podman both have a container ${name}; remove one, or write \`container: { name: ${name}, engine: docker }\``;
      if (container === undefined) {
        const [first] = engines();
        if (first === undefined) return `${engine ?? 'docker or podman'} is not installed on this node`;
        return `container ${name} does not exist on this node; create it as root: ${first.name} create --name ${name} …`;
      }
      const binds = (container.inspected.Mounts ?? []).flatMap(({ Type, Source = [] }) =>
        Type === 'bind' ? Source : [],
      );
      const path = await firstMissing(binds, isProvided);
      if (path !== undefined) return `${container.name} mounts ${path}, which does not exist on this node`;
      return await container.engine.problem(signal, container);
    },
    disableAutostart: (one, signal) => one.engine.disableRestart(one.id, signal),
    create: async () => undefined,
    async launch(containers, signal) {
      for (const one of containers) if (!isActive(one)) await one.engine.start(one.id, signal);
    },
    async stop(containers, graceMs, signal) {
      await Promise.all(containers.map((one) => one.engine.stop(one.id, graceMs, signal)));
    },
  };
}
