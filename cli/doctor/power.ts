/** Checks this node's power devices by reading their status, and whether the node itself can be proven off. */
import { PolicyError, policyInForce } from '../../node-agent/policy/index.ts';
import { HIBERNATION_TARGETS, type PowerMachine, readStatus } from '../../node-agent/power/index.ts';
import { identityFiles } from '../../node-agent/state/index.ts';
import { ignoring } from '../../node-agent/system/index.ts';
import type { Declared } from './declared.ts';
import { type Finding, findingMaker } from './finding.ts';

const { ok, warning, error } = findingMaker('power');

interface PowerCheckInput {
  readonly stateDir: string;
  /** Undefined if this machine has not joined. */
  readonly node: string | undefined;
  /** The other members; empty if unknown. */
  readonly peers: readonly string[];
  readonly declared: Pick<Declared, 'groups'> | undefined;
}

/** Reports nothing on a node that does not use power fencing. */
export async function powerFindings(
  input: PowerCheckInput,
  machine: Pick<PowerMachine, 'run' | 'hardware'>,
): Promise<Finding[]> {
  const { stateDir, node, peers, declared } = input;
  // the policy check reports an unusable file
  const policy = await policyInForce(identityFiles(stateDir).policy).catch(ignoring(PolicyError));
  const entries = policy?.rules.power ?? [];
  const probes = entries
    .filter((entry) => entry.node !== node)
    .map(async (entry) => {
      const { node: target, place } = entry;
      const result = await readStatus(machine, entry, new AbortController().signal);
      if (result.state === 'failed')
        return error(
          target || 'power',
          result.detail,
          `repair the device or its entry (${place}); until then this node cannot fence with it`,
        );
      if (peers.length > 0 && !peers.includes(target))
        return warning(target, 'is not a member of the cluster', `correct the name at ${place}, or remove the entry`);
      const detail = `${entry.devices.map(({ agent }) => agent).join(', ')}: reads ${result.state}`;
      return result.state === 'on'
        ? ok(target, detail)
        : warning(target, detail, `switch ${target} on; if it is running, correct the entry at ${place}`);
    });
  const findings = (await Promise.all(probes)).flat();
  const isUsed = entries.length > 0 || declared?.groups.some(({ powerFenced }) => powerFenced) === true;
  if (!isUsed || machine.hardware().hibernates !== true) return findings;
  const fix = `systemctl mask ${Object.keys(HIBERNATION_TARGETS).join(' ')}`;
  return [...findings, ...warning('hibernation', 'this node can hibernate, so no power device can prove it off', fix)];
}
