/** A cluster with the coordinator's real decisions and storage and with simulated agents; and how each command and webhook describes it. */
import { equal } from 'node:assert/strict';
import { clusterFindings } from '../../cli/doctor/cluster.ts';
import { incidentTable } from '../../cli/text/incident.ts';
import { checkText, statusText } from '../../cli/text/status.ts';
import { whyText } from '../../cli/text/why.ts';
import { type Service, serviceOf } from '../../messages/takeover.ts';
import { verdictOf } from '../../messages/verdict.ts';
import type { Me } from '../../schemas/api/access.ts';
import { statusSchema, whySchema } from '../../schemas/api/api.ts';
import { type Incident, incidentListSchema } from '../../schemas/api/incident.ts';
import { DEFAULT_WEBHOOK_EVENTS, type Notice } from '../../schemas/api/webhook.ts';
import * as capabilities from '../../schemas/wire/capabilities.ts';
import type { NeedsStatus, Report } from '../../schemas/wire/report.ts';
import type { Story } from '../../worker/cluster/incidents.ts';
import { Ledger } from '../../worker/cluster/testing/storage.ts';
import { headlineOf } from '../../worker/dashboard/text/headline.ts';
import { needsOf } from '../../worker/dashboard/text/needs.ts';
import type { View } from '../../worker/dashboard/view.ts';
import { coordinatorPlace, statusOf, whyOf, withPlace } from '../../worker/decide/index.ts';
import type { CoordinatorEvent, Outcome } from '../../worker/decide/model/events.ts';
import { ClusterWithAgents, ruled } from '../../worker/decide/testing/cluster-with-agents.ts';
import { failoverNotice, noticeOf, wants } from '../../worker/webhooks/notice.ts';

export const plain = { paint: (_: unknown, text: string) => text };

/** How a situation is described, by each command and by webhooks. */
export interface Descriptions {
  /** The first line of `status`, from its verdict on. */
  readonly status: string;
  /** The exit code of `status --check`, and its line without the performance data. */
  readonly check: string;
  /** `why GROUP`, of the group that is asked for. */
  readonly why: string;
  /** Events since the situation began for a webhook without a filter, without the good ones. */
  readonly webhook: readonly string[];
  /** Problems that `doctor` finds with the coordinator, nodes and groups. */
  readonly doctor: readonly string[];
  /** `incident list`, without names and times. */
  readonly incident: readonly string[];
  /** The heading of the dashboard, and what it lists below. */
  readonly page: readonly string[];
  /** What `status` says to do first, as far as that is a command. */
  readonly next: string | undefined;
}

/** The dashboard's user. */
const ANYONE = {} as Me;

/** Of a node: those of its `needs` that it does not meet, and since when. */
type Unmet = Pick<NeedsStatus, 'unmet' | 'sinceMs'>;

/** Current agents have every capability. */
const { OLD_GUARD: _, asKnownBy: _known, knowsType: _knows, ...CAPABILITIES } = capabilities;

export class Cluster extends ClusterWithAgents {
  // the situation begins when the constructors above are done
  declare ledger: Ledger | undefined;
  readonly #unmet = new Map<string, Unmet>();
  readonly #begun: number;
  /** The group passed to `why`. */
  asked = 'db';
  /** The coordinator's machine. */
  machine: string | undefined;

  /** alice runs `db`, bob could. */
  constructor(groups: Parameters<typeof ruled>[0] = { db: { on: ['alice', 'bob'] } }) {
    super(ruled(groups));
    this.ledger = new Ledger(this.state.durable, this.now);
    for (const agent of this.agents.values()) agent.reportFields = { abilities: Object.values(CAPABILITIES) };
    this.runFor(10_000);
    equal(this.place('db'), 'alice');
    this.#begun = this.ledger.records.newestEvent();
  }

  /** Every node reports whether it meets the needs of the groups, by the coordinator's clock. */
  override round(ms?: number): void {
    const { config, revision } = this.state.durable;
    const needy = Object.values(config?.groups ?? {}).filter(({ needs = [] }) => needs.length > 0);
    if (needy.length > 0)
      for (const node of this.agents.keys()) {
        const unmet = this.#unmet.get(node) ?? { unmet: [], sinceMs: 0 };
        this.keepReporting(node, {
          sentMs: this.now,
          standings: needy.map(({ name }) => ({ group: name, revision, ...unmet })),
        });
      }
    super.round(ms);
  }

  /** From now on the node does not meet this need, or all of them. */
  lacks(node: string, ...unmet: NeedsStatus['unmet']): void {
    this.#unmet.set(node, { unmet, sinceMs: this.now });
  }

  override handle(event: CoordinatorEvent): Outcome {
    const before = this.state.durable;
    const outcome = super.handle(event);
    this.ledger?.follows(before, this.state.durable, outcome.effects, this.now);
    return outcome;
  }

  get #stored(): Ledger {
    if (this.ledger === undefined) throw new Error('the cluster is not made yet');
    return this.ledger;
  }

  /** Newest first. */
  get incidents(): Incident[] {
    return incidentListSchema.shape.incidents.parse(this.#stored.incidents.newest(this.now));
  }

  incident(id: string): Story | null {
    return this.#stored.incidents.story(id, this.now);
  }

  /** The notification of a closed incident; undefined if the incident is open or needs none. */
  failover(opening: string): Notice | undefined {
    const outcome = this.#stored.incidents.outcome(Number(opening.slice('inc_'.length)), this.now);
    if (outcome.kind !== 'over' || outcome.incident === null) return undefined;
    return failoverNotice('shop', { ...outcome, incident: outcome.incident }, '');
  }

  /** The API's responses. */
  get answers() {
    const { state, now } = this;
    return {
      status: withPlace(
        statusOf(state, now, this.#stored.incidents.openSince()),
        coordinatorPlace(state, this.machine),
      ),
      why: whyOf(state, this.asked, now, this.#stored.records.decisions(this.asked)),
      incidents: { schema: 'holdfast/incidents/v1', incidents: this.#stored.incidents.newest(now) },
    };
  }

  /** The API's response for one incident. */
  answerOn(id: string): object {
    return { schema: 'holdfast/incident/v1', alerts: [], ...this.incident(id) };
  }

  /** What the dashboard shows. */
  get view(): View {
    const status = statusSchema.parse(this.answers.status);
    return { status, incidents: this.incidents, operations: [], failures: undefined, me: ANYONE };
  }

  get descriptions(): Descriptions {
    const ledger = this.#stored;
    const status = statusSchema.parse(this.answers.status);
    const why = whySchema.parse(this.answers.why);
    const { exit, line } = checkText(status);
    const notices = ledger.records
      .eventsWithGrants(this.#begun, 1_000)
      .filter(({ event }) => event.severity !== 'info' && wants(DEFAULT_WEBHOOK_EVENTS, event.kind));
    const findings = clusterFindings({ status, timing: undefined, events: [] });
    const { view } = this;
    return {
      next: verdictOf(status).notes[0]?.command,
      page: [headlineOf(view).title, ...needsOf(view).map(({ title }) => title)],
      status: statusText(status, plain).split('\n')[0]?.replace('shop  ', '') ?? '',
      check: `${exit} ${line.split(' | ')[0]}`,
      why: whyText(why, undefined, plain),
      webhook: notices.map((entry) => noticeOf('shop', entry, '').summary),
      doctor: findings
        .filter(({ check, level }) => level !== 'ok' && ['coordinator', 'nodes', 'groups'].includes(check))
        // these agents do not vote, which no situation is about
        .filter(({ detail }) => !detail.startsWith('does not listen for peers'))
        .map(({ level, subject, detail }) => `${level}: ${subject} ${detail}`),
      incident: this.incidents.map(
        (one) => incidentTable([one]).split('\n')[1]?.split(/ {2,}/).slice(2).join('  ') ?? '',
      ),
    };
  }

  /** Whether every group is served, by `status`. */
  get service(): readonly Service[] {
    return Object.values(statusOf(this.state, this.now).groups).map((group) => serviceOf(group));
  }

  /** The machine starts: its agent has the epochs on disk. */
  override reboot(node: string): void {
    super.reboot(node);
    const epochs = Object.values(this.state.durable.groups).map(({ name, lease }) => [name, lease?.epoch ?? 0]);
    this.keepReporting(node, { epochs: Object.fromEntries(epochs) });
  }

  /** Adds these fields to every later report of the node. */
  keepReporting(node: string, fields: Partial<Report>): void {
    const agent = this.agent(node);
    agent.reportFields = { ...agent.reportFields, ...fields };
  }
}
