/**
 * The bundles of the executable, and how one is compiled. V8 holds the text and the code cache of a bundle in memory, also of what never runs,
 * so each program has its own. This module is part of the executable.
 */
import { Script } from 'node:vm';
import { deferred } from './deferred.ts';

export interface Bundle {
  /** An import of this module from another bundle loads this bundle, once. */
  readonly entry: string;
  /** The functions in its code cache: all, those that its modules call while they load, or none. */
  readonly cached: 'all' | 'loading' | 'none';
  /** See deferred-schemas.ts. Not for a bundle that needs descriptions or JSON Schema: zod finds those by an object's identity. */
  readonly defersSchemas: boolean;
}

export const BUNDLES = {
  main: { entry: 'cli/main.ts', cached: 'all', defersSchemas: false },
  // all programs must share one `CliError` and one state of standard output
  exit: { entry: 'cli/exit.ts', cached: 'all', defersSchemas: false },
  output: { entry: 'cli/output-errors.ts', cached: 'all', defersSchemas: false },
  agent: { entry: 'cli/machine/agent.ts', cached: 'loading', defersSchemas: true },
  status: { entry: 'cli/status-program.ts', cached: 'all', defersSchemas: true },
  serve: { entry: 'cli/serve-program.ts', cached: 'none', defersSchemas: true },
  commands: { entry: 'cli/program.ts', cached: 'loading', defersSchemas: false },
  importer: { entry: 'cli/import/index.ts', cached: 'none', defersSchemas: false },
} as const satisfies Record<string, Bundle>;
export type BundleName = keyof typeof BUNDLES;

export const isBundleName = (name: string): name is BundleName => Object.hasOwn(BUNDLES, name);

/** The names of a bundle's files, in the archive and during the build. */
export const sourceFile = (name: BundleName) => `${name}.cjs`;
export const cacheFile = (name: BundleName) => `${name}.cache`;

/** Makes the text of a bundle the function that `runBundle` calls. */
export const WRAPPER = { banner: { js: '(function(module,require,__dirname){"use strict";' }, footer: { js: '})' } };

/** @param cachedData V8 ignores it unless it was made with the current flags. */
export function compileBundle(name: BundleName, source: Buffer, cachedData?: Buffer): Script {
  return new Script(source.toString(), { filename: sourceFile(name), ...(cachedData && { cachedData }) });
}

/** Modules of Node that are loaded at their first use. TLS alone takes 20 ms and 3 MiB, because it parses all root certificates. */
const DEFERRED_MODULES = /^node:(child_process|crypto|dns\/promises|https|os|readline|readline\/promises|tls|v8)$/;

function builtinModule(name: string): unknown {
  const load = () => {
    const found = process.getBuiltinModule(name);
    if (found === undefined) throw new Error(`the executable has no module ${name}`);
    return found;
  };
  return DEFERRED_MODULES.test(name) ? deferred(load) : load();
}

/** @param load is called with the name of a bundle that this one imports. @returns the bundle's exports. */
export function runBundle(script: Script, load: (name: BundleName) => unknown, directory: string): unknown {
  const module = { exports: {} };
  const require = (name: string) => (isBundleName(name) ? load(name) : builtinModule(name));
  script.runInThisContext()(module, require, directory);
  return module.exports;
}
