import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Addresses } from './addresses.ts';

test('concurrent reads share one result, a later read gets a new one, and an abort affects only its caller', async () => {
  const addresses = new Addresses();
  const all = Array.from({ length: 50 }, () => addresses.read());
  const impatient = addresses.read({ signal: AbortSignal.abort() });
  await assert.rejects(impatient, /stopped before ip had ended/);
  const [first, ...others] = await Promise.all(all);
  assert.ok(first?.some(({ loopback }) => loopback));
  for (const other of others) assert.equal(other, first);
  assert.notEqual(await addresses.read(), first);
  const [loopback] = await addresses.read({ only: '127.0.0.1' });
  assert.deepEqual(
    loopback?.addresses.map(({ address }) => address),
    ['127.0.0.1'],
  );
});
