import { readdir, readFile } from 'node:fs/promises';
import { run } from '../tools/command.ts';

/**
 * Detaches every loop device over a file whose path has this prefix. Loop devices belong to the whole machine and
 * outlive the process that made them, and the file.
 */
export async function detachLoopsOf(path: string): Promise<void> {
  for (const name of (await readdir('/sys/block')).filter((block) => block.startsWith('loop'))) {
    const file = await readFile(`/sys/block/${name}/loop/backing_file`, 'utf8').catch(() => '');
    if (file.startsWith(path)) await run(['losetup', '-d', `/dev/${name}`]);
  }
}
