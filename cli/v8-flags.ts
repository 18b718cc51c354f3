/** V8's settings for a daemon that is mostly idle. */
import { setFlagsFromString } from 'node:v8';

/** Compaction would slow the start. V8's first collection of an idle heap comes after 8 s. */
const AFTER_START_MS = 5_000;

/** Node's modules that every start of the agent needs, directly or through another module. */
const AGENT_MODULES = ['child_process', 'cluster', 'crypto', 'dgram', 'dns', 'http', 'os', 'perf_hooks', 'readline'];

/**
 * Call it before `minimizeMemory`, after which Node compiles its modules from source. That would slow the agent's start,
 * which limits the shortest `lease: auto`.
 */
export function preloadAgentModules(): void {
  for (const name of AGENT_MODULES) process.getBuiltinModule(name);
}

/**
 * Turns V8's compilers off, and makes it compact its heap and drop the bytecode of the start. With the compilers a renewal
 * takes a third less processor time, but the agent 12 MiB more.
 *
 * These flags are not in sea-config.json, because with them V8 rejects the code cache of Node's own modules, which would
 * cost every command 20 ms. Not every flag may be changed in a running process: leave those of the collector's threads alone.
 */
export function minimizeMemory(): void {
  setFlagsFromString('--no-turbofan --no-maglev --no-sparkplug');
  setTimeout(() => setFlagsFromString('--optimize-for-size --bytecode-old-age=1'), AFTER_START_MS).unref();
}

const SAMPLE_MS = 5_000;
/** The share of a core from which the compilers are worth their memory. */
const BUSY_SHARE = 0.1;

/** Turns the compilers on for good once the process is busy, as an agent with many groups is. */
export function compileWhenBusy(): void {
  let before: NodeJS.CpuUsage | undefined;
  const timer = setInterval(() => {
    const { user, system } = process.cpuUsage(before);
    // on a slow machine the start alone exceeds the share
    const includesStart = before === undefined;
    before = process.cpuUsage();
    if (includesStart || (user + system) / 1_000 < BUSY_SHARE * SAMPLE_MS) return;
    clearInterval(timer);
    setFlagsFromString('--turbofan --maglev --sparkplug');
  }, SAMPLE_MS).unref();
}
