/** Draws the outages of one incident below each other, on one scale. */
import { begunAt } from '../../../messages/incident.ts';
import type { Decision } from '../../../schemas/api/decisions.ts';
import type { Incident, IncidentStory } from '../../../schemas/api/incident.ts';
import { count } from '../../../schemas/phrases.ts';
import { Link } from '../parts/elements.tsx';
import { names, seconds, span } from '../text/format.ts';

/** The width of the bars before and after the outage, in per cent. */
const BESIDE = 15;

interface Props {
  readonly story: IncidentStory;
  /** An open outage is drawn up to this time. */
  readonly now: string;
  /** The only group to draw. Default: all. */
  readonly only?: string;
}

export function Outages({ story, now, only }: Props) {
  const t0 = Date.parse(begunAt(story));
  const nowMs = Date.parse(now) - t0;
  const shown = (story.outages ?? [story.incident]).filter(({ group }) => only === undefined || group === only);
  const outages = shown.map((incident) => outageOf(incident, story, t0));
  const longest = Math.max(1, ...outages.map(({ endedMs }) => endedMs ?? nowMs));
  const isOpen = outages.some(({ endedMs }) => endedMs === null);
  const scale = (100 - BESIDE * (isOpen ? 1 : 2)) / longest;
  return outages.map((outage) => (
    <Track key={outage.group} outage={outage} nowMs={nowMs} x={(ms) => BESIDE + ms * scale} />
  ));
}

interface TrackProps {
  readonly outage: Outage;
  readonly nowMs: number;
  /** The horizontal position of a time, in per cent. */
  readonly x: (ms: number) => number;
}

const percent = (value: number) => `${Math.max(0, value).toFixed(2)}%`;

function Track({ outage, nowMs, x }: TrackProps) {
  const { group, from, to, beganMs, endedMs, takenMs, cuts, triesMs, legend } = outage;
  const end = endedMs ?? nowMs;
  const bar = (kind: string, start: number, stop: number) => (
    <rect class={kind} x={percent(start)} width={percent(stop - start)} height="26" />
  );
  return (
    <div class="track">
      <div class="row">
        <Link to="groups" subject={group}>
          {group}
        </Link>
        <span class="push">
          {endedMs === null ? (
            <b class="bad">out for {span(end - beganMs)}, not over yet</b>
          ) : (
            <>
              out for <b>{seconds(end - beganMs)}</b> at most
            </>
          )}
        </span>
      </div>
      <svg width="100%" height="36" aria-hidden="true">
        <defs>
          <pattern id="hatch" width="7" height="7" patternUnits="userSpaceOnUse" patternTransform="rotate(45)">
            <path d="M0 0v7" class="hatch" />
          </pattern>
        </defs>
        {bar('bar', 0, x(beganMs))}
        {bar('gone', x(beganMs), x(takenMs ?? end))}
        {takenMs === null ? null : bar('step', x(takenMs), x(end))}
        {endedMs === null || to === null ? null : bar('bar', x(end), 100)}
        {triesMs.map((ms) => (
          <rect key={ms} class="step" x={percent(x(ms))} width="0.6%" height="26" />
        ))}
        {[...cuts, ...(takenMs === null ? [] : [end])].map((ms) => (
          <line key={ms} class="cut" x1={percent(x(ms))} x2={percent(x(ms))} y2="26" />
        ))}
        <rect class="gap" x={percent(x(beganMs))} width={percent(x(end) - x(beganMs))} y="29" height="4" />
        <Name x={0} width={x(beganMs)} text={from ?? ''} />
        {endedMs === null ? null : <Name x={x(end)} width={100 - x(end)} text={to ?? ''} />}
      </svg>
      <ul class="legend">
        {legend.map(({ kind, text }) => (
          <li key={kind}>
            <i class={`key ${kind}`} />
            {text}
          </li>
        ))}
      </ul>
    </div>
  );
}

/** A node's name, clipped to its bar. */
const Name = ({ x, width, text }: { x: number; width: number; text: string }) => (
  <svg x={percent(x)} width={percent(width)} height="26" aria-hidden="true">
    <text x="8" y="18">
      {text}
    </text>
  </svg>
);

/** The legend omits shorter starts and stops. */
const SHOWN_MS = 50;

/** Milliseconds since the first group of the incident was last served. */
interface Outage {
  readonly group: string;
  readonly from: string | null;
  readonly to: string | null;
  readonly beganMs: number;
  /** Null while the outage lasts. */
  readonly endedMs: number | null;
  /** The time of the grant that ended the outage, if any. */
  readonly takenMs: number | null;
  /** The boundaries between the starts of consecutive resources. */
  readonly cuts: readonly number[];
  /** The times of grants after which the group did not start. */
  readonly triesMs: readonly number[];
  readonly legend: readonly { readonly kind: 'nobody' | 'starts'; readonly text: string }[];
}

function outageOf(incident: Incident, story: IncidentStory, t0: number): Outage {
  const { group, from, to, cause, outageMs, closedAt, lastServedAt } = incident;
  const grants = story.grants.filter((grant) => grant.group === group);
  const since = (at: string) => Date.parse(at) - t0;
  // Coordinators of 0.1.0 do not report this time for each group.
  const beganMs = lastServedAt === undefined ? 0 : since(lastServedAt);
  const endedMs = outageMs === null ? null : Math.max(beganMs + outageMs, closedAt === null ? 0 : beganMs);
  const last = grants.at(-1);
  const taken = endedMs === null || last?.runningAt == null ? undefined : last;
  const takenMs = taken === undefined ? null : Math.max(beganMs, since(taken.at));
  const tries = grants.filter((grant) => grant !== taken);
  const { starts = [] } = taken ?? {};
  let up = takenMs ?? 0;
  const cuts = starts.slice(0, -1).map(({ ms }) => {
    up += ms;
    return up;
  });
  return {
    group,
    from,
    to,
    beganMs,
    endedMs,
    takenMs,
    cuts: cuts.filter((ms) => endedMs !== null && ms < endedMs),
    triesMs: tries.map(({ at }) => since(at)),
    legend: legend(),
  };

  function legend(): Outage['legend'] {
    if (takenMs === null || endedMs === null || taken === undefined) {
      const tried = `tried ${count(tries.length, 'time')}, on ${names([...new Set(tries.map(({ node }) => node))])}`;
      return [{ kind: 'nobody', text: tries.length === 0 ? 'no node could run it' : tried }];
    }
    const why = cause === 'lease-expired' ? `until the lease of ${from} expired` : `until ${taken.node} could take it`;
    const [stopped, started] = [durationsText(taken.stops), durationsText(starts)];
    return [
      { kind: 'nobody', text: `${seconds(takenMs - beganMs)} ${why}${stopped && `, with its stop: ${stopped}`}` },
      { kind: 'starts', text: `${seconds(endedMs - takenMs)} for the start${started && ` (${started})`}` },
    ];
  }
}

const durationsText = (actions: Decision['starts'] = []) =>
  actions.flatMap(({ resource, ms }) => (ms < SHOWN_MS ? [] : `${resource} ${seconds(ms)}`)).join(', ');
