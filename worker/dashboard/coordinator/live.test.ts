import { ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate as settled } from 'node:timers/promises';

/** @returns a function that advances the clock, and counts the page's requests meanwhile. */
async function openPage(t: TestContext, respond: (url: string) => Response) {
  const page = Object.assign(new EventTarget(), { hidden: false, baseURI: 'http://localhost/' });
  const globals = { document: page, window: page, sessionStorage: { getItem: () => null } };
  Object.assign(globalThis, globals);
  t.after(() => Object.keys(globals).map((name) => Reflect.deleteProperty(globalThis, name)));
  const { follow } = await import('./live.ts');
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] });
  t.mock.method(performance, 'now', () => Date.now());
  const { mock } = t.mock.method(globalThis, 'fetch', async (url: unknown) => respond(String(url)));
  t.after(follow('shop'));
  return async (seconds: number) => {
    mock.resetCalls();
    for (let second = 0; second < seconds; second += 5) {
      t.mock.timers.tick(5_000);
      await settled();
    }
    return mock.callCount();
  };
}

async function requestsInSecondHour(t: TestContext, respond: (url: string) => Response): Promise<number> {
  const requestsIn = await openPage(t, respond);
  await requestsIn(3_600);
  return await requestsIn(3_600);
}

test('a page that stays open on a deleted cluster backs off to minutes', async (t) => {
  const requests = await requestsInSecondHour(t, () => new Response(null, { status: 404 }));
  ok(requests > 0 && requests <= 60, `${requests} requests`);
});

test('“live” ends within 5 s of the last answer, also while a request hangs', async (t) => {
  let hangs = false;
  const answer = { groups: {}, nodes: {}, operations: [], incidents: [] };
  const advance = await openPage(t, () => (hangs ? new Response(new ReadableStream()) : Response.json(answer)));
  const { isLive, silence } = await import('./live.ts');
  await advance(30);
  ok(isLive.value);
  hangs = true;
  await advance(5);
  ok(!isLive.value);
  await advance(10);
  ok(silence.value !== undefined);
});

test('the short streams of the free plan do not reset the backoff', async (t) => {
  const status = { groups: {}, nodes: { alice: { silent: true } }, usage: { plan: 'free' } };
  const start = (stream: ReadableStreamDefaultController) => {
    stream.enqueue(new TextEncoder().encode('id: 1\n\n'));
    setTimeout(() => stream.close(), 75_000);
  };
  const requests = await requestsInSecondHour(t, (url) =>
    url.endsWith('/events')
      ? new Response(new ReadableStream({ start }))
      : Response.json({ ...status, operations: [], incidents: [] }),
  );
  ok(requests > 200 && requests <= 350, `${requests} requests`);
});

test('a stream that reconnects after an outage triggers a poll, also without new events', async (t) => {
  const streams: ReadableStreamDefaultController[] = [];
  const start = (stream: ReadableStreamDefaultController) => {
    streams.push(stream);
    stream.enqueue(new TextEncoder().encode('id: 1\n\n'));
  };
  let isDown = false;
  let canStream = true;
  const advance = await openPage(t, (url) => {
    if (url.endsWith('/events') && canStream) {
      isDown = false;
      return new Response(new ReadableStream({ start }));
    }
    if (isDown) throw new TypeError('Failed to fetch');
    return Response.json({ groups: {}, nodes: {}, operations: [], incidents: [] });
  });
  const { silence } = await import('./live.ts');
  await advance(60);
  isDown = true;
  await advance(100);
  canStream = false;
  streams[0].error(new Error('reset'));
  await advance(3_600);
  ok(silence.value !== undefined);
  canStream = true;
  for (let second = 0; second < 600 && isDown; second += 5) await advance(5);
  await advance(10);
  ok(silence.value === undefined);
});
