/**
 * Carries an agent's calls of Pacemaker's tools to this process, and the replies back. Each tool is the same small shell script. It writes one line into a
 * named pipe and reads one from a pipe of its own, so a call costs two short processes and needs nothing but /bin/sh and mkfifo.
 */
import {
  closeSync,
  constants,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { run, textOf, tolerating } from '../../../system/index.ts';
import { BASE_ENVIRONMENT } from '../agents.ts';

/** Includes unsupported tools, because the real ones would contact another cluster manager, or none. */
const TOOLS = [
  ...['attrd_updater', 'cibadmin', 'crm_attribute', 'crm_master', 'crm_mon', 'crm_node', 'crm_resource', 'pacemakerd'],
  ...['crm', 'crm_failcount', 'crm_simulate', 'crm_standby', 'crm_ticket', 'crmadmin', 'pcs', 'stonith_admin'],
];

const MKFIFO_MS = 10_000;

/** Between the fields of a line. */
const SEPARATOR = '\u001f';

/** A pipe write of up to 4096 bytes is atomic. */
const SCRIPT = `#!/bin/sh
# Written by Holdfast, which answers the calls of promotable OCF agents in place of Pacemaker.
IFS='${SEPARATOR}'
call="$$${SEPARATOR}$HOLDFAST_SEEN${SEPARATOR}\${0##*/}\${1+${SEPARATOR}}$*"
case $call in *'
'*) echo "\${0##*/}: an argument has a line end" >&2; exit 64 ;; esac
[ \${#call} -lt 4000 ] || { echo "\${0##*/}: the arguments are too long" >&2; exit 64; }
answer="\${HOLDFAST_CALLS:?}/$$"
[ -p "$HOLDFAST_CALLS/calls" ] || { echo "ocf-exit-reason:the Holdfast agent does not listen in $HOLDFAST_CALLS" >&2; exit 1; }
[ -p "$answer" ] || mkfifo -m 600 "$answer" || exit 1
exec 3<>"$answer"
printf '%s\\n' "$call" >"$HOLDFAST_CALLS/calls" || exit 1
read -r code output error <&3
printf '%b' "$output"
printf '%b' "$error" >&2
exit "$code"
`;

export interface Call {
  readonly tool: string;
  readonly args: readonly string[];
  /** `HOLDFAST_SEEN` of the action that calls. */
  readonly seen: string;
}

export interface ToolResult {
  readonly code: number;
  readonly output?: string;
  readonly error?: string;
}

/** @param directory not below /run, from where Debian executes nothing. */
export function installTools(directory: string): void {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  for (const tool of TOOLS) {
    // a restarted agent has leases to renew, and a write may wait for the disk
    if (tolerating(['ENOENT'], () => readFileSync(join(directory, tool), 'utf8'), '') === SCRIPT) continue;
    // an action of the previous node agent may be executing the script
    writeFileSync(join(directory, '.new'), SCRIPT, { mode: 0o700 });
    renameSync(join(directory, '.new'), join(directory, tool));
  }
}

/**
 * @param directory the `HOLDFAST_CALLS` of the actions; only root may enter it.
 * @returns a function that ends the listening.
 * @throws when the pipe cannot be made.
 */
export async function serveCalls(directory: string, handle: (call: Call) => Promise<ToolResult>): Promise<() => void> {
  const path = join(directory, 'calls');
  if (!existsSync(path)) {
    const made = await run(['/usr/bin/env', 'mkfifo', '-m', '600', path], {
      env: BASE_ENVIRONMENT,
      timeoutMs: MKFIFO_MS,
    });
    if (made.code !== 0) throw new Error(`${path} cannot be made: ${made.notStarted ?? made.output.trim()}`);
  }
  for (const caller of readdirSync(directory).filter(isCaller))
    reply(join(directory, caller), { code: 1, error: 'the Holdfast agent was restarted' });
  // also open for writing, so that the pipe does not reach EOF after each caller
  const fd = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
  const pipe = new Socket({ fd, readable: true, writable: false }).unref();
  createInterface({ input: pipe }).on('line', (line) => {
    const [caller = '', seen = '', tool = '', ...args] = line.split(SEPARATOR);
    if (!isCaller(caller)) return;
    void handle({ tool, args, seen })
      .catch((error: unknown): ToolResult => ({ code: 1, error: `${tool}: ${textOf(error)}` }))
      .then((result) => reply(join(directory, caller), result));
  });
  return () => pipe.destroy();
}

const isCaller = (name: string) => /^\d+$/.test(name);

/** The caller may have been killed meanwhile. The pipe is removed first, because the next process with this id makes its own. */
function reply(path: string, { code, output, error }: ToolResult): void {
  const text = (lines: string | undefined) =>
    lines === undefined ? '' : `${lines}\n`.replaceAll('\\', '\\\\').replaceAll('\n', '\\n').replaceAll(SEPARATOR, ' ');
  const open = () => openSync(path, constants.O_WRONLY | constants.O_NONBLOCK);
  const fd = tolerating(['ENOENT', 'ENXIO'], open, undefined);
  rmSync(path, { force: true });
  if (fd === undefined) return;
  tolerating(['EPIPE', 'EAGAIN'], () => writeSync(fd, `${[code, text(output), text(error)].join(SEPARATOR)}\n`), 0);
  closeSync(fd);
}
