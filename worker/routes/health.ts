import type { Env } from '../env.ts';
import type { Handlers } from './context.ts';
import { copied, isStandby } from './copy.ts';
import { problem } from './problem.ts';

/** Larger than what a full disk has left, and than what a file system stores inside its inodes. */
const PROBE_BYTES = 64 * 1024;
/** Anybody may call this route at any rate: the disk is checked once in this time. */
const HOLDS_MS = 1_000;

/** Plain data and no promise: on Cloudflare a request may not wait for one that another request began. */
let lastLook = { at: Number.NEGATIVE_INFINITY, writes: true };

export const health = {
  async health(c) {
    if (await writes(c.env))
      return {
        status: 'ok',
        ...(c.env.MACHINE == null ? {} : { machine: c.env.MACHINE }),
        ...(isStandby(c.env) ? { standby: copied() } : {}),
      };
    const place = c.env.DATA_DIRECTORY ?? 'its data directory';
    throw problem(
      'internal',
      `the coordinator cannot write to ${place}, and renews no lease: the disk is full, read-only or failing (there: df -h ${place})`,
    );
  },
} satisfies Handlers;

/** @returns whether a new file can be written beside the databases, which may have free pages left when the disk is full. */
async function writes({ DATA }: Env): Promise<boolean> {
  if (DATA === undefined) return true;
  if (Math.abs(performance.now() - lastLook.at) < HOLDS_MS) return lastLook.writes;
  const written = await DATA.fetch('http://disk/room', { method: 'PUT', body: new Uint8Array(PROBE_BYTES) }).then(
    ({ ok }) => ok,
    () => false,
  );
  lastLook = { at: performance.now(), writes: written };
  return written;
}
