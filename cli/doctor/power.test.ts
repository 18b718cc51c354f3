import { deepEqual } from 'node:assert/strict';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { powerFindings } from './power.ts';

test('doctor reads the devices of the other nodes, and reports hibernation only with power fencing', async () => {
  await using directory = await mkdtempDisposable(`${tmpdir()}/holdfast-doctor-`);
  const levels = async () => {
    const findings = await powerFindings(
      { stateDir: directory.path, node: 'bob', peers: ['alice', 'carol', 'dave'], declared: undefined },
      {
        run: async ({ agent }) => ({ state: agent === 'fence_off' ? 'off' : 'on' }),
        hardware: () => ({ ids: [], hibernates: true }),
      },
    );
    return findings.map(({ subject, level }) => `${subject} ${level}`);
  };
  deepEqual(await levels(), []);
  const on = { agent: 'fence_on' };
  const power = { alice: on, bob: on, carol: { agent: 'fence_off' }, dave: {}, erin: on };
  await writeFile(`${directory.path}/policy.yaml`, JSON.stringify({ power }), { mode: 0o644 });
  deepEqual(await levels(), ['alice ok', 'carol warning', 'dave error', 'erin warning', 'hibernation warning']);
});
