import type { ClusterEnv } from './cluster/index.ts';
import type { RegistryEnv } from './registry/index.ts';
import type { Webhooks, WebhooksEnv } from './webhooks/index.ts';

/** The Worker's bindings: from wrangler.toml on Cloudflare, from worker/config.capnp if self-hosted. */
export interface Env extends ClusterEnv, RegistryEnv, WebhooksEnv {
  readonly REGISTRY: RegistryEnv['REGISTRY'];
  readonly WEBHOOKS: DurableObjectNamespace<Webhooks>;
  /** Only on Cloudflare (offload.ts). */
  readonly OFFLOAD?: DurableObjectNamespace;
  /** SHA-256 of the administrator's token, lower-case hex. */
  readonly ADMIN_TOKEN_SHA256?: string | null;
  /** Set by `npm run deploy`, which waits until `/healthz` reports it. */
  readonly DEPLOYMENT_ID?: string;
  /** The rate limit per token; 0 disables it. Default: REQUESTS_PER_MINUTE of schemas/limits.ts. */
  readonly REQUESTS_PER_MINUTE?: string | null;
  /** `1` opens the test hooks (`POST /v1/test/clock`). Never set on Cloudflare; see worker/cluster/clock.ts. */
  readonly TEST_HOOKS?: string | null;
  /** `1`: the coordinator speaks TLS, and takes no token over plain HTTP. */
  readonly TLS_ONLY?: string | null;
  /** On a standby: the URL of the coordinator that it replicates. */
  readonly STANDBY_OF?: string | null;
  /** The files of the dashboard. Absent if they are not built. */
  readonly PAGE?: Fetcher;
  /** If self-hosted: the data directory, and its path. */
  readonly DATA?: Fetcher;
  readonly DATA_DIRECTORY?: string | null;
}
