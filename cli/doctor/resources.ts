/** Runs the diagnosis of each declared type of resource, and merges the findings by section. */

import { type Diagnosis, type DiagnosisContext, resourceType } from '../../node-agent/resources/index.ts';
import { type Check, type Finding, findingMaker } from '../../schemas/doctor.ts';
import type { LeaseTiming } from '../../schemas/lease-timing.ts';
import { ALL_KINDS } from '../../schemas/resources/index.ts';
import { type Declared, wanted } from './declared.ts';
import { guarded } from './finding.ts';

/** The leading sections in order, each with the subject to report if its check throws. */
const SECTIONS = new Map<Check, string>([
  ['packages', 'programs'],
  ['units', 'systemd'],
  ['drbd', 'DRBD'],
  ['mounts', 'file systems'],
  ['addresses', 'interfaces'],
  ['network-settings', 'sysctl'],
]);

export function resourceFindings(declared: Declared, context: DiagnosisContext): Promise<Finding[]> {
  const diagnoses = ALL_KINDS.flatMap((type) => {
    const resources = wanted(declared, type);
    return resources.length === 0 ? [] : (resourceType(type).diagnose?.(resources, context) ?? []);
  });
  return runDiagnoses(diagnoses, declared.timing);
}

export async function runDiagnoses(diagnoses: readonly Diagnosis[], timing: LeaseTiming): Promise<Finding[]> {
  const found: Finding[] = [];
  const checks = diagnoses.flatMap((one) => Object.entries(one) as [Check, Required<Diagnosis>[Check]][]);
  for (const [check, run] of checks) found.push(...(await guarded(check, SECTIONS.get(check) ?? check, run)));
  const section = (check: Check) => found.filter((finding) => finding.check === check);
  if (diagnoses.some((one) => 'packages' in one) && section('packages').length === 0)
    found.push(
      ...findingMaker('packages').ok('programs', 'everything that the declared resources execute is installed'),
    );
  // starts, planned stops and monitors need not fit into the lease, which is renewed meanwhile
  const { renewMs, retries, retryMs, stopMs, leaseMs } = timing;
  const sum = `renewal ${renewMs} + ${retries} × ${retryMs} retries + forced stop ${stopMs} ms fit into ${leaseMs} ms`;
  if (section('timing').length === 0) found.push(...findingMaker('timing').ok('lease', sum));
  return [...new Set([...SECTIONS.keys(), ...found.map(({ check }) => check)])].flatMap(section);
}
