/** Validates the upload of a Worker by the rules and free-plan limits in Cloudflare's documentation. */
import { randomUUID } from 'node:crypto';
import * as z from 'zod';

const MAX_WORKER_BYTES = 64 * 2 ** 20;
const MAX_VARIABLES = 64;
const MAX_VARIABLE_BYTES = 5_000;
const MAX_ASSETS = 20_000;
const MAX_ASSET_BYTES = 25 * 2 ** 20;

export class ApiError extends Error {
  readonly code: number;
  readonly status: 400 | 403 | 404;

  constructor(code: number, message: string, status: ApiError['status'] = 400) {
    super(message);
    this.code = code;
    this.status = status;
  }
}

const name = z.string();
const bindingSchema = z.discriminatedUnion('type', [
  z.strictObject({ type: z.enum(['plain_text', 'secret_text']), name, text: z.string().max(MAX_VARIABLE_BYTES) }),
  z.strictObject({ type: z.literal('durable_object_namespace'), name, class_name: name }),
  z.strictObject({ type: z.literal('assets'), name }),
]);

export const strategySchema = z.object({ mode: z.enum(['immediate', 'deferred']) }).default({ mode: 'deferred' });

export const manifestSchema = z
  .record(z.string().startsWith('/'), z.object({ hash: z.hex().length(32), size: z.int().max(MAX_ASSET_BYTES) }))
  .refine((files) => Object.keys(files).length <= MAX_ASSETS);

/** Strict, so that a setting that the stand-in does not implement fails the test. */
const metadataSchema = z.strictObject({
  main_module: name,
  bindings: z.array(bindingSchema),
  keep_bindings: z.array(name).default([]),
  compatibility_date: z.iso.date(),
  compatibility_flags: z.array(name).default([]),
  // the free plan has only SQLite classes
  migrations: z
    .strictObject({
      old_tag: name.optional(),
      new_tag: name,
      steps: z.array(z.strictObject({ new_sqlite_classes: z.array(name) })),
    })
    .optional(),
  code_update_strategy: strategySchema,
  assets: z
    .strictObject({
      jwt: name,
      config: z.strictObject({ html_handling: z.literal('none'), run_worker_first: z.boolean() }),
    })
    .optional(),
  observability: z.object({ head_sampling_rate: z.number().min(0).max(1).optional() }).optional(),
  package_dependencies: z.unknown().optional(),
});

export interface Version extends z.infer<typeof metadataSchema> {
  readonly id: string;
  readonly script: string;
  /** The result of all migrations so far. */
  readonly classes: readonly string[];
  readonly migrationTag: string | undefined;
}

/** @throws {ApiError} or a ZodError. */
export async function parseUpload(form: FormData, previous: Version | undefined): Promise<Version> {
  const metadata = metadataSchema.parse(JSON.parse(String(form.get('metadata'))));
  const main = form.get(metadata.main_module);
  if (!(main instanceof File)) throw new ApiError(10021, 'the main module is missing');
  if (main.size > MAX_WORKER_BYTES) throw new ApiError(10027, 'the Worker is too large');

  const { migrations } = metadata;
  if (migrations !== undefined && migrations.old_tag !== previous?.migrationTag)
    throw new ApiError(10079, `the current migration tag is ${previous?.migrationTag}`);
  const added = migrations?.steps.flatMap((step) => step.new_sqlite_classes) ?? [];
  const classes = [...(previous?.classes ?? []), ...added];
  if (new Set(classes).size < classes.length) throw new ApiError(10074, 'a migration creates a class that exists');

  const kept = previous?.bindings.filter(({ type }) => metadata.keep_bindings.includes(type)) ?? [];
  const bindings = [...new Map([...kept, ...metadata.bindings].map((binding) => [binding.name, binding])).values()];
  if (bindings.filter((binding) => 'text' in binding).length > MAX_VARIABLES)
    throw new ApiError(10055, 'too many variables');
  for (const binding of bindings)
    if ('class_name' in binding && !classes.includes(binding.class_name))
      throw new ApiError(10061, `no migration creates the class ${binding.class_name}`);

  const migrationTag = migrations?.new_tag ?? previous?.migrationTag;
  return { ...metadata, id: randomUUID(), script: await main.text(), bindings, classes, migrationTag };
}
