/** Reads the input files and the files they reference, and enforces the input limits. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, isAbsolute, join, normalize } from 'node:path';
import { decode, MAX_IMPORT_BYTES, MAX_IMPORT_FILES, MAX_IMPORT_LINES, type Source } from '../../importer/index.ts';
import { tolerating } from '../../node-agent/system/index.ts';
import { CliError, EXIT, unreadable } from '../exit.ts';
import { inputName, readInput } from '../input-file.ts';
import type { Io } from '../io.ts';

export interface NamedFile {
  /** `-` is standard input. */
  readonly path: string;
  readonly node?: string;
}

const MAX_PATH_LENGTH = 4096;
const SMALLER = 'pass only the configuration: `cibadmin --query --scope configuration` prints a CIB without its status';

export class Sources {
  /** Contents by file name. Each file is read and counted once. */
  readonly #texts = new Map<string, string>();
  #bytes = 0;
  #lines = 0;

  /** @throws {CliError} `usage` if a file cannot be read; `badConfiguration` beyond a limit. */
  async read(files: readonly NamedFile[], io: Pick<Io, 'stdinBytes'>): Promise<Source[]> {
    if (files.length > MAX_IMPORT_FILES) throw tooManyFiles();
    const sources: Source[] = [];
    for (const { path, node } of files) {
      const name = inputName(path);
      const text = this.#texts.get(name) ?? this.#take(name, await this.#bytesOf(path, name, io));
      sources.push({ name, text, node });
    }
    return sources;
  }

  /** Implements `Given.find`. The first search path with a match wins. */
  readonly find = (pattern: string, from: Source): Source[] => {
    if (pattern.length > MAX_PATH_LENGTH) return [];
    for (const path of searchPaths(pattern, from.name)) {
      const found = regularFiles(path);
      if (found.length > MAX_IMPORT_FILES) throw tooManyFiles();
      if (found.length > 0) return found.map(({ name, size }) => ({ ...from, name, text: this.#textOf(name, size) }));
    }
    return [];
  };

  #textOf(name: string, size: number): string {
    const known = this.#texts.get(name);
    if (known !== undefined) return known;
    if (this.#bytes + size > MAX_IMPORT_BYTES) throw this.#tooLarge(name);
    const bytes = reading(name, () => readFileSync(name));
    return this.#take(name, bytes);
  }

  async #bytesOf(path: string, name: string, io: Pick<Io, 'stdinBytes'>): Promise<Buffer> {
    const next = 'name files such as cib.xml, keepalived.conf, or haresources and ha.cf';
    const maxBytes = MAX_IMPORT_BYTES - this.#bytes;
    return await readInput(path, { maxBytes, exit: EXIT.usage, next, tooLarge: () => this.#tooLarge(name) }, io);
  }

  #tooLarge(name: string, limit = `${MAX_IMPORT_BYTES / 2 ** 20} MiB`): CliError {
    const what = this.#texts.size === 0 ? `${name} is too large` : `with ${name} the files are too large`;
    return new CliError(EXIT.badConfiguration, `${what}: an import reads at most ${limit}`, { next: SMALLER });
  }

  #take(name: string, bytes: Buffer): string {
    if (this.#texts.size === MAX_IMPORT_FILES) throw tooManyFiles();
    const text = decode(bytes, name);
    for (let at = text.indexOf('\n'); at !== -1; at = text.indexOf('\n', at + 1))
      if (++this.#lines > MAX_IMPORT_LINES) throw this.#tooLarge(name, `${MAX_IMPORT_LINES} lines`);
    this.#bytes += bytes.length;
    this.#texts.set(name, text);
    return text;
  }
}

const tooManyFiles = () =>
  new CliError(EXIT.badConfiguration, `an import reads at most ${MAX_IMPORT_FILES} files`, {
    next: 'concatenate some of the files',
  });

function reading<Result>(name: string, read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    throw unreadable(name, error);
  }
}

/**
 * For `/etc/keepalived/conf.d/*.conf`: that path below the directory of `from`, then ever shorter suffixes of it, then
 * the absolute path.
 */
function searchPaths(pattern: string, from: string): string[] {
  const beside = (path: string) => join(dirname(from), path);
  if (!isAbsolute(pattern)) return [beside(pattern)];
  const steps = normalize(pattern).split('/').slice(1);
  const ends = steps.map((_, index) => steps.slice(index).join('/'));
  // A bare `*.conf` would match the including file and the other nodes' files.
  const matchesItself = matches(basename(from), basename(pattern));
  return [...(matchesItself ? ends.slice(0, -1) : ends).map(beside), pattern];
}

/** Skips devices and pipes, so that a configuration cannot block the import. */
function regularFiles(pattern: string): { readonly name: string; readonly size: number }[] {
  const [directory, last] = [dirname(pattern), basename(pattern)];
  const entries = () => ifExists(directory, () => readdirSync(directory).sort()) ?? [];
  const names = /[*?]/.test(last)
    ? entries().flatMap((one) => (matches(one, last) ? join(directory, one) : []))
    : [pattern];
  return names.flatMap((name) => {
    const found = ifExists(name, () => statSync(name));
    return found?.isFile() === true ? [{ name, size: found.size }] : [];
  });
}

function ifExists<Result>(name: string, read: () => Result): Result | undefined {
  return reading(name, () => tolerating(['ENOENT', 'ENOTDIR', 'ENAMETOOLONG', 'ELOOP'], read, undefined));
}

/** Matches a file name against `*` and `?`. As in a shell, wildcards do not match a leading dot. */
function matches(name: string, pattern: string): boolean {
  if (name.startsWith('.') && !pattern.startsWith('.')) return false;
  let [inName, inPattern, star, resumeAt] = [0, 0, -1, 0];
  while (inName < name.length)
    if (pattern[inPattern] === '*') [star, resumeAt] = [inPattern++, inName];
    else if (pattern[inPattern] === '?' || pattern[inPattern] === name[inName])
      [inName, inPattern] = [inName + 1, inPattern + 1];
    else if (star === -1) return false;
    else [inName, inPattern] = [++resumeAt, star + 1];
  return /^\**$/.test(pattern.slice(inPattern));
}
