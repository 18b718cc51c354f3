/** Preloaded into test processes that should yield the CPU to tests with real deadlines. */
import { readdirSync } from 'node:fs';
import { getPriority, setPriority } from 'node:os';

const nice = Math.min(19, getPriority() + 5);
// Linux has a priority for each thread, and V8's compiler and collector threads are already running.
const threads = process.platform === 'linux' ? readdirSync('/proc/self/task').map(Number) : [0];
for (const thread of threads) setPriority(thread, nice);
