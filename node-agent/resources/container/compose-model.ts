/** What Holdfast needs to know of a Compose project, from the output of `compose config`. Pure. */
import { parse } from 'yaml';
import * as z from 'zod';

const externalsSchema = z
  .record(z.string(), z.object({ name: z.string().optional(), external: z.unknown().optional() }).nullable())
  .nullish();

const filesSchema = z.record(z.string(), z.object({ file: z.string().optional() }).nullable()).nullish();

const configSchema = z.object({
  name: z.string().optional(),
  services: z.record(
    z.string(),
    z.object({
      image: z.string().optional(),
      restart: z.string().optional(),
      profiles: z.array(z.string()).optional(),
      scale: z.number().optional(),
      deploy: z.object({ replicas: z.number().optional() }).optional(),
      depends_on: z.record(z.string(), z.object({ condition: z.string().optional() })).optional(),
      volumes: z.array(z.union([z.string(), z.object({ type: z.string(), source: z.string().optional() })])).optional(),
    }),
  ),
  networks: externalsSchema,
  volumes: externalsSchema,
  secrets: filesSchema,
  configs: filesSchema,
});

export interface ComposeModel {
  readonly name: string;
  /** The services that `up` starts. `images`: one of them is needed. `isJob`: it may exit with code 0. */
  readonly services: ReadonlyMap<string, { readonly images: readonly string[]; readonly isJob: boolean }>;
  /** Set if a service waits for the health or completion of another: a service that depends on none. */
  readonly root?: string;
  /** The sources of bind mounts, secrets and configs. */
  readonly paths: readonly string[];
  readonly externals: readonly { readonly what: 'network' | 'volume'; readonly name: string }[];
}

/** What Compose 1 leaves out of `config`. */
interface Legacy {
  readonly name: string;
  readonly profiles: readonly string[];
}

export function modelOf(text: string, legacy?: Legacy): ComposeModel {
  const config = configSchema.parse(parse(text, { maxAliasCount: -1 }));
  const name = legacy?.name ?? config.name ?? '';
  const active = Object.entries(config.services).filter(
    ([, { profiles = [], scale, deploy }]) =>
      (scale ?? deploy?.replicas) !== 0 &&
      (legacy === undefined || profiles.length === 0 || profiles.some((one) => legacy.profiles.includes(one))),
  );
  const isAwaited = (service: string) =>
    active.some(([, { depends_on }]) => depends_on?.[service]?.condition === 'service_completed_successfully');
  const services = active.map(([service, { image, restart = '' }]) => {
    // the separator in the name of a built image depends on the version and on COMPOSE_COMPATIBILITY
    const built = (legacy === undefined ? ['-', '_'] : ['_']).map((separator) => `${name}${separator}${service}`);
    const images = image === undefined ? built : [image];
    return [service, { images, isJob: restart === 'no' || isAwaited(service) }] as const;
  });
  const sources = active
    .flatMap(([, { volumes = [] }]) => volumes)
    .map((one) => (typeof one === 'string' ? /^(.*?):/.exec(one)?.[1] : one.type === 'bind' ? one.source : undefined));
  const files = [config.secrets, config.configs].flatMap((all) => Object.values(all ?? {}).map((one) => one?.file));
  const externals = (['network', 'volume'] as const).flatMap((what) =>
    Object.entries(config[`${what}s`] ?? {}).flatMap(([key, one]) =>
      one?.external ? { what, name: one.name ?? key } : [],
    ),
  );
  const dependencies = ([, { depends_on = {} }]: (typeof active)[number]) => Object.values(depends_on);
  const waits = active
    .flatMap(dependencies)
    .some(({ condition = 'service_started' }) => condition !== 'service_started');
  const [root] = (waits && active.find((one) => dependencies(one).length === 0)) || [];
  return {
    name,
    ...(root === undefined ? {} : { root }),
    services: new Map(services),
    paths: [...sources, ...files].flatMap((one) => (one?.startsWith('/') ? one : [])),
    externals,
  };
}
