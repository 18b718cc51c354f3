/** Turns the instances of a workload into the result of a probe. Pure. */
import { failedProbe, type Probe } from '../resource.ts';
import { type Instance, isActive } from './workload.ts';

/** An instance, and what the kernel says about it. */
export interface Observed extends Instance {
  /** It has processes. */
  readonly runs: boolean;
}

const sentenceOf = ({ name, detail = 'has stopped' }: Instance) => `${name} ${detail}`;

/** The first probe, and those of a node without the lease. @param starting an earlier start was interrupted. */
export function presence(instances: readonly Observed[], starting: boolean): Probe {
  const running = instances.filter(({ runs }) => runs);
  if (running.length === 0) return { state: 'stopped' };
  const isComplete = !starting && firstDown(instances) === undefined;
  const isUp = isComplete && running.every((one) => one.optional === true || one.state !== 'starting');
  return { state: 'running', life: lifeOf(instances), ...(isUp ? {} : { isStarting: true }) };
}

/** The monitor. @param expected the names of the instances that have run since the start. */
export function health(instances: readonly Observed[], expected: ReadonlySet<string>): Probe {
  const ended = instances.every(({ runs }) => !runs);
  const failed = (reason: string) => ({ ...failedProbe(reason), ended: true });
  const unguardable = instances.find((one) => one.runs && one.unguardable !== undefined)?.unguardable;
  if (unguardable !== undefined) return failedProbe(unguardable, 'hard');
  const required = instances.filter(({ name, optional }) => optional !== true || expected.has(name));
  const down = required.find(isDown);
  if (down !== undefined) return failed(sentenceOf(down));
  const removed = [...expected].find((name) => instances.every((one) => one.name !== name));
  if (removed !== undefined) return failed(`${removed} was removed`);
  if (ended) return failed('no container or guest is running');
  const unhealthy = required.find(({ state }) => state === 'unhealthy');
  if (unhealthy !== undefined) return failedProbe(sentenceOf(unhealthy));
  const paused = required.find(({ state }) => state === 'paused');
  return { state: 'running', life: lifeOf(instances), ...(paused && { warning: `${paused.name} is paused` }) };
}

const isDown = (one: Observed) => one.state !== 'completed' && !(isActive(one) && (one.runs || one.isJob === true));

/** A required instance that is neither running nor completed. */
export function firstDown(instances: readonly Observed[]): Observed | undefined {
  return instances.find((one) => one.optional !== true && isDown(one));
}

/** A job without processes that its runtime still reports as running. */
export function unreportedJob(instances: readonly Observed[]): Observed | undefined {
  return instances.find((one) => one.isJob === true && isActive(one) && !one.runs);
}

function lifeOf(instances: readonly Observed[]): string {
  return instances.flatMap(({ life, optional }) => (optional === true ? [] : life)).join();
}
