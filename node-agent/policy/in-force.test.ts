import { equal, throws } from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { parsePolicy } from './file.ts';
import { mayFollowCoordinator } from './in-force.ts';

test('peers may redirect a node to another coordinator unless its policy forbids it', async (t) => {
  const stateDir = mkdtempSync(join(tmpdir(), 'hf-policy-'));
  t.after(() => rmSync(stateDir, { recursive: true }));
  equal(await mayFollowCoordinator(stateDir), true, 'there is no policy');
  const write = (text: string) => writeFileSync(join(stateDir, 'policy.yaml'), text, { mode: 0o600 });
  write('allow: {}\n');
  equal(await mayFollowCoordinator(stateDir), true);
  write('allow: {}\nfollowCoordinator: false\n');
  equal(await mayFollowCoordinator(stateDir), false);
  write('allow: [\n');
  equal(await mayFollowCoordinator(stateDir), false, 'where nothing may run, nobody is followed');
  throws(() => parsePolicy('followCoordinator: perhaps\n', 'policy.yaml'), /true or false/);
});
