/** Operator errors with DRBD: the product reports each with its fix, and the service is not interrupted. */
import { equal, match } from 'node:assert/strict';
import { monotonicMs, until } from '../lab/index.ts';
import { GROUP } from './cluster/cluster.ts';
import type { Stage } from './cluster/play.ts';
import { scenario } from './cluster/scenario.ts';
import type { Machine } from './machines/machine.ts';

/** Waits until a command prints such a line. @returns the line. */
async function shown(what: string, ask: () => Promise<string>, line: RegExp): Promise<string> {
  let seen = '';
  const there = async () => {
    seen = await ask();
    return line.exec(seen)?.[0];
  };
  return await until(there, { deadlineMs: 60_000, everyMs: 500, what }).catch((error: unknown) => {
    throw new Error(`${error instanceof Error ? error.message : error}; seen:\n${seen}`, { cause: error });
  });
}

const doctorOn = async (machine: Machine) =>
  (await machine.exec('holdfast doctor --node-only', { deadlineMs: 120_000 })).stdout;

/** Asserts that there was no new grant, and that the client still writes. */
async function untouched({ cluster, owner, writer }: Stage, epoch: number | undefined): Promise<void> {
  await writer.acknowledgedAfter(monotonicMs(), 60_000);
  equal(await cluster.product.settled(GROUP, 'running'), owner.name);
  equal((await cluster.product.why(GROUP)).lastGrant?.epoch, epoch);
}

scenario(
  'somebody disconnects DRBD: why and doctor say StandAlone, and the command they name repairs it',
  async (stage) => {
    const { log, cluster, other } = stage;
    const epoch = (await cluster.product.why(GROUP)).lastGrant?.epoch;
    await other.mustExec('drbdadm disconnect r0');
    const doctor = async () => (await cluster.product.cli(['doctor', '--cluster-only'])).stdout;
    log(await shown('doctor to report StandAlone', doctor, new RegExp(`^.*${other.name}.*StandAlone.*$`, 'm')));
    const local = await shown(
      'doctor on the node to report the disconnect',
      () => doctorOn(other),
      /^.*r0 (is not connected|has no peer).*$/m,
    );
    match(local, /StandAlone|is not trying to connect/);
    await untouched(stage, epoch);
    match(await doctorOn(other), /drbdadm connect r0/);
    await other.mustExec('drbdadm connect r0');
    await untouched(stage, epoch);
  },
);

scenario(
  'a DRBD resource has different settings on the two nodes: the doctor names the section and the fix',
  async (stage) => {
    const { log, cluster, other } = stage;
    const epoch = (await cluster.product.why(GROUP)).lastGrant?.epoch;
    await other.mustExec("sed -i 's/ping-int 3;/ping-int 9;/' /etc/drbd.d/r0.res && drbdadm adjust r0");
    const doctor = async () => (await cluster.product.cli(['doctor', '--cluster-only'])).stdout;
    log(
      await shown(
        'doctor to report the difference',
        doctor,
        /^.*configured differently on alice and bob: a setting in its `net`.*$/m,
      ),
    );
    await untouched(stage, epoch);
    await other.mustExec("sed -i 's/ping-int 9;/ping-int 3;/' /etc/drbd.d/r0.res && drbdadm adjust r0");
    await until(async () => !(await doctor()).includes('configured differently'), {
      deadlineMs: 60_000,
      everyMs: 500,
      what: 'doctor to find equal settings',
    });
  },
);
