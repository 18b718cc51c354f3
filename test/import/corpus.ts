/** Real configurations with Pacemaker's placements. They are outside the repository, because some are under the GPL. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { forecast } from '../../importer/compare/index.ts';
import { decode, ImportError, type Imported, importFiles, type Source } from '../../importer/index.ts';
import { repoRoot } from '../lab/tools/paths.ts';

const ROOT = process.env.HOLDFAST_IMPORT_CORPUS ?? join(repoRoot, '../shared/import');

export const corpusUnavailable = existsSync(join(ROOT, 'corpus')) ? undefined : `${ROOT} is not there`;

export const textOf = (path: string): string => decode(readFileSync(join(ROOT, path)), path);
export const sourceOf = (file: string): Source => ({ name: file, text: textOf(`corpus/${file}`) });

export const filesIn = (folder: string): string[] =>
  readdirSync(join(ROOT, 'corpus', folder)).map((name) => `${folder}/${name}`);

/** The CIB that `crm` or `pcs` generates from the file. */
export function cibOf(file: string): string | undefined {
  const [, folder, name] = /^(crmsh|pcs)\/(.*)\.(?:crm|txt)$/.exec(file) ?? [];
  const cib = `as-cib/${name}.${folder}.xml`;
  return existsSync(join(ROOT, 'corpus', cib)) ? cib : undefined;
}

/** Nothing is read from this machine. */
export const importOf = (sources: readonly Source[], nodes?: readonly string[]): Imported =>
  importFiles(sources, { find: () => [], ...(nodes === undefined ? {} : { nodes }) });

/** Imports a file, with `--nodes` if it does not name all nodes. */
export function imported(file: string): Imported {
  const source = sourceOf(file);
  const cib = cibOf(file);
  if (cib !== undefined)
    return importOf(
      [source],
      [...sourceOf(cib).text.matchAll(/<node [^>]*uname="([^"]+)"/g)].map(([, name]) => `${name}`),
    );
  if (file.startsWith('haresources/')) {
    const owners = new Set(source.text.replaceAll('\\\n', '').match(/^[^\s#]+/gm));
    return importOf([source], owners.size > 1 ? [...owners] : [...owners, 'node2']);
  }
  try {
    return importOf([source]);
  } catch (error) {
    if (!(error instanceof ImportError)) throw error;
    return importOf([source], ['node1', 'node2']);
  }
}

/** By scenario, every outcome that the configuration leaves open: `a+b` or `-` by the id of the resource. */
type Outcomes = Readonly<Record<string, readonly Readonly<Record<string, string>>[]>>;

/** By the name of the CIB's file. */
export const placements = (): Readonly<Record<string, Outcomes>> => JSON.parse(textOf('acceptance/placement.json'));

export interface Difference {
  readonly group: string;
  readonly text: string;
}

/** Compares each scenario with Pacemaker's closest outcome. */
export function differences(result: Imported, outcomes: Outcomes): Difference[] {
  const { scenarios, rows } = forecast(result);
  return Object.entries(outcomes).flatMap(([scenario, all]) => {
    const column = scenarios.indexOf(scenario.toLowerCase());
    const each = all.map((outcome) =>
      rows.flatMap(({ resource, old, group, promoted, cells }) => {
        // of a promotable clone the outcomes have only the promoted nodes
        const instances = result.groups.find(({ name }) => name === group)?.resources;
        const isUnpromoted =
          !promoted && instances?.some(({ written: { ocf } }) => typeof ocf === 'object' && ocf.promotable === true);
        const theirs = old
          .map((id) => outcome[id])
          .findLast((one) => one !== undefined)
          ?.toLowerCase()
          .split('+')
          .sort()
          .join('+');
        const ours = cells[column]?.holdfast.join('+') || '-';
        if (theirs === undefined || theirs === ours || isUnpromoted) return [];
        return [{ group, text: `${scenario}: ${resource} on ${ours}, in Pacemaker on ${theirs}` }];
      }),
    );
    return each.toSorted((a, b) => a.length - b.length)[0] ?? [];
  });
}
