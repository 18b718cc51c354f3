/** One group: where it runs and why, what it is made of, who else may have it, and how two nodes are kept from running it at once. */

import { outageWindowsText } from '../../../messages/outage.ts';
import { whatWouldChange } from '../../../messages/remedies.ts';
import { isServed, successor } from '../../../messages/takeover.ts';
import type { Why } from '../../../schemas/api/api.ts';
import type { IncidentStory } from '../../../schemas/api/incident.ts';
import { because } from '../../../schemas/phrases.ts';
import { Ask } from '../actions/ask.tsx';
import { useAnswer } from '../coordinator/answer.ts';
import { Outages } from '../incidents/outages.tsx';
import { Card } from '../parts/card.tsx';
import { Command } from '../parts/command.tsx';
import { Icon } from '../parts/icon.tsx';
import { Link } from '../parts/link.tsx';
import { Rich } from '../parts/rich.tsx';
import { Time } from '../parts/time.tsx';
import { Verdict } from '../parts/verdict.tsx';
import type { Group as Shown, View } from '../view.ts';
import { groupHeadline } from '../words/group.ts';
import { beganAt } from '../words/incidents.ts';
import { sentence } from '../words/names.ts';
import { objections } from '../words/objections.ts';
import { ownTimes, seconds } from '../words/times.ts';
import { Instances } from './instances.tsx';
import { Parts } from './parts.tsx';

export function Group({ view, name }: { view: View; name: string }) {
  const { cluster, groups } = view.status;
  const group = groups[name];
  if (group === undefined)
    return (
      <Verdict tone="off" title={`There is no group ${name}`} cluster={cluster}>
        It was removed, or has another name now.{' '}
        <Link cluster={cluster} to="now">
          All groups
        </Link>
      </Verdict>
    );
  const { tone, colour, title, text } = groupHeadline(name, group, view);
  return (
    <>
      <Verdict tone={tone} colour={colour} title={title} cluster={cluster}>
        {text}
      </Verdict>
      <Buttons view={view} name={name} group={group} />
      <div class="two">
        <div class="column">
          <Instances group={group} />
          <Candidates view={view} name={name} group={group} />
          <LastOutage view={view} name={name} />
        </div>
        <div class="column">
          <Parts group={group} />
          <WithoutCoordinator group={group} />
          {group.everywhere === undefined ? <Assurance view={view} name={name} group={group} /> : null}
        </div>
      </div>
      <Command text={`holdfast why ${name}`} />
    </>
  );
}

interface Props {
  readonly view: View;
  readonly name: string;
  readonly group: Shown;
}

function Buttons({ view, name, group }: Props) {
  const { state, owner, paused, everywhere, halted } = group;
  const runs = owner !== null || everywhere !== undefined;
  const offers = [
    ['move', 'Move …', owner !== null && state !== 'stopped'],
    ['cleanup', 'Try again …', !runs || state === 'failed' || halted !== undefined],
    ['resume', 'End the pause …', paused !== undefined],
    ['pause', 'Pause …', paused === undefined && state !== 'stopped'],
    ['restart', 'Restart …', isServed(state)],
    ['start', 'Start …', state === 'stopped'],
    ['stop', 'Stop …', state !== 'stopped'],
  ] as const;
  return (
    <div class="row">
      {offers.map(([kind, text, isOffered]) =>
        isOffered ? (
          <Ask key={kind} view={view} question={{ kind, group: name }}>
            {text}
          </Ask>
        ) : null,
      )}
    </div>
  );
}

function Candidates({ view, name, group }: Props) {
  const { cluster, at, revision } = view.status;
  // placement is decided anew with every change of these
  const version = JSON.stringify([revision, group.state, group.owner, group.epoch, group.paused?.until]);
  const { value: why, problem } = useAnswer<Why>(cluster, `/groups/${encodeURIComponent(name)}/why`, version);
  const next = successor(group);
  return (
    <Card title="Who may run it">
      {problem === undefined ? null : <p class="bad">{problem}</p>}
      <ul class="why">
        {group.candidates.map((candidate) => {
          const { node, eligible } = candidate;
          const isOwner = node === group.owner || group.everywhere?.nodes[node]?.served === true;
          const remedies = eligible || why === undefined ? [] : whatWouldChange(why, node);
          return (
            <li key={node}>
              <Icon shape={isOwner ? 'ok' : eligible ? 'off' : 'warn'} tone={eligible || isOwner ? 'soft' : 'warn'} />
              <div>
                <b>{node}</b>{' '}
                {isOwner ? (
                  'runs it'
                ) : eligible ? (
                  node === next ? (
                    'is next'
                  ) : (
                    'could, after the others'
                  )
                ) : (
                  <Rich text={objections(candidate, name, at).join('; ')} />
                )}
                {remedies.map((text) => (
                  <small key={text} class="line">
                    What would help: <Rich text={ownTimes(text, at)} />
                  </small>
                ))}
              </div>
            </li>
          );
        })}
      </ul>
    </Card>
  );
}

function LastOutage({ view, name }: { view: View; name: string }) {
  const { cluster, at } = view.status;
  const incident = view.incidents.find(({ group, groups = [group] }) => groups.includes(name));
  const path = incident === undefined ? undefined : `/incidents/${incident.id}`;
  const { value: story } = useAnswer<IncidentStory>(cluster, path, incident?.state);
  if (incident === undefined)
    return (
      <Card title="It has never failed">
        <p class="soft">No failure of {name} is on record.</p>
      </Card>
    );
  return (
    <Card title={incident.state === 'open' ? 'Since when' : 'The last time it was out'}>
      {story === undefined ? null : <Outages cluster={cluster} story={story} now={at} only={name} />}
      <p>
        <Link cluster={cluster} to="incidents" subject={incident.id}>
          The whole story
        </Link>
        , <Time at={beganAt(incident)} withDay />
      </p>
    </Card>
  );
}

function WithoutCoordinator({ group: { owner, outage } }: Pick<Props, 'group'>) {
  if (owner === null || outage?.windows === undefined) return null;
  return (
    <Card title="If the coordinator is away">
      <p>{outage.survives ? `It goes on running on ${owner}.` : `It would stop${because(outage.reason)}.`}</p>
      {outageWindowsText(outage.windows, owner).map((line) => (
        <p class="soft" key={line}>
          <Rich text={sentence(line)} />
        </p>
      ))}
    </Card>
  );
}

function Assurance({ view: { status }, name, group: { owner, epoch } }: Props) {
  const { renewMs = 1_000, takeoverMs } = status.timing ?? {};
  const often = renewMs === 1_000 ? 'every second' : `every ${renewMs / 1_000} s`;
  const long = takeoverMs === undefined ? 'for a few seconds' : `for ${seconds(takeoverMs)}`;
  return (
    <Card title="Why two nodes never run it at once">
      <p>
        {owner ?? 'The node that has it'} confirms {often} that it still has {name}. When nothing is heard {long}, it
        has already let go by itself, and only then may another node start it.
      </p>
      <p class="soft">
        {name} was handed to a node {epoch === 1 ? 'once' : `${epoch} times`}. Commands and logs call this number its
        epoch.
      </p>
    </Card>
  );
}
