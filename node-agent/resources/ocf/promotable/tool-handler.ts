/** Handles the tool calls of one instance's OCF agent, and provides the environment that routes them here. */
import type { InstanceRole, Stamp } from '../../../../schemas/wire/roles.ts';
import { BASE_ENVIRONMENT } from '../agents.ts';
import type { Attributes, Written } from './attributes.ts';
import type { Call, ToolResult } from './calls.ts';
import type { InstanceDeps } from './deps.ts';
import { requestOf } from './tools.ts';

/** The CRM feature set of Pacemaker 2.1.5. OCF agents choose tool options by it. */
const FEATURE_SET = '3.16.2';
/** Pacemaker's CRM_EX_UNIMPLEMENT_FEATURE. */
const UNSUPPORTED = 3;

const NOT_WRITTEN: Readonly<Record<Exclude<Written, 'written'>, string>> = {
  unanswered: 'the coordinator has not answered',
  refused: 'the coordinator has refused it; only the node with the lease writes about other nodes',
  full: 'there is no room for more attributes',
};

export interface ToolHandlerOptions extends Omit<InstanceDeps, 'clock' | 'onChange'> {
  readonly attributes: Attributes;
  /** Directories of the tools, and of the pipes. */
  readonly tools: string;
  readonly calls: string;
  readonly onBan: () => void;
}

export class ToolHandler {
  readonly #options: ToolHandlerOptions;
  #lastProblem = '';

  constructor(options: ToolHandlerOptions) {
    this.#options = options;
  }

  /** The instances in the last view, with this instance's current role. */
  get instances(): InstanceRole[] {
    const { node, memory } = this.#options;
    const { view, role } = memory.now;
    const known = view?.instances ?? [{ node, role, since: 0, prepared: 0 }];
    return known.map((one) => (one.node === node ? { ...one, role } : one));
  }

  environment(): Record<string, string> {
    const { node, memory, tools, calls } = this.#options;
    const { view } = memory.now;
    const meta = Object.entries({ ...this.#meta(), on_node: node });
    return {
      ...Object.fromEntries(meta.map(([name, value]) => [`OCF_RESKEY_CRM_meta_${name.replaceAll('-', '_')}`, value])),
      OCF_RESKEY_crm_feature_set: FEATURE_SET,
      PATH: `${tools}:${BASE_ENVIRONMENT.PATH}`,
      HA_SBIN_DIR: tools,
      // the OCF shell functions run crm_mon through $SHELL, with bash-only syntax
      SHELL: '/bin/bash',
      HOLDFAST_CALLS: calls,
      HOLDFAST_SEEN: view === null ? '' : `${view.version} ${view.life}`,
    };
  }

  async answer(call: Call): Promise<ToolResult> {
    const { node, attributes, agent, onBan } = this.#options;
    const { caller } = this.#options.actions;
    const request = requestOf(call, { node, resource: agent().id, instances: this.instances, meta: this.#meta() });
    switch (request.kind) {
      case 'answered':
        return request.result;
      case 'read': {
        const isKnown = await caller.waitFor(attributes.known(request.key, caller.ended));
        return isKnown ? request.format(attributes.get(request.key)) : { code: 1, error: NOT_WRITTEN.unanswered };
      }
      case 'write': {
        const { key, value, forever } = request;
        if (caller.isMonitor && key.node === node && (attributes.get(key) ?? null) === value) return { code: 0 };
        const write = { ...key, value, forever, seen: stampOf(call.seen) };
        const written = await caller.waitFor(attributes.write(write, caller.ended));
        if (written === 'refused') caller.onRefused();
        return written === 'written' ? { code: 0 } : this.#failed(call, 1, NOT_WRITTEN[written]);
      }
      case 'keep':
        attributes.keep(request.name, request.value);
        return { code: 0 };
      case 'ban':
        onBan();
        return { code: 0 };
      case 'unsupported':
        return this.#failed(call, UNSUPPORTED, request.why);
      default:
        return request satisfies never;
    }
  }

  /** Also logs the error, because OCF agents discard the tools' output. */
  #failed({ tool, args }: Call, code: number, why: string): ToolResult {
    const problem = `${[tool, ...args].join(' ').slice(0, 300)}: ${why}`;
    if (problem !== this.#lastProblem) this.#options.log.warn(`${this.#options.agent().id}: ${problem}`);
    this.#lastProblem = problem;
    return { code, error: `ocf-exit-reason:${problem}` };
  }

  #meta(): Record<string, string> {
    const count = String(this.instances.length);
    const promoted = this.#options.agent().all ? count : '1';
    return {
      promotable: 'true',
      notify: 'true',
      'globally-unique': 'false',
      'clone-max': count,
      'clone-node-max': '1',
      'master-max': promoted,
      'promoted-max': promoted,
      'master-node-max': '1',
      'promoted-node-max': '1',
    };
  }
}

function stampOf(seen: string): Stamp | null {
  const [, version, life] = /^(\d{1,15}) (.{1,64})$/.exec(seen) ?? [];
  return life === undefined ? null : { life, version: Number(version) };
}
