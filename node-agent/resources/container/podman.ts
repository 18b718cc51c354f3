/** Rootful Podman, through its command line. */
import * as z from 'zod';
import { parseJson, textOf } from '../../system/index.ts';
import { findExecutable, isExecutable } from '../diagnosis.ts';
import { sharedSystemd } from '../service/drop-in.ts';
import { isDown } from '../service/state.ts';
import type { Command } from '../workload/command.ts';
import { UnansweredError } from '../workload/workload.ts';
import {
  containerOf,
  type Engine,
  hasRestartPolicy,
  type Inspected,
  inspectedSchema,
  nameOf,
  secondsOf,
} from './engine.ts';

/**
 * Podman has no daemon, so a container would inherit the sandbox of the agent's unit. It is started from a transient
 * unit instead. Without INVOCATION_ID, Podman moves its monitor process out of that unit.
 */
const IN_OWN_UNIT = '--quiet --wait --pipe --collect -p KillMode=process -p UnsetEnvironment=INVOCATION_ID'.split(' ');

const startUnitOf = (id: string) => `holdfast-podman-start-${id}.service`;

export function podmanOf(command: Command): Engine {
  const change = async (args: readonly string[], signal: AbortSignal, options: readonly string[] = []) => {
    await command('systemd-run', [...IN_OWN_UNIT, ...options, findExecutable('podman') ?? 'podman', ...args], signal);
  };
  const podman: Engine = {
    name: 'podman',
    isInstalled: () => isExecutable('podman'),
    async inspect(name, signal) {
      const text = await command('podman', ['container', 'inspect', '--', name], signal).catch((error: unknown) => {
        if (!/no such container/i.test(textOf(error))) throw error;
        return '[]';
      });
      const [inspected] = z.array(inspectedSchema).parse(parseJson(text));
      if (inspected === undefined) return undefined;
      // an answer would count as proof that no start is pending
      const unit = startUnitOf(inspected.Id);
      if (!isDown((await sharedSystemd.activity(unit)).active))
        throw new UnansweredError(`an earlier podman start has not ended; systemctl status ${unit}`);
      const container = containerOf(
        podman,
        inspected,
        { prefix: 'libpod', slice: 'machine.slice' },
        refusalOf(inspected),
      );
      // a restart policy is refused, because Podman before 5.1 cannot change it
      return { ...container, autostart: false };
    },
    problem: async () => undefined,
    disableRestart: async () => undefined,
    start: (id, signal) => change(['start', id], signal, ['--unit', startUnitOf(id)]),
    stop: (id, graceMs, signal) =>
      change(['stop', '--ignore', ...(graceMs === undefined ? [] : ['--time', secondsOf(graceMs)]), id], signal),
  };
  return podman;
}

function refusalOf(inspected: Inspected): string | undefined {
  const { HostConfig, Config, Pod = '', Dependencies } = inspected;
  if (hasRestartPolicy(inspected))
    return `has a restart policy, so Podman would start it without a lease; podman update --restart=no ${nameOf(inspected)} (before Podman 5.1, create it again without --restart)`;
  if (Pod !== '' || (Dependencies ?? []).length > 0)
    return 'is in a pod or requires another container, which Podman would start unguarded; run them from systemd units, and write `service` for each';
  if (HostConfig.CgroupManager !== 'systemd')
    return 'does not use the systemd cgroup manager, so the guard could not fence it; set cgroup_manager = "systemd" in containers.conf and create it again';
  if (HostConfig.Cgroups === 'disabled' || /--cgroups[= ]split/.test(Config.CreateCommand?.join(' ') ?? ''))
    return 'has no cgroup of its own, so the guard could not fence it; create it again without --cgroups';
  return undefined;
}
