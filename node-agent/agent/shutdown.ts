/** Detects that no agent will follow this one on this host, so that its groups have to be handed over. */
import { existsSync } from 'node:fs';
import { AGENT_UNIT, unmanageUnits } from '../resources/index.ts';
import { type Log, Systemd, textOf } from '../system/index.ts';

/** Exists while systemd is the service manager (sd_booted(3)). */
const SYSTEMD_BOOTED = '/run/systemd/system';
/** Created by the package's maintainer script before it stops the agent for good. In /run, so a reboot clears it. */
const HAND_OVER_MARK = '/run/holdfast/hand-over';
/**
 * systemd normally replies in a millisecond, but not during a busy shutdown. This timeout bounds the delay for the next
 * agent, and is far below the unit's stop timeout.
 */
const QUERY_TIMEOUT_MS = 10_000;

/** @returns why the groups must be handed over; undefined if the next agent will adopt them. */
export async function reasonToHandOver(log: Log): Promise<string | undefined> {
  if (existsSync(HAND_OVER_MARK)) return 'Holdfast is being removed';
  return (await hostIsStopping(log)) ? 'the host is being shut down' : undefined;
}

const hostIsStopping = (log: Log) =>
  askSystemd((systemd) => systemd.isStopping(), 'whether the host is going down', 'services are left as they are', log);

/**
 * After `systemctl stop` the leases expire and the guard fences their groups. Everywhere groups keep running, and
 * systemd restarts their units from then on, by each unit's own `Restart=`.
 */
export async function leaveToSystemd(units: ReadonlySet<string>, log: Log): Promise<void> {
  if (units.size === 0) return;
  const leave = async (systemd: Systemd) => {
    if (!(await systemd.hasStopJob(AGENT_UNIT))) return false;
    await unmanageUnits(units, systemd);
    return true;
  };
  await askSystemd(leave, 'whether this agent restarts', 'failed units stay down until it does', log);
}

/** If the query fails, logs the `question` and the `consequence`, and returns false. */
async function askSystemd(
  ask: (systemd: Systemd) => Promise<boolean>,
  question: string,
  consequence: string,
  log: Log,
): Promise<boolean> {
  if (!existsSync(SYSTEMD_BOOTED)) return false;
  const systemd = new Systemd({ log });
  const { promise: late, reject } = Promise.withResolvers<never>();
  using _timer = setTimeout(() => reject(new Error(`no answer within ${QUERY_TIMEOUT_MS} ms`)), QUERY_TIMEOUT_MS);
  try {
    return await Promise.race([ask(systemd), late]);
  } catch (error) {
    log.warn(`could not ask systemd ${question} (${textOf(error)}); ${consequence}`);
    return false;
  } finally {
    systemd.close();
  }
}
