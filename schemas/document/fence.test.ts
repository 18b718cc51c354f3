import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { inside, testRefusals, withGroups } from '../testing/document.ts';
import { parseDocument } from './document.ts';

const group = (fence: string, more: string) =>
  withGroups(
    `  db:\n${fence === '' ? '' : `    fence: ${fence}\n`}    resources:\n      - mount: { device: /dev/sdb1, directory: /srv/a, fstype: ext4${more} }\n`,
  );
const RISK = ', acceptRisk: shared-disk-without-watchdog';

test('a shared disk demands a watchdog, unless the risk is accepted by name', () => {
  const cases: [string, string, string][] = [
    ['', '', 'guard'],
    ['', ', disk: local', 'guard'],
    ['', ', disk: shared', 'watchdog'],
    ['', `, disk: shared${RISK}`, 'guard'],
    ['guard', `, disk: shared${RISK}`, 'guard'],
    ['watchdog', '', 'watchdog'],
    ['watchdog', ', disk: shared', 'watchdog'],
    ['guard', '', 'guard'],
  ];
  for (const [fence, more, expected] of cases) {
    const result = parseDocument(group(fence, more));
    equal(result.ok && result.config.groups.db?.fence, expected, `${fence}${more}`);
  }
});

test('`always` requires a watchdog and resets even if the guard could stop the group', () => {
  const result = parseDocument(group('always', ', disk: shared'));
  const { fence, resetAlways } = (result.ok && result.config.groups.db) || {};
  deepEqual([fence, resetAlways], ['watchdog', true]);
});

test('`power` is a watchdog to older agents, and works with a lease that is too short for one', () => {
  const result = parseDocument(`lease: lan\n${group('power\n    onStopFailure: fence', ', disk: shared')}`);
  const { fence, powerFenced, onStopFailure } = (result.ok && result.config.groups.db) || {};
  deepEqual([fence, powerFenced, onStopFailure], ['watchdog', true, 'fence']);
});

const with_ = (fence: string, ...resources: string[]) =>
  withGroups(
    `  web:\n${fence === '' ? '' : `    fence: ${fence}\n`}    resources:\n${resources.map((one) => `      - ${one}\n`).join('')}`,
  );
const TWICE = 'acceptRisk: may-run-twice';

test('`may-run-twice` is accepted per resource and restarts nothing', () => {
  const result = parseDocument(
    with_(
      '',
      `ocf: { agent: "heartbeat:docker", ${TWICE} }`,
      'ocf: { agent: "heartbeat:ZFS" }',
      `service: { unit: compose, ${TWICE} }`,
    ),
  );
  const { resources = [], mayRunTwice } = (result.ok && result.config.groups.web) || {};
  deepEqual(mayRunTwice, ['docker', 'compose']);
  deepEqual(
    resources.filter((resource) => 'acceptRisk' in resource),
    [],
    'agents of older versions refuse a declaration with a key that they do not know',
  );
});

const CONTAINER = 'ocf: { agent: "heartbeat:docker" }';
testRefusals('fences and risks', {
  'a risk beside the agent': [
    with_('', `${CONTAINER}\n        ${TWICE}`),
    '7 groups.web.resources[0].acceptRisk',
    /^`acceptRisk` belongs inside `ocf`$/,
  ],
  'a risk beside a unit that is written as one word': [
    with_('', `service: compose\n        ${TWICE}`),
    '7',
    /^`acceptRisk` belongs inside `service`, written as a mapping with unit, triggers and acceptRisk$/,
  ],
  'a fence of the cluster': [
    `fence: watchdog\n${with_('', CONTAINER)}`,
    '1 fence',
    /^`fence` belongs to a group: beside its `resources`$/,
  ],
  'a risk without a name': [
    with_('', 'ocf: { agent: "heartbeat:docker", acceptRisk }'),
    '6:43',
    /must be may-run-twice, not empty/,
  ],
  'a parameter beside the agent': [
    with_('', 'ocf: { agent: "heartbeat:docker", image: shop }'),
    '6',
    /^unknown key `image`; .* does it belong inside `params`\?$/,
  ],
  'a risk by another name': [
    with_('', 'ocf: { agent: "heartbeat:docker", acceptRisk: may-run-twise }'),
    '6 groups.web.resources[0].ocf.acceptRisk',
    /must be may-run-twice, not “may-run-twise”/,
    'may-run-twice',
  ],
  'a risk that an agent does not have': [
    with_('', `ocf: { agent: "heartbeat:MailTo", ${TWICE} }`),
    '6 groups.web.resources[0].ocf.acceptRisk',
    /heartbeat:MailTo leaves nothing behind .* leave `acceptRisk` out/,
  ],
  'a risk that a reset rules out': [
    with_('always', `service: { unit: compose, ${TWICE} }`),
    '7 groups.web.resources[0].service.acceptRisk',
    /with `fence: always` .* no risk to accept: leave one of them out/,
  ],
  'a risk beside a shared disk, which demands a watchdog': [
    with_(
      '',
      'mount: { device: /dev/sdb1, directory: /srv/a, fstype: ext4, disk: shared }',
      `service: { unit: compose, ${TWICE} }`,
    ),
    '7 groups.web.resources[1].service.acceptRisk',
    /the shared disk of groups\.web\.resources\[0\]\.mount .* no risk to accept: leave it out/,
  ],
  'less than the shared disk demands': [
    group('guard', ', disk: shared'),
    '5 groups.db.fence',
    /shared disk of groups\.db\.resources\[0\]\.mount demands a watchdog.*leave `fence` out, or write `acceptRisk/,
    'watchdog',
  ],
  'a risk that a watchdog rules out': [
    group('watchdog', `, disk: shared${RISK}`),
    '7 .mount.acceptRisk',
    /no risk to accept: leave one of them out/,
  ],
  'a fence that is none': [group('ipmi', ''), '5 groups.db.fence', /guard, watchdog, always or power, not “ipmi”/],
  ...inside(withGroups, {
    'a risk of the group': [
      `  web:\n    ${TWICE}\n    resources: [{ ${CONTAINER} }]\n`,
      '5',
      /^`acceptRisk` belongs to a resource: inside its `mount`, `service` or `ocf`$/,
    ],
    'a word that only looks like one of another place': [
      `  web:\n    resource: [{ ${CONTAINER} }]\n`,
      '5',
      /^unknown key `resource`/,
      'resources',
    ],
  }),
});
