/**
 * The host's own configuration: routes that would vanish with a group's address, and a host address identical to one.
 * Covers: node-agent/guard
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { until } from '../system/testing/system.ts';
import { Agent, missing, SHORT_LEASE_MS } from './testing/guard.ts';
import { addressOf, clear, firedAndClean, guard, lanIp, lease, onLan, TOOLS, V4, V6 } from './testing/lan.ts';

const OWN = ['192.0.2.0/24 dev lan0 proto kernel scope link src 192.0.2.1', 'default via 192.0.2.2 dev lan0'];
const TURNED = [
  '192.0.2.0/24 dev lan0 proto kernel scope link src 192.0.2.10',
  'default via 192.0.2.2 dev lan0 src 192.0.2.10',
];
const SERVICE = '10.77.0.0/16 via 192.0.2.2 dev lan0 src 192.0.2.10';

const routes = (...of: string[]) =>
  lanIp('route', 'show', ...of)
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
    .sort();
const are = (what: string, expected: readonly string[]) =>
  until(what, () => JSON.stringify(routes()) === JSON.stringify([...expected].sort()));
const run = (line: string) => lanIp(...line.split(' '));
/** As the agent does. */
const add = () => run('address add 192.0.2.10/32 dev lan0 metric 7480 valid_lft 60 preferred_lft 60');

describe('the guard', { skip: missing(TOOLS), timeout: 120_000 }, () => {
  onLan();

  it('restores the host’s routes when their virtual source address is removed, and those of services when it returns', async (t) => {
    run('route add default via 192.0.2.2');
    t.after(() => {
      clear(V4);
      for (const route of routes('proto', 'boot')) lanIp('route', 'delete', ...route.split(' '));
    });
    const { dir, reader } = await guard(t);
    const agent = await Agent.ready(t, dir);
    // the guard learns of the route to the gateway after the route through that gateway
    run('route delete 192.0.2.0/24 dev lan0');
    run('route add 10.79.0.0/16 dev lan0');
    run('route add 192.0.2.0/24 dev lan0 proto kernel scope link src 192.0.2.1');
    run('route delete 10.79.0.0/16');
    await agent.must('arm', lease('db', 1, 60_000));
    await agent.must('hold', 'db', V4);
    add();
    // heartbeat:IPsrcaddr
    run('route replace 192.0.2.0/24 dev lan0 proto kernel src 192.0.2.10');
    run('route change default via 192.0.2.2 dev lan0 src 192.0.2.10');
    run(`route add ${SERVICE}`);
    await are('they have it as their source', [...TURNED, SERVICE]);

    clear(V4);
    await are('the host has its own', OWN);
    add();
    await are('the address is back, and with it what had it as its source', [...TURNED, SERVICE]);

    // moved away, and come again: its services add their routes themselves
    clear(V4);
    await are('the host has its own', OWN);
    await agent.must('unhold', 'db', V4);
    await agent.must('hold', 'db', V4);
    add();
    run('route add 10.78.0.0/16 via 192.0.2.2 dev lan0');
    await are('nothing comes by itself', [...OWN, '10.78.0.0/16 via 192.0.2.2 dev lan0']);
    run('route delete 10.78.0.0/16');

    run('route change default via 192.0.2.2 dev lan0 src 192.0.2.10');
    await agent.must('arm', lease('db', 2, SHORT_LEASE_MS));
    await firedAndClean(reader, 'db');
    await are('the host has its own after the guard alone', OWN);
  });

  it('recognises the host’s routes even if it starts later, as after an upgrade', async (t) => {
    run('route add default via 192.0.2.2');
    t.after(() => run('route delete default'));
    add();
    run('route replace 192.0.2.0/24 dev lan0 proto kernel src 192.0.2.10');
    run('route change default via 192.0.2.2 dev lan0 src 192.0.2.10');
    run(`route add ${SERVICE}`);
    const { dir, reader } = await guard(t);
    const agent = await Agent.ready(t, dir);
    await agent.must('arm', lease('db', 1, SHORT_LEASE_MS));
    await agent.must('hold', 'db', V4);
    await firedAndClean(reader, 'db');
    await are('the host has its own', [
      '192.0.2.0/24 dev lan0 proto kernel scope link',
      'default via 192.0.2.2 dev lan0',
    ]);
    run('route replace 192.0.2.0/24 dev lan0 proto kernel src 192.0.2.1');
  });

  it('does not touch the routes when the host removes one of its own addresses', async (t) => {
    run('route add default via 192.0.2.2 dev lan0 src 192.0.2.1');
    run('route add 10.77.0.0/16 dev lan0 src 192.0.2.1');
    t.after(() => {
      clear(V4);
      lanIp('address', 'flush', 'dev', 'lan0');
      run('address add 192.0.2.1/24 dev lan0');
    });
    const { dir } = await guard(t);
    const agent = await Agent.ready(t, dir);
    await agent.must('arm', lease('db', 1, 60_000));
    await agent.must('hold', 'db', V4);
    add();
    run('route change default via 192.0.2.2 dev lan0 src 192.0.2.10');
    run('address add 192.0.2.3/25 dev lan0');
    run('address delete 192.0.2.1/24 dev lan0');
    const renumbered = '192.0.2.0/25 dev lan0 proto kernel scope link src 192.0.2.3';
    await agent.must('pet', lease('db', 1, 70_000));
    assert.deepEqual(routes(), ['default via 192.0.2.2 dev lan0 src 192.0.2.10', renumbered].sort());

    clear(V4);
    await are('the way out is there without the address that the host had', [
      'default via 192.0.2.2 dev lan0',
      renumbered,
    ]);
    run('address delete 192.0.2.3/25 dev lan0');
    add();
    clear(V4);
    await agent.must('pet', lease('db', 1, 80_000));
    assert.deepEqual(routes(), [], 'nothing comes back to an interface that the host has cleared');
  });

  it('restores no route to an interface that the host flushes, in any order of addresses', async (t) => {
    const { dir, pid } = await guard(t);
    const agent = await Agent.ready(t, dir);
    await agent.must('arm', lease('db', 1, 60_000));
    await agent.must('hold', 'db', V4);
    const own = (verb: string) => run(`address ${verb} 192.0.2.1/24 dev lan0`);
    t.after(() => own('add'));
    add();
    run('route add 10.77.0.0/16 dev lan0');
    own('delete');
    await agent.must('pet', lease('db', 1, 70_000));
    clear(V4);
    await agent.must('pet', lease('db', 1, 80_000));
    assert.deepEqual(routes(), []);

    add();
    own('add');
    run('route add 10.77.0.0/16 dev lan0');
    await agent.must('pet', lease('db', 1, 90_000));
    // the guard receives all changes at once
    process.kill(pid, 'SIGSTOP');
    run('address flush dev lan0');
    process.kill(pid, 'SIGCONT');
    await agent.must('pet', lease('db', 1, 100_000));
    assert.deepEqual(routes(), []);
  });

  it('restores the routes of an interface that had no other address', async (t) => {
    run('link add bare0 type veth peer name bare1');
    run('link set bare0 up');
    run('route add 10.9.0.0/16 dev bare0');
    run('route add default via 198.51.100.1 dev bare0 onlink table 100');
    run('route add 10.8.0.0/16 dev bare0 table 1000');
    t.after(() => run('link delete bare0'));
    const { dir } = await guard(t);
    const agent = await Agent.ready(t, dir);
    await agent.must('arm', lease('db', 1, 60_000));
    await agent.must('hold', 'db', { kind: 'vip', interface: 'bare0', address: '198.51.100.10/32' });
    const own = [
      /^10\.9\.0\.0\/16 /m,
      /^default via 198\.51\.100\.1 table 100 onlink/m,
      /^10\.8\.0\.0\/16 table 1000 /m,
    ];
    for (const time of ['once', 'and again']) {
      run('address add 198.51.100.10/32 dev bare0 metric 7480 valid_lft 60 preferred_lft 60');
      run('address delete 198.51.100.10/32 dev bare0');
      await until(`all of them are there ${time}`, () => {
        const shown = lanIp('route', 'show', 'table', 'all', 'dev', 'bare0');
        return own.every((route) => route.test(shown));
      });
    }
  });

  it('keeps an address that the host has from DHCP, and removes only its own duplicate', async (t) => {
    const { dir, reader } = await guard(t);
    const agent = await Agent.ready(t, dir);
    await agent.must('arm', lease('db', 1, 60_000));
    await agent.must('hold', 'db', V4);
    run('address add 192.0.2.10/24 dev lan0 valid_lft 3600 preferred_lft 3600');
    await agent.must('pet', lease('db', 1, 70_000));
    assert.equal(addressOf({ ...V4 })?.prefixlen, 24);
    assert(Number(addressOf(V4)?.valid_life_time) > 3_000, 'it has the lifetime that it had');
    add();
    await agent.must('arm', lease('db', 2, SHORT_LEASE_MS));
    await firedAndClean(reader, 'db');
    assert.deepEqual(lanIp('-o', 'address', 'show', 'to', '192.0.2.10').match(/192\.0\.2\.10\/\d+/g), [
      '192.0.2.10/24',
    ]);
    lanIp('address', 'delete', '192.0.2.10/24', 'dev', 'lan0');
  });

  it('never makes an IPv6 address a preferred source address of the host', async (t) => {
    const { dir } = await guard(t);
    const agent = await Agent.ready(t, dir);
    await agent.must('arm', lease('db', 1, 60_000));
    await agent.must('hold', 'db', V6);
    run('address add 2001:db8::10/128 dev lan0 nodad metric 7480 valid_lft 60 preferred_lft 0');
    await agent.must('pet', lease('db', 1, 90_000));
    assert.match(run('-o address show to 2001:db8::10'), /deprecated.* valid_lft [89]\dsec preferred_lft 0sec/);
  });
});
