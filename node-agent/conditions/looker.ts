/** The probe for each kind of condition. */

import { formatDuration } from '../../schemas/duration.ts';
import { type Condition, conditionText } from '../../schemas/resources/index.ts';
import { type Cgroup, linkNamed, run, SCRIPT_ENVIRONMENT, textOf } from '../system/index.ts';
import { askHttp } from './http.ts';
import { bad, type Looker, type LookSurroundings, WELL } from './look.ts';
import { pingOnce } from './ping.ts';
import { connect } from './tcp.ts';

/** Does the setup that all probes of the condition share. */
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
      return pingOnce(condition);
    case 'service':
      return async () => {
        const { active } = await around.units.activity(condition.unit);
        // a reloading unit keeps serving
        if (/^(?:active|reloading|refreshing)$/.test(active)) return WELL;
        // systemd also reports a misspelt unit as inactive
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

// Scripts from the node's policy. Each runs in its own cgroup, so that no child process outlives it.

/** How many characters of a script's output a reason quotes. */
const MAX_SAID = 200;

/** The errors with which a healthy MariaDB or PostgreSQL rejects a login. */
const NO_CONNECTION_LEFT = /too many (?:connections|clients)|remaining connection slots are reserved/i;

/**
 * By command: the cgroup in which an earlier run left unkillable processes, such as `df` on a dead NFS server. The
 * command is not run again until they exit, or they would pile up until the node cannot fork.
 */
const hanging = new Map<string, Cgroup>();

function runScript(condition: Extract<Condition, { kind: 'script' }>, around: LookSurroundings): Looker {
  const { name, timeoutMs } = condition;
  return async (signal) => {
    // resolved for each run, because the policy may have changed
    const found = await around.script(name);
    if ('problem' in found) return bad(found.problem);
    const { cgroup: parent } = around;
    if (parent === undefined) return bad(`script ${name} was not run: cgroups are unavailable to this agent`);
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
        ? ' (raise the limit, or reserve a connection for the check)'
        : '';
      return bad(`script ${name} ended with ${ended.signal ?? ended.code ?? 'nothing'}${said}${remedy}`);
    });
  };
}

function lastLine(output: string): string {
  const line = output.trimEnd().split('\n').at(-1)?.trim() ?? '';
  return line === '' ? '' : `: ${line.length > MAX_SAID ? `${line.slice(0, MAX_SAID - 1)}…` : line}`;
}
