/** Nodes that change their key, are removed, or leave, and join again. */
import { until } from '../tools/until.ts';
import { accepted, Refused, retry } from './commands.ts';
import type { Fault } from './faults.ts';
import type { Field } from './field.ts';

/** Also after a pause whose reply was lost. */
async function resumeAll({ cluster }: Field): Promise<void> {
  const isResumed = async () => {
    await cluster.product.cli(['group', 'resume', '--all']);
    return Object.values((await cluster.status()).groups).every(({ paused }) => paused === undefined);
  };
  await until(isResumed, { deadlineMs: 90_000, everyMs: 500, what: 'every group to be resumed' });
}

export const members: readonly Fault[] = [
  {
    kind: 'rekey',
    on: 'host',
    weight: 2,
    exclusive: true,
    begin: async ({ cluster }, host) => {
      accepted(await host.exec([cluster.product.binary, 'rekey']));
      return undefined;
    },
  },
  {
    kind: 'remove-and-join',
    on: 'host',
    weight: 2,
    lasts: [0.2, 3],
    exclusive: true,
    begin: async (field, host) => {
      const { cluster } = field;
      const isRemoved = async () => {
        await cluster.product.cli(['node', 'remove', host.name, '--force']);
        return (await cluster.status()).nodes[host.name]?.state === 'removed';
      };
      await until(isRemoved, { deadlineMs: 90_000, everyMs: 500, what: `${host.name} to be removed` });
      return () => field.join(host);
    },
  },
  {
    // the pause is ended while the node still runs its groups; it is switched off before it joins again
    kind: 'leave-and-join',
    on: 'host',
    weight: 2,
    lasts: [1.5, 3],
    exclusive: true,
    target: ({ packaged }) => packaged.name,
    begin: async (field, host) => {
      await field.cluster.product.cli(['move', 'web', '--to', host.name, '--wait', '5s']);
      await retry(field, 'group', 'pause', '--all', '--for', '30d', '--reason', 'leave');
      try {
        const hasLeft = async () => {
          accepted(await host.exec(['holdfast', 'leave']));
          return true;
        };
        await until(hasLeft, { deadlineMs: 5_000, everyMs: 500, what: `${host.name} to leave` });
      } catch (error) {
        // only a refusal has changed nothing
        if (error instanceof Error && /nothing was changed/.test(error.message)) throw new Refused(error.message);
        throw error;
      } finally {
        await resumeAll(field);
      }
      return async () => {
        await host.powerCut();
        await retry(field, 'confirm-dead', host.name, '--accept-risk=not-really-off');
        await field.join(host);
      };
    },
  },
];
