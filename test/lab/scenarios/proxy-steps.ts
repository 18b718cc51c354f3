/** A scriptable proxy in front of the coordinator (services/wrong-answers.ts). */
import { join } from 'node:path';
import { type Lab, repoRoot, until } from '../index.ts';

export const modeFile = '/srv/answers';

/** The proxy, on the coordinator's machine. */
export async function proxy(lab: Lab) {
  const { arbiter } = lab;
  const script = join(repoRoot, 'test/lab/services/wrong-answers.ts');
  await arbiter.writeFile(modeFile, 'pass 8443');
  await arbiter.unit('proxy', [process.execPath, script, '9443', modeFile]).start();
  await until(async () => (await arbiter.exec(['ss', '-Hltn', 'sport = :9443'])).stdout !== '', {
    deadlineMs: 10_000,
    what: 'the proxy to listen',
  });
  return { url: `http://${arbiter.address('uplink')}:9443`, listen: '127.0.0.1:8443', env: {} };
}
