/** Reads the fencing topology. */
import { isSameHost } from '../../names.ts';
import type { Span } from '../../source.ts';
import type { Level } from '../model.ts';
import { applied, type Command, texts } from './command.ts';
import { OBJECT_STEPS } from './limits.ts';
import { matching } from './resolve/pattern.ts';
import type { Statements } from './statements.ts';
import { Unreadable } from './written.ts';

const idsIn = (text: string) => text.split(/[\s,]+/).filter((id) => id !== '' && !id.startsWith('id='));
const withoutNodePrefix = (target: string) => target.replace(/^node%/, '');

/** @param target as pcs writes it: `NODE`, `regexp%PATTERN` or `attrib%NAME=VALUE`. @throws Unreadable */
export function addLevel(statements: Statements, target: string, index: number, ids: string, at: Span): void {
  const devices = idsIn(ids);
  if (!(index > 0) || target === '' || devices.length === 0)
    throw new Unreadable('a fencing level needs a number, a target and devices');
  const [, pattern, attribute = '#uname', value = target] = /^(?:regexp%(.*)|attrib%([^=]*)=(.*))$/.exec(target) ?? [];
  const selects = (actual: string) =>
    pattern === undefined
      ? isSameHost(value, actual)
      : statements.attempt(at, 'fencing level', () => matching(statements, pattern, [actual], at).length) === 1;
  statements.spend(100 * OBJECT_STEPS * devices.length, at);
  statements.levels.push({ target, attribute, index, devices, selects, at });
}

function removeLevels({ statements, at }: Command, isRemoved: (level: Level) => boolean): void {
  statements.spend(statements.levels.length, at);
  for (const level of statements.levels.filter(isRemoved)) statements.undone(level.at, 'fencing level', at);
  statements.levels = statements.levels.filter((level) => !isRemoved(level));
}

/** crmsh's `fencing_topology [NODE: | pattern:PATTERN | attr:NAME=VALUE] DEVICE[,DEVICE] …` replaces all levels. */
export function readTopology(command: Command): void {
  removeLevels(command, () => true);
  let [target, index] = ['regexp%.*', 0];
  for (const { text, at } of command.words)
    if (text.includes(':'))
      [target, index] = [
        text
          .replace(/:$/, '')
          .replace(/^pattern:/, 'regexp%')
          .replace(/^attr:/, 'attrib%'),
        0,
      ];
    else addLevel(command.statements, target, ++index, text, at);
  applied(command);
}

/** `pcs stonith level add LEVEL TARGET DEVICE…` */
export function addPcsLevel({ statements, words, at }: Command): void {
  const [index, target = '', ...devices] = texts(words);
  addLevel(statements, withoutNodePrefix(target), Number(index), devices.join(), at);
}

/** `pcs stonith level remove|clear [LEVEL] [[target] TARGET] [[stonith] DEVICE…]` */
export function removePcsLevels(command: Command): void {
  const filters = idsIn(texts(command.words).join()).filter((word) => word !== 'target' && word !== 'stonith');
  const isRemoved = ({ index, target, devices }: Level) =>
    filters.every((word) => [`${index}`, target, ...devices].includes(withoutNodePrefix(word)));
  const { levels } = command.statements;
  if (levels.length > 0 && !levels.some(isRemoved)) throw new Unreadable('no earlier line declares such a level');
  removeLevels(command, isRemoved);
  applied(command);
}
