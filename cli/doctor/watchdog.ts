/** Checks that a watchdog exists, is free, and fits the lease and the groups' `fence`. */

import { LOAD_SOFTDOG } from '../../node-agent/leases/index.ts';
import { resetFile } from '../../node-agent/state/index.ts';
import type { WatchdogDevice } from '../../node-agent/system/index.ts';
import { type SeenProcess, textAt, watchdogDevices, watchdogProcess } from '../../node-agent/system/index.ts';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { fencingProblem } from '../../schemas/wire/fencing.ts';
import { guardProcess, optionIn } from './agent.ts';
import type { Declared } from './declared.ts';
import { type Finding, findingMaker } from './finding.ts';

/** Never opens the device, because that would arm it. */
export function readWatchdogs(stateDir: string, seen: readonly SeenProcess[]) {
  const guard = guardProcess(stateDir, seen);
  const words = guard?.argv ?? (textAt(resetFile(stateDir)) ?? '').split(/[\s"]+/);
  const reset = optionIn(words, '--reset');
  return {
    devices: watchdogDevices(),
    /** The process, other than the guard, that has a watchdog open. */
    holder: watchdogProcess(guard?.pid),
    /** The reset method of the running guard or, if none runs, the one chosen at `join`. */
    chosen: (['watchdog', 'sysrq'] as const).find((one) => one === reset) ?? ('none' as const),
    device: optionIn(words, '--watchdog') ?? '/dev/watchdog',
  };
}

export type WatchdogFacts = ReturnType<typeof readWatchdogs>;

const { ok, warning, error } = findingMaker('watchdog');
const CHOOSE = '--reset=watchdog in reset.env of the state directory, which says how (docs/operate.md#watchdog)';

export function watchdogFindings(facts: WatchdogFacts, declared: Declared | undefined): Finding[] {
  return [...deviceFindings(facts, declared), ...demandFindings(facts, declared)];
}

function deviceFindings(facts: WatchdogFacts, declared: Declared | undefined): Finding[] {
  const { devices, chosen, device } = facts;
  if (devices.length === 0)
    return chosen === 'watchdog'
      ? error('none', `there is none, so the guard cannot start with ${device}`, LOAD_SOFTDOG)
      : ok('none', 'there is none; nothing here would reset this machine if it hung');
  return devices.flatMap((one) => deviceFinding(one, facts, declared));
}

function deviceFinding(fact: WatchdogDevice, facts: WatchdogFacts, declared: Declared | undefined): Finding[] {
  const { name, identity, leastS, mostS, noWayOut, flaw } = fact;
  const range = leastS === undefined || mostS === undefined ? 'time-outs unknown' : `${leastS} to ${mostS} s`;
  const stop = noWayOut ? ', cannot be stopped once armed (nowayout)' : '';
  const summary = `${identity}, ${range}${stop}`;
  const isSelected =
    facts.chosen === 'watchdog' &&
    (facts.device === `/dev/${name}` || (facts.device === '/dev/watchdog' && name === 'watchdog0'));
  if (facts.holder !== undefined) {
    const holder = `${facts.holder.name} (process ${facts.holder.pid})`;
    const fix =
      facts.holder.name === 'systemd'
        ? 'RuntimeWatchdogSec=off in /etc/systemd/system.conf, and systemctl daemon-reexec'
        : `stop ${holder}, or give the guard another one: --watchdog`;
    const detail = `${summary}; in use by ${holder}`;
    return isSelected ? error(name, detail, fix) : ok(name, detail);
  }
  if (flaw !== undefined)
    return isSelected
      ? error(name, `${summary}; unsuitable: ${flaw}`, `give the guard another one: --watchdog; ${LOAD_SOFTDOG}`)
      : ok(name, `${summary}; not used, and unsuitable: ${flaw}`);
  // `lease: auto` lengthens the lease for a watchdog, up to that of `wan`
  const timing = declared?.autoLease ? LEASE_PROFILES.wan : declared?.timing;
  const problem = timing && fencingProblem(timing, { kind: 'watchdog', leastS, mostS });
  if (isSelected && problem !== undefined)
    return error(name, `${summary}; ${problem}`, '`lease:` in the document, or --reset=none on this node');
  if (isSelected) return ok(name, `${summary}; the guard arms it with the first lease`);
  return ok(name, `${summary}; not used${problem === undefined ? '' : `, and too slow for this lease: ${problem}`}`);
}

/** Reports groups that require a watchdog on a node that uses none. */
function demandFindings({ chosen }: WatchdogFacts, declared: Declared | undefined): Finding[] {
  if (chosen === 'watchdog') return [];
  return (declared?.groups ?? [])
    .filter(({ fence, powerFenced }) => fence === 'watchdog' && powerFenced !== true)
    .flatMap(({ name }) =>
      warning(name, 'demands a watchdog (`fence`, or a shared disk), so it does not start here', CHOOSE),
    );
}
