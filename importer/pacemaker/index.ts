/** Imports a Pacemaker cluster from its CIB, from crmsh or from pcs. */
import type { Draft } from '../draft.ts';
import type { Given, Source } from '../source.ts';
import { readPacemaker } from './read/index.ts';
import { translate } from './translate/index.ts';
import { Parts } from './translate/parts.ts';
import { isSensor, sensorOf } from './translate/sensors.ts';

export { pacemakerKind } from './read/kind.ts';

export function importPacemaker(sources: readonly Source[], given: Given): Draft {
  const reading = readPacemaker(sources, given.nodes !== undefined);
  const draft = translate(reading, given);
  return { ...draft, findings: draft.findings.map(reading.explained) };
}

/** The node attributes that `ping` and `ethmonitor` resources set while all their targets are healthy. */
export function sensorAttributes(sources: readonly Source[]): Map<string, string> {
  const { all } = new Parts(readPacemaker(sources));
  const sensors = all.flatMap(({ primitive }) => (isSensor(primitive) && sensorOf(primitive)) || []);
  return new Map(sensors.map(({ attribute, multiplier, targets }) => [attribute, `${multiplier * targets.length}`]));
}
