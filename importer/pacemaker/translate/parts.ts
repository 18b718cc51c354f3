/**
 * Splits Pacemaker's resources into parts, each of which becomes one Holdfast resource. A promotable clone yields two:
 * its instances, which run everywhere, and its promoted role, which runs once. DRBD yields only the role, because
 * Holdfast manages the Secondaries itself.
 */

import { memoized } from '../../collections.ts';
import { isDrbdAgent, isFalse, isTrue } from '../../resources/index.ts';
import { ImportError } from '../../source.ts';
import type { Bundle, Clone, Configuration, Group, Pair, Primitive, Resource, Role } from '../model.ts';
import { defaultIn, pairIn, valueIn } from './values.ts';

/** About as many as fit into the 128 KiB of an imported document. More would take seconds and be left out. */
const MAX_PRIMITIVES = 1_500;

export interface Part {
  readonly primitive: Primitive;
  readonly group?: Group;
  readonly wrapper?: Clone | Bundle;
  /** The position in the configuration. */
  readonly index: number;
  /** `once`: on one node at a time. `role`: a clone's promoted role. `everywhere`: a clone's instances. */
  runs: 'once' | 'role' | 'everywhere';
}

const RESOURCE_OPTION = /^(?:target[-_]role|is[-_]managed|resource[-_]stickiness|migration-threshold|failure-timeout)$/;
/** On a primitive these may be parameters of its agent. */
const PARENT_OPTION =
  /^(?:(?:clone|master|promoted)[-_](?:node[-_])?max|globally[-_]unique|priority|notify|interleave|ordered)$/;

/** Old clusters and crmsh users write meta attributes among the parameters. */
const isMetaOf = ({ kind }: Resource, name: string) =>
  RESOURCE_OPTION.test(name) || (kind !== 'primitive' && PARENT_OPTION.test(name));

export const metaAmongParams = (owner: Resource) => owner.params.filter(({ name }) => isMetaOf(owner, name));

/** Own and inherited parameters, innermost first. */
export const paramsOf = (part: Part) =>
  ownersOf(part).flatMap((owner) => owner.params.filter(({ name }) => !isMetaOf(owner, name)));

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
    this.#located = new Set(
      configuration.constraints.flatMap((one) =>
        one.kind === 'location' && one.role === undefined ? one.resource : [],
      ),
    );
    for (const resource of configuration.resources) this.#add(resource, {});
  }

  #add(resource: Resource, inside: Pick<Part, 'group' | 'wrapper'>): void {
    if (resource.kind === 'group')
      for (const member of resource.members) this.#add(member, { ...inside, group: resource });
    else if (resource.kind !== 'primitive') {
      if (resource.child !== undefined) this.#add(resource.child, { wrapper: resource });
    } else
      for (const runs of runModes(resource, inside.wrapper))
        this.#push({ ...inside, primitive: resource, index: this.all.length, runs });
  }

  #push(part: Part): void {
    if (this.all.push(part) > MAX_PRIMITIVES)
      throw new ImportError(
        `the cluster exceeds the import’s limit of ${MAX_PRIMITIVES} resources`,
        'divide it into several clusters',
        part.primitive.at,
      );
    for (const { id } of ownersOf(part)) this.#byId(id).push(part);
  }

  /** The parts that a constraint's resource and role refer to, in start order. */
  named(id: string, role?: Role): readonly Part[] {
    const parts = this.#byId(id);
    const meant = parts.filter(({ runs }) => (runs === 'role') === (role === 'Promoted'));
    return meant.length > 0 ? meant : parts;
  }

  /** The effective meta attribute: the primitive's, else its group's or clone's, else the default. */
  meta(part: Part, name: string): Pair | undefined {
    for (const owner of ownersOf(part)) {
      const pair = pairIn(owner.meta, name) ?? (isMetaOf(owner, name) ? pairIn(owner.params, name) : undefined);
      if (pair !== undefined) return pair;
    }
    const { resourceDefaults, properties } = this.#configuration;
    return defaultIn(resourceDefaults, name, part) ?? pairIn(properties, OLD_DEFAULTS[name] ?? '');
  }

  /** True if the cluster is opt-in and no location names the part, so that it never ran. */
  hasNoLocation(part: Part): boolean {
    const members = part.group?.members ?? [];
    return this.optIn && ![...ownersOf(part), ...members].some(({ id }) => this.#located.has(id));
  }

  /** True if the part was disabled. For a promoted role, a `target-role` that forbids promotion is enough. */
  isStopped(part: Part): boolean {
    if (isTrue(valueIn(this.#configuration.properties, 'stop-all-resources'))) return true;
    const role = this.meta(part, 'target-role')?.value.toLowerCase();
    // A stopped clone overrides the `target-role=Started` of its member.
    const ofClone = valueIn(part.wrapper?.meta ?? [], 'target-role')?.toLowerCase();
    return [role, ofClone].some(
      (one) => one === 'stopped' || (part.runs === 'role' && (one === 'slave' || one === 'unpromoted')),
    );
  }
}

/** The primitive, its group, and its clone or bundle, innermost first. */
export function ownersOf({ primitive, group, wrapper }: Part): Resource[] {
  return [primitive, group, wrapper].filter((owner) => owner !== undefined);
}

export const isPromotableInstance = ({ runs, wrapper }: Part) =>
  runs === 'everywhere' && wrapper?.kind === 'clone' && wrapper.promotable;

/** A numeric clone option. */
export function cloneNumber({ meta, params }: Clone, name: string): number | undefined {
  const value = valueIn(meta, name) ?? valueIn(params, name);
  return value !== undefined && /^\d+$/.test(value) ? Number(value) : undefined;
}

/** Galera: Pacemaker promotes several instances, so none is special. */
export const promotesSeveral = (clone: Clone) => (cloneNumber(clone, 'promoted-max') ?? 1) > 1;

function runModes(primitive: Primitive, wrapper: Part['wrapper']): Part['runs'][] {
  if (isDrbdAgent(primitive)) return ['role'];
  if (wrapper?.kind !== 'clone') return ['once'];
  if (wrapper.promotable) return promotesSeveral(wrapper) ? ['everywhere'] : ['everywhere', 'role'];
  return [cloneNumber(wrapper, 'clone-max') === 1 ? 'once' : 'everywhere'];
}
