import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import type { LivingProcess } from '../../system/index.ts';
import { processesOf } from './adopt.ts';

const PACEMAKER = '/system.slice/pacemaker.service';
const sought = { provider: 'heartbeat', type: 'mysql', id: 'db', params: { datadir: '/srv/a' } };

function started(instance: string, params: Readonly<Record<string, string>>, type = 'mysql'): Record<string, string> {
  return {
    OCF_RESOURCE_PROVIDER: 'heartbeat',
    OCF_RESOURCE_TYPE: type,
    OCF_RESOURCE_INSTANCE: instance,
    OCF_RESKEY_CRM_meta_timeout: '20000',
    OCF_RESKEY_crm_feature_set: '3.16.2',
    ...Object.fromEntries(Object.entries(params).map(([name, value]) => [`OCF_RESKEY_${name}`, value])),
  };
}

function living(pid: number, parent: number, name: string, environment = {}, cgroup = PACEMAKER): LivingProcess {
  return { pid, parent, name, cgroup, environment: () => new Map(Object.entries(environment)) };
}

const host = [living(1, 0, 'systemd', {}, '/init.scope'), living(2, 1, 'pacemakerd'), living(3, 2, 'pacemaker-execd')];
const su = living(10, 1, 'su', started('db', sought.params));
const among = (...more: LivingProcess[]) => processesOf(sought, [...host, ...more]);

test('the processes of a resource are those with its environment, and their descendants', () => {
  const other = [living(20, 1, 'su', started('other', { datadir: '/srv/b' })), living(21, 20, 'mariadbd')];
  deepEqual(among(su, living(11, 10, 'mysqld_safe'), living(12, 11, 'mariadbd'), ...other), [10, 11, 12]);
});

test('processes are found in the login session that su has opened', () => {
  const session = '/user.slice/user-105.slice/session-c1.scope';
  const shell = living(30, 1, 'bash', {}, '/user.slice/user-0.slice/session-4.scope');
  deepEqual(among({ ...su, cgroup: session }, living(11, 10, 'mariadbd', {}, session), shell), [10, 11]);
});

test('under another name only the same agent with the same parameters is the resource', () => {
  const found = (environment: Record<string, string>) => among(living(10, 1, 'su', environment));
  deepEqual(found(started('p_sql', sought.params)), [10]);
  deepEqual(found(started('DB:0', { ...sought.params, log: '/x' })), [10]);
  deepEqual(found(started('p_sql', { ...sought.params, log: '/x' })), []);
  deepEqual(found(started('db', { datadir: '/srv/b' })), []);
  deepEqual(found(started('db', sought.params, 'pgsql')), []);
  deepEqual(processesOf({ ...sought, params: {} }, [living(10, 1, 'su', started('p_sql', {}))]), []);
});

test('no process is adopted while one that Pacemaker has left cannot be attributed', () => {
  deepEqual(among(su, living(40, 1, 'nginx')), []);
});

test('no process is adopted if one of them is in a container or a unit', () => {
  deepEqual(among(su, living(11, 10, 'mariadbd', {}, '/machine.slice/libpod-1.scope')), []);
  deepEqual(among({ ...su, cgroup: '/system.slice/other.service' }), []);
});
