/** The host's side of power fencing. The simulator replaces it, and runs the probes and orders above it. */
import type { Hardware } from '../../schemas/wire/power.ts';
import type { PowerDevice, PowerRule } from '../policy/index.ts';

export interface PowerEntry extends PowerRule {
  /** `entry` on the wire. */
  readonly digest: string;
  /** Changes whenever a secret file does. */
  readonly secretsVersion?: string;
}

export type PowerAction = 'status' | 'off' | 'on';

/** The power state that an action has read or set. `wasAlready`: `off` found it off. `detail` contains no secret. */
export type PowerResult =
  { readonly state: 'on' | 'off'; readonly wasAlready?: true } | { readonly state: 'failed'; readonly detail: string };

export interface PowerMachine {
  /** Delivers the entries in force, first when they are read and then on each change. @returns a function that stops. */
  watch(onEntries: (entries: readonly PowerEntry[]) => void): () => void;
  /** Never rejects. On abort or after the device's timeout, it kills the fence agent and fails. @param place for messages. */
  run(device: PowerDevice, action: PowerAction, signal: AbortSignal, place: string): Promise<PowerResult>;
  /** The hardware id that the device names, in the form of `Hardware.ids`; undefined if unknown. Never rejects. */
  identify(device: PowerDevice, signal: AbortSignal): Promise<string | undefined>;
  /** Called for every report. */
  hardware(): Hardware;
}
