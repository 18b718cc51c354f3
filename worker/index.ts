/** The coordinator's Worker and its Durable Objects. */
export { app as default } from './app.ts';
export { Cluster, UsageLedger } from './cluster/index.ts';
export { Offload } from './offload.ts';
export { Registry } from './registry/index.ts';
export { Webhooks } from './webhooks/index.ts';
