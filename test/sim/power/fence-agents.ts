/** `Machine.power` of a simulated host: each action is a process that logs in to a switch and sends it one command. */
import type { PowerDevice } from '../../../node-agent/policy/index.ts';
import type { PowerAction, PowerEntry, PowerMachine, PowerResult } from '../../../node-agent/power/index.ts';
import type { Agent } from '../agent.ts';
import type { Rack, Wiring } from './rack.ts';

/** The longest times of a healthy switch. A slow one takes up to `SLOWDOWN` times as long. */
const LOGIN_MS = 300;
const SWITCH_MS = 1_500;
const SLOWDOWN = 10;

const failed = (detail: string): PowerResult => ({ state: 'failed', detail });

export class FenceAgents implements PowerMachine {
  readonly #agent: Agent;
  /** Undefined in a cluster without power fencing. */
  readonly #rack: Rack | undefined;

  constructor(agent: Agent) {
    this.#agent = agent;
    this.#rack = agent.host.world.rack;
  }

  watch(onEntries: (entries: readonly PowerEntry[]) => void): () => void {
    const agent = this.#agent;
    agent.onPowerPolicy = () => onEntries(this.#rack?.entriesOf(agent.host.node) ?? []);
    agent.process.later(0, agent.onPowerPolicy);
    return () => {
      agent.onPowerPolicy = undefined;
    };
  }

  hardware() {
    const own = this.#rack?.switchOf(this.#agent.host);
    return { ids: own === undefined ? [] : [own.uuid], ...(own?.hibernates === true && { hibernates: true }) };
  }

  identify({ params }: PowerDevice): Promise<string | undefined> {
    const { kind, uuid, fault } = this.#rack?.wiringOf(params.ip)?.controls ?? {};
    return this.#agent.process.answer(() => (kind?.namesUuid === true && fault !== 'fails' ? uuid : undefined));
  }

  run({ params, timeout }: PowerDevice, action: PowerAction, signal: AbortSignal): Promise<PowerResult> {
    const rack = this.#rack;
    const wiring = rack?.wiringOf(params.ip);
    if (rack === undefined || wiring === undefined) throw new Error(`no policy has the device ${params.ip}`);
    if (signal.aborted) return Promise.resolve(failed('killed'));
    const { host, process } = this.#agent;
    const { fault } = wiring.controls;
    const duration = (ms: number) => host.world.random.between(0.1, fault === 'slow' ? SLOWDOWN : 1) * ms;
    const onSent = action === 'off' ? rack.referee.offStarted(this.#agent, wiring) : undefined;
    return new Promise((resolve) => {
      let result = failed('killed');
      let isRunning = true;
      const operation = host.operate('', Number.POSITIVE_INFINITY, () => {
        isRunning = false;
        signal.removeEventListener('abort', operation.kill);
        host.world.note(host.name, () => `fence agent: ${action} of ${wiring.entry.node}: ${JSON.stringify(result)}`);
        process.later(0, () => resolve(result));
      });
      const exit = (outcome: PowerResult) => {
        if (isRunning) result = outcome;
        operation.kill();
      };
      signal.addEventListener('abort', operation.kill);
      process.later(timeout, () => exit(failed('timed out')));
      host.afterHostMs(duration(LOGIN_MS), () => {
        if (!isRunning || fault === 'hangs') return;
        if (fault === 'fails' || (fault === 'refuses-off' && action === 'off')) return exit(failed('login failed'));
        const outlet = Number(params.plug);
        // as fence agents do, it sends no command if the state is the requested one
        const state = read(rack, wiring, outlet);
        if (action === 'status' || action === state)
          return exit({ state, ...(action === 'off' && { wasAlready: true }) });
        if (wiring.isAlwaysOff || (fault === 'ignores-off' && action === 'off')) return exit({ state: action });
        onSent?.();
        // killing the fence agent does not recall its command
        host.world.after(duration(SWITCH_MS), () => {
          execute(rack, wiring, action, outlet);
          exit({ state: action });
        });
      });
    });
  }
}

function read({ cluster }: Rack, wiring: Wiring, outlet: number): 'on' | 'off' {
  const stateOf = (one: number) => (wiring.isAlwaysOff ? 'off' : wiring.controls.read(one));
  wiring.hasMisread ||=
    wiring.controls.outlets.every((one) => stateOf(one) === 'off') && !cluster.isOff(wiring.entry.node);
  return stateOf(outlet);
}

function execute(rack: Rack, { controls, entry }: Wiring, action: 'on' | 'off', outlet: number): void {
  const { host } = controls;
  const { powered, isHung } = host ?? {};
  controls[action](outlet);
  if (host === undefined || host.powered === powered) return;
  host.world.count(`power: switched ${action}`);
  if (action === 'on') return;
  if (isHung === true) host.world.count('power: hung host switched off');
  if (controls.kind.outlets > 1) host.world.count('power: switched off by a list');
  if (host.node !== entry.node) host.world.count('power: wrong machine switched off');
  rack.onSwitchedOff?.(host);
}
