/** How each kind of condition is looked at. */

import { formatDuration } from '../../schemas/duration.ts';
import { type Condition, conditionText } from '../../schemas/resources/index.ts';
import { type Cgroup, linkNamed, run, SCRIPT_ENVIRONMENT, textOf } from '../system/index.ts';
import { askHttp } from './http.ts';
import { bad, type Looker, type LookSurroundings, WELL } from './look.ts';
import { pingOnce } from './ping.ts';
import { connect } from './tcp.ts';

/** What is the same at each look is made once. */
export function lookerAt(condition: Condition, around: LookSurroundings): Looker {
  const look = around.looker?.(condition) ?? makeLooker(condition, around);
  return (signal) => look(signal).catch((error: unknown) => bad(`${conditionText(condition)}: ${textOf(error)}`));
}

function makeLooker(condition: Condition, around: LookSurroundings): Looker {
  switch (condition.kind) {
    case 'http':
      return askHttp(condition, around);
    case 'tcp':
      return connect(condition, around);
    case 'script':
      return runScript(condition, around);
    case 'ping':
      return pingOnce(condition, around);
    case 'service':
      return async () => {
        const { active } = await around.units.activity(condition.unit);
        // what reloads goes on serving
        if (/^(?:active|reloading|refreshing)$/.test(active)) return WELL;
        // systemd calls a misspelt one inactive as well
        const exists = active !== 'inactive' || (await around.units.origin(condition.unit)).load !== 'not-found';
        return bad(exists ? `${condition.unit} is ${active}` : `${condition.unit} does not exist on this node`);
      };
    case 'interface':
      return async (signal) => {
        const { name } = condition;
        const links = await around.addresses.read({ signal });
        const link = linkNamed(links, name);
        if (link === undefined) return bad(`there is no interface ${name}`);
        return link.up ? WELL : bad(`interface ${name} has no link`);
      };
    default:
      return condition satisfies never;
  }
}

// Commands of the node's own policy, each run in a cgroup of its own, where nothing outlives it.

/** Characters of its output, in a reason. */
const MAX_SAID = 200;

/** How MariaDB and PostgreSQL refuse who logs in, while they work. */
const NO_CONNECTION_LEFT = /too many (?:connections|clients)|remaining connection slots are reserved/i;

/**
 * By command: where an earlier run has left what no signal ends, such as `df` on a dead NFS server. Until that is over it is not run again: the processes would
 * pile up until the node can start none.
 */
const hanging = new Map<string, Cgroup>();

function runScript(condition: Extract<Condition, { kind: 'script' }>, around: LookSurroundings): Looker {
  const { name, timeoutMs } = condition;
  return async (signal) => {
    // at each run: it may have changed
    const found = await around.script(name);
    if ('problem' in found) return bad(found.problem);
    const { cgroup: parent } = around;
    if (parent === undefined) return bad(`script ${name} was not run: the kernel gives this agent no cgroups`);
    const before = hanging.get(found.command);
    if (before?.populated() === true)
      return bad(`script ${name} still hangs in the kernel, and cannot be killed: ${before.processNames().join(', ')}`);
    hanging.delete(found.command);
    return parent.operate(async (cgroup) => {
      const options = { env: SCRIPT_ENVIRONMENT, cgroup: cgroup.path, timeoutMs, signal, outputLimit: 4_096 };
      const ended = await run(['/bin/sh', '-c', found.command], options);
      if (cgroup.populated() && !(await cgroup.kill())) hanging.set(found.command, cgroup);
      if (ended.notStarted !== undefined) return bad(`script ${name} was not run: ${ended.notStarted}`);
      if (ended.code === 0) return WELL;
      const said = lastLine(ended.output);
      if (ended.timedOut) return bad(`script ${name} did not end within ${formatDuration(timeoutMs)}${said}`);
      const remedy = NO_CONNECTION_LEFT.test(ended.output)
        ? ' (raise the limit, or keep a connection for the check)'
        : '';
      return bad(`script ${name} ended with ${ended.signal ?? ended.code ?? 'nothing'}${said}${remedy}`);
    });
  };
}

function lastLine(output: string): string {
  const line = output.trimEnd().split('\n').at(-1)?.trim() ?? '';
  return line === '' ? '' : `: ${line.length > MAX_SAID ? `${line.slice(0, MAX_SAID - 1)}…` : line}`;
}
