/** Heartbeat's haresources, with its ha.cf, as a draft. */

import { memoized } from '../collections.ts';
import type { Draft } from '../draft.ts';
import { distinctHosts, isSameHost } from '../names.ts';
import { Sheet } from '../sheet.ts';
import { type Given, ImportError, type Place, type Source } from '../source.ts';
import { type FileKind, isResource, kindOf, type Line, linesOf } from './files.ts';
import { addGroup, runEverywhere } from './groups.ts';
import { readSettings, refusePacemaker, valuesIn } from './settings.ts';

/** Also of authkeys, so that `importHeartbeat` can say why it does not want that file. */
export function isHeartbeat(text: string): boolean {
  return kindOf(text) !== undefined;
}

/** @throws {ImportError} without haresources, with authkeys, if Pacemaker runs the resources, and beyond a limit. */
export function importHeartbeat(sources: readonly Source[], given: Given): Draft {
  const kinds = new Map(sources.map((source) => [source, kindOf(source.text) ?? 'haresources']));
  const named = (kind: FileKind) => sources.filter((source) => kinds.get(source) === kind);
  const [keys] = named('authkeys');
  if (keys !== undefined)
    throw new ImportError(
      `${keys.name} holds Heartbeat’s secret keys, which Holdfast does not need: each node has a key of its own`,
      'leave it out, and name only haresources and ha.cf',
    );
  const filesOf = (kind: FileKind) => {
    const [first] = sources;
    if (named(kind).length > 0 || first === undefined) return named(kind);
    return given.find(kind, first).filter(({ text }) => (kindOf(text) ?? 'haresources') === kind);
  };
  const blank: Place[] = [];
  const read = (source: Source) => linesOf(source, blank);
  const directives = filesOf('ha.cf').flatMap(read);
  refusePacemaker(directives);
  const [haresources, ...copies] = filesOf('haresources');
  const lines = haresources === undefined ? [] : read(haresources);
  if (haresources === undefined || lines.length === 0)
    throw new ImportError('there are no resources to import', 'name both files: holdfast import haresources ha.cf');

  const stray = lines.find(({ first }) => isResource(first.text));
  if (stray !== undefined)
    throw new ImportError(
      'the line begins with a resource, not with the name of a node',
      'if it continues the line before, end that one with \\',
      stray.at,
    );

  const sheet = sheetOf(directives, lines, given);
  for (const copy of copies) compare(read(copy), lines, sheet);
  for (const at of blank) sheet.say(at, '\\', 'not needed', 'it only continues a line');
  const settings = readSettings(directives, sheet);
  // An unrelated file beside the sources may have the same name, so check the content.
  const exists = memoized((path: string) =>
    given.find(path, haresources).some(({ text }) => /^#!|^\[Service\]/m.test(text)),
  );
  const surroundings = { sheet, exists };
  const running = runEverywhere(lines, surroundings);
  for (const line of lines) {
    const first = sheet.nodes.find(({ old }) => isSameHost(old, line.first.text));
    addGroup(line, first?.name ?? '', settings, surroundings, running);
  }
  if (new Set(lines.map(({ first }) => first.text.toLowerCase())).size < lines.length)
    sheet.differs(
      'several lines of one node',
      'Heartbeat moved them together; now each group starts and moves by itself. Where one needs another, write `with` and `after`',
    );
  const watched = 'Heartbeat only started and stopped resources; Holdfast also restarts one that fails, then moves it';
  sheet.differs('no monitoring', watched);
  sheet.step(
    'Heartbeat must not run the resources any more. Stopping it stops them: do that on the standby node first, right before `apply`',
    'systemctl disable --now heartbeat',
  );
  return sheet.draft(valuesIn(directives, 'cluster')[0]);
}

function sheetOf(directives: readonly Line[], lines: readonly Line[], given: Given): Sheet {
  const stated = valuesIn(directives, 'node');
  const known = stated.length > 0 ? stated : (given.nodes ?? []);
  const all = [...known, ...lines.map(({ first }) => first.text)];
  const nodes = distinctHosts(all);
  const strangers = known.length === 0 ? [] : nodes.filter((node) => !known.some((one) => isSameHost(one, node)));
  const peer = known.length === 0 && nodes.length === 1 ? [isSameHost(all[0] ?? '', 'peer') ? 'peer2' : 'peer'] : [];
  const sheet = new Sheet([...nodes, ...peer]);
  const instead = peer.length === 0 ? 'those of haresources are taken' : `${peer} stands in for the second node`;
  if (known.length === 0)
    sheet.differs('names of the nodes', `they stand in ha.cf, so ${instead}; name ha.cf too, or say --nodes`);
  for (const node of strangers) {
    const what = `${stated.length > 0 ? 'ha.cf' : '--nodes'} does not name it, so it is added to \`nodes\`; if it is one of the others, correct the name`;
    sheet.say(lines.find(({ first }) => first.text === node)?.at, node, 'differently', what);
  }
  return sheet;
}

/** Heartbeat demands the same haresources on every node. */
function compare(copied: readonly Line[], lines: readonly Line[], sheet: Sheet): void {
  const textOf = (line: Line | undefined) => line && [line.first, ...line.rest].map(({ text }) => text).join(' ');
  const original = lines[0]?.at.file;
  const differs = [copied, lines].map((own) => own.find((_, index) => textOf(copied[index]) !== textOf(lines[index])));
  const at = (differs[0] ?? differs[1])?.at;
  if (at !== undefined)
    throw new ImportError(
      `another haresources differs from ${original}, and Heartbeat needs the same haresources on every node`,
      'name only the one that is right',
      at,
    );
  for (const line of copied) sheet.say(line.at, line.first.text, 'not needed', `it is the same as in ${original}`);
}
