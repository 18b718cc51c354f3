import { deepEqual, doesNotMatch, equal, match, ok, throws } from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { parse } from 'yaml';
import type { Finding, Verdict } from '../draft.ts';
import { ImportError } from '../source.ts';
import { reportText } from './report.ts';
import { at, group, rejections, written } from './testing/drafts.ts';

const finding = (line: number, lastLine: number, verdict: Verdict, more: Partial<Finding> = {}): Finding => ({
  at: at(line, lastLine),
  old: `from ${line}`,
  verdict,
  what: 'so',
  ...more,
});
const body = (text = '') => text.replace(/^#.*\n/gm, '');

test('the document has short forms, rules before resources, and comments beside what they explain', () => {
  const params = { configfile: '/etc/apache2/apache2.conf', statusurl: 'http://localhost/server-status', port: '0080' };
  const web = group(
    'web',
    [
      { id: 'data', drbd: 'r0' },
      { vip: { address: '192.0.2.10/24', interface: 'eth0' } },
      { interval: '1m', id: 'site', ocf: { agent: 'heartbeat:apache', params } },
    ],
    { rules: { after: ['db'], on: ['bob', 'alice'] }, comments: { on: 'prefers bob' }, comment: 'was g_web' },
  );
  equal(
    body(written({ groups: [group('db', [{ service: 'mariadb' }]), web] }).document),
    `cluster: shop
nodes: [alice, bob]
lease: auto
groups:
  db:
    resources:
      - service: mariadb
  web: # was g_web
    on: [bob, alice] # prefers bob
    after: db
    resources:
      - { drbd: r0, id: data }
      - vip: { address: 192.0.2.10/24, interface: eth0 }
      - ocf:
          agent: heartbeat:apache
          params: { configfile: /etc/apache2/apache2.conf, statusurl: "http://localhost/server-status", port: "0080" }
        id: site
        interval: 1m
`,
  );
});

test('no value is misread by YAML 1.1 or 1.2, and no text leaves its comment', async () => {
  const pieces = ['no', '1e3', '0x1f', '1:30', '~', ' ', ': ', ' #', ',', '\n', '\r', '\u0085', '\u2028', '\u001b'];
  const text = fc.oneof(
    fc.string(),
    fc.string({ unit: fc.constantFrom(...pieces, '-', '"', 'a', '2001-01-01', '.5') }),
  );
  await fc.assert(
    fc.property(text, text, (value, comment) => {
      const resources = [{ written: { ocf: { agent: 'a:b', params: { p: value } } }, old: [], at: at(1), comment }];
      const groups = [group('007', [], { resources, comment }), group('x', [], { resources, leftOut: comment })];
      const output = written({ groups });
      doesNotMatch(output.document, /[\p{Zl}\p{Zp}]|(?!\n)\p{Cc}/u);
      const isKept = output.groups[0]?.leftOut === undefined;
      ok(isKept || /^\s*$|\p{Cc}/u.test(value), output.groups[0]?.leftOut);
      for (const version of ['1.1', '1.2'] as const)
        deepEqual(
          parse(output.document, { version }).groups,
          isKept ? { '007': { resources: [resources[0]?.written] } } : {},
        );
      deepEqual(rejections(output), []);
    }),
    { seed: 21, numRuns: 15 },
  );
});

test('an invalid group is left out with its dependents, and optional rules on it are dropped', () => {
  const output = written({
    groups: [
      group('db', [{ service: 'mariadb' }, { mount: '/dev/sdb1 /etc/data ext4' }]),
      group('app', [{ service: 'app' }], { rules: { after: 'db' } }),
      group('cache', [{ service: 'cache' }], { rules: { with: 'app' } }),
      group('mail', [{ service: 'mail' }]),
      group('web', [{ service: 'web' }], {
        rules: { after: [{ group: 'db', optional: true }, 'mail'], near: { not: 'app' }, apart: 'cache' },
      }),
    ],
    findings: [finding(11, 11, 'over', { group: 'db' }), finding(13, 13, 'not needed', { group: 'db' })],
  });
  deepEqual(Object.keys(output.config.groups), ['mail', 'web']);
  equal(output.whole, false);
  match(output.document, /# db is left out: `apply` would refuse its `mount`/);
  match(output.document, /^ {2}# {5}- service: mariadb$/m);
  match(output.document, /web:\n {4}after: mail\n {4}resources:/);
  const report = reportText(output);
  match(report, /^ {2}11 +not possible {2}from 11: left out with the group db/m);
  match(report, /^ {2}12 +not possible {2}group db: left out, because/m);
  match(report, /^ {2}13 +not needed/m);
  equal(output.findings.filter(({ what }) => what.startsWith('dropped')).length, 3);
});

test('groups beyond the limits of a document are left out, and too many nodes are an error', () => {
  const many = Array.from({ length: 1_000 }, (_, index) => group(`g${index}`, [{ service: `s${index}` }]));
  const long = group('long', Array(33).fill({ service: 'a' }));
  const output = written({ groups: [long, ...many] });
  equal(Object.keys(output.config.groups).length, 200);
  match(output.groups[0]?.leftOut ?? '', /33 resources/);
  match(output.groups[1_000]?.leftOut ?? '', /at most 200 groups/);
  const nodes = Array.from({ length: 17 }, (_, index) => ({ name: `n${index}`, old: `n${index}` }));
  throws(() => written({ nodes }), ImportError);
});

test('a policy has only what its node may run, and leaves out what the defaults allow', () => {
  const output = written({
    groups: [
      group('db', [{ drbd: 'r0' }, { mount: '/dev/drbd0 /srv/db ext4' }, { vip: '192.0.2.10/24' }]),
      group('gate', [{ vip: { address: '198.51.100.1/24', interface: 'eth1', route: 'default via 198.51.100.9' } }], {
        rules: { on: ['bob'], onStart: 'notify', needs: [{ tcp: '192.0.2.12:25' }, { http: 'http://127.0.0.1/' }] },
      }),
    ],
    scripts: [
      { name: 'notify', command: 'notify all' },
      { name: 'notify', command: 'notify "bob"', node: 'bob' },
    ],
  });
  equal(body(output.policies.get('alice')), 'allow:\n  mount: ["/srv/db"]\n');
  equal(
    body(output.policies.get('bob')),
    `allow:
  vip: ["192.0.2.0/24", "198.51.100.0/24"]
  route: [default]
  mount: ["/srv/db"]
  check: ["tcp://192.0.2.12:25", "http://127.0.0.1/"]
scripts:
  notify: "notify \\"bob\\""
`,
  );
  deepEqual(rejections(output), []);
});

test('a script without a command for one of its nodes leaves its group out', () => {
  const groups = [group('web', [{ service: 'web' }], { rules: { onStart: 'notify' } })];
  const output = written({ groups, scripts: [{ name: 'notify', command: 'notify', node: 'bob' }] });
  match(output.groups[0]?.leftOut ?? '', /notify has no command for alice/);
});

test('a group that may run twice gets a finding', () => {
  const output = written({ groups: [group('app', [{ ocf: { agent: 'heartbeat:docker', params: { image: 'a' } } }])] });
  match(reportText(output), /^ {2}10 +differently +group app: it may run twice/m);
});

test('a line gets the worst verdict of the findings that start on it or most narrowly enclose it', () => {
  const text = 'a\nb\n# note\nc\nd\ne\n\nf\n# g\nh\ni\n';
  const findings = [
    finding(1, 6, 'differently'),
    finding(1, 1, 'over'),
    finding(4, 5, 'not needed'),
    finding(9, 9, 'over'),
  ];
  const output = written({ findings }, text);
  deepEqual(
    output.sources[0]?.passages.map(({ lines, verdict }) => `${lines} ${verdict}`),
    [
      '1 differently',
      '2 differently',
      '4,5 not needed',
      '6 differently',
      '8 not possible',
      '9 over',
      '10,11 not possible',
    ],
  );
  deepEqual(output.lines, { over: 1, differently: 3, 'not needed': 2, 'not possible': 3 });
  const report = reportText(output);
  match(report, /^Not possible in old.conf: 8, 10-11\.$/m);
  match(report, /^ {2}6 +differently +as line 1$/m);
  match(report, /^ {2}8 +not possible +not understood: [^(]*\(also at 10-11\)$/m);
});

test('comments of XML are not judged', () => {
  const output = written({ findings: [finding(1, 1, 'over')] }, '<cib>\n<!-- a\nb -->\n<!-- c --> <d/>\n');
  deepEqual(
    output.sources[0]?.passages.flatMap(({ lines }) => lines),
    [1, 4],
  );
});

test('the report shows no password that a finding quotes', () => {
  const findings = [
    finding(1, 1, 'not needed', { old: 'auth_pass hunter2', what: 'auth_pass is not needed' }),
    finding(2, 2, 'not needed', { old: 'passwd=hunter2 login=a', what: 'of password="hunter2 hunter2"' }),
  ];
  const report = reportText(written({ findings }));
  doesNotMatch(report, /hunter2/);
  match(report, /auth_pass is not needed/);
});

test('the steps install files, disable the units of groups with a lease, and name DRBD and the watchdog', () => {
  const { before } = written({
    groups: [
      group('proxy', [{ service: 'haproxy' }], { rules: { everywhere: true } }),
      group('db', [{ drbd: 'r0' }, { service: 'mariadb' }, { service: 'own' }], { rules: { fence: 'watchdog' } }),
    ],
    files: [{ path: '/etc/systemd/system/own.service', text: '[Service]\n' }],
    steps: [{ why: 'Stop it', command: 'stop-it' }],
  }).steps;
  deepEqual(before.flatMap(({ commands }) => commands).slice(3), [
    'install -D -b -m 644 files/etc/systemd/system/own.service /etc/systemd/system/own.service',
    'systemctl daemon-reload',
    'systemctl disable mariadb.service',
    'stop-it',
    'drbdadm adjust r0',
    'holdfast doctor',
  ]);
  match(before[0]?.why ?? '', /watchdog: db starts only/);
});
