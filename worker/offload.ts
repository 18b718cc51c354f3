/**
 * Runs CPU-heavy routes for the front Worker, which has only FREE_CPU_MS per request on Cloudflare's free plan. This
 * object stores nothing and renews no lease.
 */
import { DurableObject } from 'cloudflare:workers';
import { app } from './app.ts';
import type { Env } from './env.ts';

export class Offload extends DurableObject<Env> {
  override async fetch(request: Request): Promise<Response> {
    // without the binding, the application handles every route itself
    const { OFFLOAD: _, ...env } = this.env;
    const waitUntil = (work: Promise<unknown>) => this.ctx.waitUntil(work);
    return await app.fetch(request, env, { waitUntil, passThroughOnException: () => undefined, props: {} });
  }
}
