/** The real host behind `PowerMachine`. */
import { stat } from 'node:fs/promises';
import { type PowerRule, policyInForce } from '../policy/index.ts';
import { identityFiles } from '../state/index.ts';
import { bootMs, errnoOf, watchForFile } from '../system/index.ts';
import { FenceAgents } from './fence-agents.ts';
import { digestOf, readHardware } from './hardware.ts';
import type { PowerEntry, PowerMachine } from './types.ts';

const HARDWARE_REFRESH_MS = 10_000;
const SECRETS_POLL_MS = 5_000;

export function powerMachine(stateDir: string): PowerMachine {
  const agents = new FenceAgents(stateDir);
  let cached = { hardware: readHardware(), atMs: bootMs() };
  return {
    watch: (onEntries) => watchEntries(stateDir, onEntries),
    run: agents.run.bind(agents),
    identify: agents.identify.bind(agents),
    hardware() {
      if (bootMs() >= cached.atMs + HARDWARE_REFRESH_MS) cached = { hardware: readHardware(), atMs: bootMs() };
      return cached.hardware;
    },
  };
}

function watchEntries(stateDir: string, onEntries: (entries: readonly PowerEntry[]) => void): () => void {
  let policy: Awaited<ReturnType<typeof policyInForce>> | undefined;
  let delivered: string | undefined;
  let timer: NodeJS.Timeout | undefined;
  let isClosed = false;
  let queue = Promise.resolve();
  const refresh = (hasChanged: boolean) => {
    queue = queue.then(async () => {
      // an unusable policy has no entries, and the policy keeper reports it
      if (hasChanged) policy = await policyInForce(identityFiles(stateDir).policy, policy?.text).catch(() => undefined);
      const entries = await Promise.all((policy?.rules.power ?? []).map(entryOf));
      clearTimeout(timer);
      if (isClosed) return;
      // a repair such as chmod of the directory does not touch the file
      const isBroken = policy === undefined || policy.fileError !== undefined;
      if (entries.length > 0 || isBroken) timer = setTimeout(refresh, SECRETS_POLL_MS, isBroken).unref();
      if (JSON.stringify(entries) !== delivered) onEntries(entries);
      delivered = JSON.stringify(entries);
    });
  };
  const unwatch = watchForFile(stateDir, 'policy.yaml', () => refresh(true));
  refresh(true);
  return () => {
    isClosed = true;
    unwatch();
  };
}

/** The digest ignores what cannot select another machine: the order of keys, secrets, `timeout` and the flags. */
async function entryOf(rule: PowerRule): Promise<PowerEntry> {
  const selection = rule.devices.map(({ agent, params }) => [agent, Object.entries(params).sort()]);
  const files = rule.devices.flatMap(({ secrets }) => Object.values(secrets));
  const versions = await Promise.all(
    files.map((file) => stat(file).then(({ ino, ctimeMs }) => `${ino}:${ctimeMs}`, errnoOf)),
  );
  return { ...rule, digest: digestOf(JSON.stringify(selection)), secretsVersion: versions.join() };
}
