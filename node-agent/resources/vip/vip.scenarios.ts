/** Address scenarios on the real kernel: `node vip.scenarios.ts NAME`, in a namespace created by vip.test.ts. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { declare } from '../../../schemas/resources/index.ts';
import { until } from '../../system/testing/system.ts';
import type { Announcer } from '../resource.ts';
import {
  addresses,
  announcer,
  BY_DHCP,
  cgroups,
  context,
  expireAddress,
  has,
  ip,
  LEASED,
  listening,
  probe,
  reasonOf,
  secondLink,
  signal,
  started,
  there,
  V4,
  V6,
  vip,
  warnings,
} from '../testing/vip.ts';
import { placeScenarios } from './place.scenarios.ts';
import { routedScenarios } from './routed.scenarios.ts';
import { VipResource } from './vip.ts';

export const scenarios: Readonly<Record<string, () => Promise<void>>> = {
  ...placeScenarios,
  ...routedScenarios,
  'an IPv4 address is added as a /32 with a finite lifetime, announced, and removed': async () => {
    const resource = await vip();
    assert.equal(resource.id, `vip-${V4}`);
    assert.deepEqual(await probe(resource), { state: 'stopped' });
    assert.deepEqual(await resource.holdings(), [{ kind: 'vip', interface: 'lan0', address: `${V4}/32` }]);
    const before = performance.now();
    await started(resource);
    console.log(`start with the conflict check: ${(performance.now() - before).toFixed(0)} ms`);
    assert.match(ip('-o', 'address', 'show', 'to', V4), /192\.0\.2\.10\/32 .*valid_lft \d+sec/);
    assert.deepEqual(await probe(resource), { state: 'running' });
    assert.deepEqual(await resource.holdings(), [{ kind: 'vip', interface: 'lan0', address: `${V4}/32` }]);
    assert.equal(announcer.announced[0], `lan0 ${V4}`);
    await until('the second announcement', () => announcer.announced.length >= 2);
    const announcements = announcer.announced.length;
    await started(resource);
    assert.ok(announcer.announced.length > announcements, 'at once again, because a start says that it is here');
    for (let n = 0; n < 2; n += 1) assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.ok(!has(V4));
    assert.deepEqual(await probe(resource), { state: 'stopped' });
    assert.ok(ip('route').includes('192.0.2.0/24'), 'the route of the subnet is still there');
  },

  'dozens of addresses start and stop together, and a conflict on one is reported': async () => {
    there('address', 'add', '192.0.2.40/24', 'dev', 'lan0');
    const all = await Promise.all(Array.from({ length: 40 }, (_, n) => vip(`192.0.2.${n + 20}/24`)));
    await Promise.all(all.map((resource) => resource.holdings()));
    const outcomes = await Promise.all(all.map((resource) => resource.start(signal())));
    const refused = outcomes.filter((outcome) => !outcome.ok);
    assert.match(
      refused.map(reasonOf).join('\n'),
      /^soft: 192\.0\.2\.40 is in use on the segment of lan0 by \S+; it was not added$/,
    );
    const shown = () => ip('-o', '-4', 'address', 'show', 'dev', 'lan0').trim().split('\n').length;
    assert.equal(shown(), 1 + 39);
    for (const outcome of await Promise.all(all.map((resource) => resource.stop(signal()))))
      assert.deepEqual(outcome, { ok: true });
    assert.equal(shown(), 1);
  },

  'an IPv6 address is usable at once and is not chosen as a source': async () => {
    const resource = await vip('2001:DB8:0::10/64');
    assert.deepEqual(await resource.holdings(), [{ kind: 'vip', interface: 'lan0', address: `${V6}/128` }]);
    await started(resource);
    const shown = ip('-o', 'address', 'show', 'to', V6);
    assert.match(shown, /2001:db8::10\/128 .*deprecated.* valid_lft \d+sec preferred_lft 0sec/);
    assert.doesNotMatch(shown, /tentative/);
    assert.deepEqual(await probe(resource), { state: 'running' });
    assert.deepEqual(await resource.forceStop(signal()), { ok: true });
    assert.ok(!has(V6));
  },

  'an address that another host uses is not added, and its MAC address is reported': async () => {
    const mac = /link\/ether (\S+)/.exec(there('link', 'show', 'lan0'))?.[1];
    there('address', 'add', `${V4}/32`, 'dev', 'lan0');
    there('address', 'add', `${V6}/128`, 'dev', 'lan0', 'nodad');
    for (const address of [V4, V6]) {
      const resource = await vip(`${address}/${address === V4 ? 24 : 64}`);
      await resource.holdings();
      // the neighbour table now has the IPv4 address of that host
      const who = address === V4 ? mac : `${mac}, which is ${V4}`;
      assert.equal(
        reasonOf(await resource.start(signal())),
        `soft: ${address} is in use on the segment of lan0 by ${who}; it was not added`,
      );
      assert.ok(!has(address));
      assert.deepEqual(await probe(resource), { state: 'stopped' });
    }
    assert.deepEqual(announcer.announced, []);
  },

  'an address that is there already is adopted and announced': async () => {
    ip('address', 'add', `${V4}/24`, 'dev', 'lan0', ...LEASED);
    const resource = await vip();
    assert.deepEqual(await probe(resource), { state: 'running' });
    assert.deepEqual(await resource.holdings(), [{ kind: 'vip', interface: 'lan0', address: `${V4}/24` }]);
    assert.deepEqual(announcer.announced, []);
    assert.deepEqual(await probe(resource, true), { state: 'running' });
    assert.equal(announcer.announced[0], `lan0 ${V4}`);
    await started(resource);
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.ok(!has(V4));
  },

  'a deleted address is reported and restored within milliseconds': async () => {
    for (const address of [V4, V6]) {
      const length = address === V4 ? 32 : 128;
      const resource = await started(await vip(`${address}/${address === V4 ? 24 : 64}`));
      const repairs: number[] = [];
      const totals: number[] = [];
      const back: number[] = [];
      let changedAt = 0;
      let done: Promise<unknown> = Promise.resolve();
      const end = resource.watch((what) => {
        assert.equal(what, 'address deleted');
        changedAt = performance.now();
        done = resource.repair(signal()).then((outcome) => {
          assert.deepEqual(outcome, { ok: true });
          repairs.push(performance.now() - changedAt);
        });
      });
      await listening();
      for (let n = 0; n < 10; n += 1) {
        const count = repairs.length;
        const deletedAt = performance.now();
        ip('address', 'delete', `${address}/${length}`, 'dev', 'lan0');
        const gone = performance.now();
        await until('repaired', () => repairs.length > count);
        totals.push(performance.now() - gone);
        back.push(announcer.lastAt - gone); // Announced as soon as it was added.
        await done;
        assert.ok(has(address));
        assert.ok(performance.now() > deletedAt);
      }
      const figure = (list: number[], at: number) =>
        [...list].sort((a, b) => a - b)[Math.floor((list.length - 1) * at)]?.toFixed(1);
      const line = (what: string, list: number[]) => `${what} p50 ${figure(list, 0.5)} max ${figure(list, 1)} ms`;
      console.log(
        `${address}: deleted → ${line('back', back)}, ${line('read back', totals)}; ${line('repair()', repairs)}`,
      );
      end();
      await resource.stop(signal());
    }
  },

  'the expiry of an address is reported as a deletion': async () => {
    const events: string[] = [];
    const resource = await started(await vip());
    const end = resource.watch((what) => events.push(what));
    await listening();
    expireAddress(V4);
    await until('the kernel has taken it away', () => events.includes('address deleted'));
    assert.deepEqual(await probe(resource), { state: 'stopped' });
    end();
  },

  'refreshing the lifetime raises no event': async () => {
    const resource = await started(await vip());
    const events: string[] = [];
    const end = resource.watch((what) => events.push(what));
    await listening();
    for (let n = 0; n < 50; n += 1)
      ip('address', 'change', `${V4}/32`, 'dev', 'lan0', 'valid_lft', '60', 'preferred_lft', '60');
    ip('address', 'delete', `${V4}/32`, 'dev', 'lan0');
    await until('the deletion is reported', () => events.length > 0);
    assert.deepEqual(events, ['address deleted']);
    end();
  },

  'two resources share one ip monitor, which restarts after a crash and triggers a probe': async () => {
    const first = await started(await vip());
    const second = await started(await vip(`${V6}/64`));
    const events: string[] = [];
    const ends = [first.watch((what) => events.push(`1 ${what}`)), second.watch((what) => events.push(`2 ${what}`))];
    await listening();
    const pid = addresses.monitorPid;
    assert.ok(pid !== undefined);
    process.kill(pid, 'SIGKILL');
    await until('both are reported', () => events.length === 2);
    assert.deepEqual(events, ['1 address events may have been missed', '2 address events may have been missed']);
    assert.notEqual(addresses.monitorPid, pid);
    assert.match(warnings.join(), /ip monitor ended \(SIGKILL\)/);
    await listening();
    ip('address', 'delete', `${V4}/32`, 'dev', 'lan0');
    await until('the new monitor sees a deletion', () => events.includes('1 address deleted'));
    assert.ok(!events.includes('2 address deleted'));
    for (const end of ends) end();
    await first.stop(signal());
    await second.stop(signal());
    assert.equal(addresses.monitorPid, undefined);
  },

  'a link that goes down is a failure and an event; when it is back the address is announced again': async () => {
    const resource = await started(await vip());
    const events: string[] = [];
    const end = resource.watch((what) => events.push(what));
    await listening();
    there('link', 'set', 'lan0', 'down');
    await until('down is reported', () => events.includes('link of lan0 is down'));
    assert.deepEqual(await probe(resource), { state: 'failed', severity: 'soft', reason: 'the link of lan0 is down' });
    const before = announcer.announced.length;
    there('link', 'set', 'lan0', 'up');
    await until('up is reported', () => events.includes('link of lan0 is up'));
    assert.ok(announcer.announced.length > before);
    assert.deepEqual(await probe(resource), { state: 'running' });
    // as a network daemon does; this removes the host address by which the interface was chosen
    ip('link', 'set', 'lan0', 'down');
    ip('address', 'flush', 'dev', 'lan0');
    assert.deepEqual(await resource.blocker(), { reason: 'the link of lan0 is down', passes: true });
    end();
    await resource.stop(signal());
  },

  'an address on another interface is a failure; only the forced stop takes it from there': async () => {
    secondLink('other0');
    ip('address', 'add', `${V4}/32`, 'dev', 'other0', ...LEASED);
    const resource = await vip();
    const found = await probe(resource);
    assert.ok(found.state === 'failed' && found.severity === 'hard');
    assert.match(found.reason, /192\.0\.2\.10 is on other0, where Holdfast did not put it \(it belongs on lan0\)/);
    await resource.holdings();
    assert.match(reasonOf(await resource.start(signal())), /^hard: .* is on other0/);
    assert.match(reasonOf(await resource.stop(signal())), /is on other0/);
    assert.ok(has(V4, 'other0'));
    assert.deepEqual(await resource.forceStop(signal()), { ok: true });
    assert.ok(!has(V4, 'other0'));
    await started(resource);
    await resource.stop(signal());
  },

  'an address stays where it runs when the host makes that interface a port of a bridge': async () => {
    secondLink('port0');
    ip('address', 'add', '198.51.100.1/24', 'dev', 'port0');
    await started(await vip('198.51.100.10/24'));
    ip('link', 'add', 'bridge0', 'type', 'bridge');
    ip('link', 'set', 'bridge0', 'up');
    ip('link', 'set', 'port0', 'master', 'bridge0');
    ip('address', 'delete', '198.51.100.1/24', 'dev', 'port0');
    ip('address', 'add', '198.51.100.1/24', 'dev', 'bridge0');
    // an agent that has started since
    const later = await vip('198.51.100.10/24');
    await until('the bridge is up', async () => (await probe(later, true)).state === 'running');
    assert.deepEqual(await later.stop(signal()), { ok: true });
    await started(later);
    assert.ok(has('198.51.100.10', 'bridge0'));
    assert.deepEqual(await later.stop(signal()), { ok: true });
  },

  'an address stays where it runs when the host gives that interface another name': async () => {
    secondLink('old0');
    ip('address', 'add', '198.51.100.1/24', 'dev', 'old0');
    const resource = await started(await vip('198.51.100.10/24'));
    await listening();
    ip('link', 'set', 'old0', 'down');
    ip('link', 'set', 'old0', 'name', 'new0');
    ip('link', 'set', 'new0', 'up');
    await until('it is up', async () => (await probe(resource, true)).state === 'running');
    const events: string[] = [];
    const end = resource.watch((what) => events.push(what));
    ip('address', 'delete', '198.51.100.10/32', 'dev', 'new0');
    await until('the deletion is reported', () => events.includes('address deleted'));
    end();
    assert.deepEqual(await resource.repair(signal()), { ok: true });
    assert.ok(has('198.51.100.10', 'new0'));
    // names that were exchanged
    ip('link', 'set', 'new0', 'down');
    ip('link', 'set', 'new0', 'name', 'newer0');
    secondLink('new0');
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.ok(!has('198.51.100.10', 'newer0'));
  },

  'a manual address that failed duplicate detection is removed; a start fails while the conflict lasts': async () => {
    there('address', 'add', `${V6}/128`, 'dev', 'lan0', 'nodad');
    const resource = await vip(`${V6}/64`);
    ip('address', 'add', `${V6}/128`, 'dev', 'lan0');
    await until('detection has failed', () => ip('address', 'show', 'to', V6).includes('dadfailed'));
    assert.match(JSON.stringify(await probe(resource)), /"failed"/);
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    await resource.holdings();
    assert.match(reasonOf(await resource.start(signal())), /is in use on the segment/);
    assert.ok(!has(V6));
    there('address', 'delete', `${V6}/128`, 'dev', 'lan0');
    ip('neighbour', 'flush', 'all');
    await started(resource);
    assert.doesNotMatch(ip('address', 'show', 'to', V6), /tentative|dadfailed/);
    assert.deepEqual(await probe(resource), { state: 'running' });
  },

  'a start that is cancelled during the conflict probe adds nothing': async () => {
    const abort = new AbortController();
    announcer.beforeAnswer = () => abort.abort();
    const resource = await vip();
    await resource.holdings();
    assert.match(reasonOf(await resource.start(abort.signal)), /cancelled/);
    assert.ok(!has(V4));
    assert.match(reasonOf(await resource.repair(abort.signal)), /cancelled/);
    assert.ok(!has(V4));
    assert.match(reasonOf(await resource.start(abort.signal)), /./);
    assert.deepEqual(announcer.announced, []);
  },

  'an advance conflict probe counts for one start, and only if the address was free': async () => {
    let asked = 0;
    announcer.beforeAnswer = () => {
      asked += 1;
    };
    const resource = await vip();
    const preparedMs = performance.now();
    resource.prepare();
    await until('nobody has answered', () => asked === 1);
    // the answer counts for a second, which a busy machine may need to get here
    const clock = mock.method(performance, 'now', () => preparedMs);
    await started(resource);
    clock.mock.restore();
    assert.equal(asked, 1);
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    await started(resource);
    assert.equal(asked, 2);
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    // the previous owner, or an unrelated host
    there('address', 'add', `${V4}/32`, 'dev', 'lan0');
    ip('neighbour', 'flush', 'all'); // the kernel still waits for the answer to its last question
    resource.prepare();
    await until('it has answered', () => asked === 3);
    await resource.holdings();
    assert.match(reasonOf(await resource.start(signal())), /is in use on the segment/);
    assert.ok(!has(V4));
    assert.equal(asked, 4);
  },

  'a permanent address of the node is refused as a virtual address': async () => {
    const own = (await addresses.read())
      .filter(({ loopback }) => !loopback)
      .flatMap((link) => link.addresses)
      .find(({ family, finite }) => family === 4 && !finite);
    assert.ok(own !== undefined);
    const resource = await VipResource.create(declare({ type: 'vip', address: `${own.address}/24` }), context);
    assert.ok('problem' in resource);
    assert.match(resource.problem, /permanently/);
  },

  'an address that is added manually while it should be down is reported and removed': async () => {
    const resource = await vip();
    const events: string[] = [];
    const end = resource.watch((what) => events.push(what), 'be down');
    await listening();
    ip('address', 'add', `${V4}/24`, 'dev', 'lan0');
    await until('it is reported', () => events.includes(`${V4} is on lan0`));
    assert.match(JSON.stringify(await probe(resource)), /"failed".*"hard".*own address, or was added by hand/);
    assert.deepEqual(await resource.forceStop(signal()), { ok: true });
    assert.ok(!has(V4));
    end();
    assert.equal(addresses.monitorPid, undefined);
  },

  'an address that may be the node’s own, configured after the agent had started, is not deleted': async () => {
    secondLink('alone0');
    const resource = await vip('198.51.100.10/24', { interface: 'alone0' });
    ip('address', 'add', '198.51.100.10/24', 'dev', 'alone0');
    assert.match(JSON.stringify(await probe(resource)), /"failed".*this node's own address/);
    assert.match(reasonOf(await resource.forceStop(signal())), /not deleted: .* this node's own address/);
    assert.ok(has('198.51.100.10', 'alone0'));
  },

  'an address that DHCP or a router has given is the node’s own: refused, not started, not stopped, and never a lease’s':
    async () => {
      for (const [address, length] of [
        [V4, 24],
        [V6, 64],
      ] as const) {
        const early = await vip(`${address}/${length}`);
        ip('address', 'add', `${address}/${length}`, 'dev', 'lan0', ...BY_DHCP);
        await assert.rejects(vip(`${address}/${length}`), /without a lease: it is this node's own address, from DHCP/);
        // the client had its answer only after this agent had started
        assert.match(JSON.stringify(await probe(early)), /"failed".*this node's own address/);
        assert.deepEqual(await early.holdings(), [], 'nothing is registered with the guard');
        assert.match(reasonOf(await early.start(signal())), /^hard: .*this node's own address/);
        assert.match(reasonOf(await early.stop(signal())), /not deleted/);
        assert.match(reasonOf(await early.forceStop(signal())), /not deleted/);
        assert.match(ip('-o', 'address', 'show', 'to', address), /valid_lft 3[56]\d\dsec/);
      }
    },

  'an address that DHCP gives the host as well is left when the lease ends': async () => {
    const resource = await started(await vip());
    ip('address', 'add', `${V4}/24`, 'dev', 'lan0', ...BY_DHCP);
    const found = await probe(resource, true);
    assert.ok(found.state === 'running' && found.surplus === undefined);
    assert.match(found.note ?? '', /from DHCP or a router.*left when the lease ends/);
    assert.deepEqual(await resource.forceStop(signal()), { ok: true });
    assert.deepEqual(ip('-o', 'address', 'show', 'to', V4).match(/192\.0\.2\.10\/\d+/g), [`${V4}/24`]);
    assert.match(reasonOf(await resource.forceStop(signal())), /not deleted/);
  },

  'a duplicate of the leased address causes no refusal, and is removed without disruption': async () => {
    const first = await started(await vip());
    ip('address', 'add', `${V4}/24`, 'dev', 'lan0');
    const resource = await vip();
    const events: string[] = [];
    const end = resource.watch((what) => events.push(what));
    const found = await probe(resource, true);
    assert.ok(found.state === 'running');
    assert.match(found.surplus ?? '', /192\.0\.2\.10\/24 was added on lan0 permanently/);
    assert.deepEqual(await resource.holdings(), [{ kind: 'vip', interface: 'lan0', address: `${V4}/32` }]);
    await listening();
    assert.deepEqual(await resource.repair(signal()), { ok: true });
    assert.deepEqual(ip('-o', 'address', 'show', 'to', V4).match(/192\.0\.2\.10\/\d+/g), [`${V4}/32`]);
    assert.ok(ip('route').includes('192.0.2.0/24'), 'the route of the subnet is still there');
    ip('address', 'delete', `${V4}/32`, 'dev', 'lan0');
    await until('the deletion is reported', () => events.length > 0);
    assert.deepEqual(events, ['address deleted'], 'that of the duplicate was none');
    end();
    await first.stop(signal());
    await resource.stop(signal());
  },

  'a duplicate that provides the subnet route is kept and reported': async () => {
    secondLink('alone0');
    const resource = await started(await vip('198.51.100.10/24', { interface: 'alone0' }));
    ip('address', 'add', '198.51.100.10/25', 'dev', 'alone0');
    const found = await probe(resource, true);
    assert.ok(found.state === 'running' && found.surplus === undefined);
    assert.match(found.note ?? '', /so it is left: .* ip address delete 198\.51\.100\.10\/25 dev alone0$/);
    await resource.stop(signal());
    assert.ok(!has('198.51.100.10', 'alone0'));
  },

  'a failed announcement does not fail the address': async () => {
    const failing: Announcer = {
      announce: () => Promise.reject(new Error('the guard does not answer')),
      probe: async () => ({ taken: false }),
    };
    const resource = await VipResource.create(declare({ type: 'vip', address: `${V4}/24` }), {
      ...context,
      announcer: failing,
    });
    assert.ok(!('problem' in resource));
    await started(resource);
    await until('it is in the log', () => warnings.length > 0);
    assert.match(warnings[0] ?? '', /could not be announced on lan0: the guard does not answer/);
    assert.deepEqual(await resource.stop(signal()), { ok: true });
  },
};

const scenario = scenarios[process.argv[2] ?? ''];
if (import.meta.main && scenario !== undefined) {
  await scenario();
  assert.ok(cgroups === undefined || cgroups.all().remove(), 'no cgroup is left');
  process.exit(0);
}
