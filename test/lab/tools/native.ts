import { createHash } from 'node:crypto';
import { access, mkdir, readFile, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { mustRun } from './command.ts';
import { cacheDir, repoRoot } from './paths.ts';

/** Compiles `native/NAME.c` once per content and returns the path of the program. */
export async function nativeProgram(name: 'lab-host' | 'lab-observer' | 'lab-disk' | 'lab-capture'): Promise<string> {
  return await compiled(name, []);
}

/** Like `nativeProgram`, for a preloaded library. */
export async function nativeLibrary(name: 'lab-slow-disk'): Promise<string> {
  return await compiled(name, ['-shared', '-fPIC']);
}

/** The preloaded library of the guard's tests, which provides a watchdog that only logs its calls. */
export async function fakeWatchdogLibrary(): Promise<string> {
  const source = join(repoRoot, 'node-agent/guard/testing/fake-watchdog.c');
  return await compiled('fake-watchdog', ['-shared', '-fPIC'], source);
}

/** The disk image of the test guest, a boot sector. Needs an x86 assembler. */
export async function guestDisk(powerButton: 'obeyed' | 'ignored'): Promise<string> {
  const flags = ['-nostdlib', '-static', '-Wl,--oformat=binary,-Ttext=0x7c00,--build-id=none'];
  if (powerButton === 'ignored') flags.push('-DIGNORES_BUTTON');
  return await compiled(`lab-guest-${powerButton}`, flags, join(import.meta.dirname, 'native/lab-guest.S'));
}

async function compiled(
  name: string,
  flags: readonly string[],
  source = join(import.meta.dirname, 'native', `${name}.c`),
): Promise<string> {
  const key = createHash('sha256')
    .update(await readFile(source))
    .digest('hex')
    .slice(0, 12);
  const program = join(cacheDir, 'bin', `${name}-${key}`);
  try {
    await access(program);
    return program;
  } catch {
    // Not compiled yet.
  }
  await mkdir(join(cacheDir, 'bin'), { recursive: true });
  const building = `${program}.${process.pid}`;
  await mustRun(['cc', '-O2', '-Wall', '-Wextra', '-Werror', ...flags, '-o', building, source]);
  await rename(building, program);
  return program;
}
