/** The types of resources, as documents and the coordinator know them. For a new one see node-agent/resources/resource.ts. */
import * as z from 'zod';
import { type common, DEFAULT_POLICY } from './common.ts';
import { drbd, drbdDeclaration, drbdSchema } from './drbd.ts';
import type { Dependence, Ending, Kind, ProblemAt, Remainder, Thing } from './kind.ts';
import { mount, mountDeclaration, mountSchema } from './mount.ts';
import { ocf, ocfDeclaration, ocfSchema } from './ocf.ts';
import { ofOneNode } from './ocf-remainders.ts';
import { promote, promoteDeclaration, promoteSchema } from './promote.ts';
import { scriptDeclaration, scripts, type WrittenScripts } from './script.ts';
import { service, serviceDeclaration, serviceSchema } from './service.ts';
import { vip, vipDeclaration, vipSchema } from './vip.ts';

export * from './common.ts';
export { type Check, type Condition, conditionDanger, conditionText, type Need } from './conditions.ts';
export {
  type Dependence,
  type Ending,
  type Problem,
  type ProblemAt,
  type Remainder,
  type Thing,
  TWICE_RISK,
} from './kind.ts';
export { FSCK_POLICIES, SHARED_DISK_RISK } from './mount.ts';
export { isBelow } from './mount-fields.ts';
export { OCF_REMAINDERS } from './ocf-remainders.ts';
export { readScripts, scriptNames } from './script.ts';
export { type Route, type Rule, routeDanger, routeText, ruleDanger, ruleText } from './ways.ts';

/** As people write them: the keys of a resource in the document, of which it has exactly one. */
export const writtenKinds = {
  vip: vipSchema.optional(),
  drbd: drbdSchema.optional(),
  mount: mountSchema.optional(),
  service: serviceSchema.optional(),
  ocf: ocfSchema.optional(),
  promote: promoteSchema.optional(),
};

/** A resource as coordinator and agent know it. */
export const declarationSchema = z.discriminatedUnion('type', [
  vipDeclaration,
  drbdDeclaration,
  mountDeclaration,
  serviceDeclaration,
  ocfDeclaration,
  promoteDeclaration,
  scriptDeclaration,
]);

export type ResourceDeclaration = z.infer<typeof declarationSchema>;
export type ResourceKind = ResourceDeclaration['type'];
export type DeclarationOf<Type extends ResourceKind> = Extract<ResourceDeclaration, { type: Type }>;
type Common = Pick<ResourceDeclaration, keyof typeof common>;
type BareOf<Type extends ResourceKind> = Omit<DeclarationOf<Type>, keyof Common>;
/** What is to run, without its name in the group, its times and its failure policy. */
export type BareDeclaration = { readonly [Type in ResourceKind]: BareOf<Type> }[ResourceKind];

/** `script` stands for two keys of the group (`onStart`, `onStop`), and not among its resources. */
export type WrittenKind = keyof typeof writtenKinds;
type Written<Type extends ResourceKind> = Type extends WrittenKind
  ? NonNullable<z.output<(typeof writtenKinds)[Type]>>
  : WrittenScripts;

const KINDS: { readonly [Type in ResourceKind]: Kind<Written<Type>, BareOf<Type>> } = {
  vip,
  drbd,
  mount,
  service,
  ocf,
  promote,
  script: scripts,
};
/** Those of which a document has resources. */
export const RESOURCE_KINDS = Object.keys(writtenKinds) as readonly WrittenKind[];
export const ALL_KINDS = Object.keys(KINDS) as readonly ResourceKind[];
const kindOf = ({ type }: BareDeclaration): Kind<never, BareDeclaration> => KINDS[type];

/** @returns what the value of the document's key `type` declares; undefined in place of what something is wrong with, which is reported. */
export function readResource(
  type: WrittenKind,
  written: unknown,
  problem: ProblemAt,
  on: readonly string[] | undefined,
): readonly (BareDeclaration | undefined)[] {
  const kind: Kind<unknown, BareDeclaration> = KINDS[type];
  return [kind.read(written, problem, on)].flat();
}

/** The declaration as this node is told it. */
export function onNode(declared: ResourceDeclaration, node: string): ResourceDeclaration {
  if (declared.type !== 'vip' || declared.interfaces === undefined) return declared;
  const { interfaces, ...rest } = declared;
  const name = interfaces[node];
  return name === undefined ? rest : { ...rest, interface: name };
}

/** A name made from what it is: `vip-192.0.2.10`, `drbd-r0`, `mount-srv-mysql`, `nginx`, `app-1`. */
export function defaultId(declaration: BareDeclaration): string {
  return kindOf(declaration).defaultId(declaration);
}

/** What identifies it, in whatever group and under whatever name it stands. */
export function thingsOf(declaration: BareDeclaration): readonly Thing[] {
  return kindOf(declaration).things(declaration);
}

/** The same as words: a lease covers them, and agents tell them. */
export function thingNames(declaration: BareDeclaration): string[] {
  return thingsOf(declaration).map(({ what, name }) => `${what} ${name}`);
}

/** True if it can pass to another group of its node while it runs. A promoted server and a script stay in the cgroup of the group that started them. */
export function canBePassed({ type }: BareDeclaration): boolean {
  return type !== 'promote' && type !== 'script';
}

/** Where clients find it, without prefix lengths. */
export function addressesOf(declaration: BareDeclaration): readonly string[] {
  return kindOf(declaration).addresses?.(declaration) ?? [];
}

/** The key by which the document declares it; of the scripts of a group, which are one resource, the first of two. */
export function keyOf(declaration: BareDeclaration): WrittenKind | keyof WrittenScripts {
  if (declaration.type !== 'script') return declaration.type;
  return declaration.onStart === undefined ? 'onStop' : 'onStart';
}

/** By what identifies them, the id of the resource that has each. */
export type Things = Readonly<Record<string, string>>;

export function thingsIn(resources: readonly (BareDeclaration & Pick<Common, 'id'>)[]): Things {
  return Object.fromEntries(resources.flatMap((one) => thingNames(one).map((thing) => [thing, one.id])));
}

export function endingsOf(type: ResourceKind): readonly Ending[] {
  return KINDS[type].endings;
}

/** What a changed document has to restart with it. */
export function dependenceOf(declaration: BareDeclaration): Dependence | undefined {
  return kindOf(declaration).dependence(declaration);
}

/** What of it no two nodes may have, so that it needs a lease; undefined: it may run on several. */
export function belongsToOne(resource: ResourceDeclaration): string | undefined {
  switch (resource.type) {
    case 'vip':
      return 'an address';
    case 'drbd':
      return 'a DRBD resource';
    case 'mount':
      return resource.disk === 'shared' ? 'a shared disk' : undefined;
    case 'ocf':
      return ofOneNode(resource.agent, resource.params);
    case 'promote':
      return 'the promoted role';
    case 'service':
    case 'script':
      return undefined;
    default:
      return resource satisfies never;
  }
}

/** What the guard would leave behind of it. `unknown`: the node finds out when it sees it run. */
export function remainderOf(declaration: BareDeclaration): Remainder | 'nothing' | 'unknown' {
  return kindOf(declaration).remainder(declaration);
}

/** A whole declaration, with the defaults for what is left out. */
export function declare<Declared extends BareDeclaration & Partial<Common>>(declared: Declared): Declared & Common {
  return { id: defaultId(declared), times: {}, policy: DEFAULT_POLICY, ...declared };
}
