/**
 * A volume group on a disk that both machines reach, run by an OCF agent, with a file system and a database on it. No guard can take an active volume
 * group away: it is in use on one machine at a time because the watchdog resets the one that lost its lease.
 */
import { deepEqual, equal } from 'node:assert/strict';
import { monotonicMs } from '../lab/index.ts';
import { GROUP } from './cluster/cluster.ts';
import { DataWatch } from './cluster/data-watch.ts';
import type { Stage } from './cluster/play.ts';
import { scenario } from './cluster/scenario.ts';
import { linkNames } from './machines/network.ts';

const RESOURCES = ['volume:shop-data', 'mounted:dm-0'];

/** `act` makes the group go from one machine to the other; neither volume group nor file system is ever in use on both. */
function passes(
  name: string,
  act: (stage: Stage) => Promise<unknown>,
  repair: (stage: Stage) => Promise<unknown>,
): void {
  scenario(
    `${name}: volume group and file system are in use on one machine at a time`,
    async (stage) => {
      const { log, cluster, owner, other, writer } = stage;
      const watch = await DataWatch.start(cluster.machines);
      const boot = await owner.bootId();
      try {
        const sinceMs = monotonicMs();
        await act(stage);
        await cluster.product.settled(GROUP, 'running', { on: other.name, deadlineMs: 180_000 });
        await writer.acknowledgedAfter(monotonicMs(), 60_000);
        await repair(stage);
        await owner.ready();
        await cluster.product.healthy(GROUP);
        for (const resource of RESOURCES) deepEqual(watch.holders(resource), [owner.name, other.name], resource);
        deepEqual(watch.overlaps(), []);
        const reset = (await owner.bootId()) === boot ? 'not reset' : 'reset by its watchdog';
        const paused = Math.round(writer.longestGap(sinceMs).ms);
        log(
          `${owner.name} was ${reset}; active nowhere for ${watch.pausesMs('volume:shop-data')} ms, writer paused ${paused} ms`,
        );
        equal((await cluster.product.why(GROUP)).lastGrant?.node, other.name);
      } finally {
        watch.stop();
      }
    },
    undefined,
    'shared',
  );
}

const nothing = async () => undefined;

passes(
  'the group is moved',
  ({ cluster, other }) => cluster.product.mustCli(['move', GROUP, '--to', other.name, '--wait', '3m']),
  nothing,
);

passes(
  'the node is cut off',
  ({ owner }) => Promise.all(linkNames.map(async (link) => await owner.cut(link))),
  ({ owner }) => Promise.all(linkNames.map(async (link) => await owner.repair(link))),
);

/** A drop-in that keeps systemd from restarting the agent. A reset removes it. */
const STAY_DOWN = '/run/systemd/system/holdfast.service.d/stay-down.conf';

passes(
  'the agent is killed and not restarted',
  async ({ owner }) => {
    await owner.mustExec(
      `mkdir -p $(dirname ${STAY_DOWN}) && printf '[Service]\\nRestart=no\\n' > ${STAY_DOWN} && systemctl daemon-reload`,
    );
    await owner.mustExec('systemctl kill --kill-whom=main --signal=SIGKILL holdfast.service');
  },
  async ({ owner }) => {
    await owner.ready();
    await owner.mustExec(
      `rm -f ${STAY_DOWN} && systemctl daemon-reload && systemctl reset-failed holdfast.service; systemctl start holdfast.service`,
      { deadlineMs: 120_000 },
    );
  },
);

passes(
  'the agent is stopped cleanly',
  ({ owner }) => owner.mustExec('systemctl stop holdfast.service', { deadlineMs: 120_000 }),
  ({ owner }) => owner.mustExec('systemctl start holdfast.service', { deadlineMs: 120_000 }),
);
