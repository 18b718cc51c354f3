/** The versions of a cluster's components. Builds of one version differ in data version or capabilities. */
import * as z from 'zod';

/** The newest migration in worker/cluster/migrations/. A coordinator refuses data of a higher version. */
export const DATA_VERSION = 9;

export const releaseSchema = z.object({ version: z.string(), dataVersion: z.int() });
export type Release = z.infer<typeof releaseSchema>;

/** A standby names its release in this header. Older coordinators would refuse an unknown query parameter. */
export const RELEASE_HEADER = 'holdfast-release';

export const releaseHeader = (version: string): string => `${version} ${DATA_VERSION}`;

/** @returns null if the header is missing or malformed. */
export function releaseIn(header: string | undefined): Release | null {
  const [, version, dataVersion] = /^([\w.+~-]{1,64}) (\d{1,6})$/.exec(header ?? '') ?? [];
  return version === undefined ? null : { version, dataVersion: Number(dataVersion) };
}

export const versionsSchema = z.object({
  schema: z.literal('holdfast/versions/v1'),
  coordinator: z.object({ ...releaseSchema.shape, platform: z.enum(['own', 'cloudflare']) }),
  standbys: z.array(
    z.object({
      host: z.string(),
      /** Null if the standby is too old to send its release, or has not polled since the coordinator started. */
      release: releaseSchema.nullable(),
    }),
  ),
  /** Members whose agent has reported at least once. */
  nodes: z.record(z.string(), z.object({ version: z.string(), abilities: z.array(z.string()) })),
});
export type Versions = z.infer<typeof versionsSchema>;
