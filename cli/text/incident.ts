/** Incidents as text. Pure. */

import { begunAt, endText, ownersText, sinceText } from '../../messages/incident.ts';
import type { Decision } from '../../schemas/api/decisions.ts';
import type { Incident, IncidentStory } from '../../schemas/api/incident.ts';
import { formatElapsed } from '../../schemas/duration.ts';
import { chronological } from '../../schemas/events.ts';
import { count, someOf } from '../../schemas/phrases.ts';
import { oneLine, table } from './format.ts';
import { candidateLines, refusedBecause } from './why.ts';

export function incidentTable(incidents: readonly Incident[]): string {
  return table(
    ['INCIDENT', 'AT', 'GROUP', 'STATE', 'OUTAGE', 'OWNER', 'TRIGGER'],
    incidents.map((one) => [
      one.id,
      one.lastServedAt ?? one.openedAt,
      someOf(one.groups ?? [one.group], ', '),
      one.unserved === undefined ? one.state : `${one.state}: ${someOf(one.unserved, ', ')}`,
      one.outageMs === null ? '-' : formatElapsed(one.outageMs),
      ownersText(one),
      oneLine(one.trigger),
    ]),
  );
}

export function incidentText(story: IncidentStory): string {
  const { incident, grants, refusals, outages = [] } = story;
  const begun = begunAt(story);
  const one = `${incident.group}  ${ownersText(incident)}  ${endText(incident)}`;
  const rows = outages.map((outage) => [outage.group, ownersText(outage), endText(outage)]);
  const label = ({ group }: Decision) => (outages.length === 0 ? '' : `${group}: `);
  const parts = [
    `${incident.id}  ${outages.length === 0 ? one : count(outages.length, 'group')}\n  ${oneLine(incident.trigger)}`,
    ...(outages.length === 0 ? [] : [table(['GROUP', 'OWNER', 'OUTAGE'], rows)]),
    timelineText(story, begun),
    ...grants.map((grant) => `${label(grant)}${grantText(grant)}`),
  ];
  const refused = refusals.map(
    (refusal) => `  ${sinceText(refusal.at, begun)}  ${label(refusal)}${refusedBecause(refusal)}`,
  );
  if (refused.length > 0) parts.push(['Refused meanwhile:', ...refused].join('\n'));
  parts.push(alertsText(story, begun));
  return parts.join('\n\n');
}

function timelineText(story: IncidentStory, begun: string): string {
  const { incident, outages, grants, lastRenewalAt, timeline, fencing = [] } = story;
  const beginnings = (outages ?? [incident]).flatMap(({ group, from, lastServedAt }) => {
    const renewedAt = outages === undefined ? lastRenewalAt : grants.find((one) => one.group === group)?.lastRenewalAt;
    const at = lastServedAt ?? renewedAt;
    const step =
      at === renewedAt
        ? ['last renewal', 'the last proof that the owner had it']
        : ['last served', 'as far as is known'];
    return at == null ? [] : { at, group, cells: [from ?? '', ...step] };
  });
  // older coordinators send the events in order of arrival
  const events = chronological([...timeline, ...fencing]).map(
    ({ at, group = '-', node = '', kind, resource, detail }) => ({
      at,
      group,
      cells: [node, resource === undefined ? kind : `${kind} ${resource}`, oneLine(detail)],
    }),
  );
  const ifSeveral = (cell: string) => (outages === undefined ? [] : [cell]);
  const rows = [...beginnings, ...events]
    .toSorted((a, b) => Date.parse(a.at) - Date.parse(b.at))
    .map(({ at, group, cells }) => [sinceText(at, begun), ...ifSeveral(group), ...cells]);
  return table(['AFTER', ...ifSeveral('GROUP'), 'NODE', 'WHAT', 'DETAIL'], rows);
}

function grantText(grant: Decision): string {
  const { group, node, epoch, candidates } = grant;
  const cause = grant.fenced === undefined ? grant.cause : 'fenced';
  const head = `Granted to ${node}, epoch ${epoch}${cause === undefined ? '' : ` (${cause})`}, of these:`;
  return [head, ...candidates.map((candidate) => `  ${candidateLines(candidate, group, '    ')}`)].join('\n');
}

function alertsText({ alerts, outages, timeline }: IncidentStory, begun: string): string {
  if (alerts.length === 0) return 'No notification attempt is on record (holdfast webhook list).';
  const groups = new Map(outages && timeline.map(({ seq, group }) => [seq, group]));
  const rows = alerts.map((one) => [
    sinceText(one.at, begun),
    one.webhook,
    `${one.kind} ${groups.get(one.seq) ?? ''}`.trimEnd(),
    oneLine(one.detail),
  ]);
  return `Notified:\n${table(['AFTER', 'WEBHOOK', 'EVENT', 'ANSWER'], rows)}`;
}
