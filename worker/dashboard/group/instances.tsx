/** The role, promotion score and replication state of each instance of a promotable agent. */
import { Card } from '../parts/card.tsx';
import type { Group } from '../view.ts';

export function Instances({ group }: { group: Group }) {
  const instances = Object.entries(group.everywhere?.nodes ?? {});
  if (instances.every(([, { role }]) => role === undefined)) return null;
  return (
    <Card title="Instances">
      <ul class="parts">
        {instances.map(([node, { role = 'role unknown', score, replication }]) => {
          const { state, synchronous, condition, position, lag, error } = replication ?? {};
          const isHealthy = (state === 'primary' || state === 'replicating') && condition === undefined;
          const details = [
            state,
            synchronous && 'synchronous',
            condition,
            position !== undefined && `position ${position}`,
            lag !== undefined && `lag ${lag}`,
          ];
          return (
            <li key={node}>
              <span>
                <b>{node}</b> {score === undefined ? role : `${role}, score ${score}`}
              </span>
              {state === undefined ? null : (
                <small class={isHealthy ? undefined : 'warn'}>{details.filter(Boolean).join(', ')}</small>
              )}
              {error === undefined ? null : <small class="warn">Replication probe failed: {error}</small>}
            </li>
          );
        })}
      </ul>
    </Card>
  );
}
