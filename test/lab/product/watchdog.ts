/** A fake watchdog for the packaged guard of a host. It only logs what is done with it, because the hosts share the machine's kernel. */
import type { Host } from '../hosts/host.ts';
import { fakeWatchdogLibrary } from '../tools/native.ts';

const WATCHDOG = '/dev/watchdog';
/** One line for each action since the host's boot: `open`, `timeout SECONDS`, `pet`, `stop`, `left`. */
export const WATCHDOG_LOG = `${WATCHDOG}.log`;

/** The environment that a process needs to see the watchdog of its host. */
export const watchdogEnvironment = async () => ({ LD_PRELOAD: await fakeWatchdogLibrary(), FAKE_WATCHDOG: WATCHDOG });

const MAKE_DEVICE = `ln -sf null ${WATCHDOG}; mkdir -p ${WATCHDOG}.sys; echo 0 >${WATCHDOG}.sys/nowayout`;

/** Makes the device now, and at every start of the guard's unit. The caller reloads systemd. */
export async function installWatchdog(host: Host): Promise<void> {
  const environment = Object.entries(await watchdogEnvironment()).map(
    ([name, value]) => `Environment=${name}=${value}\n`,
  );
  await host.mustExec(['sh', '-ec', MAKE_DEVICE]);
  await host.writeFile(
    '/etc/systemd/system/holdfast-guard.service.d/lab.conf',
    `[Service]\nExecStartPre=+/bin/sh -ec '${MAKE_DEVICE}'\n${environment.join('')}`,
  );
}
