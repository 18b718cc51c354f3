/** Texts for health checks that fail but have not reached their failure threshold. */
import type { GroupStatus } from '../schemas/api/status.ts';
import type { ResourceReport } from '../schemas/wire/report.ts';

/** False for a resource that does not run, because its failure is reported instead. */
const isFailing = ({ state, check, reason }: ResourceReport) =>
  state === 'running' && reason !== undefined && (check === 'warming' || check === 'failing');

export function checkTitle({ id, check, wasUp }: Pick<ResourceReport, 'id' | 'check' | 'wasUp'>): string {
  if (check !== 'warming') return `the check of ${id} fails`;
  // A resource that was up before its check was added keeps serving.
  return wasUp === true ? `the check of ${id} has not passed yet` : `${id} is not ready yet`;
}

/** @returns undefined unless the resource's check fails. */
export function failingCheckText(resource: ResourceReport): string | undefined {
  return isFailing(resource) ? `${checkTitle(resource)}: ${resource.reason}` : undefined;
}

/** The text of the first failing check. */
export function firstFailingCheckText(resources: readonly ResourceReport[]): string | undefined {
  return resources.map(failingCheckText).find((text) => text !== undefined);
}

/** The first failing check of a group, with its node if the group runs on several. */
export function failingCheckOf({ resources, everywhere }: GroupStatus) {
  const on = (all: readonly ResourceReport[], node?: string) =>
    all.filter(isFailing).map(({ id, check, wasUp, reason }) => ({ id, check, wasUp, reason, node }));
  const instances = Object.entries(everywhere?.nodes ?? {});
  return on(resources)[0] ?? instances.flatMap(([node, instance]) => on(instance.resources, node))[0];
}
