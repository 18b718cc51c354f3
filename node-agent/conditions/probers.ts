/** The probe for each kind of condition. */

import { formatDuration } from '../../schemas/duration.ts';
import { type Condition, conditionText } from '../../schemas/resources/index.ts';
import { type Cgroup, linkNamed, run, SCRIPT_ENVIRONMENT, textOf } from '../system/index.ts';
import { httpProber } from './http.ts';
import { pingProber } from './ping.ts';
import { fail, PASSED, type ProbeDeps, type Prober } from './probe.ts';
import { tcpProber } from './tcp.ts';

/** Does the setup that all probes of the condition share. */
export function proberFor(condition: Condition, deps: ProbeDeps): Prober {
  const probe = deps.prober?.(condition) ?? proberByKind(condition, deps);
  return (signal) => probe(signal).catch((error: unknown) => fail(`${conditionText(condition)}: ${textOf(error)}`));
}

function proberByKind(condition: Condition, deps: ProbeDeps): Prober {
  switch (condition.kind) {
    case 'http':
      return httpProber(condition, deps);
    case 'tcp':
      return tcpProber(condition, deps);
    case 'script':
      return runScript(condition, deps);
    case 'ping':
      return pingProber(condition);
    case 'service':
      return async () => {
        const { active } = await deps.units.activity(condition.unit);
        // a reloading unit keeps serving
        if (/^(?:active|reloading|refreshing)$/.test(active)) return PASSED;
        // systemd also reports a misspelt unit as inactive
        const exists = active !== 'inactive' || (await deps.units.origin(condition.unit)).load !== 'not-found';
        return fail(exists ? `${condition.unit} is ${active}` : `${condition.unit} does not exist on this node`);
      };
    case 'interface':
      return async (signal) => {
        const { name } = condition;
        const links = await deps.addresses.read({ signal });
        const link = linkNamed(links, name);
        if (link === undefined) return fail(`there is no interface ${name}`);
        return link.up ? PASSED : fail(`interface ${name} has no link`);
      };
    default:
      return condition satisfies never;
  }
}

// Scripts from the node's policy. Each runs in its own cgroup, so that no child process outlives it.

/** How many characters of a script's output a reason quotes. */
const MAX_OUTPUT = 200;

/** The errors with which a healthy MariaDB or PostgreSQL rejects a login. */
const NO_CONNECTION_LEFT = /too many (?:connections|clients)|remaining connection slots are reserved/i;

/**
 * By command: the cgroup in which an earlier run left unkillable processes, such as `df` on a dead NFS server. The
 * command is not run again until they exit, or they would pile up until the node cannot fork.
 */
const hanging = new Map<string, Cgroup>();

function runScript(condition: Extract<Condition, { kind: 'script' }>, deps: ProbeDeps): Prober {
  const { name, timeoutMs } = condition;
  return async (signal) => {
    // resolved for each run, because the policy may have changed
    const found = await deps.script(name);
    if ('problem' in found) return fail(found.problem);
    const { cgroup: parent } = deps;
    if (parent === undefined) return fail(`script ${name} was not run: cgroups are unavailable to this agent`);
    const before = hanging.get(found.command);
    if (before?.populated() === true)
      return fail(
        `script ${name} still hangs in the kernel, and cannot be killed: ${before.processNames().join(', ')}`,
      );
    hanging.delete(found.command);
    return parent.operate(async (cgroup) => {
      const env = { ...SCRIPT_ENVIRONMENT, ...deps.environment?.() };
      const options = { env, cgroup: cgroup.path, timeoutMs, signal, outputLimit: 4_096 };
      const ended = await run(['/bin/sh', '-c', found.command], options);
      if (cgroup.populated() && !(await cgroup.kill())) hanging.set(found.command, cgroup);
      if (ended.notStarted !== undefined) return fail(`script ${name} was not run: ${ended.notStarted}`);
      if (ended.code === 0) return PASSED;
      const output = lastLine(ended.output);
      if (ended.timedOut) return fail(`script ${name} did not end within ${formatDuration(timeoutMs)}${output}`);
      const remedy = NO_CONNECTION_LEFT.test(ended.output)
        ? ' (raise the limit, or reserve a connection for the check)'
        : '';
      return fail(`script ${name} ended with ${ended.signal ?? ended.code ?? 'nothing'}${output}${remedy}`);
    });
  };
}

function lastLine(output: string): string {
  const line = output.trimEnd().split('\n').at(-1)?.trim() ?? '';
  return line === '' ? '' : `: ${line.length > MAX_OUTPUT ? `${line.slice(0, MAX_OUTPUT - 1)}…` : line}`;
}
