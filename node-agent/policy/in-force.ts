/**
 * Which text of the policy a node uses. If policy.yaml has a mistake, is missing, half written, or could have been written by others, the last readable
 * policy stays in force, from a copy beside it. So only a file without mistakes can forbid what runs.
 */
import { unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { identityFiles } from '../state/index.ts';
import { writeFileDurably } from '../system/index.ts';
import { PolicyError, type PolicyRules, parsePolicy, readPolicyFile, rulesIn } from './file.ts';

export interface PolicyInForce {
  readonly rules: PolicyRules;
  /** The file that has these rules. */
  readonly path: string;
  /** Text of that file; undefined: there is no file, and the defaults hold. */
  readonly text: string | undefined;
  /** Why policy.yaml itself is not in force. */
  readonly mistake?: PolicyError;
}

const DEFAULTS: PolicyRules = { isSaid: false, lists: {}, agents: new Map(), scripts: new Map() };
/** A file that a full disk or a broken transfer cuts off ends at a multiple of this. */
const BLOCK_BYTES = 4_096;

/** Where the agent keeps the last policy that could be read. */
export const copyOf = (path: string): string => join(dirname(path), 'policy.last.yaml');

/**
 * @param remembered the text that the agent has read last, which may be newer than the copy.
 * @throws {PolicyError} when the file cannot be used and there is no earlier one: then nothing may run.
 */
export async function policyInForce(path: string, remembered?: string): Promise<PolicyInForce> {
  const last = remembered === undefined ? await readCopy(path) : parsed(remembered, copyOf(path));
  try {
    const text = await readPolicyFile(path);
    const rules = text === undefined ? DEFAULTS : parsePolicy(text, path);
    const doubt = last === undefined ? undefined : doubtAbout(text, rules, last.text);
    if (doubt === undefined) return { rules, path, text };
    throw new PolicyError(path, doubt);
  } catch (error) {
    if (!(error instanceof PolicyError) || last === undefined) throw error;
    return { ...last, path: copyOf(path), mistake: error };
  }
}

/** Whether other nodes may lead this one to another coordinator. Where nothing may run, they may not. */
export async function mayFollowCoordinator(stateDir: string): Promise<boolean> {
  try {
    return (await policyInForce(identityFiles(stateDir).policy)).rules.followsCoordinator !== false;
  } catch (error) {
    if (error instanceof PolicyError) return false;
    throw error;
  }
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

/** @returns why a readable file is most likely not what its administrator means. */
function doubtAbout(text: string | undefined, rules: PolicyRules, before: string): string | undefined {
  if (text === undefined)
    return 'is not there; write it anew, with `allow: {}` alone in it if nothing but the defaults is to be allowed';
  if (!rules.isSaid)
    return 'does not say what is allowed; write `allow: {}` if nothing but the defaults is to be allowed';
  const isPart = before.length > text.length && before.startsWith(text);
  if (text.endsWith('\n') || (!isPart && Buffer.byteLength(text) % BLOCK_BYTES !== 0)) return undefined;
  return 'ends in the middle of a line, as a file does that was not written to its end; if this is all of it, end the last line';
}

async function readCopy(path: string) {
  try {
    const text = await readPolicyFile(copyOf(path));
    return text === undefined ? undefined : parsed(text, copyOf(path));
  } catch (error) {
    // none that can be trusted
    if (error instanceof PolicyError) return undefined;
    throw error;
  }
}

function parsed(text: string, path: string) {
  const rules = rulesIn(text, path);
  return rules === undefined ? undefined : { rules, text };
}
