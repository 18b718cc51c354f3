/** Galera under heartbeat:galera. A timeline is the cluster's state id, and positions are the numbers of write sets. */
import { REPLICATION_PROBE_TIMEOUT_MS } from '../../../../../schemas/limits.ts';
import { run, SCRIPT_ENVIRONMENT } from '../../../../system/index.ts';
import { type Driver, fieldsOf, outputOf, type Parameter, PROBE_OUTPUT_BYTES, type Reading } from './driver.ts';

/** Logs in as the agent does: by its parameters, or else by the file of clustercheck, which is written for a shell. */
const CLIENT = `
for file in /etc/sysconfig/clustercheck /etc/default/clustercheck; do [ -f $file ] && { . $file; break; }; done
export MYSQL_PWD="\${CHECK_PASSWORD-$MYSQL_PASSWORD}"
exec "$0" --batch --user="\${CHECK_USER:-\${MYSQL_USERNAME:-root}}" \${MYSQL_HOST:+-h "$MYSQL_HOST"} \${MYSQL_PORT:+-P "$MYSQL_PORT"} \\
  -e "show global status like 'wsrep%'"`;

/** The values of wsrep_local_state for Donor and Synced. */
const IN_STEP = ['2', '4'];

export function galera(parameter: Parameter): Driver {
  const isEmpty = /^(1|true|yes|on)$/i.test(parameter('check_passwd_use_empty'));
  const password = isEmpty ? '' : parameter('check_passwd') || undefined;
  const env = {
    ...SCRIPT_ENVIRONMENT,
    CHECK_USER: parameter('check_user'),
    ...(password !== undefined && { CHECK_PASSWORD: password }),
  };
  const client = parameter('client_binary') || 'mysql';
  const options = { env, timeoutMs: REPLICATION_PROBE_TIMEOUT_MS, stdoutLimit: PROBE_OUTPUT_BYTES };
  return {
    startsAsStandby: true,
    probe: async () => readingOf(outputOf(client, await run(['/bin/sh', '-c', CLIENT, client], options))),
  };
}

export function readingOf(text: string): Reading {
  const status = fieldsOf(text, '\t');
  const hasQuorum = status.get('wsrep_cluster_status') === 'Primary';
  const position = Number(status.get('wsrep_last_committed'));
  const link = IN_STEP.includes(status.get('wsrep_local_state') ?? '') ? 'up' : 'syncing';
  return {
    sample: {
      link: hasQuorum ? link : 'down',
      persistence: 'crash',
      timeline: status.get('wsrep_cluster_state_uuid') || 'none',
      ...(Number.isSafeInteger(position) && position >= 0 && { position }),
    },
    // a `Disconnected` member has left permanently, and needs a restart
    ...(status.get('wsrep_cluster_status') === 'non-Primary' && { condition: { kind: 'partitioned' } }),
  };
}
