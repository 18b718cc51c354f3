/** Runs an uploaded version on miniflare, configured only by the upload. */
import { convertV4MiniflareOptions, Miniflare, Response } from 'miniflare';
import { ApiError, type Version } from './upload.ts';

interface Settings {
  readonly dataDir: string;
  readonly assetDir: string | undefined;
  /** Receives the body of each outbound request, in place of the network. */
  readonly onFetch: (body: string) => void;
}

/** @throws {ApiError} if the global scope fails, a compatibility flag is unknown, or a class is not exported. */
export async function startVersion(version: Version, { dataDir, assetDir, onFetch }: Settings): Promise<Miniflare> {
  const { bindings, classes, main_module, script, assets } = version;
  const entry = `export { ${['default', ...classes]} } from './${main_module}';`;
  const runtime = new Miniflare(
    convertV4MiniflareOptions({
      host: '127.0.0.1',
      port: 0,
      cf: false,
      telemetry: { enabled: false },
      resourcePersistencePath: dataDir,
      name: 'worker',
      compatibilityDate: version.compatibility_date,
      compatibilityFlags: version.compatibility_flags,
      modules: [
        { type: 'ESModule', path: 'entry.js', contents: entry },
        { type: 'ESModule', path: main_module, contents: script },
      ],
      bindings: Object.fromEntries(bindings.flatMap((one) => ('text' in one ? [[one.name, one.text]] : []))),
      durableObjects: Object.fromEntries(
        bindings.flatMap((one) =>
          'class_name' in one ? [[one.name, { className: one.class_name, useSQLite: true }]] : [],
        ),
      ),
      ...(assets &&
        assetDir && {
          assets: {
            directory: assetDir,
            binding: bindings.find(({ type }) => type === 'assets')?.name,
            run_worker_first: assets.config.run_worker_first,
            routerConfig: { has_user_worker: true },
            assetConfig: { html_handling: assets.config.html_handling },
          },
        }),
      outboundService: async (request) => {
        onFetch(await request.text());
        return new Response(null, { status: 204 });
      },
    }),
  );
  try {
    await runtime.ready;
    return runtime;
  } catch (error) {
    // dispose() throws the same error
    await runtime.dispose().catch(() => {});
    throw new ApiError(10021, String(error));
  }
}
