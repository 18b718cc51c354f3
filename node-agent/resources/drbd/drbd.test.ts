import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { noCgroups, testCgroups, until } from '../../system/testing/system.ts';
import type { Outcome } from '../resource.ts';
import { DETACHES, dumpXml, events84, type FakeDrbd, type FakeState } from '../testing/drbd.ts';
import { create, createdOn, fakeDrbd } from '../testing/drbd-resource.ts';
import { drbdResources } from './drbd.ts';

const reasonOf = (outcome: Outcome) => (outcome.ok ? 'it succeeded' : `${outcome.severity}: ${outcome.reason}`);

describe('a DRBD resource', { skip: noCgroups() ?? false }, () => {
  const cgroups = noCgroups() === undefined ? testCgroups() : undefined;

  const resourceOf = (fake: FakeDrbd, times = {}) => createdOn(fake, cgroups, times);
  const signal = () => AbortSignal.timeout(60_000);

  /** The outcome of an operation that is cancelled after DRBD has refused it and it was retried. */
  async function triedAgain(fake: FakeDrbd, operate: (off: AbortSignal) => Promise<Outcome>): Promise<Outcome> {
    const off = new AbortController();
    const outcome = operate(off.signal);
    await until('it is tried again', () => fake.log.length > 1);
    off.abort();
    return await outcome;
  }

  it('makes the Primary role exclusive, by the name of the resource', async () => {
    const resource = await resourceOf(fakeDrbd());
    assert.deepEqual(await resource.holdings(), [{ kind: 'drbd', resource: 'r0' }]);
  });

  it('is refused, with a fix, on a node that cannot run it', async () => {
    const table: readonly [
      what: string,
      prepare: (fake: FakeDrbd) => void,
      host: string,
      name: string,
      problem: RegExp,
    ][] = [
      [
        'no such resource',
        () => undefined,
        'n1',
        'r1',
        /drbd r1: .*no such resource; it has r0 \(.*drbdadm sh-resources/,
      ],
      ['another machine', () => undefined, 'n9', 'r0', /name n1, n2, and this machine is n9 \(uname -n\)/],
      [
        'one host only',
        (fake) => fake.setConfig(dumpXml({ hosts: ['n1'] })),
        'n1',
        'r0',
        /an `on` section for each node/,
      ],
      [
        'a broken file',
        (fake) => fake.failConfig("/etc/drbd.d/r0.res:3: Parse error: 'x' expected"),
        'n1',
        'r0',
        /cannot be read: .*r0\.res:3: Parse error/,
      ],
      ['no drbd-utils', (fake) => fake.remove(), 'n1', 'r0', /apt-get install drbd-utils/],
    ];
    for (const [what, prepare, host, name, problem] of table) {
      const fake = fakeDrbd();
      prepare(fake);
      const created = await create(fake, cgroups, host, name);
      assert.match('problem' in created ? created.problem : 'it was made', problem, what);
    }
    const without = await create(fakeDrbd(), undefined);
    assert.match('problem' in without ? without.problem : '', /no cgroup v2/);
  });

  it('is Primary after a start and Secondary after a stop, and both may be repeated', async () => {
    const fake = fakeDrbd();
    fake.acceptCommands();
    const resource = await resourceOf(fake);
    for (let time = 0; time < 2; time++) assert.deepEqual(await resource.start(signal()), { ok: true });
    assert.deepEqual(await resource.probe({ recurring: false, signal: signal() }), { state: 'running' });
    for (let time = 0; time < 2; time++) assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.deepEqual(await resource.probe({ recurring: true, signal: signal() }), { state: 'stopped' });
    assert.deepEqual(fake.log, ['drbdadm primary r0', 'drbdadm secondary r0']);
  });

  it('is brought up by a start where the kernel does not know it', async () => {
    const fake = fakeDrbd();
    fake.acceptCommands();
    fake.setDown();
    const resource = await resourceOf(fake);
    assert.deepEqual(await resource.start(signal()), { ok: true });
    assert.deepEqual(fake.log, ['drbdadm up r0', 'drbdadm primary r0']);
  });

  it('is not promoted with data that is old or incomplete', async () => {
    for (const disk of ['Inconsistent', 'Outdated', 'Diskless', 'Failed', 'DUnknown']) {
      const fake = fakeDrbd();
      fake.acceptCommands({ disk });
      fake.setState(events84({ disk }));
      const outcome = await (await resourceOf(fake)).start(signal());
      assert.match(reasonOf(outcome), new RegExp(`^hard: r0 is ${disk} here and is not promoted`));
      assert.deepEqual(fake.log, []);
    }
  });

  it('waits while DRBD still sees another Primary, and reports that when cancelled', async () => {
    const fake = fakeDrbd();
    const refused = `echo "0: State change failed: (-1) Multiple primaries not allowed by config" >&2; exit 11`;
    fake.onCommand('primary', refused);
    const long = await triedAgain(fake, async (off) => (await resourceOf(fake)).start(off));
    assert.match(reasonOf(long), /^soft: r0 is still Primary on a peer/);
    const resource = await resourceOf(fake);
    const start = resource.start(signal());
    await until('it is refused once more', () => fake.log.length > 4);
    fake.acceptCommands();
    assert.deepEqual(await start, { ok: true });
  });

  it('explains DRBD errors, with the next step', async () => {
    const table: readonly [output: string, reason: RegExp][] = [
      [
        '0: State change failed: (-2) Need access to UpToDate data',
        /^hard: .*no UpToDate data here; .*drbdadm status r0/,
      ],
      ['0: Failure: (118) IO error(s) occurred', /^soft: drbdadm: 0: Failure/],
      [
        '/etc/drbd.conf: in resource r0, on n1:\n  IP 10.77.0.1 not found on this host.',
        /^soft: the address .* of r0 .* ip -br address/,
      ],
      ["'r0' not defined in your config (for this host).", /no resource r0 for this machine.*sh-resources/],
    ];
    for (const [stderr, reason] of table) {
      const fake = fakeDrbd();
      fake.onCommand('primary', `echo "${stderr}" >&2; exit 17`);
      assert.match(reasonOf(await (await resourceOf(fake)).start(signal())), reason);
    }
    const fake = fakeDrbd();
    fake.setDown();
    fake.unloadModule();
    fake.onCommand('up', 'echo "Failed to modprobe drbd (No such file or directory)" >&2; exit 20');
    assert.match(reasonOf(await (await resourceOf(fake)).start(signal())), /no drbd module loaded \(modprobe drbd/);
  });

  it('a Consistent replica waits for the fence-peer handler, although DRBD reports a data error', async () => {
    const fake = fakeDrbd();
    fake.setState(events84({ disk: 'Consistent', connection: 'Connecting', peerDisk: 'DUnknown' }));
    fake.onCommand('primary', 'echo "0: State change failed: (-2) Need access to UpToDate data" >&2; exit 17');
    const outcome = await triedAgain(fake, async (off) => (await resourceOf(fake)).start(off));
    assert.match(reasonOf(outcome), /^soft: DRBD does not promote r0 before its peer is outdated, and the fence-peer/);
  });

  it('a cancelled start promotes nothing', async () => {
    const fake = fakeDrbd();
    fake.acceptCommands();
    const outcome = await (await resourceOf(fake)).start(AbortSignal.abort());
    assert.equal(outcome.ok, false);
    assert.deepEqual(fake.log, []);
  });

  it('a stop waits while the device is held open', async () => {
    const fake = fakeDrbd();
    fake.setState(events84({ role: 'Primary' }));
    fake.onCommand('secondary', 'echo "0: State change failed: (-12) Device is held open by someone" >&2; exit 11');
    const stopped = await triedAgain(fake, async (off) => (await resourceOf(fake)).stop(off));
    assert.match(reasonOf(stopped), /^soft: the device of r0 is held open; lsof/);
    const again = (await resourceOf(fake)).stop(signal());
    await until('it is tried again', () => fake.log.length > 3);
    fake.acceptCommands();
    assert.deepEqual(await again, { ok: true });
  });

  it('forced stop: DRBD 9 demotes, 8.4 first detaches a frozen disk, and a Secondary is left alone', async () => {
    const forced = async (version: '8.4.11' | '9.2.14', shown: FakeState) => {
      const fake = fakeDrbd(version);
      fake.acceptCommands();
      fake.setState(events84(shown));
      assert.deepEqual(await (await resourceOf(fake)).forceStop(signal()), { ok: true });
      return fake.log;
    };
    assert.deepEqual(await forced('9.2.14', { role: 'Primary' }), ['drbdsetup secondary r0 --force']);
    assert.deepEqual(await forced('8.4.11', { role: 'Primary' }), ['drbdsetup secondary 0']);
    assert.deepEqual(await forced('8.4.11', { role: 'Primary', suspended: 'fencing' }), [
      'drbdsetup detach 0 --force',
      'drbdsetup resume-io 0',
      'drbdsetup secondary 0',
    ]);
    assert.deepEqual(await forced('8.4.11', { role: 'Secondary' }), []);
  });

  it('forced stop: writes stay frozen if the disk could not be detached', async () => {
    const fake = fakeDrbd();
    fake.acceptCommands();
    fake.setState(events84({ role: 'Primary', suspended: 'fencing', connection: 'Connecting', peerDisk: 'DUnknown' }));
    fake.onCommand('detach', 'kill -9 $$');
    assert.match(reasonOf(await (await resourceOf(fake)).forceStop(signal())), /^soft: drbdadm: it ended with SIGKILL/);
    assert.deepEqual(fake.log, ['drbdsetup detach 0 --force']);
  });

  it('forced stop: writes stay frozen while the disk is Failed, and resume once it is Diskless', async () => {
    const fake = fakeDrbd();
    const frozen = { role: 'Primary', suspended: 'fencing', connection: 'Connecting', peerDisk: 'DUnknown' };
    fake.acceptCommands();
    fake.setState(events84(frozen));
    fake.onCommand('detach', DETACHES.replace('Diskless', 'Failed'));
    const resource = await resourceOf(fake);
    assert.equal((await resource.forceStop(AbortSignal.timeout(500))).ok, false);
    assert.doesNotMatch(fake.log.join(), /resume-io/);
    fake.setState(events84({ ...frozen, disk: 'Diskless' }));
    assert.deepEqual(await resource.forceStop(signal()), { ok: true });
    assert.deepEqual(fake.log.slice(-2), ['drbdsetup resume-io 0', 'drbdsetup secondary 0']);
  });

  it('forced stop: commands run outside the cgroup that the guard kills', async () => {
    const fake = fakeDrbd();
    fake.acceptCommands();
    fake.setState(events84({ role: 'Primary', suspended: 'fencing', connection: 'Connecting', peerDisk: 'DUnknown' }));
    fake.onCommand('detach', `cat /proc/self/cgroup > "$1/cgroup"; ${DETACHES}`);
    assert.deepEqual(await (await resourceOf(fake)).forceStop(signal()), { ok: true });
    assert.equal(
      readFileSync(join(fake.dir, 'cgroup'), 'utf8'),
      readFileSync('/proc/self/cgroup', 'utf8'),
      'it runs where this process does',
    );
  });

  it('a monitor reports frozen writes and a missing disk on a Primary', async () => {
    const table: readonly [shown: FakeState, expected: RegExp][] = [
      [
        { role: 'Primary', suspended: 'fencing', connection: 'Connecting', peerDisk: 'DUnknown' },
        /running.*writes of r0 are frozen \(fencing\).*coordinator/,
      ],
      [{ role: 'Primary', disk: 'Diskless' }, /running.*its disk here is Diskless; I\/O goes to the disk of its peer/],
      [
        { role: 'Primary', disk: 'Failed', connection: 'Connecting', peerDisk: 'DUnknown' },
        /failed.*hard.*it has no data/,
      ],
    ];
    for (const [shown, expected] of table) {
      const fake = fakeDrbd();
      fake.setState(events84(shown));
      const probe = await (await resourceOf(fake)).probe({ recurring: true, signal: signal() });
      assert.match(JSON.stringify(probe), expected);
    }
  });

  it('a Primary that loses its role or disk is reported at once', async () => {
    const fake = fakeDrbd();
    fake.setState(events84({ role: 'Primary' }));
    const resource = await resourceOf(fake);
    const events: string[] = [];
    const unwatch = resource.watch((what) => events.push(what));
    fake.setState(events84({ role: 'Secondary' }));
    assert.match(await until('the event', () => events[0]), /DRBD: Secondary/);
    unwatch();
  });
});

it('the policy allows the locally configured DRBD resources by default', async () => {
  const fake = fakeDrbd();
  assert.deepEqual(await drbdResources(fake.drbd), ['r0']);
  fake.remove();
  assert.deepEqual(await drbdResources(fake.drbd), []);
});
