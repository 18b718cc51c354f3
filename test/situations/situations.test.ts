/**
 * How each situation is described by status, its check, why, doctor, events and webhooks. `…` in a row stands for anything.
 *
 * A new situation is a row in failovers.ts, services.ts or power.ts: what happens to a cluster in which alice runs `db` and bob
 * could, and how that is described.
 */

import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { changes } from '../../cli/commands/watch.ts';
import { incidentTable, incidentText } from '../../cli/text/incident.ts';
import { checkText, groupText, statusText } from '../../cli/text/status.ts';
import { whyText } from '../../cli/text/why.ts';
import type { Service } from '../../messages/takeover.ts';
import { RELEASES, releaseUnavailable } from '../lab/product/released.ts';
import { released, sent } from '../released.ts';
import { Cluster, type Descriptions, plain } from './cluster.ts';
import { FAILOVERS } from './failovers.ts';
import { POWER } from './power.ts';
import { SERVICES } from './services.ts';
import type { Situation } from './situation.ts';

const SITUATIONS = { ...FAILOVERS, ...SERVICES, ...POWER };

const pattern = (words: string) =>
  new RegExp(
    `^${words
      .split('…')
      .map((part) => part.replace(/[.*+?^${}()|[\]\\]/g, '\\$&'))
      .join('[^]*')}$`,
  );

function matchAll(name: string, found: readonly string[], wanted: readonly string[] = []): void {
  if (found.length !== wanted.length) deepEqual(found, wanted, name);
  for (const [index, words] of wanted.entries()) match(found[index] ?? '', pattern(words), name);
}

function clusterIn({ groups, asked = 'db', happens, afterMs = 5_000 }: Situation): Cluster {
  const cluster = new Cluster(groups);
  cluster.asked = asked;
  happens(cluster);
  cluster.runFor(afterMs);
  return cluster;
}

for (const [name, wanted] of Object.entries(SITUATIONS))
  test(name, () => {
    const cluster = clusterIn(wanted);
    const found = cluster.descriptions;
    for (const output of ['status', 'check', 'why'] as const) match(found[output], pattern(wanted[output]), output);
    for (const output of ['webhook', 'doctor', 'incident'] as const) matchAll(output, found[output], wanted[output]);
    if (wanted.page !== undefined) matchAll('page', found.page, wanted.page);
    if (wanted.next !== undefined) equal(found.next, wanted.next);
    agree(cluster, found);
    keepsLines(cluster);
  });

const releases = RELEASES.map((release) => ({ release, skip: releaseUnavailable(release) ?? false }));

for (const [name, situation] of Object.entries(SITUATIONS)) {
  // simulated once for all releases
  let simulated: Cluster | undefined;
  for (const { release, skip } of releases)
    test(`the command line of ${release.name} reads it: ${name}`, { skip }, async () => {
      simulated ??= clusterIn(situation);
      const cluster = simulated;
      const { api, incident, statusText, whyText, incidentText } = await released(release);
      const { answers } = cluster;
      const status = api.statusSchema.parse(sent(answers.status));
      match(statusText.statusText(status, plain), /^shop {2}(?:OK|DEGRADED|DOWN): /);
      match(statusText.checkText(status).line, /^HOLDFAST /);
      match(
        whyText.whyText(api.whySchema.parse(sent(answers.why)), undefined, plain),
        new RegExp(`^${cluster.asked} (?:is|has|ran) `),
      );
      const { incidents } = incident.incidentListSchema.parse(sent(answers.incidents));
      equal(incidentText.incidentTable(incidents).split('\n').length, 1 + incidents.length);
      for (const { id } of incidents) {
        const story = incident.incidentStorySchema.parse(sent(cluster.answerOn(id)));
        match(incidentText.incidentText(story), new RegExp(`^${id} `));
      }
    });
}

const FREE_TEXT = ['reason', 'detail', 'note', 'error', 'heldUp', 'text', 'summary', 'agentVersion'];

/** A line break in a reason or in a resource's output must not start a line in the terminal. */
function keepsLines(cluster: Cluster): void {
  const stories = cluster.incidents.map(({ id }) => cluster.answerOn(id));
  const broken = JSON.parse(JSON.stringify({ ...cluster.answers, stories }), (key, value) =>
    FREE_TEXT.includes(key) && typeof value === 'string' ? `${value}\nSECOND` : value,
  );
  const { status, why } = broken;
  const texts = [
    statusText(status, plain),
    checkText(status).line,
    groupText(cluster.asked, status.groups[cluster.asked], status.at, plain),
    ...changes(undefined, status),
    ...[undefined, 'alice', 'bob'].map((node) => whyText(why, node, plain)),
    incidentTable(broken.incidents.incidents),
    ...broken.stories.map(incidentText),
  ];
  for (const text of texts) doesNotMatch(text, /^SECOND/m);
}

const NOT_SERVED: readonly Service[] = ['unheard', 'down', 'changing'];

/** All commands must agree. */
function agree(
  { service }: Cluster,
  { status, check, doctor, incident, page: [heading = '', ...needs] }: Descriptions,
): void {
  const level = status.split(':')[0];
  equal(check[0], { OK: '0', DEGRADED: '1', DOWN: '2' }[level ?? ''], 'the exit code is the verdict');
  equal(doctor.length === 0, level === 'OK', 'doctor finds something wrong where status does');
  const isOpen = incident.some((one) => / {2}open(?:: .*)? {2}/.test(one));
  if (level === 'DOWN') {
    ok(
      doctor.some((one) => one.startsWith('error: ')),
      'doctor calls an outage an error',
    );
    ok(isOpen, 'an outage is an incident');
  }
  equal(heading.startsWith('Everything is served'), !service.some((is) => NOT_SERVED.includes(is)), heading);
  equal(heading === 'Everything is served', level === 'OK', heading);
  equal(/(?:is|are) not served$/.test(heading), level === 'DOWN', heading);
  if (level === 'OK') deepEqual(needs, []);
  else ok(needs.length > 0 || service.some((is) => is !== 'served'), 'the page lists the findings');
  if (service.every((is) => is === 'served')) equal(isOpen, false, 'a served group has no open incident');
}
