/**
 * Keeps the importer out of the bundle that every start of `holdfast` reads. Node holds the text and the code cache of that bundle in memory, also of
 * what is never run, so the importer and its libraries are a bundle of their own: an asset of the executable, which only `holdfast import` loads.
 */
import { join } from 'node:path';
import type { Plugin } from 'esbuild';
import { root } from './command.ts';

export const IMPORTER_ENTRY = 'cli/import/index.ts';
export const IMPORTER_ASSET = 'importer.cjs';

/** Both bundles must use one `CliError`, or the command line would not know the importer's errors. */
const SHARED = join(root, 'cli/exit.ts');
const SHARED_NAME = 'holdfast:exit';

/**
 * To keep the agent small, the executable runs without V8's compilers and with a young generation of 1 MiB. An import of megabytes needs the compilers,
 * and collects so often that waking other threads for it costs more than they save.
 */
const LOADER = `
import { getAsset } from 'node:sea';
import { setFlagsFromString } from 'node:v8';
import { compileFunction } from 'node:vm';
import * as shared from ${JSON.stringify(SHARED)};
for (const flag of ['--sparkplug', '--maglev', '--turbofan', '--no-parallel-scavenge']) setFlagsFromString(flag);
const filename = ${JSON.stringify(IMPORTER_ASSET)};
const load = (name) => (name === ${JSON.stringify(SHARED_NAME)} ? shared : process.getBuiltinModule(name));
const loaded = { exports: {} };
compileFunction(getAsset(filename, 'utf8'), ['module', 'require', '__dirname'], { filename })(loaded, load, __dirname);
export const { runImport } = loaded.exports;
`;

/** For the main bundle: puts the loader in the importer's place. */
export const withoutImporter: Plugin = {
  name: 'without-importer',
  setup(build) {
    build.onLoad({ filter: /[/\\]import(er)?[/\\]/ }, ({ path }) => {
      if (path === join(root, IMPORTER_ENTRY)) return { contents: LOADER };
      const isOfImporter = ['importer/', 'cli/import/'].some((folder) => path.startsWith(join(root, folder)));
      return isOfImporter ? { errors: [{ text: `only ${IMPORTER_ENTRY} may load the importer` }] } : undefined;
    });
  },
};

/** For the importer's bundle. */
export const asImporter: Plugin = {
  name: 'as-importer',
  setup(build) {
    build.onResolve({ filter: /\/exit\.ts$/ }, ({ path, resolveDir }) =>
      join(resolveDir, path) === SHARED ? { path: SHARED_NAME, external: true } : undefined,
    );
  },
};
