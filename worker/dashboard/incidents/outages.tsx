/** Draws the outages of one incident below each other, on one scale. */

import { begunAt } from '../../../messages/incident.ts';
import type { IncidentStory } from '../../../schemas/api/incident.ts';
import { Link } from '../parts/link.tsx';
import { type Outage, outagesOf } from '../words/outage.ts';
import { seconds, span } from '../words/times.ts';

/** Per cent of the width for the time before, and for that after. */
const BESIDE = 15;

interface Props {
  readonly cluster: string;
  readonly story: IncidentStory;
  /** Until then an outage that is not over has lasted. */
  readonly now: string;
  /** The only group to draw; left out: all. */
  readonly only?: string;
}

export function Outages({ cluster, story, now, only }: Props) {
  const nowMs = Date.parse(now) - Date.parse(begunAt(story));
  const outages = outagesOf(story).filter(({ group }) => only === undefined || group === only);
  const longest = Math.max(1, ...outages.map(({ endedMs }) => endedMs ?? nowMs));
  const isOpen = outages.some(({ endedMs }) => endedMs === null);
  const scale = (100 - BESIDE * (isOpen ? 1 : 2)) / longest;
  return (
    <>
      {outages.map((outage) => (
        <Track key={outage.group} cluster={cluster} outage={outage} nowMs={nowMs} x={(ms) => BESIDE + ms * scale} />
      ))}
    </>
  );
}

interface TrackProps {
  readonly cluster: string;
  readonly outage: Outage;
  readonly nowMs: number;
  /** Place of a moment, in per cent. */
  readonly x: (ms: number) => number;
}

const percent = (value: number) => `${Math.max(0, value).toFixed(2)}%`;

function Track({ cluster, outage, nowMs, x }: TrackProps) {
  const { group, from, to, beganMs, endedMs, takenMs, cuts, triesMs, legend } = outage;
  const end = endedMs ?? nowMs;
  const bar = (kind: string, start: number, stop: number) => (
    <rect class={kind} x={percent(start)} width={percent(stop - start)} height="26" />
  );
  return (
    <div class="track">
      <div class="row">
        <Link cluster={cluster} to="groups" subject={group}>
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

/** Cut off where its bar ends. */
const Name = ({ x, width, text }: { x: number; width: number; text: string }) => (
  <svg x={percent(x)} width={percent(width)} height="26" aria-hidden="true">
    <text x="8" y="18">
      {text}
    </text>
  </svg>
);
