/** The predicted impact of one more failure, or of a reboot without a drain. */
import type { ComponentChildren } from 'preact';
import { isServed, serviceOf } from '../../../messages/takeover.ts';
import { Card, Icon, Link } from '../parts/elements.tsx';
import { localTimesIn } from '../text/format.ts';
import { type Impact, impactText, isDownThen } from '../text/impact.ts';
import type { View } from '../view.ts';

/** Groups named for one failure; the rest are counted. */
const NAMED = 5;

export function NextFailure({ view }: { view: View }) {
  const { status, failures } = view;
  const groups = Object.values(status.groups);
  if (groups.length === 0) return null;
  const title = Object.values(status.nodes).some(({ state }) => state === 'lost')
    ? 'If one more machine fails or reboots'
    : 'If a machine fails or reboots';
  if (failures === undefined) {
    const isChanging = groups.some((group) => serviceOf(group) === 'changing');
    return (
      <Card title={title}>
        <p class="soft">{isChanging ? 'Simulated once the cluster has settled.' : 'Simulating …'}</p>
      </Card>
    );
  }
  // Ignore groups that are already unserved.
  const hits = failures.failures.map(({ node, groups: touched }) => ({
    node,
    touched: Object.entries(touched).filter(([group]) => isServed(status.groups[group]?.state)),
  }));
  if (hits.length === 0) return null;
  const harmless = hits.filter(({ touched }) => touched.length === 0);
  const harmful = hits
    .filter(({ touched }) => touched.length > 0)
    .map((hit) => ({ ...hit, lost: hit.touched.filter(([, impact]) => isDownThen(impact)).length }))
    .toSorted((a, b) => b.lost - a.lost);
  const name = (node: string | null) => (
    <Link to="what-if" query={node === null ? { coordinator: 'down' } : { down: node }}>
      {node ?? 'the coordinator'}
    </Link>
  );
  return (
    <Card title={title}>
      <table class="list">
        <tbody>
          {harmful.map(({ node, touched, lost }) => (
            <Row key={node} isBad={lost > 0} head={name(node)}>
              {touched
                .toSorted(([, a], [, b]) => Number(isDownThen(b)) - Number(isDownThen(a)))
                .slice(0, NAMED)
                .map(([group, impact]) => (
                  <div key={group}>
                    <b>{group}</b> <ImpactLines impact={impact} reason={impact.reason} status={status} />
                  </div>
                ))}
              {touched.length > NAMED ? <div class="soft">and {touched.length - NAMED} more</div> : null}
            </Row>
          ))}
          {harmless.length === 0 ? null : (
            <Row
              isBad={false}
              head={harmless.map(({ node }, index) => (
                <span key={node}>
                  {index === 0 ? '' : index === harmless.length - 1 ? ' or ' : ', '}
                  {name(node)}
                </span>
              ))}
            >
              <span class="soft">nothing would be interrupted</span>
            </Row>
          )}
        </tbody>
      </table>
      <p class="soft">
        Before a reboot, drain the machine: press its name above. Its groups then move at once, with a shorter outage.
      </p>
    </Card>
  );
}

interface ImpactProps {
  readonly impact: Impact;
  readonly reason: string | undefined;
  readonly status: View['status'];
}

export function ImpactLines({ impact, reason, status }: ImpactProps) {
  const [text, out] = impactText(impact);
  return (
    <>
      {isDownThen(impact) ? <b class="bad">{text}</b> : text}
      {out === undefined ? null : <span class="soft">, {out}</span>}
      {reason === undefined ? null : <small class="line">In that case: {localTimesIn(status, reason)}</small>}
    </>
  );
}

const Row = ({ isBad, head, children }: { isBad: boolean; head: ComponentChildren; children: ComponentChildren }) => (
  <tr>
    <th scope="row">
      {isBad ? <Icon shape="bad" /> : null} {head}
    </th>
    <td>{children}</td>
  </tr>
);
