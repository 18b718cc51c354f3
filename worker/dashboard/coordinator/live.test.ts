import { ok } from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as settled } from 'node:timers/promises';

test('a page that stays open on a deleted cluster backs off to minutes', async (t) => {
  const page = Object.assign(new EventTarget(), { hidden: false, baseURI: 'http://localhost/' });
  const globals = { document: page, window: page, sessionStorage: { getItem: () => null } };
  Object.assign(globalThis, globals);
  t.after(() => Object.keys(globals).map((name) => Reflect.deleteProperty(globalThis, name)));
  const { follow } = await import('./live.ts');
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] });
  t.mock.method(performance, 'now', () => Date.now());
  const { mock } = t.mock.method(globalThis, 'fetch', async () => new Response(null, { status: 404 }));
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
  ok(requests > 0 && requests <= 60, `${requests} requests`);
});
