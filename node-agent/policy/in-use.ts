/** The policy of a running agent: read again whenever it may have changed, copied to disk, and reported if its file has a mistake. */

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
  #isKept = false;
  #known: NodeDefaults = {};
  /** The last subnets of each interface: many network daemons remove the addresses while the cable is out. */
  #subnets: ReadonlyMap<string, readonly string[]> = new Map();
  #mistake: PolicyError | undefined;
  #said = '';
  /** Read last; undefined: nothing may run. */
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
      this.#mistake = policy.mistake;
      if (policy.mistake !== undefined) this.#say(`${policy.mistake.message}; ${HOLDS}`);
      else {
        this.#said = '';
        await this.#keep(policy.text);
      }
      return { policy };
    } catch (error) {
      this.#newest = undefined;
      this.#mistake = undefined;
      const problem = error instanceof PolicyError ? error.message : `the policy cannot be read: ${textOf(error)}`;
      this.#say(problem);
      return { problem };
    }
  }

  /** What the name of a script means at this moment: the file is read again whenever it changes. */
  script(name: string): Script {
    return (
      this.#newest?.script(name) ?? { problem: `there is no script ${name}: the policy of this node cannot be read` }
    );
  }

  /**
   * The mistake in the file, as a refusal of a group that does not exist, so that no real group is refused.
   * @param groups names of real groups.
   */
  notice(groups: readonly string[]): Refusal[] {
    if (this.#mistake === undefined) return [];
    const { line, problem } = this.#mistake;
    return [
      {
        group: groups.includes(POLICY_FILE) ? `${POLICY_FILE}.file` : POLICY_FILE,
        resource: line === undefined ? 'file' : `line-${line}`,
        reason: `${problem}; ${HOLDS}`,
      },
    ];
  }

  /** Reads the defaults from the machine; what cannot be read stays as it was. */
  async #defaults(groups: readonly NodeGroup[]): Promise<NodeDefaults> {
    const { addresses, log } = this.#options;
    for (const list of listsUsedBy(groups))
      try {
        const entries =
          list === 'vip' ? this.#subnetsOf(await addresses.read()) : await LIST_TYPES[list].defaults?.read();
        this.#known = { ...this.#known, [list]: entries };
      } catch (error) {
        log.warn(`what is allowed without being listed could not be read anew: ${textOf(error)}`);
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

  async #keep(text: string | undefined): Promise<void> {
    if (text === undefined || (text === this.#text && this.#isKept)) return;
    this.#text = text;
    this.#isKept = false;
    try {
      await keepCopy(this.#path, text);
      this.#isKept = true;
    } catch (error) {
      this.#options.onStateNotWritable(error);
    }
  }

  /** Logs a text once, until it changes. */
  #say(text: string): void {
    if (text !== this.#said) this.#options.log.warn(text);
    this.#said = text;
  }
}

const HOLDS = 'until that is mended, the last policy that could be read holds';
