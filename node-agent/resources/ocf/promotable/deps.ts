/** The dependencies that the parts of an instance share. */
import type { Clock, Log } from '../../../system/index.ts';
import type { Actions } from './actions.ts';
import type { Agent } from './agent.ts';
import type { InstanceStore } from './store.ts';

export interface InstanceDeps {
  readonly node: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly memory: InstanceStore;
  readonly actions: Actions;
  /** The OCF agent as currently declared. */
  readonly agent: () => Agent;
  /** Called when the report has changed and should be sent to the coordinator now. */
  readonly onChange: () => void;
}
