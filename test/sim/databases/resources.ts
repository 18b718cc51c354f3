/** The product's own resources for a promotable agent and for `promote`, over a simulated agent and server. */
import type { GroupContext } from '../../../node-agent/groups/machine.ts';
import type { Created, Outcome } from '../../../node-agent/resources/index.ts';
import type { Action } from '../../../node-agent/resources/ocf/action.ts';
import { startOutcome, stopOutcome } from '../../../node-agent/resources/ocf/codes.ts';
import { type Agent as OcfAgent, WITHOUT_LOCK } from '../../../node-agent/resources/ocf/promotable/agent.ts';
import { PromotableResource } from '../../../node-agent/resources/ocf/promotable/promotable.ts';
import { PromoteResource } from '../../../node-agent/resources/ocf/promotable/promote.ts';
import type { DeclarationOf } from '../../../schemas/resources/index.ts';
import type { Agent } from '../agent.ts';
import { Script } from './action.ts';
import { SimulatedCgroups } from './cgroups.ts';
import { PGSQL } from './pgsql.ts';
import { REDIS } from './redis.ts';

/** The timeouts that the real agents advertise. */
const TIMES = { startMs: 120_000, stopMs: 120_000, monitorMs: 30_000 };
const ROLE_TIMES = { promoteMs: 120_000, demoteMs: 120_000, notifyMs: 90_000 };
const FAILED = { ok: false, severity: 'soft', reason: 'failed' } as const;

export function databaseResource(
  agent: Agent,
  declared: DeclarationOf<'ocf' | 'promote'>,
  context: GroupContext,
): Created {
  const { host, process } = agent;
  const { server, world, troubles } = host;
  const { promotion } = context;
  if (server === undefined || promotion === undefined) return { problem: 'this host has no database' };
  const group = new SimulatedCgroups(process).group(context.group);
  const cgroup = group.resource(declared.id);
  if (declared.type === 'promote')
    return new PromoteResource(declared, promotion.instances, promotion.nameOf(declared.group), cgroup);
  const isPgsql = server.database.kind.store.agent === 'pgsql';
  // with the default lease, the interval that docs/recipes.md recommends
  const times = { ...TIMES, monitorIntervalMs: Math.max(2_000, server.database.cluster.timing.leaseMs / 2) };
  const behaviour = isPgsql ? PGSQL : REDIS;

  function act(action: Action) {
    if (server === undefined) throw new Error('this host has no database');
    if (action.action === 'monitor' && world.random.chance(troubles.dies / 5)) server.kill();
    if (action.action === 'start' || action.action === 'monitor') server.isStarting = action.action === 'start';
    if (['start', 'stop', 'monitor'].includes(action.action)) server.hasCrashedDuringStart = false;
    const environment = promotion?.instances.of(context.group)?.environment() ?? {};
    return new Script(agent, server, action, environment).run(behaviour);
  }
  async function stop(signal: AbortSignal): Promise<Outcome> {
    const answer = await group.operate((own) => act({ action: 'stop', cgroup: own, timeoutMs: TIMES.stopMs, signal }));
    return 'code' in answer ? stopOutcome(answer) : FAILED;
  }
  const ocf: OcfAgent['ocf'] = {
    times,
    act,
    stop,
    holdings: async () => [],
    blocker: async () => undefined,
    async start(signal) {
      const answer = await act({ action: 'start', cgroup, timeoutMs: TIMES.startMs, signal });
      return 'code' in answer && !world.random.chance(troubles.startFails) ? startOutcome(answer) : FAILED;
    },
    forceStop: (signal) => cgroup.kill().then(() => stop(signal)),
  };
  // a `replicationScript` can fail while the instance still obeys a detach
  const hasScript = world.seed % 5 === 3;
  const answer = async <T>(ask: () => T) => {
    await process.clock.sleep(world.random.between(2, 40));
    if (server.troubles.refusesProbes && !hasScript) throw new Error('too many connections');
    return process.answer(ask);
  };
  const driver = behaviour.driver(server, answer);
  const script: typeof driver.probe = async (...all) => {
    const reading = await driver.probe(...all);
    if (server.troubles.refusesProbes) throw new Error('the script has exited with code 1');
    return reading;
  };
  const declaredAgent: OcfAgent = {
    id: declared.id,
    ocf,
    all: false,
    group,
    cgroup,
    ...ROLE_TIMES,
    pidFile: undefined,
    isHarmless: true,
    driver: hasScript ? { ...driver, probe: script } : driver,
    withPlannedDemote: isPgsql ? WITHOUT_LOCK : {},
  };
  return new PromotableResource(declaredAgent, context.group, promotion);
}
