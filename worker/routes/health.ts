import type { Env } from '../env.ts';
import type { Handlers } from './context.ts';
import { isStandby, replicationLag } from './copy.ts';
import { problem } from './problem.ts';

/** Too large to fit on a full disk, or inline in an inode. */
const PROBE_BYTES = 64 * 1024;
/** The route is public and has no rate limit, so the disk is probed at most this often. */
const PROBE_INTERVAL_MS = 1_000;

/** Caches the result, not the promise: on Cloudflare a request may not await another request's promise. */
let lastProbe = { at: Number.NEGATIVE_INFINITY, writes: true };

export const health = {
  async health(c) {
    if (await writes(c.env))
      return {
        status: 'ok',
        ...(c.env.MACHINE == null ? {} : { machine: c.env.MACHINE }),
        ...(c.env.DEPLOYMENT_ID === undefined ? {} : { deployment: c.env.DEPLOYMENT_ID }),
        ...(isStandby(c.env) ? { standby: replicationLag() } : {}),
      };
    const place = c.env.DATA_DIRECTORY ?? 'its data directory';
    throw problem(
      'internal',
      `the coordinator cannot write to ${place}, and renews no lease: the disk is full, read-only or failing (there: df -h ${place})`,
    );
  },
} satisfies Handlers;

/** Probes with a new file, because a database may still have free pages when the disk is full. */
async function writes({ DATA }: Env): Promise<boolean> {
  if (DATA === undefined) return true;
  if (Math.abs(performance.now() - lastProbe.at) < PROBE_INTERVAL_MS) return lastProbe.writes;
  const written = await DATA.fetch('http://disk/room', { method: 'PUT', body: new Uint8Array(PROBE_BYTES) }).then(
    ({ ok }) => ok,
    () => false,
  );
  lastProbe = { at: performance.now(), writes: written };
  return written;
}
