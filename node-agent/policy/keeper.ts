/** The policy of a running agent: reloads it, keeps a copy on disk, and reports errors in the file. */

import { POLICY_FILE } from '../../messages/refusals.ts';
import type { NodeGroup } from '../../schemas/wire/reply.ts';
import type { Refusal } from '../../schemas/wire/report.ts';
import type { NodeDefaults } from '../resources/index.ts';
import { identityFiles } from '../state/index.ts';
import { type Addresses, type Log, type NetworkInterface, subnetsOf, textOf } from '../system/index.ts';
import { keepCopy } from './in-force.ts';
import { Policy, PolicyError, type Script } from './policy.ts';
import { LIST_TYPES, listsUsedBy } from './types.ts';

interface PolicyKeeperOptions {
  readonly stateDir: string;
  readonly addresses: Pick<Addresses, 'read'>;
  readonly log: Log;
  readonly onStateNotWritable: (error: unknown) => void;
}

export class PolicyKeeper {
  readonly #options: PolicyKeeperOptions;
  readonly #path: string;
  /** The text that was read last, and whether the copy on disk has it. */
  #text: string | undefined;
  #isSaved = false;
  #known: NodeDefaults = {};
  /** The last subnets of each interface: many network daemons remove the addresses while the cable is out. */
  #subnets: ReadonlyMap<string, readonly string[]> = new Map();
  #lastWarning = '';
  /** The policy loaded last. If undefined, nothing may run. */
  #newest: Policy | undefined;

  constructor(options: PolicyKeeperOptions) {
    this.#options = options;
    this.#path = identityFiles(options.stateDir).policy;
  }

  /** @param groups decide which defaults are read. @returns `problem`: why nothing may run. */
  async load(groups: readonly NodeGroup[]): Promise<{ readonly policy?: Policy; readonly problem?: string }> {
    try {
      const policy = await Policy.load(this.#path, await this.#defaults(groups), this.#text);
      this.#newest = policy;
      if (policy.fileError !== undefined) this.#warnOnce(`${policy.fileError.message}; ${FALLBACK_NOTE}`);
      else {
        this.#lastWarning = '';
        await this.#saveCopy(policy.text);
      }
      return { policy };
    } catch (error) {
      this.#newest = undefined;
      const problem = error instanceof PolicyError ? error.message : `the policy cannot be read: ${textOf(error)}`;
      this.#warnOnce(problem);
      return { problem };
    }
  }

  /** Resolves a script name in the policy loaded last. */
  script(name: string): Script {
    return (
      this.#newest?.script(name) ?? { problem: `there is no script ${name}: the policy of this node cannot be read` }
    );
  }

  /**
   * Reports an error in the file as the refusal of a pseudo-group, so that no real group is refused.
   * @param groups the names of the real groups.
   */
  notice(groups: readonly string[]): Refusal[] {
    const error = this.#newest?.fileError;
    const reason = error === undefined ? this.#newest?.powerProblem : `${error.problem}; ${FALLBACK_NOTE}`;
    const group = groups.includes(POLICY_FILE) ? `${POLICY_FILE}.file` : POLICY_FILE;
    const resource = error?.line === undefined ? 'file' : `line-${error.line}`;
    return reason === undefined ? [] : [{ group, resource, reason }];
  }

  /** Reads the defaults from the machine. A list that cannot be read keeps its previous entries. */
  async #defaults(groups: readonly NodeGroup[]): Promise<NodeDefaults> {
    const { addresses, log } = this.#options;
    for (const list of listsUsedBy(groups))
      try {
        const entries =
          list === 'vip' ? this.#subnetsOf(await addresses.read()) : await LIST_TYPES[list].defaults?.read();
        this.#known = { ...this.#known, [list]: entries };
      } catch (error) {
        log.warn(`could not refresh the policy defaults: ${textOf(error)}`);
      }
    return this.#known;
  }

  #subnetsOf(links: readonly NetworkInterface[]): readonly string[] {
    this.#subnets = new Map(
      links.map((link) => {
        const own = subnetsOf([link]);
        return [link.name, own.length === 0 ? (this.#subnets.get(link.name) ?? []) : own];
      }),
    );
    return [...new Set([...this.#subnets.values()].flat())];
  }

  async #saveCopy(text: string | undefined): Promise<void> {
    if (text === undefined || (text === this.#text && this.#isSaved)) return;
    this.#text = text;
    this.#isSaved = false;
    try {
      await keepCopy(this.#path, text);
      this.#isSaved = true;
    } catch (error) {
      this.#options.onStateNotWritable(error);
    }
  }

  /** Logs a warning unless it repeats the previous one. */
  #warnOnce(text: string): void {
    if (text !== this.#lastWarning) this.#options.log.warn(text);
    this.#lastWarning = text;
  }
}

const FALLBACK_NOTE = 'until that is fixed, the last valid policy applies';
