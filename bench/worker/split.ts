/** The product's Worker, calling its objects in another workerd process, so that the kernel counts their CPU time apart. */
import worker from '../../worker/index.ts';

export * from '../../worker/index.ts';

const CLASSES = { CLUSTER: 'Cluster', REGISTRY: 'Registry', WEBHOOKS: 'Webhooks', OFFLOAD: 'Offload' } as const;

interface Env extends Record<keyof typeof CLASSES, DurableObjectNamespace> {
  readonly OBJECTS_ADDRESS: string;
  readonly DEBUG_PORT: { connect(address: string): { getActor(service: string, type: string, id: string): Fetcher } };
}

export default {
  fetch(request: Request, env: Env, ctx: ExecutionContext) {
    const objects = env.DEBUG_PORT.connect(env.OBJECTS_ADDRESS);
    const remote = (Object.keys(CLASSES) as (keyof typeof CLASSES)[]).map((binding) => {
      const getByName = (name: string) =>
        objects.getActor('coordinator', CLASSES[binding], env[binding].idFromName(name).toString());
      return [binding, { getByName }];
    });
    return worker.fetch(request, { ...env, ...Object.fromEntries(remote) }, ctx);
  },
};
