/** The first view: every cluster of the coordinator with its verdict, worst first. */
import { useEffect, useState } from 'preact/hooks';
import { overviewText } from '../../../messages/overview.ts';
import type { Overview } from '../../../schemas/api/overview.ts';
import { retryDelayMs } from '../../../schemas/retry-delay.ts';
import { hrefOf } from '../address.ts';
import { call, errorText } from '../coordinator/call.ts';
import { logOut, OVERVIEW } from '../coordinator/session.ts';
import { Mark } from '../frame.tsx';
import { Button, Card, Command, Icon, Time, Verdict } from '../parts/elements.tsx';
import { sentence } from '../text/format.ts';

/** The interval and the timeout of a poll. A whole day takes less than a fifth of Cloudflare's free requests. */
const POLL_MS = 10_000;
const TONES = { OK: 'ok', DEGRADED: 'warn', UNKNOWN: 'warn', DOWN: 'bad' } as const;

type State = { kind: 'loading' } | { kind: 'failed'; problem: string } | { kind: 'loaded'; overview: Overview };

/** Polls while the tab is visible. Verdicts that are not being refreshed are dropped. */
function useOverview(): State {
  const [state, setState] = useState<State>({ kind: 'loading' });
  const [isHidden, setHidden] = useState(document.hidden);
  useEffect(() => {
    const ended = new AbortController();
    document.addEventListener('visibilitychange', () => setHidden(document.hidden), { signal: ended.signal });
    let timer: ReturnType<typeof setTimeout> | undefined;
    let answeredAt = performance.now();
    async function poll(): Promise<void> {
      const next = await call<Overview>(OVERVIEW, '/status', { signal: AbortSignal.timeout(POLL_MS) }).then(
        (overview): State => ({ kind: 'loaded', overview }),
        (error: unknown): State => ({ kind: 'failed', problem: errorText(error) }),
      );
      if (ended.signal.aborted) return;
      if (next.kind === 'loaded') answeredAt = performance.now();
      setState(next);
      timer = setTimeout(() => void poll(), retryDelayMs(performance.now() - answeredAt, POLL_MS));
    }
    if (isHidden) setState({ kind: 'loading' });
    else void poll();
    return () => {
      ended.abort();
      clearTimeout(timer);
    };
  }, [isHidden]);
  return state;
}

export function Clusters() {
  const state = useOverview();
  return (
    <>
      <header>
        <span class="brand">
          <Mark />
          Holdfast
        </span>
        <Button class="push" onClick={logOut}>
          Log out
        </Button>
      </header>
      <main>
        {state.kind === 'loading' ? <Verdict tone="off" colour="soft" title="All clusters …" /> : null}
        {state.kind === 'failed' ? (
          <Verdict tone="warn" title="The state of the clusters is unknown">
            {state.problem} This page keeps retrying.
          </Verdict>
        ) : null}
        {state.kind === 'loaded' ? <Verdicts overview={state.overview} /> : null}
      </main>
    </>
  );
}

function Verdicts({ overview: { clusters, at: now } }: { overview: Overview }) {
  const [worst] = clusters;
  return (
    <>
      <Verdict tone={worst === undefined ? 'off' : TONES[worst.level]} title={sentence(overviewText(clusters))} />
      {worst === undefined ? (
        <Command text="holdfast cluster create NAME" />
      ) : (
        <Card title="Clusters" hidden>
          <table class="list">
            <tbody>
              {clusters.map(({ name, level, summary, at }) => (
                <tr key={name}>
                  <th scope="row" class="cluster">
                    <Icon shape={TONES[level]} /> <a href={hrefOf(name)}>{name}</a>
                  </th>
                  <td>
                    <b>{level}</b> {summary}
                    {at === null ? null : (
                      <small class="line">
                        as of <Time at={at} now={now} />
                      </small>
                    )}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </Card>
      )}
    </>
  );
}
