/** On which interface an address is put, and with which route. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { declare } from '../../../schemas/resources/index.ts';
import { until } from '../../system/testing/system.ts';
import {
  addresses,
  announcer,
  BY_DHCP,
  has,
  host,
  ip,
  LEASED,
  listening,
  probe,
  reasonOf,
  secondLink,
  signal,
  started,
  V4,
  V6,
  vip,
} from '../testing/vip.ts';
import { unmanageAddress } from './unmanage.ts';

/** Run by vip.scenarios.ts. */
export const placeScenarios: Readonly<Record<string, () => Promise<void>>> = {
  'an unmanaged address becomes permanent, with its declared prefix length': async () => {
    for (const address of [`${V4}/24`, `${V6}/64`]) {
      const declared = declare({ type: 'vip', address });
      assert.deepEqual(await unmanageAddress(declared, addresses), [], 'where it is not, it is not added');
      const resource = await started(await vip(address));
      assert.deepEqual(await unmanageAddress(declared, addresses), [`${address} on lan0`]);
      const shown = ip('-o', 'address', 'show', 'to', address.replace(/\/.*/, '')).trim().split('\n');
      assert.equal(shown.length, 1);
      assert.match(shown.join(), new RegExp(` ${address} (?!.*(metric|deprecated)).*valid_lft forever`));
      assert.deepEqual(await unmanageAddress(declared, addresses), [], 'a second time changes nothing');
      await resource.stop(signal());
    }
  },

  'an address on the loopback interface is ignored': async () => {
    ip('address', 'add', `${V4}/32`, 'dev', 'lo');
    const resource = await vip();
    assert.deepEqual(await probe(resource), { state: 'stopped' });
    await started(resource);
    assert.deepEqual(await resource.forceStop(signal()), { ok: true });
    assert.ok(has(V4, 'lo'));
  },

  'an address comes and goes with a route of its own where the host has none in its subnet': async () => {
    secondLink('alone0');
    ip('link', 'set', 'alone0', 'arp', 'off');
    const [first, second] = [5, 6].map((last) => `198.51.100.${last}`) as [string, string];
    const [one, two] = await Promise.all([first, second].map((one) => vip(`${one}/24`, { interface: 'alone0' })));
    assert.ok(one !== undefined && two !== undefined);
    assert.deepEqual(await one.holdings(), [{ kind: 'vip', interface: 'alone0', address: `${first}/32` }]);
    await started(one);
    await started(two);
    assert.deepEqual(announcer.announced, [], 'without ARP there is no announcement');
    // an address that the host gets later becomes the subnet's primary
    ip('address', 'add', '198.51.100.77/24', 'dev', 'alone0', ...BY_DHCP);
    const source = () => / src (\S+)/.exec(ip('route', 'get', '198.51.100.9'))?.[1];
    assert.equal(source(), '198.51.100.77');
    ip('address', 'delete', '198.51.100.77/24', 'dev', 'alone0');
    assert.equal(source(), first);
    assert.deepEqual(await one.stop(signal()), { ok: true });
    assert.equal(source(), second, 'the second does not need the first');
    ip('link', 'set', 'alone0', 'down');
    ip('link', 'set', 'alone0', 'up');
    assert.deepEqual(await probe(two, true), { state: 'running' });
    assert.equal(source(), second, 'the kernel forgets routes with the link');
    ip('address', 'delete', `${second}/32`, 'dev', 'alone0');
    assert.deepEqual(await two.repair(signal()), { ok: true });
    assert.equal(source(), second);
    assert.deepEqual(await two.stop(signal()), { ok: true });
    assert.equal(ip('route', 'show', 'dev', 'alone0'), '');
  },

  'two IPv6 addresses of a subnet in which the host has none do not need each other': async () => {
    secondLink('alone0');
    const resources = await Promise.all([5, 6].map((last) => vip(`2001:db8:5::${last}/64`, { interface: 'alone0' })));
    for (const resource of resources) await started(resource);
    assert.deepEqual(await resources[0]?.stop(signal()), { ok: true });
    ip('address', 'change', '2001:db8:5::6/64', 'dev', 'alone0', 'nodad', ...LEASED); // as the guard extends it
    assert.match(ip('-6', 'route', 'show', 'dev', 'alone0'), /^2001:db8:5::\/64 /m);
  },

  'an address that heartbeat:IPsrcaddr makes the source becomes a secondary, even while running': async () => {
    const shown = () =>
      ip('-o', '-4', 'address', 'show', 'to', V4).match(/192\.0\.2\.10\/\d+.* secondary/g)?.length ?? 0;
    const resource = await started(await vip());
    assert.equal(shown(), 0);
    host.isSource = true;
    ip('route', 'add', '10.77.0.0/16', 'via', '192.0.2.2', 'src', V4);
    const found = await probe(resource, true);
    assert.ok(found.state === 'running');
    assert.match(found.surplus ?? '', /192\.0\.2\.10\/32, in whose place heartbeat:IPsrcaddr needs 192\.0\.2\.10\/24/);
    assert.deepEqual(await resource.repair(signal()), { ok: true });
    assert.equal(shown(), 1);
    assert.ok(!ip('-o', 'address', 'show', 'to', V4).includes(`${V4}/32`));
    assert.match(ip('route', 'show', '10.77.0.0/16'), / src 192\.0\.2\.10/, 'it was there all the time');
    assert.deepEqual(await probe(resource, true), { state: 'running' });
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    await started(resource);
    assert.equal(shown(), 1);
    // the kernel deletes the secondary with the host's own address; the repair must not make it the primary
    ip('address', 'delete', '192.0.2.1/24', 'dev', 'lan0');
    assert.deepEqual(await resource.repair(signal()), { ok: true });
    ip('address', 'add', '192.0.2.1/24', 'dev', 'lan0');
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.ok(has('192.0.2.1'));
  },

  'an address on a loopback interface goes where it is declared, and is seen there': async () => {
    const resource = await vip(`${V4}/24`, { interface: 'lo' });
    assert.deepEqual(await resource.holdings(), [{ kind: 'vip', interface: 'lo', address: `${V4}/32` }]);
    await started(resource);
    assert.deepEqual(await probe(resource, true), { state: 'running' });
    ip('address', 'delete', `${V4}/32`, 'dev', 'lo');
    assert.deepEqual(await resource.repair(signal()), { ok: true });
    assert.ok(has(V4, 'lo'));
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.ok(!has(V4, 'lo'));
    assert.deepEqual(announcer.announced, []);
  },

  'a start does not use an interface that was not registered with the guard': async () => {
    const resource = await vip('198.51.100.10/24');
    assert.deepEqual(await resource.holdings(), []);
    ip('address', 'add', '198.51.100.1/24', 'dev', 'lan0');
    assert.match(
      reasonOf(await resource.start(signal())),
      /^soft: no interface that is up .* seen: lan0 \(192\.0\.2\.1\/24/,
    );
    assert.ok(!has('198.51.100.10'));
    await started(resource);
    assert.ok(has('198.51.100.10'));
  },

  'removing primary addresses of an older agent keeps the host’s own address': async () => {
    secondLink('old0');
    const setting = (link: string) => `/proc/sys/net/ipv4/conf/${link}/promote_secondaries`;
    for (const link of ['all', 'old0']) writeFileSync(setting(link), '0');
    for (const last of [10, 11]) ip('address', 'add', `198.51.100.${last}/24`, 'dev', 'old0', ...LEASED);
    ip('address', 'add', '198.51.100.50/24', 'dev', 'old0');
    const shown = () =>
      ip('-o', '-4', 'address', 'show', 'dev', 'old0')
        .match(/198\.51\.100\.\d+\/\d+/g)
        ?.sort();
    const [one, two] = await Promise.all([10, 11].map((n) => vip(`198.51.100.${n}/24`, { interface: 'old0' })));
    assert.ok(one !== undefined && two !== undefined);
    assert.deepEqual(await probe(two, true), { state: 'running' });
    const found = await probe(one, true);
    assert.match(
      found.state === 'running' ? (found.surplus ?? '') : '',
      /\.10\/24, in whose place .* needs .*\.10\/32$/,
    );
    assert.deepEqual(await one.repair(signal()), { ok: true });
    assert.deepEqual(shown(), ['198.51.100.10/32', '198.51.100.11/24', '198.51.100.50/24']);
    // this address has become the primary
    assert.deepEqual(await two.stop(signal()), { ok: true });
    assert.deepEqual(await one.stop(signal()), { ok: true });
    assert.deepEqual(shown(), ['198.51.100.50/24']);
    assert.match(ip('route', 'show', 'dev', 'old0'), /^198\.51\.100\.0\/24 .*src 198\.51\.100\.50 *$/m);
    assert.equal(readFileSync(setting('old0'), 'latin1').trim(), '0', 'the host has its setting again');
  },

  'an address keeps its subnet route when the host loses its own address there': async () => {
    secondLink('lone0');
    const own = (verb: string) => ip('address', verb, '198.51.100.1/24', 'dev', 'lone0');
    const routeCount = () => ip('route', 'show', '198.51.100.0/24').split('\n').filter(Boolean).length;
    own('add');
    const resource = await started(await vip('198.51.100.10/24'));
    await listening();
    // as a DHCP client does whose lease has ended
    own('delete');
    await until('it has a route of its own', () => routeCount() === 1);
    ip('route', 'delete', '198.51.100.0/24');
    assert.deepEqual(await probe(resource, true), { state: 'running' });
    assert.equal(routeCount(), 1);
    own('add');
    assert.deepEqual(await probe(resource, true), { state: 'running' });
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.equal(routeCount(), 1, 'the host has its own');
  },

  'an IPv6 address changes its prefix length to keep the subnet route': async () => {
    secondLink('lone0');
    const own = (verb: string) => ip('address', verb, '2001:db8:5::1/64', 'dev', 'lone0', 'nodad');
    own('add');
    const resource = await started(await vip('2001:db8:5::10/64'));
    const events: string[] = [];
    const end = resource.watch((what) => events.push(what));
    await listening();
    own('delete');
    const found = await probe(resource, true);
    assert.match(
      found.state === 'running' ? (found.surplus ?? '') : '',
      /::10\/128, in whose place .* needs .*::10\/64$/,
    );
    await until('the event', () => events.length > 0);
    assert.deepEqual(await resource.repair(signal()), { ok: true });
    assert.match(ip('-6', 'route', 'show', 'dev', 'lone0'), /^2001:db8:5::\/64 /m);
    own('add');
    assert.deepEqual(await probe(resource, true), { state: 'running' });
    assert.deepEqual(events, ['the host has lost its own address in the subnet']);
    end();
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.ok(!has('2001:db8:5::10', 'lone0'));
  },

  'two interfaces in the subnet are refused by name': async () => {
    secondLink('twin0');
    ip('address', 'add', '192.0.2.3/24', 'dev', 'twin0');
    const resource = await vip();
    await resource.holdings();
    assert.match(
      reasonOf(await resource.start(signal())),
      /^hard: (lan0 and twin0|twin0 and lan0) are both in the subnet/,
    );
    await started(await vip(`${V4}/24`, { interface: 'lan0' }));
  },
};
