/**
 * Selects the policy in force. If policy.yaml is invalid, missing, truncated or writable by others, the last valid
 * policy applies, from a copy beside it. Only a valid file can therefore forbid a running resource.
 */
import { unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { identityFiles } from '../state/index.ts';
import { ignoring, writeFileDurably } from '../system/index.ts';
import { PolicyError, type PolicyRules, parsePolicy, readPolicyFile, rulesIn } from './file.ts';

export interface PolicyInForce {
  readonly rules: PolicyRules;
  /** The file that has these rules. */
  readonly path: string;
  /** The text of that file. Undefined if there is no file and the defaults apply. */
  readonly text: string | undefined;
  /** Why policy.yaml itself is not in force. */
  readonly fileError?: PolicyError;
}

const DEFAULTS: PolicyRules = { hasAllowKey: false, lists: {}, agents: new Map(), scripts: new Map() };
/** A file truncated by a full disk or a broken transfer ends at a multiple of this size. */
const BLOCK_BYTES = 4_096;

/** The path of the agent's copy of the last valid policy. */
export const copyOf = (path: string): string => join(dirname(path), 'policy.last.yaml');

/**
 * @param remembered the text that the agent read last, which may be newer than the copy.
 * @throws {PolicyError} if the file is unusable and there is no earlier policy. Nothing may run then.
 */
export async function policyInForce(path: string, remembered?: string): Promise<PolicyInForce> {
  const last = remembered === undefined ? await readCopy(path) : parsed(remembered, copyOf(path));
  try {
    const text = await readPolicyFile(path);
    const rules = text === undefined ? DEFAULTS : parsePolicy(text, path);
    const damage = last === undefined ? undefined : suspectedDamage(text, rules, last);
    if (damage === undefined) return { rules, path, text };
    throw new PolicyError(path, damage);
  } catch (error) {
    if (!(error instanceof PolicyError) || last === undefined) throw error;
    return { ...last, path: copyOf(path), fileError: error };
  }
}

/** True if peers may redirect this node to another coordinator. False without a usable policy. */
export async function mayFollowCoordinator(stateDir: string): Promise<boolean> {
  const policy = await policyInForce(identityFiles(stateDir).policy).catch(ignoring(PolicyError));
  return policy !== undefined && policy.rules.followsCoordinator !== false;
}

/** Writes the copy. If that fails the old copy is deleted, because it may allow more. */
export async function keepCopy(path: string, text: string): Promise<void> {
  if ((await readCopy(path))?.text === text) return;
  const copy = copyOf(path);
  try {
    await writeFileDurably(copy, text);
  } catch (error) {
    // mutant: policy/older-copy
    await unlink(copy).catch(() => {
      // the failure to write is thrown below
    });
    throw error;
  }
}

/** @returns why the file appears to be deleted, emptied or truncated by accident. */
function suspectedDamage(
  text: string | undefined,
  rules: PolicyRules,
  last: { rules: PolicyRules; text: string },
): string | undefined {
  if (text === undefined) return 'is missing; recreate it, with just `allow: {}` to allow only the defaults';
  // `power` alone is a whole policy, unless entries under `allow` have vanished
  const hadEntries = last.rules.agents.size > 0 || Object.keys(last.rules.lists).length > 0;
  if (!rules.hasAllowKey && (rules.power === undefined || hadEntries))
    return 'has no `allow` key; write `allow: {}` to allow only the defaults';
  const isPrefix = last.text.length > text.length && last.text.startsWith(text);
  if (text.endsWith('\n') || (!isPrefix && Buffer.byteLength(text) % BLOCK_BYTES !== 0)) return undefined;
  return 'ends in the middle of a line and may be truncated; if it is complete, add a final newline';
}

async function readCopy(path: string) {
  const text = await readPolicyFile(copyOf(path)).catch(ignoring(PolicyError)); // a refused copy cannot be trusted
  return text === undefined ? undefined : parsed(text, copyOf(path));
}

function parsed(text: string, path: string) {
  const rules = rulesIn(text, path);
  return rules === undefined ? undefined : { rules, text };
}
