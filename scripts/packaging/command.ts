/** Runs the tools that packages are made with. */
import { type ExecFileException, execFile } from 'node:child_process';
import { resolve } from 'node:path';
import { promisify } from 'node:util';

/** The root of the repository. */
export const root = resolve(import.meta.dirname, '../..');

/** A reason to stop that needs no stack trace. Its message says what to do. */
export class BuildError extends Error {}

/** The Debian package of each tool whose name differs from it. */
const PACKAGE_OF: Readonly<Record<string, string>> = {
  'dpkg-deb': 'dpkg',
  'dpkg-scanpackages': 'dpkg-dev',
  readelf: 'binutils',
};

interface Options {
  readonly cwd?: string;
  /** Added to the environment of this process. */
  readonly env?: Readonly<Record<string, string>>;
}

/** @returns the standard output. @throws {BuildError} with the standard error, if the program is missing or fails. */
export async function output(program: string, args: readonly string[], { cwd, env }: Options = {}): Promise<string> {
  try {
    const options = { cwd, env: { ...process.env, LC_ALL: 'C', ...env }, maxBuffer: 64 << 20 };
    return (await promisify(execFile)(program, args, options)).stdout;
  } catch (cause) {
    const { code, stderr } = cause as ExecFileException & { readonly stderr?: string };
    throw new BuildError(
      code === 'ENOENT'
        ? `${program} is missing. Packages are built on Debian: apt-get install ${PACKAGE_OF[program] ?? program}`
        : `${program} failed: ${stderr?.trim()}`,
      { cause },
    );
  }
}
