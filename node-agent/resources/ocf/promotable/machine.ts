/** The machine dependencies of instances. The simulator provides its own for each host (test/sim/databases/). */
import { randomUUID } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  Cgroup,
  type Clock,
  removeFileDurably,
  systemClock,
  tolerating,
  writeFileDurably,
} from '../../../system/index.ts';
import { STATE_DIRECTORY } from '../action.ts';
import { type Call, installTools, serveCalls, type ToolResult } from './calls.ts';

export interface InstanceMachine {
  readonly clock: Clock;
  newId(): string;
  readonly cgroupAt: (path: string) => Cgroup;
  /** @throws if the files cannot be created. */
  filesOf(group: string): InstanceFiles;
}

export interface InstanceFiles {
  /** Outlasts the agent, but not a boot. `read` returns an empty text where there is no file. */
  readonly runtime: { read(): string; write(text: string): void };
  readonly durable: { read(): string; write(text: string): Promise<void>; remove(): Promise<void> };
  /** Directories of the tools, and of the pipes that carry their calls. */
  readonly tools: string;
  readonly calls: string;
  /** See `serveCalls`. */
  listen(answer: (call: Call) => Promise<ToolResult>): Promise<() => void>;
}

/** @param runDir a directory that is empty after a boot. Default: the state directory of OCF agents. */
export function instanceMachine(stateDir: string, runDir = STATE_DIRECTORY): InstanceMachine {
  const reader = (path: string) => () => tolerating(['ENOENT'], () => readFileSync(path, 'utf8'), '');
  function filesOf(group: string): InstanceFiles {
    const [tools, calls] = [join(stateDir, 'tools'), join(runDir, 'holdfast', group)];
    const [runtime, durable] = [join(calls, 'instance.json'), join(stateDir, `instance-${group}.json`)];
    installTools(tools);
    // agents read their own files there as other users
    mkdirSync(runDir, { recursive: true, mode: 0o1755 });
    mkdirSync(calls, { recursive: true, mode: 0o700 });
    const replace = (text: string) => {
      writeFileSync(`${runtime}.new`, text, { mode: 0o600 });
      renameSync(`${runtime}.new`, runtime);
    };
    return {
      tools,
      calls,
      runtime: { read: reader(runtime), write: replace },
      durable: {
        read: reader(durable),
        write: (text) => writeFileDurably(durable, text),
        remove: () => removeFileDurably(durable),
      },
      listen: (answer) => serveCalls(calls, answer),
    };
  }
  return { clock: systemClock, newId: randomUUID, cgroupAt: (path) => new Cgroup(path), filesOf };
}
