/** Types for the programs on a host, as seen from outside. */

export type HostState =
  | { is: 'off' }
  | {
      is: 'on' /** Counts up from 1. */;
      boot: number /** The outside PID of the host's PID 1. */;
      initPid: number;
    };

export interface ProcessOptions {
  env?: Readonly<Record<string, string>>;
  cwd?: string;
  /** A cgroup below the host's, created if missing. Default: `session`. */
  cgroup?: string;
}

export interface ExecOptions extends ProcessOptions {
  input?: string;
  /** After this the program is killed and a `DeadlineError` thrown. Default: 60 s. */
  deadlineMs?: number;
}

export interface SpawnOptions extends ProcessOptions {
  /** A file on the machine to which standard output and error are appended. Default: discarded. */
  logFile?: string;
  /** Called with each line of standard output, instead of the log file. */
  onLine?: (line: string) => void;
}

export interface Exit {
  code: number | null;
  signal: NodeJS.Signals | null;
}

/** A program running in a host. */
export interface HostProcess {
  /** The PID outside the host, so that a test can signal it. */
  readonly pid: number;
  readonly argv: readonly string[];
  readonly exited: Promise<Exit>;
  readonly running: boolean;
  /** Sends a signal to this process only; does nothing when it has ended. */
  kill(signal: NodeJS.Signals): void;
}
