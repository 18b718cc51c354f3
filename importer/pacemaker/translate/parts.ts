/**
 * Takes Pacemaker's resources apart into what becomes one resource of ours each. A promotable clone gives two parts: its instances, which run
 * everywhere, and its promoted role, which runs once. DRBD gives the role alone, because Holdfast keeps its Secondaries by itself.
 */

import { memoized } from '../../collections.ts';
import { isDrbdAgent, isFalse, isTrue } from '../../resources/index.ts';
import { ImportError } from '../../source.ts';
import type { Bundle, Clone, Configuration, Group, Pair, Primitive, Resource, Role } from '../model.ts';
import { defaultIn, pairIn, valueIn } from './values.ts';

/** About what the 128 KiB of an imported document hold. More would take seconds, and be left out. */
const MAX_PRIMITIVES = 1_500;

export interface Part {
  readonly primitive: Primitive;
  readonly group?: Group;
  readonly around?: Clone | Bundle;
  /** Its place in the configuration. */
  readonly index: number;
  /** `once`: on one node at a time. `role`: so, and it is the promoted role of a clone. `everywhere`: the instances of a clone. */
  runs: 'once' | 'role' | 'everywhere';
}

/** Meta attributes that old clusters and crmsh users write among the parameters. */
export const META_AMONG_PARAMS =
  /^(?:target[-_]role|is[-_]managed|priority|resource[-_]stickiness|migration-threshold|failure-timeout|(?:clone|master|promoted)[-_](?:node[-_])?max|notify|globally[-_]unique|interleave|ordered)$/;

/** Cluster properties that were the defaults of meta attributes before `rsc_defaults`. */
const OLD_DEFAULTS: Readonly<Record<string, string>> = {
  'resource-stickiness': 'default-resource-stickiness',
  'is-managed': 'is-managed-default',
};

export class Parts {
  readonly all: Part[] = [];
  /** `symmetric-cluster=false`: a resource runs only where a location allows it. */
  readonly optIn: boolean;
  readonly #configuration: Configuration;
  readonly #located: ReadonlySet<string>;
  readonly #byId = memoized<string, Part[]>(() => []);

  constructor(configuration: Configuration) {
    this.#configuration = configuration;
    this.optIn = isFalse(valueIn(configuration.properties, 'symmetric-cluster'));
    this.#located = new Set(configuration.constraints.flatMap((one) => (one.kind === 'location' ? one.resource : [])));
    for (const resource of configuration.resources) this.#add(resource, {});
  }

  #add(resource: Resource, inside: Pick<Part, 'group' | 'around'>): void {
    if (resource.kind === 'group')
      for (const member of resource.members) this.#add(member, { ...inside, group: resource });
    else if (resource.kind !== 'primitive') {
      if (resource.child !== undefined) this.#add(resource.child, { around: resource });
    } else
      for (const runs of waysToRun(resource, inside.around))
        this.#push({ ...inside, primitive: resource, index: this.all.length, runs });
  }

  #push(part: Part): void {
    if (this.all.push(part) > MAX_PRIMITIVES)
      throw new ImportError(
        `the cluster has more than ${MAX_PRIMITIVES} resources, which is all that an import takes`,
        'divide it into several clusters',
        part.primitive.at,
      );
    for (const { id } of ownersOf(part)) this.#byId(id).push(part);
  }

  /** The parts that a constraint means by a resource and its role, in the order of their start. */
  named(id: string, role?: Role): readonly Part[] {
    const parts = this.#byId(id);
    const meant = parts.filter(({ runs }) => (runs === 'role') === (role === 'Promoted'));
    return meant.length > 0 ? meant : parts;
  }

  /** The meta attribute that counts for a part: its own, that of what is around it, or the default. */
  meta(part: Part, name: string): Pair | undefined {
    for (const owner of ownersOf(part)) {
      const pair = pairIn(owner.meta, name) ?? (META_AMONG_PARAMS.test(name) ? pairIn(owner.params, name) : undefined);
      if (pair !== undefined) return pair;
    }
    const { resourceDefaults, properties } = this.#configuration;
    return defaultIn(resourceDefaults, name, part) ?? pairIn(properties, OLD_DEFAULTS[name] ?? '');
  }

  /** In an opt-in cluster no location names it, so it never ran. */
  hasNoPlace(part: Part): boolean {
    const members = part.group?.members ?? [];
    return this.optIn && ![...ownersOf(part), ...members].some(({ id }) => this.#located.has(id));
  }

  /** Did people order it to be stopped? For a role it is enough that they forbade the promotion. */
  isStopped(part: Part): boolean {
    if (isTrue(valueIn(this.#configuration.properties, 'stop-all-resources'))) return true;
    const role = this.meta(part, 'target-role')?.value.toLowerCase();
    // a member's own "Started" does not start it while the clone around it is stopped
    const ofClone = valueIn(part.around?.meta ?? [], 'target-role')?.toLowerCase();
    return [role, ofClone].some(
      (one) => one === 'stopped' || (part.runs === 'role' && (one === 'slave' || one === 'unpromoted')),
    );
  }
}

/** The primitive and what stands around it, from the inside out. */
export function ownersOf({ primitive, group, around }: Part): Resource[] {
  return [primitive, group, around].filter((owner) => owner !== undefined);
}

export const isPromotableInstance = ({ runs, around }: Part) =>
  runs === 'everywhere' && around?.kind === 'clone' && around.promotable;

/** A number among the settings of a clone. */
export function cloneNumber({ meta, params }: Clone, name: string): number | undefined {
  const names = [name, name.replace('promoted', 'master')];
  const [value] = names.flatMap((one) => [valueIn(meta, one), valueIn(params, one)]).filter((one) => one !== undefined);
  return value !== undefined && /^\d+$/.test(value) ? Number(value) : undefined;
}

/** Galera: Pacemaker promotes several instances, so none is special. */
export const promotesSeveral = (clone: Clone) => (cloneNumber(clone, 'promoted-max') ?? 1) > 1;

function waysToRun(primitive: Primitive, around: Part['around']): Part['runs'][] {
  if (isDrbdAgent(primitive)) return ['role'];
  if (around?.kind !== 'clone') return ['once'];
  if (around.promotable) return promotesSeveral(around) ? ['everywhere'] : ['everywhere', 'role'];
  return [cloneNumber(around, 'clone-max') === 1 ? 'once' : 'everywhere'];
}
