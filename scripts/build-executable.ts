/** Builds dist/holdfast: Node as a single executable application, with a loader injected and the bundles appended. */
import { appendFile, mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { type BuildOptions, build as bundle, type Plugin } from 'esbuild';
import { archiveOf } from './packaging/archive.ts';
import { modulesIn, writeBundled } from './packaging/bundled.ts';
import { BUNDLES, type BundleName, cacheFile, isBundleName, sourceFile, WRAPPER } from './packaging/bundles.ts';
import { BuildError, output, root } from './packaging/command.ts';
import { deferredSchemas } from './packaging/deferred-schemas.ts';
import { type Platform, pinnedProgram } from './packaging/platforms.ts';
import { copyStripped } from './packaging/toolchain.ts';

const node = join(root, 'node_modules/node/bin/node');
const workingDirectory = (dist: string) => join(dist, '.build');

const NAMES = Object.keys(BUNDLES).filter(isBundleName);
const LOADER = 'loader.cjs';
const CODE_CACHE = 'scripts/packaging/code-cache.ts';

const OPTIONS = {
  metafile: true,
  bundle: true,
  platform: 'node',
  target: 'node26',
  format: 'cjs',
  // names are kept for stack traces
  minifySyntax: true,
  minifyWhitespace: true,
  // so that it becomes a call of the loader's `require`
  supported: { 'dynamic-import': false },
  define: { 'import.meta.dirname': '__dirname', 'import.meta.main': 'false' },
  legalComments: 'none',
  logLevel: 'warning',
  absWorkingDir: root,
} as const satisfies BuildOptions;

/**
 * Leaves the other bundles out of this one, and every module of which it uses no export: an index would otherwise
 * bring its whole folder along. So no module of the project may be imported only for its side effects.
 */
function boundariesOf(own: BundleName): Plugin {
  const others = new Map(NAMES.filter((name) => name !== own).map((name) => [join(root, BUNDLES[name].entry), name]));
  return {
    name: 'boundaries',
    setup({ onResolve }) {
      onResolve({ filter: /^node:/ }, ({ path }) => ({ path, external: true, sideEffects: false }));
      onResolve({ filter: /^\..*\.ts$/ }, ({ path, resolveDir }) => {
        const file = join(resolveDir, path);
        const other = others.get(file);
        if (other !== undefined) return { path: other, external: true };
        if (own !== 'importer' && ['importer/', 'cli/import/'].some((folder) => file.startsWith(join(root, folder))))
          return { errors: [{ text: `only ${BUNDLES.importer.entry} may load the importer` }] };
        return { path: file, sideEffects: false };
      });
    },
  };
}

/** V8 stores a text with two bytes per character if one of them needs it. esbuild escapes only those in plain strings. */
async function requireAscii(path: string): Promise<void> {
  const [excerpt] = /.{0,40}\P{ASCII}.{0,20}/u.exec(await readFile(path, 'utf8')) ?? [];
  if (excerpt !== undefined)
    throw new BuildError(
      `${basename(path)} has a character beyond ASCII, which doubles its size in memory. Write it as \\uXXXX: ${excerpt}`,
    );
}

/**
 * Writes the loader and the bundles. Always, because that is faster than a check.
 * @returns the files that the executable depends on.
 */
export async function bundleExecutable(dist: string): Promise<readonly string[]> {
  const working = workingDirectory(dist);
  await mkdir(working, { recursive: true });
  const files = (entry: string, file: string) => ({ entryPoints: [join(root, entry)], outfile: join(working, file) });
  const results = await Promise.all([
    bundle({ ...OPTIONS, ...files('scripts/packaging/loader.ts', LOADER) }),
    ...NAMES.map((name) =>
      bundle({
        ...OPTIONS,
        ...WRAPPER,
        ...files(BUNDLES[name].entry, sourceFile(name)),
        plugins: [boundariesOf(name), ...(BUNDLES[name].defersSchemas ? [deferredSchemas] : [])],
      }),
    ),
  ]);
  await requireAscii(join(working, sourceFile('agent')));
  await writeBundled(
    dist,
    'holdfast',
    results.flatMap(({ metafile }) => modulesIn(metafile)),
  );
  const tools = ['sea-config.json', 'node_modules/node/package.json', 'scripts/packaging/archive.ts', CODE_CACHE];
  return [
    ...[LOADER, ...NAMES.map(sourceFile)].map((file) => join(working, file)),
    ...tools.map((file) => join(root, file)),
    import.meta.filename,
  ];
}

/**
 * sea-config.json has the flags of the executable: no debugger by signal, and a small young generation.
 * @param target undefined: for this machine, with the Node that `npm install` has brought.
 */
export async function buildExecutable(dist: string, path: string, target: Platform | undefined): Promise<void> {
  const working = workingDirectory(dist);
  const config: { execArgv: string[] } = JSON.parse(await readFile(join(root, 'sea-config.json'), 'utf8'));
  // a code cache is valid only on the architecture that made it
  const isNative = target === undefined || target.cpu === process.arch;
  const cached = NAMES.filter((name) => isNative && BUNDLES[name].cached !== 'none');
  // A cache is reproducible with a fixed seed and without a garbage collection. Neither flag affects its validity.
  const flags = [...config.execArgv, '--random-seed=1', '--min-semi-space-size=128', '--max-semi-space-size=128'];
  await Promise.all(cached.map((name) => output(node, [...flags, join(root, CODE_CACHE), name], { cwd: working })));
  const unfinished = `${path}.new`;
  const executable = `${path}.node`;
  await copyStripped(target === undefined ? node : await pinnedProgram(target, 'node'), executable, target);
  // `main` is relative because the executable keeps its path
  const own = { ...config, main: LOADER, executable, output: unfinished };
  await writeFile(join(working, 'sea-config.json'), JSON.stringify(own));
  await output(node, ['--build-sea', 'sea-config.json'], { cwd: working });
  await rm(executable);
  const files = new Map<string, Buffer>();
  for (const file of [...NAMES.map(sourceFile), ...cached.map(cacheFile)])
    files.set(file, await readFile(join(working, file)));
  await appendFile(unfinished, archiveOf(files));
  await rename(unfinished, path);
}
