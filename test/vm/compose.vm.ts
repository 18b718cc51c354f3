/** Runs the Compose recipe of docs/recipes.md verbatim, under a client that writes to the application. */
import { deepEqual } from 'node:assert/strict';
import { until } from '../lab/index.ts';
import { LEASE } from './cluster/lease.ts';
import type { Machine } from './machines/machine.ts';
import { survivesFaults } from './recipes/faults.ts';
import { COMMAND_MS, recipeScenario } from './recipes/walk.ts';

/** Stores a record, and acknowledges it once it is on the disk. */
const STORE = `#!/bin/sh
echo "$QUERY_STRING" >>/data/records && sync /data/records /data && printf 'Content-Type: text/plain\\n\\n%s\\n' "$QUERY_STRING"
`;
const SERVE = `#!/bin/sh
trap 'exit 0' TERM
httpd -f -p 8080 -h /www &
wait
`;
const CLIENT = `n=0
while sleep 0.5; do n=$((n + 1)); curl -sf --max-time 5 "http://192.0.2.10/cgi-bin/store?$n" >>/root/acknowledged; done
`;

async function importImage(node: Machine, name: string): Promise<void> {
  await node.mustExec(
    'mkdir -p image/bin image/www/cgi-bin && cp /bin/busybox image/bin && echo shop >image/www/index.html',
  );
  await node.write('/root/image/www/cgi-bin/store', STORE);
  await node.write('/root/image/bin/serve', SERVE);
  await node.mustExec(
    `chmod +x image/bin/serve image/www/cgi-bin/store && for name in sh httpd sync wget; do ln -s busybox image/bin/$name; done &&
    tar -C image -c . | docker import --change 'CMD ["/bin/serve"]' - ${name}`,
    { deadlineMs: COMMAND_MS },
  );
}

recipeScenario(
  'the Compose recipe of docs/recipes.md: no acknowledged write is lost in a move, a fencing and a power cut',
  {
    section: 'Compose on DRBD',
    asInstalled: 'systemctl enable --now apparmor containerd docker.socket docker',
    lease: LEASE,
  },
  async (walk) => {
    const { coordinator, rack } = walk;
    await walk.follow(async ([, name = '']) => {
      await Promise.all(['alice', 'bob'].map((node) => importImage(rack.machine(node), name)));
    });
    await coordinator.write('/root/client.sh', CLIENT);
    await coordinator.mustExec('touch acknowledged && systemd-run sh /root/client.sh');
    const linesOf = async (machine: Machine, path: string) =>
      (await machine.mustExec(`cat ${path}`)).split('\n').slice(0, -1);

    await survivesFaults(walk, {
      group: 'app',
      daemon: 'docker.service',
      process: 'httpd',
      async verify(owner, after) {
        const before = (await linesOf(coordinator, 'acknowledged')).length;
        const hasProgressed = async () => (await linesOf(coordinator, 'acknowledged')).length >= before + 3;
        await until(hasProgressed, { deadlineMs: COMMAND_MS, everyMs: 1_000, what: `writes after ${after}` });
        const acknowledged = await linesOf(coordinator, 'acknowledged');
        const stored = new Set(await linesOf(owner, '/srv/shop/data/records'));
        deepEqual(
          acknowledged.filter((record) => !stored.has(record)),
          [],
          `records lost after ${after}`,
        );
        walk.log(`after ${after}: ${owner.name} has all ${acknowledged.length} acknowledged records`);
      },
    });
  },
);
