/** The simulator parses only the configuration in its messages, but its agents store other parts too and parse those after a restart. */
import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { replySchema } from '../../schemas/wire/reply.ts';
import { outsideOfMicrotasks } from './microtasks.ts';
import { Storm } from './storm.ts';

for (const layout of [{}, { edited: true }, { database: true }])
  test(`the replies of a storm ${JSON.stringify(layout)} fit their schema`, () =>
    outsideOfMicrotasks(() => {
      const storm = new Storm({ seed: 3, stormMs: 20_000, only: ['rekey', 'node-removed', 'hands-off'], ...layout });
      const problems = new Set();
      const fields = new Set();
      for (const host of storm.cluster.hosts) {
        const receive = host.receive.bind(host);
        host.receive = (message, url) => {
          receive(message, url);
          if (message.type !== 'reply') return;
          for (const field of Object.keys(message)) fields.add(field);
          for (const issue of replySchema.safeParse(message).error?.issues ?? [])
            problems.add(`${issue.path.join('.')}: ${issue.message}`);
        };
      }
      storm.run();
      deepEqual([...problems], []);
      ok(['config', 'peers', 'spare'].every((field) => fields.has(field)));
    }));
