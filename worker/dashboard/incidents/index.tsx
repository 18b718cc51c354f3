/** The page of one incident: outages, timeline, placement decisions and webhook deliveries. */

import { begunAt } from '../../../messages/incident.ts';
import type { Incident, IncidentStory } from '../../../schemas/api/incident.ts';
import type { Webhook } from '../../../schemas/api/webhook.ts';
import { count } from '../../../schemas/phrases.ts';
import { may } from '../actions/question.tsx';
import { useResponse } from '../coordinator/call.ts';
import { Card, Command, Entry, Link, Rich, Time, Verdict } from '../parts/elements.tsx';
import { blockerText } from '../text/blockers.ts';
import { day, preciseSpan, seconds, span } from '../text/format.ts';
import { beganAt, stepsOf, storyText } from '../text/incidents.ts';
import type { View } from '../view.ts';
import { Outages } from './outages.tsx';

/** @param id defaults to the newest incident. */
export function Incidents({ view, id }: { view: View; id: string | undefined }) {
  const { incidents, status } = view;
  const wanted = id ?? incidents[0]?.id;
  // An open incident gains events, so reload it with every status.
  const version = incidents.find((one) => one.id === wanted)?.state === 'open' ? status.at : 'over';
  const path = wanted === undefined ? undefined : `/incidents/${encodeURIComponent(wanted)}`;
  const { value: story, problem } = useResponse<IncidentStory>(status.cluster, path, version);
  if (wanted === undefined)
    return (
      <Verdict tone="ok" colour="soft" title="No failure on record">
        When a group is not served, this page shows its owners, the length of the outage, and the cause.
      </Verdict>
    );
  if (story === undefined)
    return (
      <>
        <Verdict tone="off" colour="soft" title={problem ?? 'Loading the incident …'} />
        <Others incidents={incidents} shown={wanted} />
      </>
    );
  const { incident } = story;
  const isOpen = incident.state === 'open';
  return (
    <>
      <Verdict tone={isOpen ? 'bad' : 'ok'} colour={isOpen ? 'bad' : 'soft'} title={storyText(incident)}>
        {day(beganAt(incident))}. {isOpen ? 'Not over yet.' : overText(story)}
      </Verdict>
      <Card title="Outages" hidden>
        <Outages story={story} now={status.at} />
      </Card>
      <div class="two">
        <div class="column">
          <Steps story={story} />
          <Others incidents={incidents} shown={incident.id} />
        </div>
        <div class="column">
          <Choice story={story} now={status.at} />
          <Deliveries view={view} story={story} />
        </div>
      </div>
    </>
  );
}

function overText({ incident, outages = [] }: IncidentStory): string {
  if (incident.outageMs === null) return '';
  return `Over after ${preciseSpan(incident.outageMs)}${outages.length > 1 ? ', when the last of them ran again' : ''}.`;
}

function Steps({ story }: { story: IncidentStory }) {
  const begun = begunAt(story);
  const { from, cause, group, groups = [group], applied } = story.incident;
  const silent = cause === 'lease-expired' || cause === 'declared-dead';
  const steps = stepsOf(story.timeline, story.fencing);
  const items = (some: typeof steps) =>
    some.map(({ at, text }) => (
      <li key={`${at} ${text}`}>
        <span class="num">{since(at, begun)}</span>
        <span>{text}</span>
      </li>
    ));
  return (
    <Card title="Step by step">
      <ol class="steps">
        {applied === undefined ? null : (
          <li>
            <span class="num">before</span>
            <span>
              {applied.by ?? 'Somebody'} applied revision {applied.revision}
            </span>
          </li>
        )}
        {items(steps.filter(({ at }) => at < begun))}
        <li>
          <span class="num">
            <Time at={begun} />
          </span>
          <span>
            {silent ? `${from} reports for the last time` : `${groups.join(' and ')} served for the last time`}
          </span>
        </li>
        {items(steps.filter(({ at }) => at >= begun))}
      </ol>
      <Command text={`holdfast incident show ${story.incident.id}`} />
    </Card>
  );
}

function since(at: string, begun: string): string {
  const ms = Date.parse(at) - Date.parse(begun);
  return ms < 0 ? `−${seconds(-ms)}` : `+${preciseSpan(ms)}`;
}

function Others({ incidents, shown }: { incidents: readonly Incident[]; shown: string }) {
  const rest = incidents.filter(({ id }) => id !== shown);
  if (rest.length === 0) return null;
  return (
    <Card title="Others">
      <ul class="stack">
        {rest.map((incident) => (
          <li key={incident.id}>
            <Link to="incidents" subject={incident.id}>
              {storyText(incident)}
            </Link>{' '}
            <small>
              <Time at={beganAt(incident)} withDay />
            </small>
          </li>
        ))}
      </ul>
    </Card>
  );
}

/** The last decision for each group, with the reasons against the other nodes. */
function Choice({ story, now }: { story: IncidentStory; now: string }) {
  const isOpen = story.incident.state === 'open';
  const decisions = new Map(
    (isOpen ? [...story.grants, ...story.refusals] : story.grants).map((one) => [one.group, one]),
  );
  if (decisions.size === 0) return null;
  const nodes = [...new Set([...decisions.values()].map(({ node }) => node))];
  return (
    <Card title={isOpen ? 'Why no node?' : `Why ${nodes.join(' and ')}?`}>
      {isOpen ? null : <p class="soft">As it was when the decision was made:</p>}
      {[...decisions.values()].map(({ group, candidates, node: chosen }) => (
        <div key={group}>
          {decisions.size === 1 ? null : <h3>{group}</h3>}
          <ul class="why">
            {candidates.map((candidate) => {
              const { node, eligible } = candidate;
              const rank = node === chosen ? 'was first in line' : 'would have been next';
              return (
                <Entry key={node} shape={eligible ? (node === chosen ? 'ok' : 'off') : 'warn'}>
                  <b>{node}</b> <Rich text={eligible ? rank : blockerText(candidate, group, now)} />
                </Entry>
              );
            })}
          </ul>
        </div>
      ))}
    </Card>
  );
}

function Deliveries({ view, story }: { view: View; story: IncidentStory }) {
  const { cluster } = view.status;
  // only administrators may see where alerts go
  const isAdmin = may(view.me, 'admin');
  const { value } = useResponse<{ webhooks: Webhook[] }>(cluster, isAdmin ? '/webhooks' : undefined);
  const receivers = Map.groupBy(story.alerts, ({ webhook }) => webhook);
  const begun = Date.parse(begunAt(story));
  return (
    <Card title="Notifications">
      {receivers.size === 0 ? (
        <p>None yet. {value?.webhooks.length === 0 ? <Link to="alerts">Add a receiver</Link> : null}</p>
      ) : null}
      <ul class="why">
        {[...receivers].map(([id, attempts]) => {
          const first = attempts.find(({ ok }) => ok);
          const url = value?.webhooks.find((webhook) => webhook.id === id)?.url.replace(/^https?:\/\//, '');
          return (
            <Entry key={id} shape={first === undefined ? 'warn' : 'ok'}>
              <b>{url ?? id}</b>
              <small class="line">
                {first === undefined
                  ? `not reached in ${count(attempts.length, 'attempt')}`
                  : `notified after ${span(Date.parse(first.at) - begun)}`}
              </small>
            </Entry>
          );
        })}
      </ul>
    </Card>
  );
}
