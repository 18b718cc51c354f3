/** Variants from people and tools either parse like the plain form or are refused with the cause. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { inside, testRefusals, values, withGroups, withResource } from '../testing/document.ts';
import { parseDocument } from './document.ts';

const configOf = (text: string) => {
  const result = parseDocument(text);
  ok(result.ok, JSON.stringify(result));
  return result.config;
};

const PLAIN = `cluster: shop
nodes: [alice, bob]
groups:
  web:
    on: [alice, bob]
    resources:
      - vip: 192.0.2.10/24
      - service: nginx
        timeouts: { start: 90s }
        critical: false
        fall: 2
`;

const changed = (...changes: readonly (readonly [from: string, to: string])[]) =>
  changes.reduce((text, [from, to]) => {
    ok(text.includes(from), from);
    return text.replace(from, to);
  }, PLAIN);

describe('groups may share settings through the merge key of YAML 1.1', () => {
  const web = '  web: &web { on: [alice, bob], failover: manual, resources: [{ vip: 192.0.2.10/24 }] }';
  const mail = (merge: string) => `  mail:\n    ${merge}\n    resources: [{ vip: 192.0.2.11/24 }]`;
  const shown = (text: string) =>
    Object.values(configOf(text).groups).map(({ name, on, failover, resources }) =>
      [name, ...on, failover, resources[0]?.id].join(' '),
    );
  const both = ['web alice bob manual vip-192.0.2.10', 'mail alice bob manual vip-192.0.2.11'];

  for (const merge of ['<<: *web', '!!merge <<: *web', '"<<": *web', '<<: [*web, { on: [bob] }]'])
    test(merge, () => deepEqual(shown(withGroups(`${web}\n${mail(merge)}`)), both));

  test('from an extension key, as in Compose files', () => {
    const common = 'x-common: &common { on: [alice, bob], failover: manual }\n';
    deepEqual(shown(common + withGroups(mail('<<: *common'))), both.slice(1));
  });

  test('a typo in a shared mapping is reported once', () => {
    const shared = '  web: &web { on: [alcie], failovr: manual, resources: [{ vip: 192.0.2.10/24 }] }';
    const result = parseDocument(withGroups(`${shared}\n${mail('<<: *web')}`));
    deepEqual(result.ok || result.errors.map(({ path, suggestion }) => [path, suggestion]), [
      ['groups.web.on[0]', 'alice'],
      ['groups.web.failovr', 'failover'],
    ]);
  });

  test('a group’s own `on` wins even if YAML 1.1 rewrote one of the keys', () => {
    for (const text of [
      `${web.replace('on:', 'true:')}\n${mail('<<: *web\n    on: [bob]')}`,
      `${web}\n${mail('<<: *web\n    true: [bob]')}`,
    ])
      deepEqual(shown(withGroups(text)), [both[0], 'mail bob manual vip-192.0.2.11']);
  });
});

describe('means the same as its plain form: a document', () => {
  const documents: Readonly<Record<string, string>> = {
    'with a no-break space after a value': changed(['10/24', '10/24\u00a0']),
    'with a no-break space after a colon': changed(['cluster: ', 'cluster:\u00a0']),
    'indented by no-break spaces': changed(['    on', '\u00a0\u00a0\u00a0\u00a0on']),
    'with a no-break space before a comment': changed(['10/24', '10/24\u00a0# the shop']),
    'with a byte order mark in the middle, as `cat` makes it': changed(['groups', '\ufeffgroups']),
    'with the line ends of old Macs': PLAIN.replaceAll('\n', '\r'),
    'between the fences of Markdown': `\`\`\`yaml\n${PLAIN}\`\`\`\n`,
    'with a comment as in JavaScript': `// the shop\n${PLAIN}`,
    'typed with full-width letters': changed(['nginx', 'ｎｇｉｎｘ']),
    'with typographic quotes': changed(['nginx', '“nginx”'], ['alice', '„alice“'], ['90s', '‘90s’']),
    'in which YAML 1.1 has read `on`': changed(['on:', 'true:']),
    'in which YAML 1.1 has written false': changed(['false', 'no']),
    'with numbers in quotes, as templates fill them in': changed(['fall: 2', 'fall: "2"'], ['false', '"False"']),
    'with `null` for absent keys, as Terraform writes it': changed(
      ['cluster: shop', 'cluster: shop\nlease: null'],
      ['    on:', '    after: null\n    fence: ~\n    on:'],
      ['vip: 192.0.2.10/24', 'vip: { address: 192.0.2.10/24, interface: null }\n        service: null'],
      ['start: 90s', 'start: 90s, stop: null'],
    ),
    'between others with nothing in them, as Helm writes them': `---\n# Source: a.yaml\n---\n${PLAIN}---\n# Source: b.yaml\n`,
    'with a netmask': changed(['/24', '/255.255.255.0']),
    'with blanks around a slash': changed(['/24', ' / 24']),
    'with durations as systemd has them': changed(['90s', '1min 30 sec']),
    'with units as Pacemaker names them': changed(['nginx', 'systemd:nginx']),
  };
  for (const [what, text] of Object.entries(documents)) test(what, () => deepEqual(configOf(text), configOf(PLAIN)));

  const resources: readonly (readonly [written: string, plain: string])[] = [
    ['mount: UUID="0a-b" /srv/a ext4', 'mount: /dev/disk/by-uuid/0a-b /srv/a ext4'],
    ['mount: LABEL=data /srv/a/ ext4', 'mount: /dev/disk/by-label/data /srv/a ext4'],
    [
      `mount: { device: 'PARTUUID="0a-b"', directory: /srv//a, fstype: ext4 }`,
      'mount: /dev/disk/by-partuuid/0a-b /srv/a ext4',
    ],
    ['ocf: { agent: ocf:heartbeat:nginx }', 'ocf: { agent: heartbeat:nginx }'],
    ['ocf: { agent: "ocf::heartbeat:nginx" }', 'ocf: { agent: heartbeat:nginx }'],
    ['ocf:\n  agent: heartbeat:nginx\n  params:', 'ocf: { agent: heartbeat:nginx }'],
    [
      'ocf:\n  agent: heartbeat:nginx\n  params:\n    port: |\n      80',
      'ocf: { agent: heartbeat:nginx, params: { port: 80 } }',
    ],
  ];
  for (const [written, plain] of resources)
    test(written, () => deepEqual(configOf(withResource(written)), configOf(withResource(plain))));

  test('whose groups are all commented out', () =>
    deepEqual(configOf('cluster: shop\nnodes: [alice]\ngroups:\n#  web:\n').groups, {}));
});

test('parameters of an agent keep every character', () => {
  const title = '\u201cShop\u201d\u00a0\u2013 Müller\u00a0';
  const text = withResource(`ocf: { agent: heartbeat:nginx, params: { title: ${title} } }`);
  for (const document of [text, text.replace('cluster: ', 'cluster:\u00a0')]) {
    const [resource] = configOf(document).groups.db?.resources ?? [];
    ok(resource?.type === 'ocf');
    equal(resource.params.title, document === text ? title : title.trimEnd());
  }
});

testRefusals('slips', {
  ...inside(withGroups, {
    'resources without dashes': [
      '  web:\n    resources:\n      vip: 192.0.2.1/24\n      service: nginx\n',
      '6',
      /^each resource begins with a dash: `- vip: 192\.0\.2\.1\/24`$/,
      '[ { vip: 192.0.2.1/24 }, { service: nginx } ]',
    ],
  }),
  ...inside(withResource, {
    'no space after the colon of a resource': [
      'vip:192.0.2.10/24',
      '6',
      /^a space is missing after `vip:`$/,
      'vip: 192.0.2.10/24',
    ],
    'the same in braces': [
      'ocf: { agent:heartbeat:nginx }',
      '6',
      /^a space is missing after `agent:`$/,
      'agent: heartbeat:nginx',
    ],
    'nothing where something was forgotten': ['service:', '6', /^`service` is empty/],
  }),
  'a full-width colon': [
    'cluster：shop\nnodes: [alice]\n',
    '1',
    /^separate key and value with a colon and a space$/,
    'cluster: shop',
  ],
  'a name with a full stop after it': ['cluster: shop.\nnodes: [alice]\n', '1', /“shop\.”/, 'shop'],
  'a template that was not filled in': [
    'cluster: shop\nnodes: {{ nodes }}\n',
    '2',
    /^`\{\{ nodes \}\}` was not filled in/,
  ],
  'two documents in one file': [
    'cluster: shop\nnodes: [alice]\n---\ncluster: blog\n',
    '3',
    /a second document begins here/,
  ],
  'nodes as one text': ['cluster: shop\nnodes: alice bob\n', '2', /must be a list/, '[alice, bob]'],
  ...values('the duration', (duration) => withResource(`vip: 192.0.2.1/24\ninterval: ${duration}`), '7', [
    ['5', /not the number 5/, '5s'],
    ['"5"', /with its unit/, '5s'],
    ['5M', /with its unit/, '5m'],
    ['PT1H30M', /with its unit/, '90m'],
    ['1,5h', /with its unit/, '90m'],
    ['5 sce', /with its unit/, '5s'],
  ]),
});

describe('keepalived keywords', () => {
  const after = (text: string) => `cluster: shop\nnodes: [alice, bob]\ngroups:\n  entry:\n${text}`;
  const address = '    resources: [{ vip: 192.0.2.10/24 }]\n';
  const words: Readonly<Record<string, RegExp>> = {
    '    priority: 100\n': /the order of `on`/,
    '    preempt_delay: 60\n': /`failback: 1m`/,
    '    preempt: false\n': /do not fail back/,
    '    garp_master_delay: 5\n': /leave it out/,
    '    track_bfd: [gateway]\n': /`needs: \[\{ script: probe }]`/,
    '    track_script: [chk_haproxy]\n': /`needs: \[\{ service: haproxy }]`/,
    '    track_interface: [eth1]\n': /`needs: \[\{ interface: eth1 }]`/,
  };
  for (const [written, expectedDetail] of Object.entries(words))
    test(`${written.trim()}: the hint gives a valid equivalent`, () => {
      const result = parseDocument(after(written + address));
      const detail = result.ok ? '' : (result.errors[0]?.detail ?? '');
      match(detail, expectedDetail);
      const right = [...detail.matchAll(/`(\w+: [^`]+)`/g)].map(([, pair]) => `    ${pair}\n`);
      configOf(after(right.join('') + address));
    });

  test('needs written without a list get a suggestion', () => {
    const url = 'http://127.0.0.1/';
    const written = [url, `[${url}]`, `{ service: haproxy, http: "${url}" }`, 'haproxy', '[haproxy]', '[chk_haproxy]'];
    const shown = written.map((needs) => {
      const result = parseDocument(after(`    needs: ${needs}\n${address}`));
      return result.ok ? [] : result.errors.map(({ suggestion }) => suggestion);
    });
    deepEqual(shown, [
      [`[{ http: ${url} }]`],
      [`http: ${url}`],
      [`[ { service: haproxy }, { http: ${url} } ]`],
      ['[{ service: haproxy }]'],
      ['{ service: haproxy }'],
      [undefined],
    ]);
  });

  const commands: Readonly<Record<string, string | undefined>> = {
    'killall -0 haproxy': 'service: haproxy',
    '/bin/pidof -q nginx': 'service: nginx',
    '</dev/tcp/127.0.0.1/80': 'tcp: 127.0.0.1:80',
    'curl -f http://127.0.0.1/healthz': 'http: http://127.0.0.1/healthz',
    'ping -c1 -W1 192.0.2.1': 'ping: 192.0.2.1',
    '/etc/keepalived/check.sh 3': undefined,
  };
  for (const [command, need] of Object.entries(commands))
    test(`${command} as a script: ${need ?? 'it belongs into the policy'}`, () => {
      const result = parseDocument(after(`    needs: [{ script: "${command}" }]\n${address}`));
      const [{ detail = '', suggestion } = {}] = result.ok ? [] : result.errors;
      match(detail, /expected the name of a script/);
      equal(suggestion, undefined, 'a command is no name with other letters');
      equal(/write `([^`]+)` in its place$/.exec(detail)?.[1], need);
      if (need !== undefined) configOf(after(`    needs: [{ ${need} }]\n${address}`));
    });

  test('a line of virtual_ipaddress', () => {
    const suggested = (vip: string) => {
      const result = parseDocument(after(`    resources: [{ vip: ${vip} }]\n`));
      return result.ok ? [] : result.errors.map(({ detail, suggestion }) => suggestion ?? detail);
    };
    const line = '192.0.2.10/24 brd 192.0.2.255';
    deepEqual(suggested(line), ['192.0.2.10/24']);
    deepEqual(suggested(`${line} dev eth0 label eth0:1`), ['{ address: 192.0.2.10/24, interface: eth0 }']);
    deepEqual(suggested('{ address: 192.0.2.10/24, dev: eth0 }'), ['`dev` is a keepalived keyword: write `interface`']);
  });

  test('a resource outside its list', () => {
    const result = parseDocument(after(`    vip: 192.0.2.11/24\n${address}`));
    match(result.ok ? '' : (result.errors[0]?.detail ?? ''), /^`vip` is a resource: .* `- vip: …`$/);
  });

  test('a port alone', () => {
    const result = parseDocument(after(`    needs: [{ tcp: 80 }]\n${address}`));
    deepEqual(result.ok || result.errors.map(({ suggestion }) => suggestion), ['127.0.0.1:80']);
  });

  test('intervals and weights in a need', () => {
    const result = parseDocument(after(`    needs: [{ tcp: "127.0.0.1:80", interval: 2, weight: -20 }]\n${address}`));
    const details = result.ok ? [] : result.errors.map(({ detail }) => detail);
    deepEqual(details, [
      '`interval` is a keepalived keyword: write `every: 2s`',
      '`weight` is a keepalived keyword: a node meets a need or does not; leave it out',
    ]);
  });
});

describe('Pacemaker keywords', () => {
  const words: Readonly<Record<string, RegExp>> = {
    'op: { start: { timeout: 60 }, monitor: { interval: 10s, timeout: 20s } }':
      /`timeouts: { start: 1m, monitor: 20s }` and `interval: 10s`/,
    'op: monitor interval=10s': /`timeouts: {/,
    'meta: { migration-threshold: 3 }': /`failures: { count: 3, window: 10m }`/,
  };
  for (const [written, expectedDetail] of Object.entries(words))
    test(`${written}: the hint gives a valid equivalent`, () => {
      const result = parseDocument(withResource(`ocf: { agent: heartbeat:nginx }\n${written}`));
      const detail = result.ok ? '' : (result.errors[0]?.detail ?? '');
      match(detail, expectedDetail);
      const right = [...detail.matchAll(/`(\w+: [^`]+)`/g)].map(([, pair]) => pair);
      configOf(withResource(['ocf: { agent: heartbeat:nginx }', ...right].join('\n')));
    });
});
