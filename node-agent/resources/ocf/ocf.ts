import { existsSync } from 'node:fs';
import { OPERATION_TIMES } from '../../../schemas/limits.ts';
import type { DeclarationOf } from '../../../schemas/resources/index.ts';
import { nearest } from '../../../schemas/spelling.ts';
import { aborted, anySignal, type Cgroup, type GroupCgroup, noCgroups, textOf } from '../../system/index.ts';
import {
  BaseResource,
  fail,
  failedProbe,
  groupEnvironment,
  type Holding,
  type OperationTimes,
  type Outcome,
  type Probe,
  type ProbeOptions,
  type Refused,
  type ReleaseHoldings,
  type Resource,
  type ResourceContext,
  type StartBlocker,
} from '../resource.ts';
import { type Action, type ActionResult, runAction, STATE_DIRECTORY } from './action.ts';
import { adoptProcesses } from './adopt.ts';
import { agentFault, findAgent, isParameterName, MetadataCache, OCF_ROOT, type OcfAgent } from './agents.ts';
import { monitorAfterStop, monitorResult, startOutcome, stopOutcome } from './codes.ts';
import { findAction, type OcfMetadata, valueProblem } from './metadata.ts';

export interface OcfOptions {
  readonly root?: string;
  /** Where agents keep their state between actions. */
  readonly stateDirectory?: string;
  readonly metadata?: MetadataCache;
  /** More variables for each action. */
  readonly environment?: () => Readonly<Record<string, string>>;
}

const DEFAULT_TIMES: OperationTimes = OPERATION_TIMES.ocf;
/** How long processes may still run after a successful stop; then they are killed. */
const ORPHAN_GRACE_MS = 2_000;
/** How long to wait for the agent's stop if the resource was only processes and those were killed. */
const FORCED_CLEANUP_MS = 400;
const sharedMetadata = new MetadataCache();
/** Separate, because planning must run `meta-data` itself to measure its cost, and a preflight's actions overlap. */
const preflightMetadata = new MetadataCache();

function metadataCacheOf({ isPreflight }: ResourceContext, { metadata }: OcfOptions): MetadataCache {
  return metadata ?? (isPreflight === true ? preflightMetadata : sharedMetadata);
}

/** What the resource consists of here. `outside`: something without a process of its own (a container, a pool, an export). */
type Footprint = 'unknown' | 'nothing' | 'processes' | 'outside';

/** Checks the parameters against the agent's meta-data. @returns what is wrong, with what would be right. */
export function parameterProblem(params: Readonly<Record<string, string>>, metadata: OcfMetadata): string | undefined {
  for (const [name, value] of Object.entries(params)) {
    const parameter = metadata.parameters.get(name);
    if (parameter === undefined) {
      const near = nearest(name, metadata.parameters.keys());
      return `${metadata.name} has no parameter ${name}${near === undefined ? '' : `; did you mean ${near}?`}`;
    }
    const problem = valueProblem(parameter, value);
    if (problem !== undefined) return `${metadata.name}: ${name} ${problem}, not ${JSON.stringify(value)}`;
  }
  const missing = [...metadata.parameters.values()].filter(
    (parameter) => parameter.required && !(parameter.name in params),
  );
  if (missing.length === 0) return undefined;
  return `${metadata.name} needs the parameter ${missing.map((parameter) => parameter.name).join(' and ')}`;
}

/** @returns why no agent may get these parameters, whatever its meta-data says. */
function unsafeParameter(params: Readonly<Record<string, string>>): string | undefined {
  for (const [name, value] of Object.entries(params)) {
    if (!isParameterName(name) || name.startsWith('CRM_meta_'))
      return `ocf: ${JSON.stringify(name)} cannot be the name of a parameter`;
    if (value.includes('\n') || value.includes('\r') || value.includes('\0'))
      return `ocf: the value of ${name} has a line end or a NUL in it`;
  }
  return undefined;
}

/** A resource run by an OCF resource agent: a program on this node that gets its action as first argument and its parameters in the environment. */
export class OcfResource extends BaseResource<DeclarationOf<'ocf'>> implements Resource {
  readonly #agent: OcfAgent;
  readonly #context: ResourceContext;
  readonly #stateDirectory: string;
  readonly #metadata: MetadataCache;
  readonly #environment: OcfOptions['environment'];
  readonly #group: GroupCgroup;
  readonly #cgroup: Cgroup;
  /** True once seen running with processes. The exit of the last one is then reported as a change. */
  #hasProcesses = false;
  /** True if the last process has exited by itself. */
  #ended = false;
  #footprint: Footprint = 'unknown';
  /** A first probe has found it running outside of its cgroup. */
  #found = false;
  /** The agent's stop, while it runs. Another call waits for the same one. */
  #stopping: { readonly answer: Promise<ActionResult>; readonly end: AbortController } | undefined;

  private constructor(
    declaration: DeclarationOf<'ocf'>,
    context: ResourceContext,
    group: GroupCgroup,
    agent: OcfAgent,
    times: OperationTimes,
    options: OcfOptions,
  ) {
    super(declaration, times);
    this.#agent = agent;
    this.#context = context;
    this.#stateDirectory = options.stateDirectory ?? STATE_DIRECTORY;
    this.#metadata = metadataCacheOf(context, options);
    this.#environment = options.environment;
    this.#group = group;
    this.#cgroup = group.resource(this.id);
  }

  /**
   * Finds the OCF agent and validates the declaration against its meta-data. A failed `meta-data` action is no refusal,
   * because the resource may be running: default timeouts apply, and a start retries the action.
   * @returns the resource, or why this node cannot run it.
   */
  static async create(
    declaration: DeclarationOf<'ocf'>,
    context: ResourceContext,
    options: OcfOptions = {},
  ): Promise<OcfResource | Refused> {
    const agent = findAgent(declaration.agent, options.root ?? OCF_ROOT);
    if ('problem' in agent) return agent;
    const problem = unsafeParameter(declaration.params) ?? agentFault(agent)?.problem;
    if (problem !== undefined) return existsSync(agent.path) ? { problem } : { problem, absent: true };
    if (context.cgroups === undefined)
      return {
        problem: `ocf ${declaration.agent}: ${noCgroups('it could not be killed with all its children')}`,
      };
    const group = context.cgroups.group(context.group);
    const times = await group.operate(async (cgroup) => {
      const answer = await metadataCacheOf(context, options).get(agent, cgroup);
      if (answer.ok) return parameterProblem(declaration.params, answer.metadata) ?? timesOf(answer.metadata);
      context.log.warn(`${answer.reason}; default times are used`);
      return DEFAULT_TIMES;
    });
    if (typeof times === 'string') return { problem: times };
    return new OcfResource(declaration, context, group, agent, times, options);
  }

  /** The cgroup of its daemons. */
  async holdings(): Promise<readonly Holding[]> {
    this.#cgroup.create();
    if (this.#found && adoptProcesses({ ...this.#agent, id: this.id, params: this.declared.params }, this.#cgroup))
      this.#recordFootprint(true);
    this.#found = false;
    return [{ kind: 'cgroup', path: this.#cgroup.path }];
  }

  protected async runProbe({ recurring, signal }: ProbeOptions): Promise<Probe> {
    const intervalMs = recurring ? this.times.monitorIntervalMs : 0;
    // a stop that an earlier agent process began; read first, since it may end right after the monitor's check
    const stops = this.#group.stops(this.id);
    const wasStopping = stops.populated();
    const ended = await this.#group.operate((cgroup) =>
      this.act({ action: 'monitor', cgroup, timeoutMs: this.times.monitorMs, signal, intervalMs }),
    );
    const result: Probe =
      'code' in ended ? monitorResult(ended, recurring) : { state: 'failed', severity: 'soft', ...ended };
    const populated = this.#cgroup.populated();
    if (populated) this.#ended = false;
    if (!recurring) this.#found = result.state === 'running' && !populated;
    if (result.state === 'running') this.#hasProcesses ||= populated;
    if (result.state === 'running' || populated) this.#recordFootprint(populated);
    if (result.state === 'failed' && !populated && (this.#hasProcesses || this.#ended))
      return { ...result, ended: true };
    if (result.state === 'stopped' && populated) {
      const reason = `its monitor says that it does not run, but it has processes: ${this.#cgroup.processNames().join(', ')}`;
      return failedProbe(reason);
    }
    if (result.state === 'running' && wasStopping) return { ...result, isStopping: true };
    if (result.state === 'stopped' && stops.populated()) return failedProbe('its stop still runs');
    if (result.state === 'stopped' && !recurring) this.#footprint = 'nothing';
    return result;
  }

  get outside(): boolean {
    return this.#footprint === 'outside';
  }

  #recordFootprint(populated: boolean): void {
    if (this.#footprint !== 'processes') this.#footprint = populated ? 'processes' : 'outside';
  }

  /** Its processes belong to this group from now on: they move to its cgroup. */
  inherit(before: Resource): void {
    if (!(before instanceof OcfResource)) return;
    this.#cgroup.create();
    before.#cgroup.moveTo(this.#cgroup);
    this.#hasProcesses = before.#hasProcesses;
    this.#footprint = before.#footprint;
    before.#hasProcesses = false;
  }

  async blocker(): Promise<StartBlocker | undefined> {
    const reason = agentFault(this.#agent)?.problem;
    return reason === undefined ? undefined : { reason };
  }

  protected async runStart(signal: AbortSignal): Promise<Outcome> {
    const problem = agentFault(this.#agent)?.problem ?? (await this.#metadataProblem());
    if (problem !== undefined) return fail(problem, 'hard');
    await this.#stopping?.answer;
    this.#cgroup.create();
    this.#footprint = 'unknown';
    const ended = await this.act({ action: 'start', cgroup: this.#cgroup, timeoutMs: this.times.startMs, signal });
    if (!('code' in ended)) return { ok: false, severity: 'soft', ...ended };
    const outcome = startOutcome(ended);
    this.#hasProcesses = outcome.ok && this.#cgroup.populated();
    if (outcome.ok) this.#recordFootprint(this.#hasProcesses);
    else if (ended.code === 5) this.#footprint = 'nothing';
    this.#ended = false;
    return outcome;
  }

  /** Runs `stop`, then kills orphans. A resource without processes counts as stopped only if a monitor confirms it. */
  protected async runStop(signal: AbortSignal): Promise<Outcome> {
    this.#hasProcesses = false;
    const ended = await this.#stopOnce(signal);
    if (ended === undefined) return UNFINISHED;
    if (!('code' in ended)) return { ok: false, severity: 'soft', ...ended };
    const outcome = stopOutcome(ended);
    if (!outcome.ok) return outcome;
    if (!(await this.#cgroup.waitEmpty(ORPHAN_GRACE_MS, signal))) {
      const left = this.#cgroup.processNames().join(', ');
      this.#context.log.warn(`${this.id}: stop succeeded but left ${left}; killed`);
      if (!(await this.#cgroup.kill())) return fail(`${left} does not end after SIGKILL`);
      return outcome;
    }
    if (this.#footprint === 'processes') return outcome; // mutant: gone/by-monitor
    const left = await this.#leftAfterStop(signal);
    return left === undefined ? outcome : fail(`after its stop: ${left}`);
  }

  /** Kills its processes, then runs the agent's stop. Succeeds only if a monitor then says that it is stopped. */
  protected async runForceStop(signal: AbortSignal, release?: ReleaseHoldings): Promise<Outcome> {
    this.#hasProcesses = false;
    if (this.#cgroup.populated()) this.#recordFootprint(true);
    const empty = await this.#cgroup.kill();
    if (!empty) return fail(`${this.#cgroup.processNames().join(', ')} does not end after SIGKILL`);
    await release?.(); // mutant: gone/unwatched
    const onlyCleansUp = this.#footprint === 'processes';
    const limit = onlyCleansUp ? anySignal([signal, AbortSignal.timeout(FORCED_CLEANUP_MS)]) : signal;
    const stopped = await this.#stopOnce(limit);
    if (stopped === undefined && !onlyCleansUp) return UNFINISHED;
    const left = await this.#leftAfterStop(signal);
    if (left === undefined) {
      this.#stopping?.end.abort();
      return { ok: true };
    }
    if (stopped === undefined) return UNFINISHED;
    const stop = 'code' in stopped && stopOutcome(stopped).ok ? '' : `; stop: ${stopped.reason}`;
    return fail(`after its processes were killed: ${left}${stop}`);
  }

  /** @returns why the resource does not count as gone; undefined: it is gone. */
  async #leftAfterStop(signal: AbortSignal): Promise<string | undefined> {
    // runs in the stop cgroup, which a guard that is still fencing the group does not kill
    const ended = await this.#group.stops(this.id).operate(async (cgroup) => {
      const result = await this.act({ action: 'monitor', cgroup, timeoutMs: this.times.monitorMs, signal });
      // later probes would mistake an orphan of this monitor for a stop
      await cgroup.kill();
      return result;
    });
    if (!('code' in ended)) return ended.reason;
    const mayBeOutside = this.#footprint === 'outside' || this.#footprint === 'unknown';
    const found = monitorAfterStop(ended, mayBeOutside);
    if (this.#cgroup.populated()) return `it has processes: ${this.#cgroup.processNames().join(', ')}`;
    if (found.state === 'stopped') return undefined;
    return found.state === 'failed' ? found.reason : 'its monitor says that it still runs';
  }

  /** Begins or joins the `stop` action. @returns undefined if the signal fires first; the action keeps running. */
  async #stopOnce(signal: AbortSignal): Promise<ActionResult | undefined> {
    if (this.#stopping === undefined) {
      const end = new AbortController();
      const answer = this.#stopAgent(end.signal)
        .catch((error: unknown): ActionResult => ({ reason: textOf(error) }))
        .finally(() => {
          this.#stopping = undefined;
        });
      this.#stopping = { answer, end };
    }
    return Promise.race([this.#stopping.answer, aborted(signal)]);
  }

  async #stopAgent(signal: AbortSignal): Promise<ActionResult> {
    const stops = this.#group.stops(this.id);
    // a stop that the previous node agent began also gets its full timeout
    if (!(await stops.waitEmpty(this.times.stopMs, signal)) && !(await stops.kill()))
      return { reason: `${stops.processNames().join(', ')} of an earlier stop does not end after SIGKILL` };
    return stops.operate(async (cgroup) => {
      const answer = await this.act({ action: 'stop', cgroup, timeoutMs: this.times.stopMs, signal });
      if (!(await cgroup.waitEmpty(ORPHAN_GRACE_MS, signal))) await cgroup.kill();
      return answer;
    });
  }

  /** A manual start raises no event; only the monitor detects it. */
  watch(changed: (what: string) => void, should: 'run' | 'be down' = 'run'): () => void {
    if (should === 'be down') return () => undefined;
    this.#cgroup.create();
    return this.#cgroup.watchEmpty(() => {
      if (!this.#hasProcesses) return;
      this.#hasProcesses = false;
      this.#ended = true;
      changed('its last process ended');
    });
  }

  /** Also undefined if `meta-data` fails, which must not block a start that could succeed. */
  async #metadataProblem(): Promise<string | undefined> {
    const metadata = await this.metadata();
    return metadata === undefined ? undefined : parameterProblem(this.declared.params, metadata);
  }

  /** @returns undefined if the `meta-data` action fails. */
  async metadata(): Promise<OcfMetadata | undefined> {
    const answer = await this.#group.operate((cgroup) => this.#metadata.get(this.#agent, cgroup));
    return answer.ok ? answer.metadata : undefined;
  }

  /** Runs one action of the OCF agent without updating the resource's state. */
  act(action: Action): Promise<ActionResult> {
    const { id } = this;
    const subject = { id, agent: this.#agent, params: this.declared.params, stateDirectory: this.#stateDirectory };
    const environment = { ...groupEnvironment(this.#context.scripts), ...this.#environment?.(), ...action.environment };
    return runAction(subject, { ...action, environment }, this.#context.keeper);
  }
}

/** The stop keeps running, and the next call waits for it. */
const UNFINISHED: Outcome = fail('its stop is still running');

function timesOf(metadata: OcfMetadata): OperationTimes {
  const monitor = findAction(metadata, 'monitor');
  const positive = (ms: number | undefined, otherwise: number) => (ms !== undefined && ms > 0 ? ms : otherwise);
  return {
    startMs: positive(findAction(metadata, 'start')?.timeoutMs, DEFAULT_TIMES.startMs),
    stopMs: positive(findAction(metadata, 'stop')?.timeoutMs, DEFAULT_TIMES.stopMs),
    monitorMs: positive(monitor?.timeoutMs, DEFAULT_TIMES.monitorMs),
    monitorIntervalMs: positive(monitor?.intervalMs, DEFAULT_TIMES.monitorIntervalMs),
  };
}
