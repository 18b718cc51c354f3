// biome-ignore-all lint/a11y/noRedundantRoles: browsers take the roles away from a table that is laid out as boxes
/** The placement map of groups and nodes. With many nodes it shows only owner and successor. */
import { useState } from 'preact/hooks';
import { Ask } from '../actions/question.tsx';
import { Card, Icon, Link } from '../parts/elements.tsx';
import { type Cell, cellOf, isDown } from '../text/cells.ts';
import { addressesOf, shortSpan } from '../text/format.ts';
import type { Group, Node, View } from '../view.ts';

/** The number of columns that fit on a phone and on a desktop. */
const PHONE = 4;
const DESK = 8;
/** With more groups than this, a search field appears. */
const MANY = 12;

export function Placement({ view }: { view: View }) {
  const { status } = view;
  const [wanted, find] = useState('');
  const nodes = Object.keys(status.nodes);
  const all = Object.entries(status.groups);
  const found = all.filter(([name, group]) => matches(wanted, name, group));
  const width = nodes.length > DESK ? 'few wide' : nodes.length > PHONE ? 'few' : '';
  return (
    <Card title="Placement" hidden>
      {all.length <= MANY ? null : (
        <label class="find">
          <span class="sr">Find a group, an address or a node</span>
          <input
            type="search"
            placeholder={`Find one of ${all.length} groups, by name, address or node`}
            value={wanted}
            onInput={({ currentTarget }) => find(currentTarget.value)}
          />
        </label>
      )}
      <table class={`map ${width}`} role="table">
        <thead role="rowgroup">
          <tr role="row">
            <th role="columnheader" scope="col">
              <small>Group and its address</small>
            </th>
            {Object.entries(status.nodes).map(([name, node]) => (
              <th key={name} role="columnheader" scope="col">
                <Ask view={view} question={{ kind: 'node', node: name }} class="plain">
                  {name}
                </Ask>
                <NodeState view={view} name={name} node={node} />
              </th>
            ))}
          </tr>
        </thead>
        <tbody role="rowgroup">
          {found.map(([name, group]) => (
            <tr key={name} role="row">
              <th role="rowheader" scope="row">
                <Link to="groups" subject={name}>
                  {name}
                </Link>{' '}
                <small>{addressesOf(group)}</small>
                <GroupState group={group} />
              </th>
              {nodes.map((node) => (
                <MapCell key={node} node={node} cell={cellOf(view, name, node)} />
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {found.length === 0 && all.length > 0 ? (
        <p class="soft">No group, address or node has “{wanted}” in it.</p>
      ) : null}
    </Card>
  );
}

function matches(wanted: string, name: string, group: Group): boolean {
  const text = wanted.trim().toLowerCase();
  return text === '' || [name, addressesOf(group), group.owner ?? ''].some((one) => one.toLowerCase().includes(text));
}

/** The cell repeats the node's name for layouts without column headers. */
function MapCell({ node, cell: { style, word, detail, isAlarm } }: { node: string; cell: Cell }) {
  if (style === 'none')
    return (
      <td role="cell" class="none">
        <span class="sr">{word}</span>
      </td>
    );
  return (
    <td role="cell" class={`${style}${isAlarm === true ? ' alarm' : ''}`}>
      <b class="at">{node}</b>
      <span>{word}</span>
      {detail === undefined ? null : <small>{detail}</small>}
    </td>
  );
}

function GroupState({ group }: { group: Group }) {
  if (group.paused !== undefined)
    return (
      <small class="state warn">
        <Icon shape="pause" tone="warn" /> paused
      </small>
    );
  if (group.state === 'stopped')
    return (
      <small class="state">
        <Icon shape="off" tone="soft" /> stopped on purpose
      </small>
    );
  if (!isDown(group)) return null;
  const runsNowhere = group.owner === null && group.everywhere === undefined && group.reasonCode !== 'awaits-fencing';
  return (
    <small class="state bad">
      <Icon shape="bad" /> {runsNowhere ? 'runs nowhere' : 'not served'}
    </small>
  );
}

function NodeState({ view, name, node }: { view: View; name: string; node: Node }) {
  const { state, silent, lastSeenMs, maintenance, joined } = node;
  if (!joined) return <small>not joined</small>;
  if (state === 'lost' || silent === true)
    return (
      <small>
        <Icon shape="warn" /> {node.note === 'fenced' ? 'fenced' : 'silent'}
        {lastSeenMs === null ? '' : ` ${shortSpan(lastSeenMs)}`}
      </small>
    );
  if (maintenance !== undefined || view.status.slot?.node === name)
    return (
      <small>
        <Icon shape="pause" tone="warn" /> {maintenance === undefined ? 'has the maintenance slot' : 'in maintenance'}
      </small>
    );
  if (state !== 'standby') return <small>answers</small>;
  const isEmpty = Object.values(view.status.groups).every(({ owner }) => owner !== name);
  return (
    <small>
      <Icon shape="pause" tone="soft" /> {isEmpty ? 'drained, may be rebooted' : 'being drained'}
    </small>
  );
}
