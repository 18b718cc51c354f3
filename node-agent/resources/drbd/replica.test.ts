/** What every node does for its DRBD replica, with or without a lease: bring it up, repair it, report it. */
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, it, mock } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { noCgroups, testCgroups, until } from '../../system/testing/system.ts';
import type { ReplicaFacts } from '../resource.ts';
import { dumpXml, events84, type FakeDrbd, type FakeState } from '../testing/drbd.ts';
import { createdOn, fakeDrbd } from '../testing/drbd-resource.ts';

describe('a DRBD replica', { skip: noCgroups() ?? false }, () => {
  const cgroups = noCgroups() === undefined ? testCgroups() : undefined;
  const signal = () => AbortSignal.timeout(60_000);

  async function monitored(fake: FakeDrbd) {
    const resource = await createdOn(fake, cgroups);
    const reported: ReplicaFacts[] = [];
    const monitor = resource.monitorReplica((copy) => reported.push(copy));
    after(() => monitor.end());
    await monitor.probe();
    return { resource, reported, monitor, last: () => reported.at(-1) };
  }

  it('is brought up if down, at a limited rate, and a failure is reported', async () => {
    const fake = fakeDrbd();
    fake.acceptCommands();
    fake.setDown();
    const { last } = await monitored(fake);
    assert.deepEqual(fake.log, ['drbdadm up r0']);
    assert.equal(last()?.disk, 'UpToDate');
    const broken = fakeDrbd();
    broken.setDown();
    broken.onCommand('up', 'echo "No valid meta data found" >&2; exit 20');
    const { last: seen, monitor } = await monitored(broken);
    await monitor.probe();
    assert.deepEqual(broken.log, ['drbdadm up r0'], 'not again at once');
    assert.equal(seen()?.disk, 'Unconfigured');
    assert.match(seen()?.problem ?? '', /drbdadm create-md r0/);
  });

  for (const by of ['the agent', 'a start'])
    it(`connects once after a drbdadm up by ${by} has attached the disk and then failed`, async () => {
      const fake = fakeDrbd();
      const alone = { connection: 'StandAlone', peerDisk: 'DUnknown', peerRole: 'Unknown' };
      fake.acceptCommands(alone);
      fake.setDown();
      const attach = `cat > "$1/state" <<'END'\n${events84(alone).join('\n')}\nEND\n`;
      fake.onCommand('up', by === 'a start' ? 'exit 0' : `${attach}exit 20`);
      const { resource, monitor } = await monitored(fake);
      fake.onCommand('up', `${attach}exit 20`);
      if (by === 'a start') await resource.start(signal());
      for (let probes = 0; probes < 2; probes++) await monitor.probe();
      assert.equal(fake.log.filter((line) => line === 'drbdadm connect r0').length, 1);
    });

  /** @param left the kernel's state when the next agent starts. */
  async function interruptUp(by: string, left: readonly string[]): Promise<FakeDrbd> {
    const fake = fakeDrbd();
    fake.setDown();
    fake.onCommand('up', 'kill -9 $$');
    if (by === 'a start') await (await createdOn(fake, cgroups)).start(signal());
    else (await monitored(fake)).monitor.end();
    fake.setState(left);
    return fake;
  }
  const becomes = (lines: readonly string[]) => `cat > "$1/state" <<'END'\n${lines.join('\n')}\nEND\n`;
  const secondVolume = 'exists device name:r0 volume:1 minor:1 disk:Diskless';

  for (const by of ['the agent', 'a start'])
    for (const [state, left, verb, target] of [
      ['connected without a disk', events84({ disk: 'Diskless' }), 'attach', 'r0/0'],
      ['without the disk of one volume', [secondVolume, ...events84()], 'attach', 'r0/1'],
      ['StandAlone', events84({ connection: 'StandAlone' }), 'connect', 'r0'],
    ] as const)
      it(`the next agent completes a drbdadm up by ${by} that left it ${state}; a later fault is not repaired`, async () => {
        const fake = await interruptUp(by, left);
        fake.onCommand(verb, becomes(events84()));
        const { monitor, last } = await monitored(fake);
        assert.deepEqual([last()?.disk, last()?.peers[0]?.connection], ['UpToDate', 'Connected']);
        monitor.end();
        fake.setState(left);
        await monitored(fake);
        assert.deepEqual(fake.log, ['drbdadm up r0', `drbdadm ${verb} ${target}`]);
      });

  it('reports why an attach fails, and repeats it', async () => {
    const fake = await interruptUp('the agent', events84({ disk: 'Diskless' }));
    fake.onCommand('attach', 'echo "No valid meta data found" >&2; exit 1');
    const { monitor, last } = await monitored(fake);
    assert.match(last()?.problem ?? '', /drbdadm create-md r0/);
    monitor.end();
    fake.onCommand('attach', becomes(events84()));
    assert.equal((await monitored(fake)).last()?.disk, 'UpToDate');
  });

  for (const connection of ['Connected', 'StandAlone'])
    it(`attaches no disk of a Primary that is ${connection}`, async () => {
      const fake = await interruptUp('the agent', events84({ role: 'Primary', disk: 'Diskless', connection }));
      await monitored(fake);
      assert.deepEqual(fake.log, ['drbdadm up r0']);
    });

  const halfUp = events84({ disk: 'Diskless', connection: 'StandAlone' });

  for (const by of ['the agent', 'a start'])
    it(`${by} takes down a half-up resource before drbdadm up, which DRBD 9 refuses otherwise`, async () => {
      const fake = fakeDrbd('9.2.14');
      fake.acceptCommands();
      fake.setState(halfUp);
      fake.onCommand('down', becomes(['exists -']));
      const refuse = 'grep -q connection "$1/state" && { echo "peer connection already exists" >&2; exit 10; }';
      fake.onCommand('up', `${refuse}\n${becomes(events84())}`);
      if (by === 'a start') assert.deepEqual(await (await createdOn(fake, cgroups)).start(signal()), { ok: true });
      else assert.equal((await monitored(fake)).last()?.disk, 'UpToDate');
      assert.deepEqual(fake.log.slice(0, 2), ['drbdsetup down r0', 'drbdadm up r0']);
    });

  it('a start fails on a Primary that has neither disk nor peer, and changes nothing', async () => {
    const fake = fakeDrbd();
    fake.setState(events84({ role: 'Primary', disk: 'Diskless', connection: 'StandAlone' }));
    const started = await (await createdOn(fake, cgroups)).start(signal());
    assert.match(started.ok ? '' : started.reason, /neither disk nor peer/);
    assert.deepEqual(fake.log, []);
  });

  it('a start waits for the drbdadm up of the agent', async () => {
    const fake = fakeDrbd();
    fake.acceptCommands();
    fake.setDown();
    fake.onCommand('up', `while [ ! -e "$1/go" ]; do sleep 0.05; done\n${becomes(events84())}`);
    const resource = await createdOn(fake, cgroups);
    const monitor = resource.monitorReplica(() => undefined);
    after(() => monitor.end());
    await until('drbdadm up runs', () => fake.log.length > 0);
    fake.setState(halfUp);
    const start = resource.start(signal());
    for (let probes = 0; probes < 5; probes++) await fake.drbd.snapshot();
    writeFileSync(join(fake.dir, 'go'), '');
    assert.deepEqual(await start, { ok: true });
    assert.deepEqual(fake.log, ['drbdadm up r0', 'drbdadm primary r0']);
  });

  it('a probe that was read before a start ended does not take the new Primary down', async () => {
    const fake = fakeDrbd();
    fake.acceptCommands();
    fake.setState(halfUp);
    fake.onCommand('down', 'while [ ! -e "$1/go" ]; do sleep 0.05; done');
    const resource = await createdOn(fake, cgroups);
    const start = resource.start(signal());
    await until('drbdsetup down runs', () => fake.log.length > 0);
    const stale = await fake.drbd.snapshot();
    mock.method(fake.drbd, 'snapshot').mock.mockImplementationOnce(async () => {
      writeFileSync(join(fake.dir, 'go'), '');
      await start;
      return stale;
    });
    const monitor = resource.monitorReplica(() => undefined);
    after(() => monitor.end());
    await monitor.probe();
    assert.deepEqual(fake.log, ['drbdsetup down r0', 'drbdadm up r0', 'drbdadm primary r0']);
  });

  it('a later detach and disconnect of a resource that was up at the first probe are not undone', async () => {
    const fake = fakeDrbd();
    const { monitor, last } = await monitored(fake);
    fake.setState(halfUp);
    await monitor.probe();
    assert.deepEqual([last()?.disk, fake.log], ['Diskless', []]);
    assert.match(last()?.problem ?? '', /^StandAlone/);
  });

  it('a volume that loses its disk is not attached with one whose attach is pending', async () => {
    const fake = await interruptUp('the agent', [secondVolume, ...events84()]);
    fake.onCommand('attach', 'exit 10');
    (await monitored(fake)).monitor.end();
    fake.setState([secondVolume, ...events84({ disk: 'Diskless' })]);
    await monitored(fake);
    assert.deepEqual(fake.log, ['drbdadm up r0', 'drbdadm attach r0/1', 'drbdadm attach r0/1']);
  });

  it('runs no command after its end', async () => {
    const fake = fakeDrbd();
    fake.setDown();
    const resource = await createdOn(fake, cgroups);
    const monitor = resource.monitorReplica(() => undefined);
    const probe = monitor.probe();
    await setImmediate();
    monitor.end();
    await probe;
    assert.deepEqual(fake.log, []);
  });

  for (const [disk, commands] of [
    ['Attaching', ['drbdadm attach r0/0']],
    ['Negotiating', ['drbdadm attach r0/0']],
    ['UpToDate', []],
  ] as const)
    it(`a disk that is lost after an interrupted up has made it ${disk} is attached ${commands.length} times`, async () => {
      const fake = await interruptUp('the agent', events84({ disk }));
      const { monitor } = await monitored(fake);
      fake.setState(events84({ disk: 'Diskless' }));
      await monitor.probe();
      assert.deepEqual(fake.log, ['drbdadm up r0', ...commands]);
    });

  it('an attach that keeps failing neither undoes nor hides a later disconnect', async () => {
    const fake = await interruptUp('the agent', [secondVolume, ...events84()]);
    fake.onCommand('attach', 'echo "No valid meta data found" >&2; exit 1');
    (await monitored(fake)).monitor.end();
    fake.setState([secondVolume, ...events84({ connection: 'StandAlone' })]);
    assert.match((await monitored(fake)).last()?.problem ?? '', /^StandAlone/);
    assert.deepEqual(fake.log, ['drbdadm up r0', 'drbdadm attach r0/1', 'drbdadm attach r0/1']);
  });

  it('a disconnect of a resource that has no disk yet is not undone', async () => {
    const fake = await interruptUp('the agent', events84({ disk: 'Diskless' }));
    fake.onCommand('attach', 'exit 10');
    (await monitored(fake)).monitor.end();
    fake.setState(events84({ disk: 'Diskless', connection: 'StandAlone' }));
    await monitored(fake);
    assert.deepEqual(fake.log, ['drbdadm up r0', 'drbdadm attach r0/0', 'drbdadm attach r0/0']);
  });

  it('reports the failed attach of one volume although the next succeeds', async () => {
    const fake = await interruptUp('the agent', [secondVolume, ...events84({ disk: 'Diskless' })]);
    fake.onCommand('attach', '[ "$3" = r0/1 ] || { echo "No valid meta data found" >&2; exit 10; }');
    assert.match((await monitored(fake)).last()?.problem ?? '', /drbdadm create-md r0/);
    assert.deepEqual(fake.log, ['drbdadm up r0', 'drbdadm attach r0/0', 'drbdadm attach r0/1']);
  });

  it('a client that is configured without a disk has nothing to attach', async () => {
    const fake = await interruptUp('the agent', events84({ disk: 'Diskless' }));
    fake.onCommand('attach', 'echo "The attach command requires a local disk" >&2; exit 10');
    (await monitored(fake)).monitor.end();
    assert.equal((await monitored(fake)).last()?.problem, undefined);
    assert.deepEqual(fake.log, ['drbdadm up r0', 'drbdadm attach r0/0']);
  });

  it('does not interfere with the drbdadm up of a start, nor repeat a step of one that has succeeded', async () => {
    const fake = fakeDrbd();
    fake.acceptCommands({ connection: 'StandAlone' });
    fake.setDown();
    fake.onCommand('up', 'while [ ! -e "$1/go" ]; do sleep 0.05; done');
    const start = (await createdOn(fake, cgroups)).start(signal());
    await until('drbdadm up runs', () => fake.log.length > 0);
    const { monitor } = await monitored(fake);
    fake.setState(events84({ connection: 'StandAlone' }));
    await monitor.probe();
    writeFileSync(join(fake.dir, 'go'), '');
    assert.deepEqual(await start, { ok: true });
    await monitor.probe();
    assert.deepEqual(fake.log, ['drbdadm up r0', 'drbdadm primary r0']);
  });

  it('completes a failed drbdadm up whose steps could not be written', async () => {
    const fake = fakeDrbd();
    writeFileSync(join(fake.dir, 'marks'), 'not a directory');
    fake.setDown();
    fake.onCommand('up', `${becomes(events84({ connection: 'StandAlone' }))}exit 20`);
    await (await monitored(fake)).monitor.probe();
    assert.deepEqual(fake.log, ['drbdadm up r0', 'drbdadm connect r0']);
  });

  it('a half-up resource is brought up again; one that has lost its disk is not', async () => {
    const fake = fakeDrbd();
    fake.setState(events84({ disk: 'Diskless', connection: 'StandAlone', peerDisk: 'DUnknown' }));
    fake.onCommand('up', 'echo "No valid meta data found" >&2; exit 1');
    const { last } = await monitored(fake);
    assert.deepEqual(fake.log, ['drbdsetup down r0', 'drbdadm up r0']);
    assert.match(last()?.problem ?? '', /drbdadm create-md r0/);
    const lost = fakeDrbd();
    lost.setState(events84({ disk: 'Diskless' }));
    await monitored(lost);
    assert.deepEqual(lost.log, []);
  });

  it('is taken down and up again after a forced stop has detached its disk', async () => {
    const fake = fakeDrbd();
    fake.acceptCommands({ disk: 'Diskless' });
    fake.setState(events84({ role: 'Primary', suspended: 'fencing', connection: 'Connecting', peerDisk: 'DUnknown' }));
    const { resource, monitor, last } = await monitored(fake);
    fake.onCommand('down', 'echo "exists -" > "$1/state"');
    assert.deepEqual(await resource.forceStop(signal()), { ok: true });
    fake.acceptCommands();
    await monitor.probe();
    await until('it is up again', () => last()?.disk === 'UpToDate');
    assert.deepEqual(fake.log, [
      'drbdsetup detach 0 --force',
      'drbdsetup resume-io 0',
      'drbdsetup secondary 0',
      'drbdsetup down r0',
      'drbdadm up r0',
    ]);
  });

  it('the next agent repairs a forced detach, also after a `down` that failed; a disk that fails later stays detached', async () => {
    const fake = fakeDrbd();
    fake.acceptCommands({ disk: 'Diskless' });
    fake.setState(events84({ role: 'Primary', suspended: 'fencing', connection: 'Connecting', peerDisk: 'DUnknown' }));
    assert.deepEqual(await (await createdOn(fake, cgroups)).forceStop(signal()), { ok: true });
    fake.onCommand('down', 'exit 11');
    const { monitor, last } = await monitored(fake);
    assert.ok(fake.log.includes('drbdsetup down r0'));
    assert.equal(last()?.disk, 'Diskless');
    fake.acceptCommands();
    fake.onCommand('down', 'echo "exists -" > "$1/state"');
    await monitor.probe();
    await until('it is up again', () => last()?.disk === 'UpToDate');
    const commands = fake.log.length;
    fake.setState(events84({ role: 'Secondary', disk: 'Diskless' }));
    await monitor.probe();
    assert.equal(last()?.disk, 'Diskless');
    assert.equal(fake.log.length, commands);
  });

  it('one failed probe does not change the report; the second reports the problem', async () => {
    const fake = fakeDrbd();
    const { monitor, reported, last } = await monitored(fake);
    await until('the watch has also triggered a probe', () => reported.length >= 2);
    await monitor.probe();
    rmSync(join(fake.dir, 'state'));
    assert.equal(await monitor.probe(), false);
    assert.deepEqual([last()?.disk, last()?.problem], ['UpToDate', undefined]);
    assert.equal(await monitor.probe(), false);
    assert.match(last()?.problem ?? '', /events2/);
  });

  it('is reported as it is on a machine whose commands are slow', async () => {
    const fake = fakeDrbd();
    const resource = await createdOn(fake, cgroups);
    fake.delayReads();
    const reports: ReplicaFacts[] = [];
    const monitor = resource.monitorReplica((copy) => reports.push(copy));
    after(() => monitor.end());
    await until('it is reported', () => reports.length > 0, 30_000);
    assert.deepEqual([reports[0]?.disk, reports[0]?.problem], ['UpToDate', undefined]);
  });

  it('reports its state, whether it is guarded, and every change', async () => {
    const fake = fakeDrbd();
    const { last } = await monitored(fake);
    const { config, ...reported } = last() ?? assert.fail('nothing was reported');
    assert.match(config ?? '', /^[0-9a-f]{6}(\.[0-9a-f]{6}){8}$/);
    const peer = { host: 'n2', connection: 'Connected', role: 'Secondary', disk: 'UpToDate' };
    assert.deepEqual(reported, {
      name: 'r0',
      host: 'n1',
      role: 'Secondary',
      disk: 'UpToDate',
      guarded: true,
      peers: [peer],
    });
    fake.setState(events84({ connection: 'Connecting', peerDisk: 'DUnknown', peerRole: 'Unknown' }));
    await until('the change is reported', () => last()?.peers[0]?.connection === 'Connecting');
  });

  it('is guarded only when the kernel freezes and the handler is ours', async () => {
    const handler = { 'fence-peer': '/usr/lib/drbd/crm-fence-peer.sh' };
    const other = fakeDrbd();
    other.setConfig(dumpXml({ handlers: handler }));
    assert.equal((await monitored(other)).last()?.guarded, false);
  });

  it('is not guarded until the fencing query succeeds, which is retried soon', async () => {
    const fake = fakeDrbd();
    fake.setShowHanging(true);
    const { last } = await monitored(fake);
    assert.equal(last()?.guarded, false);
    fake.setShowHanging(false);
    await until('the kernel has answered', () => last()?.guarded === true);
  });

  it('a closed connection stays closed, and is reported with the generation and the next step', async () => {
    const fake = fakeDrbd();
    fake.generation('9F2C6B0D4E8A1357:1111111111111110:2222222222222222:3333333333333332:1:1:0:1:0:0:0');
    fake.setState(events84({ connection: 'StandAlone', peerDisk: 'DUnknown', peerRole: 'Unknown', outOfSync: 2048 }));
    const { last } = await monitored(fake);
    assert.equal(last()?.generation, '9F2C6B0D4E8A1357:1111111111111110:2222222222222222:3333333333333332');
    assert.equal(last()?.peers[0]?.behindKiB, 2048);
    assert.match(last()?.problem ?? '', /StandAlone.*drbdadm connect r0, on both nodes/);
    assert.deepEqual(fake.log, []);
  });

  it('a Primary that was left StandAlone on meeting another one reconnects by itself, at a limited rate', async () => {
    const fake = fakeDrbd();
    const alone = events84({ role: 'Primary', connection: 'StandAlone', peerDisk: 'Outdated', peerRole: 'Unknown' });
    fake.setState(events84({ role: 'Primary', connection: 'Connecting', peerDisk: 'Outdated', peerRole: 'Unknown' }));
    const { monitor, reported, last } = await monitored(fake);
    await until('the watch has also triggered a probe', () => reported.length >= 2);
    fake.setState(alone);
    await until('it reconnects', () => fake.log.includes('drbdadm connect r0'));
    await monitor.probe();
    await monitor.probe();
    assert.deepEqual(fake.log, ['drbdadm connect r0']);
    assert.match(last()?.problem ?? '', /refused its peer.*reconnects every 10 s/);
  });

  it('a Primary that was disconnected manually stays disconnected', async () => {
    const fake = fakeDrbd();
    fake.setState(events84({ role: 'Primary' }));
    const { monitor, reported, last } = await monitored(fake);
    await until('the watch has also triggered a probe', () => reported.length >= 2);
    fake.setState(events84({ role: 'Primary', connection: 'StandAlone', peerDisk: 'Outdated', peerRole: 'Unknown' }));
    await until('it is reported', () => /drbdadm connect r0/.test(last()?.problem ?? ''));
    await monitor.probe();
    assert.deepEqual(fake.log, []);
  });

  it('resumes writes only if the Holdfast handler is configured and fencing alone has frozen them', async () => {
    const lost = { role: 'Primary', suspended: 'fencing', connection: 'Connecting', peerDisk: 'DUnknown' } as const;
    const table: readonly [what: string, shown: FakeState, frozen: boolean, goesOn: boolean][] = [
      ['a peer is lost', lost, true, true],
      ['its peer is back', { ...lost, connection: 'Connected' }, true, false],
      ['a person has suspended it as well', { ...lost, suspended: 'user,fencing' }, true, false],
      ['it has no disk to write to', { ...lost, suspended: 'no-data' }, false, false],
      ['it is being promoted', { ...lost, role: 'Secondary', suspended: 'no' }, false, false],
    ];
    for (const [what, shown, frozen, resumes] of table) {
      const fake = fakeDrbd();
      fake.setState(events84(shown));
      const { monitor } = await monitored(fake);
      assert.equal(monitor.frozen, frozen, what);
      assert.equal(await monitor.thaw?.(() => true), resumes, what);
      assert.deepEqual(fake.log, resumes ? ['drbdadm resume-io r0'] : [], what);
    }
    const third = fakeDrbd();
    const connected = 'exists connection name:r0 peer-node-id:2 conn-name:n3 connection:Connected role:Secondary';
    third.setState([...events84(lost).slice(0, -1), connected, 'exists -']);
    assert.equal(await (await monitored(third)).monitor.thaw?.(() => true), true, 'one of two peers is lost');
    const other = fakeDrbd();
    other.setConfig(dumpXml({ handlers: { 'fence-peer': '/usr/lib/drbd/crm-fence-peer.sh' } }));
    other.setState(events84(lost));
    assert.equal(await (await monitored(other)).monitor.thaw?.(() => true), false, 'another handler decides');
  });

  it('resumes no writes after the lease has expired', async () => {
    const fake = fakeDrbd();
    fake.setState(events84({ role: 'Primary', suspended: 'fencing', connection: 'Connecting', peerDisk: 'DUnknown' }));
    const { monitor } = await monitored(fake);
    let isLeaseHeld = true;
    const resumed = monitor.thaw?.(() => isLeaseHeld);
    isLeaseHeld = false;
    assert.equal(await resumed, false);
    assert.deepEqual(fake.log, []);
  });

  it('reports Promoting before the kernel can make it Primary', async () => {
    const fake = fakeDrbd();
    fake.onCommand('primary', 'while [ ! -e "$1/go" ]; do sleep 0.05; done');
    const { resource, monitor, last } = await monitored(fake);
    const cancelled = new AbortController();
    const start = resource.start(AbortSignal.any([cancelled.signal, signal()]));
    await until('it is being promoted', () => fake.log.includes('drbdadm primary r0'));
    await monitor.probe();
    assert.equal(last()?.role, 'Promoting');
    cancelled.abort();
    await start;
    await monitor.probe();
    assert.equal(last()?.role, 'Secondary');
  });
});
