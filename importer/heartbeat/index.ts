/** Heartbeat's haresources, with its ha.cf, as a draft. */

import { memoized } from '../collections.ts';
import type { Draft } from '../draft.ts';
import { DraftBuilder } from '../draft-builder.ts';
import { distinctHosts, isSameHost } from '../names.ts';
import { type Given, ImportError, type Source, type Span } from '../source.ts';
import { type FileKind, isResource, kindOf, type Line, linesOf } from './files.ts';
import { addGroup, runEverywhere } from './groups.ts';
import { readSettings, refusePacemaker, valuesIn } from './settings.ts';

/** Also true for authkeys, so that `importHeartbeat` can reject that file with an explanation. */
export function isHeartbeat(text: string): boolean {
  return kindOf(text) !== undefined;
}

/** @throws {ImportError} if haresources is missing, authkeys is passed, Pacemaker is enabled or a limit is exceeded. */
export function importHeartbeat(sources: readonly Source[], given: Given): Draft {
  const kinds = new Map(sources.map((source) => [source, kindOf(source.text) ?? 'haresources']));
  const named = (kind: FileKind) => sources.filter((source) => kinds.get(source) === kind);
  const [keys] = named('authkeys');
  if (keys !== undefined)
    throw new ImportError(
      `${keys.name} holds Heartbeat’s secret keys, which Holdfast does not need: each node has a key of its own`,
      'pass only haresources and ha.cf',
    );
  const filesOf = (kind: FileKind) => {
    const [first] = sources;
    if (named(kind).length > 0 || first === undefined) return named(kind);
    return given.find(kind, first).filter(({ text }) => (kindOf(text) ?? 'haresources') === kind);
  };
  const blank: Span[] = [];
  const read = (source: Source) => linesOf(source, blank);
  const directives = filesOf('ha.cf').flatMap(read);
  refusePacemaker(directives);
  const [haresources, ...copies] = filesOf('haresources');
  const lines = haresources === undefined ? [] : read(haresources);
  if (haresources === undefined || lines.length === 0)
    throw new ImportError('there are no resources to import', 'name both files: holdfast import haresources ha.cf');

  const misplaced = lines.find(({ first }) => isResource(first.text));
  if (misplaced !== undefined)
    throw new ImportError(
      'the line begins with a resource, not with the name of a node',
      'if it is a continuation, end the previous line with \\',
      misplaced.at,
    );

  const draft = newDraft(directives, lines, given);
  for (const copy of copies) compare(read(copy), lines, draft);
  for (const at of blank) draft.note(at, '\\', 'not needed', 'it only continues a line');
  if (directives.length === 0)
    draft.differs(
      'no ha.cf',
      'the import cannot see whether stonith or a watchdog protected the groups: pass ha.cf too',
    );
  const settings = readSettings(directives, draft);
  // An unrelated file beside the sources may have the same name, so check the content.
  const exists = memoized((path: string) =>
    given.find(path, haresources).some(({ text }) => /^#!|^\[Service\]/m.test(text)),
  );
  const context = { draft, exists };
  const running = runEverywhere(lines, context);
  for (const line of lines) {
    const first = draft.nodes.find(({ old }) => isSameHost(old, line.first.text));
    addGroup(line, first?.name ?? '', settings, context, running);
  }
  if (new Set(lines.map(({ first }) => first.text.toLowerCase())).size < lines.length)
    draft.differs(
      'several lines of one node',
      'Heartbeat moved them together; now each group starts and moves independently. Declare dependencies by `with` and `after`',
    );
  const monitored =
    'Heartbeat only started and stopped resources; Holdfast also restarts one that fails, then moves it';
  draft.differs('no monitoring', monitored);
  draft.step(
    'Stop Heartbeat right before `apply`, on the standby node first. This also stops its resources',
    'systemctl stop heartbeat\nsystemctl mask heartbeat',
  );
  return { ...draft.build(valuesIn(directives, 'cluster')[0]), power: settings.power };
}

function newDraft(directives: readonly Line[], lines: readonly Line[], given: Given): DraftBuilder {
  const stated = valuesIn(directives, 'node');
  const known = stated.length > 0 ? stated : (given.nodes ?? []);
  const all = [...known, ...lines.map(({ first }) => first.text)];
  const nodes = distinctHosts(all);
  const unlisted = known.length === 0 ? [] : nodes.filter((node) => !known.some((one) => isSameHost(one, node)));
  const peer = known.length === 0 && nodes.length === 1 ? [isSameHost(all[0] ?? '', 'peer') ? 'peer2' : 'peer'] : [];
  const draft = new DraftBuilder([...nodes, ...peer]);
  const instead = peer.length === 0 ? 'the names in haresources are used' : `${peer} stands in for the second node`;
  if (known.length === 0)
    draft.differs('names of the nodes', `no ha.cf lists them, so ${instead}; pass ha.cf or --nodes`);
  for (const node of unlisted) {
    const what = `${stated.length > 0 ? 'ha.cf' : '--nodes'} does not list this node, so it is added to \`nodes\`; if it is a listed node under another name, correct the name`;
    draft.note(lines.find(({ first }) => first.text === node)?.at, node, 'differently', what);
  }
  return draft;
}

/** Heartbeat demands the same haresources on every node. */
function compare(copied: readonly Line[], lines: readonly Line[], draft: DraftBuilder): void {
  const textOf = (line: Line | undefined) => line && [line.first, ...line.rest].map(({ text }) => text).join(' ');
  const original = lines[0]?.at.file;
  const differs = [copied, lines].map((own) => own.find((_, index) => textOf(copied[index]) !== textOf(lines[index])));
  const at = (differs[0] ?? differs[1])?.at;
  if (at !== undefined)
    throw new ImportError(
      `another haresources differs from ${original}, and Heartbeat needs the same haresources on every node`,
      'pass only the correct file',
      at,
    );
  for (const line of copied) draft.note(line.at, line.first.text, 'not needed', `it is the same as in ${original}`);
}
