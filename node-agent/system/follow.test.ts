import { ok } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { test } from 'node:test';
import { isAlive, until } from './testing/system.ts';

const FOLLOW = join(import.meta.dirname, 'follow.ts');

test('a followed program ends with its parent, even if the parent is killed', async () => {
  const agent = spawn(process.execPath, [
    ...['--input-type=module', '--eval'],
    `import { followLines } from ${JSON.stringify(FOLLOW)};
    const nothing = () => undefined;
    const followed = followLines(['/bin/sleep', '600'], { env: {}, onLine: nothing, onStart: nothing, onEnd: nothing });
    console.log(followed.pid);
    setInterval(nothing, 1000);`,
  ]);
  const [line] = await once(agent.stdout, 'data');
  const pid = Number(String(line));
  ok(isAlive(pid));
  agent.kill('SIGKILL');
  await until('it is gone', () => !isAlive(pid));
});
