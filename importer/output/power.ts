/** Power devices as policy text, files of secrets, and steps. */
import { namesText } from '../../schemas/phrases.ts';
import { distinctBy, oneOrList } from '../collections.ts';
import type { DraftPower, DraftSecret } from '../draft.ts';
import { secretPath } from '../power/index.ts';
import { commented, pairLines, scalar } from './yaml.ts';

/** Relative to the output directory. */
export const secretName = ({ file }: DraftSecret): string => `secrets/${file}`;

export const secretsOf = (power: readonly DraftPower[]): DraftSecret[] =>
  distinctBy(
    power.flatMap(({ devices }) => devices.flatMap(({ secrets }) => secrets)),
    secretName,
  );

export function powerLines(power: readonly DraftPower[]): string[] {
  const lines = power.flatMap(({ target, devices }) => {
    const names = [...new Set(devices.map(({ name }) => name))];
    return commented(pairLines(scalar(target), oneOrList(devices.map((one) => one.written)), '  '), names.join(', '));
  });
  return lines.length === 0 ? [] : ['power:', ...lines];
}

export function powerSteps(power: readonly DraftPower[]) {
  const masked = secretsOf(power).filter(({ value }) => value === undefined);
  const fill = {
    why: 'Fill in the secrets that the input masks or lacks: write each value into its file',
    commands: masked.map((one) => `(umask 077; mkdir -p secrets; \${EDITOR:-vi} ${secretName(one)})`),
  };
  const install = [...Map.groupBy(power, ({ executor }) => executor)].map(([node, own]) => {
    const agents = new Set(own.flatMap(({ devices }) => devices.map(({ written }) => written.agent)));
    return {
      nodes: [node],
      why: `Install ${namesText([...agents])} from your distribution, and any secrets of the power devices`,
      commands: secretsOf(own).map((one) => `install -D -m 600 ${secretName(one)} ${secretPath(one)}`),
    };
  });
  const verify = {
    why: 'Verify the power devices once the old cluster manager is retired and `holdfast doctor` passes on each node (docs/migrate.md#stonith-devices). Until then, a group with `fence: power` does not fail over from a lost node that has no watchdog. For guests that are never saved or suspended, first add `neverSaved: true`, or one that is already off does not count. Each command SWITCHES A NODE OFF: wait until it is back before the next, and switch it on yourself if its entry lacks `powerOn`',
    commands: power.map(
      ({ target, executor }) =>
        `holdfast node drain ${target} && holdfast node fence ${target} --via ${executor} && holdfast node ready ${target} --wait`,
    ),
  };
  return { install: masked.length === 0 ? install : [fill, ...install], verify: power.length === 0 ? [] : [verify] };
}
