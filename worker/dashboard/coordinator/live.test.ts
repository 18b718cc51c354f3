import { ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate as settled } from 'node:timers/promises';

async function requestsInSecondHour(t: TestContext, respond: (url: string) => Response): Promise<number> {
  const page = Object.assign(new EventTarget(), { hidden: false, baseURI: 'http://localhost/' });
  const globals = { document: page, window: page, sessionStorage: { getItem: () => null } };
  Object.assign(globalThis, globals);
  t.after(() => Object.keys(globals).map((name) => Reflect.deleteProperty(globalThis, name)));
  const { follow } = await import('./live.ts');
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] });
  t.mock.method(performance, 'now', () => Date.now());
  const { mock } = t.mock.method(globalThis, 'fetch', async (url: unknown) => respond(String(url)));
  const requestsInAnHour = async () => {
    mock.resetCalls();
    for (let second = 0; second < 3_600; second += 5) {
      t.mock.timers.tick(5_000);
      await settled();
    }
    return mock.callCount();
  };
  const stop = follow('shop');
  await requestsInAnHour();
  const requests = await requestsInAnHour();
  stop();
  return requests;
}

test('a page that stays open on a deleted cluster backs off to minutes', async (t) => {
  const requests = await requestsInSecondHour(t, () => new Response(null, { status: 404 }));
  ok(requests > 0 && requests <= 60, `${requests} requests`);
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
