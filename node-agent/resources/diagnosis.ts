/** Inputs and results of a resource type's `holdfast doctor` checks. A diagnosis changes nothing on the machine. */

import { accessSync, constants } from 'node:fs';
import { join } from 'node:path';
import type { Check } from '../../schemas/doctor.ts';
import { type Finding, findingMaker } from '../../schemas/doctor.ts';
import type { LeaseTiming } from '../../schemas/lease-timing.ts';
import type { DeclarationOf, ResourceDeclaration, ResourceKind } from '../../schemas/resources/index.ts';
import type { NodeGroup } from '../../schemas/wire/reply.ts';
import { installCommand, type Systemd, tolerating } from '../system/index.ts';
import { BASE_ENVIRONMENT } from './ocf/agents.ts';

/** One declared resource and the group that it belongs to. */
export interface Diagnosed<Declaration> {
  readonly group: string;
  /** `web/nginx`, as status and why name it. */
  readonly subject: string;
  /** The group needs no lease. */
  readonly everywhere?: boolean;
  readonly resource: Declaration;
}
export type DiagnosedOf<Type extends ResourceKind> = Diagnosed<DeclarationOf<Type>>;

/** By section of the output, the checks of one type. They run in this order; one that throws is reported as `unknown`. */
export type Diagnosis = Partial<Record<Check, () => Finding[] | Promise<Finding[]>>>;

export interface DiagnosisContext {
  readonly timing: LeaseTiming;
  /** The groups that this node may be asked to run. */
  readonly groups: readonly NodeGroup[];
  /** Undefined if systemd is not running. */
  readonly systemd: Systemd | undefined;
  /** True if the node's policy allows the resource. Otherwise no program that it names may be executed. */
  isAllowed(declaration: ResourceDeclaration): boolean;
  ownerOf(group: string): Owner;
  /** @returns for each question, in order, the answer or why there is none. */
  probeNeighbours(questions: readonly ConflictProbe[]): Promise<ConflictProbeResult[]>;
}

/** The node that holds the lease on the address, as far as this node knows. */
export type Owner =
  | { readonly is: 'nobody' }
  | { readonly is: 'node'; readonly node: string; readonly running: boolean }
  | { readonly is: 'unknown'; readonly why: string };

export interface ConflictProbe {
  readonly interface: string;
  /** Without prefix. */
  readonly address: string;
}

/** The result of a conflict probe. Undefined if no interface fits the address, so that no probe was sent. */
export type ConflictProbeResult =
  | { readonly taken: false }
  | { readonly taken: true; readonly mac: string }
  | { readonly notAsked: string }
  | undefined;

export const NO_SYSTEMD = 'systemd does not run here';

export const subjectsOf = (resources: readonly Diagnosed<unknown>[]) =>
  resources.map(({ subject }) => subject).join(', ');

export function missingProgram(program: string, from: string, users: readonly Diagnosed<unknown>[]): Finding[] {
  return findingMaker('packages').error(
    program,
    `is not installed; ${subjectsOf(users)} need it`,
    installCommand(from),
  );
}

/** By path, or by name on the PATH of OCF agents. */
export function findExecutable(name: string): string | undefined {
  const paths = name.startsWith('/') ? [name] : (BASE_ENVIRONMENT.PATH ?? '').split(':').map((at) => join(at, name));
  const refusals = ['ENOENT', 'ENOTDIR', 'EACCES', 'ELOOP'];
  return paths.find((path) => tolerating(refusals, () => accessSync(path, constants.X_OK), false) !== false);
}

export const isExecutable = (name: string): boolean => findExecutable(name) !== undefined;

/** @returns the command that applies the settings (`name=value`) now and at every boot. */
export function setSysctls(settings: readonly string[]): string {
  const words = settings.join(' ');
  return `sysctl -w ${words} && printf '%s\\n' ${words} >>/etc/sysctl.d/90-holdfast.conf`;
}
