/** The policy for probe targets and scripts. */
import { deepEqual, equal, match, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { type BareDeclaration, type Condition, declare } from '../../schemas/resources/index.ts';
import { withAllowed } from './edit.ts';
import { parsePolicy } from './file.ts';
import { readAllowed } from './option.ts';
import { Policy, PolicyError, renderPolicy } from './policy.ts';

const PACE = { everyMs: 5_000, timeoutMs: 2_000, fall: 3, rise: 1, graceMs: 0 };
const http = (url: string) => ({ kind: 'http', url, status: [[200, 399]], ...PACE }) as const;
const tcp = (address: string, port: number) => ({ kind: 'tcp', address, port, ...PACE }) as const;
const script = { kind: 'script', name: 'replication', ...PACE } as const;
const group: readonly BareDeclaration[] = [
  { type: 'vip', address: '192.0.2.10/24' },
  { type: 'ocf', agent: 'heartbeat:IPaddr2', params: { ip: '192.0.2.11' } },
];
const policyOf = (text: string) => new Policy(parsePolicy(text, 'policy.yaml'), { vip: ['192.0.2.0/24'] });
const verdictText = (text: string, condition: Condition) => {
  const verdict = policyOf(text).checkCondition(condition, group);
  return verdict.allowed ? 'yes' : `${verdict.line ?? '-'}: ${verdict.reason}`;
};

test('by default only loopback and the group’s addresses may be probed, on any port and path', () => {
  for (const asked of [
    'http://127.0.0.1/healthz?a=b',
    'https://localhost:8443/',
    'http://[::1]:81/x',
    'http://192.0.2.10/',
  ])
    equal(verdictText('', http(asked)), 'yes', asked);
  equal(verdictText('', tcp('127.0.0.2', 3306)), 'yes');
  equal(verdictText('', tcp('192.0.2.11', 3306)), 'yes');
  equal(
    verdictText('allow:\n  service: nginx\n', http('http://192.0.2.1:8080/a?key=secret')),
    '-: the check of http://192.0.2.1:8080/a is not allowed on this node: check allows localhost, vip (no check in the policy: every port and path of localhost and of the addresses of the group)',
  );
});

test('a condition that no document can declare is refused regardless of the list', () => {
  const all = 'allow:\n  check: ["http://*:*/*", "https://*:*/*", "tcp://*:*", localhost, vip]\n';
  const bad: readonly Condition[] = [
    ...['http://127.example.org/', 'http://u:p@127.0.0.1/', 'ftp://127.0.0.1/', 'http://example.org/'].map(http),
    { ...http('http://127.0.0.1/'), host: 'a\r\n\r\nPOST /shutdown HTTP/1.1' },
    ...['127.example.org', '-f', '127.1', ''].map((address) => tcp(address, 80)),
    ...['-f', 'example.org', '224.0.0.1', '192.0.2.1 -f'].map(
      (address): Condition => ({ kind: 'ping', address, ...PACE }),
    ),
    { kind: 'service', unit: '../x', ...PACE },
    { kind: 'interface', name: 'a b', ...PACE },
  ];
  for (const condition of bad) match(verdictText(all, condition), /^-: check: /, JSON.stringify(condition));
  const good: readonly Condition[] = [
    {
      ...http('https://[2001:db8::1]:8443/a?b=c'),
      host: 'www.example.org:81',
      contains: 'a “b”\\n',
      status: [[200, 200]],
    },
    ...[tcp('::1', 22), tcp('localhost', 1)],
    ...['192.0.2.1', 'fe80::1%eth0'].map((address): Condition => ({ kind: 'ping', address, ...PACE })),
    { kind: 'service', unit: 'app@a-b.service', ...PACE },
    { kind: 'interface', name: 'eth0.5', ...PACE },
  ];
  for (const condition of good) equal(verdictText(all, condition), 'yes');
});

test('the list may allow less, or more', () => {
  const text = `allow:
  check: ["http://127.0.0.1/healthz", "https://*:8443/app/*/status", "http://vip/*", "tcp://[2001:db8::0:1]:*"]
`;
  const asked: readonly (readonly [Condition, boolean])[] = [
    [http('http://127.0.0.1/healthz'), true],
    [http('http://localhost/healthz?x'), true],
    [http('http://127.0.0.1/healthz/more'), false],
    [http('http://127.0.0.1:81/healthz'), false],
    [http('https://127.0.0.1/healthz'), false],
    [http('https://192.0.2.1:8443/app/one/status'), true],
    [http('https://192.0.2.1:8443/app/one/two/status'), false],
    [http('http://192.0.2.10/any/path'), true],
    [http('http://192.0.2.12/any/path'), false],
    [tcp('2001:db8::1', 22), true],
    [tcp('127.0.0.1', 22), false],
  ];
  for (const [condition, allowed] of asked)
    equal(verdictText(text, condition) === 'yes', allowed, JSON.stringify(condition));
  match(
    verdictText(text, tcp('127.0.0.1', 22)),
    /^2: the check of tcp:\/\/127\.0\.0\.1:22 is not allowed on this node: check allows http/,
  );
});

test('an invalid probe target is refused with its line', () => {
  for (const entry of ['http://example.org/', 'tcp://127.0.0.1', 'ftp://127.0.0.1/', 'http://u:p@127.0.0.1/', 'all'])
    throws(
      () => parsePolicy(`allow:\n  check: [localhost, "${entry}"]\n`, 'policy.yaml'),
      /policy\.yaml:2: .* is not a probe target/,
    );
});

test('a document names a script, and the policy has its command; a missing one is refused with the command that allows it', () => {
  const text = 'scripts:\n  primary: "/usr/local/sbin/primary --quiet"\nallow: {}\n';
  deepEqual(policyOf(text).script('primary'), { command: '/usr/local/sbin/primary --quiet' });
  equal(verdictText(text, { ...script, name: 'primary' }), 'yes');
  equal(verdictText(text, script), '2: there is no script replication on this node: its policy names primary');
  const nginx = { ...declare({ type: 'service', unit: 'nginx.service' }), check: script };
  deepEqual(policyOf(text).optionsNeeded([nginx]), ['service=nginx.service', 'script=replication=COMMAND']);
  deepEqual(policyOf(`${text.replace('{}', '{ service: nginx }')}`).optionsNeeded([nginx]), [
    'script=replication=COMMAND',
  ]);
  const elsewhere = { ...nginx, check: http('http://192.0.2.1/x') };
  deepEqual(policyOf('allow: { service: nginx }').optionsNeeded([elsewhere], group), ['check=http://192.0.2.1/x']);
});

test('a script needs a valid name and a command', () => {
  throws(() => parsePolicy('scripts:\n  a b: true\n', 'p'), /p:2: "a b" cannot be the name of a script/);
  throws(() => parsePolicy('scripts:\n  a:\n', 'p'), /p:2: a has no command/);
  throws(() => parsePolicy('scripts: [a]\n', 'p'), PolicyError);
});

const adding = (text: string, option: string, defaults: readonly string[] = []) => {
  const allowed = readAllowed(option);
  if ('problem' in allowed) throw new Error(allowed.problem);
  return withAllowed(text, allowed, 'policy.yaml', defaults);
};

test('policy allow adds a script, or gives it another command, and leaves the rest as it is', () => {
  const text = 'allow:\n  service: [nginx] # web\n';
  const one = adding(text, 'script=a=b c=d # e');
  equal(one, 'allow:\n  service: [nginx] # web\nscripts: { a: "b c=d # e" }\n');
  equal(adding(one, 'script=a=b c=d # e'), one);
  equal(adding(one, 'script=a=true'), 'allow:\n  service: [nginx] # web\nscripts: { a: "true" }\n');
  const block = 'scripts:\n  a: one # first\nallow: {}\n';
  equal(adding(block, 'script=b=two'), 'scripts:\n  a: one # first\n  b: "two"\nallow: {}\n');
  match(adding(renderPolicy(['service=nginx']), 'script=a=b'), /\n# scripts: .*\nscripts: \{ a: "b" \}\n$/);
  throws(() => adding(text, 'script=a'), /write script=NAME=COMMAND/);
});

test('allowing another probe target keeps the defaults', () => {
  const list = 'check: [localhost, vip, "http://192.0.2.1/"]';
  match(
    renderPolicy(['check=http://192.0.2.1/', 'script=a=b']),
    new RegExp(`\n  ${RegExp.escape(list)}\n[^]*\nscripts:\n  a: "b"\n$`),
  );
  equal(adding('allow: {}\n', 'check=http://192.0.2.1/', ['localhost', 'vip']), `allow: { ${list} }\n`);
});
