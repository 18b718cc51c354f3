/**
 * A RADIUS pair whose servers Holdfast runs, and probes with access requests.
 * Covers: docs/recipes.md node-agent/conditions node-agent/policy node-agent/groups worker/decide/instances worker/decide/reconcile/rollout worker/decide/reconcile/instance-orders worker/decide/placement/needs
 */
import { deepEqual, match } from 'node:assert/strict';
import { type Host, signalAll, until, VIP } from '../../index.ts';
import { pidsOf, step } from '../steps.ts';
import { addressOn, playExample, unmet } from './example.ts';

const CONFIG = '/etc/freeradius/3.0/radiusd.conf';
const USERS = '/etc/freeradius/users';
const PROBE = 'probe Cleartext-Password := "probe"\n';

/** A minimal FreeRADIUS: Debian's own configuration needs certificates that its package makes. */
const config = `
prefix = /usr
libdir = /usr/lib/freeradius
logdir = /var/log/freeradius
run_dir = /run/freeradius
pidfile = /run/freeradius/freeradius.pid
log {
  destination = files
  file = /var/log/freeradius/radius.log
}
client everybody {
  ipaddr = 0.0.0.0/0
  secret = lab
}
modules {
  pap {
  }
  files {
    filename = ${USERS}
  }
}
server default {
  listen {
    type = auth
    ipaddr = *
    port = 1812
  }
  authorize {
    files
    pap
  }
  authenticate {
    Auth-Type PAP {
      pap
    }
  }
}
`;

async function freeradius(host: Host): Promise<void> {
  await host.writeFile(CONFIG, config);
  await host.writeFile(USERS, PROBE);
  await host.writeFile('/etc/freeradius/probe.secret', 'lab\n');
  await host.mustExec(['install', '-d', '-o', 'freerad', '/var/log/freeradius']);
}

playExample(
  'a RADIUS pair: a server that hangs is restarted, and the address follows a server that grants access',
  { example: 'RADIUS pair', setUp: freeradius },
  async (cluster, t) => {
    const alice = cluster.host('alice');
    /** radclient rejects a reply from any address but the one queried. */
    const accepted = async () => {
      const input = 'User-Name=probe,User-Password=probe\n';
      const request = ['radclient', '-t', '1', '-r', '1', VIP, 'auth', 'lab'];
      const isAccepted = async () => (await cluster.lab.client.exec(request, { input })).code === 0;
      await until(isAccepted, { deadlineMs: 20_000, what: 'access' });
    };
    // The address goes to the server that passes its check first, which may be bob's.
    await cluster.healthy('address');
    if ((await cluster.status()).groups.address?.owner !== 'alice')
      await cluster.product.mustCli(['move', 'address', '--to', 'alice']);
    await addressOn(cluster, VIP, 'alice');
    await cluster.healthy('address');
    await accepted();

    await step(t, 'the server hangs, which systemd does not detect', async () => {
      const hanging = pidsOf(alice, 'freeradius');
      signalAll(hanging, 'SIGSTOP');
      await addressOn(cluster, VIP, 'bob', 30_000);
      match((await cluster.event('resource.failed', { node: 'alice' })).detail, /script accepts ended with 1/);
      await accepted();
      await cluster.healthy('address');
      deepEqual(
        pidsOf(alice, 'freeradius').filter((pid) => hanging.includes(pid)),
        [],
        'another server runs on alice',
      );
    });

    await step(t, 'the server rejects all users, also after a restart', async () => {
      const bob = cluster.host('bob');
      await bob.writeFile(USERS, '');
      await bob.mustExec(['systemctl', 'restart', 'freeradius']);
      await addressOn(cluster, VIP, 'alice', 30_000);
      await accepted();
      match(await unmet(cluster, 'address', 'bob'), /^with: radius: radius waits there/);
      await until(async () => /Access-Reject/.test((await cluster.status()).groups.radius?.reason ?? ''), {
        deadlineMs: 20_000,
        what: 'the status to show the script’s output',
      });
    });
  },
);
