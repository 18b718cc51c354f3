/** What workloads change in a seed's documents: they replace some resources, and add the groups `app` and `edge`. */
import { LOOSE } from '../clusters.ts';
import type { Document, WrittenGroup, WrittenResource } from '../document.ts';
import { DATA } from '../features.ts';
import type { Version } from '../host.ts';
import type { Random } from '../random.ts';

export type WorkloadType = 'container' | 'compose' | 'vm';
const TYPES: readonly WorkloadType[] = ['container', 'compose', 'vm'];

/** The container of the group `edge`, which runs everywhere. */
export const PROXY = 'proxy';
export const EDGE = 'edge';

export const runsWorkloads = (version: Version): boolean => version === 'new' || version === 'older guard';

/** The resources that are addresses in every edited document, so that no service or timer is replaced. */
const LOOSE_ADDRESSES = LOOSE.slice(-2);

const TIMES = { timeouts: { start: '20s', stop: '8s', monitor: '4s' }, interval: '5s' };

export class WorkloadLayout {
  /** By resource id, which is also the name of the container, project or domain. */
  readonly types = new Map<string, WorkloadType>();
  readonly #capable: readonly string[];
  readonly #times: Partial<typeof TIMES>;
  readonly #namesEngine: boolean;
  readonly #added: Record<string, WrittenGroup> = {};

  /** @param isEdited any subset of the hosts may become the nodes of a group. */
  constructor(random: Random, hosts: readonly string[], versions: readonly Version[], isEdited: boolean) {
    this.#capable = hosts.filter((_, index) => runsWorkloads(versions[index] ?? 'new'));
    this.#times = random.chance(0.6) ? TIMES : {};
    this.#namesEngine = random.chance(0.5);
    if (this.#capable.length === 0) return;
    const isMixed = isEdited && this.#capable.length < hosts.length;
    for (const id of ['web', 'mail', ...LOOSE_ADDRESSES, 'guest', 'shop']) this.types.set(id, random.pick(TYPES));
    if (isMixed || random.chance(0.3)) this.#added.app = { on: [...hosts], resources: [this.#written({ id: 'shop' })] };
    if (!random.chance(0.3)) return;
    this.types.set(PROXY, random.pick(['container', 'compose']));
    this.#added[EDGE] = { on: [...this.#capable], everywhere: true, resources: [this.#written({ id: PROXY })] };
  }

  /** The workload that replaces this resource, with the same failure policy. */
  #written(resource: WrittenResource): WrittenResource {
    const { vip: _vip, id = '', ...policy } = resource;
    const type = this.types.get(id);
    if (type === undefined) return resource;
    const container = this.#namesEngine ? { name: id, engine: 'docker' as const } : id;
    const named = { container: { container }, compose: { compose: `/srv/${id}` }, vm: { vm: id } }[type];
    return { ...named, id, ...policy, ...this.#times };
  }

  /** Adds a node that runs workloads if there is none, so that the group can run. */
  #withCapable(nodes: string[]): string[] {
    return nodes.some((node) => this.#capable.includes(node)) ? nodes : [...nodes, ...this.#capable.slice(0, 1)];
  }

  addTo(document: Document): Document {
    const groups = Object.entries(document.groups).map(([name, group]) => {
      const hasGuest = name === DATA && [group.on ?? []].flat().every((host) => this.#capable.includes(host));
      const resources = [...(group.resources ?? []), ...(hasGuest ? [{ id: 'guest' }] : [])];
      const hasWorkload = resources.some(({ id = '' }) => this.types.has(id));
      const on = hasWorkload && group.on !== undefined ? { on: this.#withCapable([group.on].flat()) } : {};
      return [name, { ...group, ...on, resources: resources.map((one) => this.#written(one)) }];
    });
    return { ...document, groups: { ...this.#added, ...Object.fromEntries(groups) } };
  }
}
