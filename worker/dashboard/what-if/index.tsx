/** The page that simulates failed or drained nodes, and shows the impact on each group. */
import { useState } from 'preact/hooks';
import type { Simulation } from '../../../schemas/api/api.ts';
import { Warnings } from '../actions/fields.tsx';
import { Ask } from '../actions/question.tsx';
import { hrefOf } from '../address.ts';
import { useResponse } from '../coordinator/call.ts';
import { ImpactLines } from '../now/failures.tsx';
import { Button, Card, Command, Icon, Link, Verdict } from '../parts/elements.tsx';
import { addressesOf, are, names, span } from '../text/format.ts';
import { impactOf, isDownThen } from '../text/impact.ts';
import type { View } from '../view.ts';

const CHOICES = [
  ['up', 'as it is'],
  ['down', 'fails'],
  ['drained', 'is drained'],
] as const;

export function WhatIf({ view, query }: { view: View; query: URLSearchParams }) {
  const { cluster, nodes, groups } = view.status;
  const listed = (name: string) => (query.get(name) ?? '').split(',').filter((node) => Object.hasOwn(nodes, node));
  const [down, drained, isAway] = [listed('down'), listed('drained'), query.has('coordinator')];
  const isNothing = down.length === 0 && drained.length === 0 && !isAway;
  const assumed = { down, standby: drained, coordinatorDown: isAway };
  const [asked, again] = useState(0);
  const path = isNothing ? undefined : '/simulate';
  const { value: simulation, problem } = useResponse<Simulation>(cluster, path, asked, assumed);
  const suppose = (node: string, choice: string) => {
    const updated = (list: readonly string[], of: string) =>
      list.filter((one) => one !== node).concat(choice === of ? node : []);
    go(cluster, updated(down, 'down'), updated(drained, 'drained'), isAway);
  };
  const hit = Object.entries(simulation?.groups ?? {}).filter(([, { how }]) => how !== 'stays');
  return (
    <>
      <Headline isNothing={isNothing} simulation={simulation} problem={problem} />
      <Card title="Suppose that">
        <table class="list suppose">
          <tbody>
            {Object.keys(nodes).map((node) => (
              <tr key={node}>
                <th scope="row">{node}</th>
                <td>
                  <fieldset class="row">
                    <legend class="sr">{node}</legend>
                    {CHOICES.map(([choice, text]) => (
                      <label key={choice} class="choice">
                        <input
                          type="radio"
                          name={`of-${node}`}
                          checked={choice === choiceOf(node, down, drained)}
                          onChange={() => suppose(node, choice)}
                        />
                        {text}
                      </label>
                    ))}
                  </fieldset>
                </td>
              </tr>
            ))}
            <tr>
              <th scope="row">the coordinator</th>
              <td>
                <label class="choice">
                  <input
                    type="checkbox"
                    checked={isAway}
                    onChange={({ currentTarget }) => go(cluster, down, drained, currentTarget.checked)}
                  />
                  fails
                </label>
              </td>
            </tr>
          </tbody>
        </table>
      </Card>
      {simulation === undefined ? null : (
        <Card title="Then">
          <table class="list">
            <tbody>
              {hit.map(([name, group]) => (
                <tr key={name}>
                  <th scope="row">
                    {isDownThen(group) ? <Icon shape="bad" /> : <Icon shape="busy" tone="soft" />}{' '}
                    <Link to="groups" subject={name}>
                      {name}
                    </Link>{' '}
                    <small>{addressesOf(groups[name] ?? {})}</small>
                  </th>
                  <td>
                    <ImpactLines impact={impactOf(group)} reason={group.after?.reason} status={view.status} />
                  </td>
                </tr>
              ))}
              {hit.length === Object.keys(simulation.groups).length ? null : (
                <tr>
                  <th scope="row">
                    <Icon shape="ok" tone="soft" /> {hit.length === 0 ? 'every group' : 'all others'}
                  </th>
                  <td class="soft">would stay in place</td>
                </tr>
              )}
            </tbody>
          </table>
          <Warnings simulation={simulation} status={view.status} />
        </Card>
      )}
      <div class="row">
        {isNothing ? null : <Button onClick={() => again(asked + 1)}>Simulate again</Button>}
        {drained.map((node) => (
          <Ask key={node} view={view} question={{ kind: 'drain', node }}>
            Really drain {node} …
          </Ask>
        ))}
      </div>
      {isNothing ? null : <Command text={commandFor(down, drained, isAway)} />}
    </>
  );
}

/** Stores the scenario in the URL, so that it can be shared and the back button undoes one step. */
function go(cluster: string, down: readonly string[], drained: readonly string[], isAway: boolean): void {
  const query = { down: down.join(','), drained: drained.join(','), coordinator: isAway ? 'down' : '' };
  const given = Object.entries(query).filter(([, value]) => value !== '');
  location.hash = hrefOf(cluster, 'what-if', undefined, Object.fromEntries(given));
}

function choiceOf(node: string, down: readonly string[], drained: readonly string[]): string {
  if (down.includes(node)) return 'down';
  return drained.includes(node) ? 'drained' : 'up';
}

function commandFor(down: readonly string[], drained: readonly string[], isAway: boolean): string {
  const flags = [...down.map((node) => `--down ${node}`), ...drained.map((node) => `--drain ${node}`)];
  return ['holdfast simulate', ...flags, ...(isAway ? ['--coordinator-down'] : [])].join(' ');
}

interface HeadlineProps {
  readonly isNothing: boolean;
  readonly simulation: Simulation | undefined;
  readonly problem: string | undefined;
}

function Headline({ isNothing, simulation, problem }: HeadlineProps) {
  if (isNothing)
    return (
      <Verdict tone="off" colour="soft" title="What if something fails?">
        Choose what fails. Nothing is changed: the coordinator only simulates what it would do.
      </Verdict>
    );
  if (simulation === undefined)
    return (
      <Verdict tone="busy" colour="soft" title={problem === undefined ? 'Simulating …' : 'The simulation failed'}>
        {problem}
      </Verdict>
    );
  const { down, groups } = simulation;
  const gaps = Object.values(groups).map(({ interruptedMs }) => interruptedMs ?? 0);
  const isTouched = Object.values(groups).some(({ how }) => how !== 'stays');
  const again = `Everything would be served again${Math.max(0, ...gaps) > 0 ? ` after ${span(Math.max(...gaps))}` : ''}`;
  const title =
    down.length > 0 ? `${names(down)} would not be served` : isTouched ? again : 'Nothing would be interrupted';
  return (
    <Verdict tone={down.length > 0 ? 'bad' : 'ok'} title={title}>
      Nothing is changed. Times are those of the last starts and stops.
      {simulation.absence?.goesOn === undefined || simulation.absence.goesOn.length === 0
        ? ''
        : ` Without the coordinator ${are(simulation.absence.goesOn)} served as long as the nodes see each other, but nothing fails over.`}
    </Verdict>
  );
}
