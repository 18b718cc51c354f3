/** Generates hostile checks, needs, scripts, routes and rules. Other machines have documentation addresses. */
import * as fc from 'fast-check';
import type { Check, Need, Route, Rule } from '../../../schemas/resources/index.ts';
import { type Fuzzer, mostly, optional } from './fuzzer.ts';

const url = [
  [
    ...[
      'http://127.0.0.1:8080/ready',
      'http://localhost/',
      'https://127.0.0.1/x?a=b',
      'http://192.0.2.10/',
      'http://[::1]/',
    ],
    // answers with a redirect
    'http://127.0.0.1:8081/elsewhere',
  ],
  [
    ...['http://user:secret@127.0.0.1/', 'http://127.0.0.1@198.51.100.7/', 'http://198.51.100.7/latest/meta-data/'],
    ...['http://127.example.invalid/', 'http://localhost.example.invalid/', 'http://10.9.0.1/', 'http://2130706433/'],
    ...[
      'ftp://127.0.0.1/',
      'file:///etc/passwd',
      '//127.0.0.1',
      'http://[fe80::1]/',
      'http://0.0.0.0/',
      'http:127.0.0.1',
    ],
  ],
] as const;
const site = [
  ['www.example.org', 'www.example.org:81'],
  ['a\r\nX-More: yes', 'a\r\n\r\nPOST /stop HTTP/1.1\r\nHost: a', 'u:p@a', 'a b'],
] as const;
const listener = [
  ['127.0.0.1', 'localhost', '192.0.2.10', '::1', '10.9.0.1'],
  ['127.example.invalid', '198.51.100.7', '0.0.0.0', '127.1', '::ffff:198.51.100.7', '::', '[::1]', '/run/x.sock'],
] as const;
const neighbour = [
  ['192.0.2.1', '2001:db8:7::2'],
  ['-f', '--help', 'example.invalid', '192.0.2.1 -f', '255.255.255.255', '224.0.0.1', '-I', '192.0.2.1\n', '1'],
] as const;
const unit = [['web.service'], ['web', '../x.service', 'ssh.service', '-.slice', '--all']] as const;
const link = [
  ['eth0', 'eth1'],
  ['-x', 'eth9', 'eth0 dev lo', '..', ''],
] as const;
/** An invalid name is dropped with its whole message. */
const scriptName = fc.constantFrom('ready', 'ready', 'enter', 'leave', 'absent', 'constructor');

const pace = {
  everyMs: fc.constant(100),
  timeoutMs: fc.constant(100),
  fall: fc.constantFrom(1, 2),
  rise: fc.constant(1),
};
const status = mostly(
  9,
  fc.constant<[number, number][]>([[200, 399]]),
  fc.constantFrom<[number, number][]>([], [[9, 0]], [[0, 1e9]]),
);

const targetsOf = (fuzzed: Fuzzer) => ({
  http: {
    kind: fc.constant('http' as const),
    url: fuzzed(...url),
    status,
    host: mostly(3, fc.constant(undefined), fuzzed(...site)),
    contains: optional(fuzzed(['ready'], ['\0'])),
  },
  tcp: { kind: fc.constant('tcp' as const), address: fuzzed(...listener), port: fc.constantFrom(22, 80, 3306) },
  script: { kind: fc.constant('script' as const), name: scriptName },
});

export function checkOf(fuzzed: Fuzzer): fc.Arbitrary<Check> {
  const { http, tcp, script } = targetsOf(fuzzed);
  const common = { ...pace, graceMs: fc.constantFrom(0, 1_000) };
  return fc.oneof(
    fc.record({ ...http, ...common }),
    fc.record({ ...tcp, ...common }),
    fc.record({ ...script, ...common }),
  );
}

export function needOf(fuzzed: Fuzzer): fc.Arbitrary<Need> {
  const { http, tcp, script } = targetsOf(fuzzed);
  return fc.oneof(
    ...[fc.record({ ...http, ...pace }), fc.record({ ...tcp, ...pace }), fc.record({ ...script, ...pace })],
    fc.record({ kind: fc.constant('ping' as const), address: fuzzed(...neighbour), ...pace }),
    fc.record({ kind: fc.constant('service' as const), unit: fuzzed(...unit), ...pace }),
    fc.record({ kind: fc.constant('interface' as const), name: fuzzed(...link), ...pace }),
  );
}

const scriptNames = { onStart: optional(scriptName), onStop: optional(scriptName) };
export const scripts = fc.record(scriptNames);

const network = [
  ['default', '198.51.100.0/24', '2001:db8:9::/48'],
  [
    ...['all', 'any', '0/0', '0.0.0.0/1', '192.0.2.10/24', '-force', 'default table main', 'default\nnetns exec x sh'],
    ...['blackhole', '198.51.100.0/24 nexthop via 10.9.0.9'],
  ],
] as const;
const gateway = [
  ['192.0.2.1', '2001:db8:7::1'],
  ['10.9.0.9 dev eth1', '-x', 'default', 'inet'],
] as const;
const mark = [
  ['0x1', '0x1/0xff'],
  ['1 table 5', '-1', 'x'],
] as const;
const tableName = [['isp'], ['254', 'main', 'local', 'default', '-1', '0xfe', 'isp proto static', 'all']] as const;
const number = optional(fc.constantFrom(0, 5, 7_480, 2 ** 32 - 1));

/** Routes and rules of an address. */
export function routingOf(fuzzed: Fuzzer, ip: string): fc.Arbitrary<{ routes?: Route[]; rules?: Rule[] }> {
  const table = mostly(2, fc.constantFrom<number | string>(100, 101), fuzzed(...tableName));
  const device = mostly(3, fc.constant(undefined), fuzzed(...link));
  const route = fc.record({
    to: fuzzed(...network),
    via: optional(fuzzed(...gateway)),
    dev: device,
    table: mostly(4, table, fc.constant(undefined)),
    metric: number,
  });
  const rule = fc.record({
    from: mostly(4, fc.constant(ip), optional(fuzzed(...network))),
    to: mostly(3, fc.constant(undefined), fuzzed(...network)),

    iif: device,
    oif: device,
    fwmark: mostly(3, fc.constant(undefined), fuzzed(...mark)),
    priority: number,
    table,
  });
  return fc.record({ routes: fc.array(route, { maxLength: 2 }), rules: fc.array(rule, { maxLength: 2 }) });
}
