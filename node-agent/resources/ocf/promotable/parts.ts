/** What the start, promotion, demotion and stop of an instance work with. Each runs within the turn of its caller. */
import type { InstanceRole } from '../../../../schemas/wire/roles.ts';
import type { Clock } from '../../../system/index.ts';
import type { Actions } from './actions.ts';
import type { Agent } from './agent.ts';
import type { DurableState } from './durable.ts';
import type { Memory } from './memory.ts';
import type { Notifier } from './notifier.ts';
import type { Prober } from './replication/prober.ts';
import type { Runner } from './runner.ts';

export interface Parts {
  readonly node: string;
  readonly clock: Clock;
  readonly memory: Memory;
  readonly durable: DurableState;
  readonly actions: Actions;
  readonly runner: Runner;
  readonly notifier: Notifier;
  readonly prober: Prober;
  /** By the present declaration. */
  readonly agent: () => Agent;
  /** The instances as the agent is shown them. */
  readonly instances: () => InstanceRole[];
  /** The report to the coordinator has changed. */
  readonly onChange: () => void;
}
