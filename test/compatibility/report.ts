/** A report with every field, about the groups of second-release.yaml. Its type demands a value for each field that is added. */
import { capabilitiesWith } from '../../node-agent/leases/index.ts';
import { PROTOCOL_MAJOR, PROTOCOL_MINOR } from '../../schemas/limits.ts';
import type { Report } from '../../schemas/wire/report.ts';

const refusal = { group: 'web', resource: 'server', reason: 'there is no unit nginx.service' };
const lease = { group: 'files', epoch: 1 };

export const FULL_REPORT: Required<Report> = {
  type: 'report',
  version: [PROTOCOL_MAJOR, PROTOCOL_MINOR],
  id: 'r1',
  node: 'alice',
  incarnation: 'alice-1',
  sentMs: 1,
  agentVersion: '0.2.0',
  history: 'h1',
  revision: 1,
  quarantineMs: 0,
  leaseMs: 4_000,
  leases: [{ group: 'primary', epoch: 1, voters: 1, backed: true, rest: { forMs: 1_000, isKept: true } }],
  claims: [{ group: 'cache', renewal: 'r0', seenForMs: 5_000 }],
  releases: [
    {
      group: 'web',
      epoch: 1,
      forced: true,
      stops: [{ resource: 'server', ms: 20 }],
      failure: { resource: 'server', severity: 'soft', reason: 'exit 1', output: '', verdict: 'move', obstacle: true },
    },
  ],
  epochs: { primary: 1 },
  coordinator: { generation: 1, instance: 'i1' },
  newestOnly: true,
  members: ['bob'],
  things: [{ group: 'primary', things: { 'address 192.0.2.10': 'ip' } }],
  groups: [
    {
      group: 'proxy',
      epoch: 0,
      state: 'running',
      forMs: 0,
      revision: 1,
      cleanups: 1,
      restarts: 1,
      waits: true,
      resources: [
        { id: 'haproxy', state: 'running', startMs: 5, stopMs: 5, outside: true, check: 'warming', wasUp: true },
      ],
    },
  ],
  refusals: [{ ...refusal, ofNode: true }],
  hindered: [refusal],
  leftovers: [refusal],
  lacks: [{ group: 'web', parts: [{ resource: 'server', reason: refusal.reason }] }],
  mended: [{ group: 'web', resource: 'server' }],
  copies: [
    {
      group: 'files',
      resource: 'drbd-r0',
      name: 'r0',
      host: 'alice',
      role: 'Secondary',
      disk: 'UpToDate',
      guarded: true,
      peers: [{ host: 'bob', connection: 'Connected', role: 'Primary', disk: 'UpToDate' }],
    },
  ],
  roles: [
    {
      group: 'postgres',
      session: 's1',
      role: 'promoted',
      prepared: 1,
      monitored: 'l1',
      writes: [
        {
          number: 1,
          node: 'bob',
          name: 'master-pgsql',
          value: '-INFINITY',
          forever: false,
          seen: { life: 'l1', version: 1 },
        },
      ],
    },
  ],
  disks: [{ device: '/dev/sdb', ids: ['wwn:1'] }],
  found: [{ group: 'web', resources: ['server'] }],
  standings: [
    {
      group: 'leader',
      revision: 1,
      sinceMs: 0,
      wavers: true,
      unmet: [{ need: 'script leads', reason: 'exit 1', leader: true }],
    },
  ],
  events: [
    {
      id: 'e1',
      kind: 'resource.failed',
      severity: 'error',
      agoMs: 1,
      group: 'web',
      resource: 'server',
      epoch: 1,
      detail: 'exit 1',
    },
  ],
  promised: [lease],
  abstained: [{ ...lease, owner: 'bob', incarnation: 'bob-1' }],
  letGo: [lease],
  endpoint: { addresses: ['192.0.2.2'], port: 7480, key: 'k'.repeat(43) },
  fuse: { kind: 'watchdog', timeoutMs: 1_000 },
  abilities: capabilitiesWith({ resets: true, passes: true, rests: true }, true),
  examined: { id: 'q1', judged: 1, refusals: [{ ...refusal, meant: 'nginx1', passes: true, absent: true }] },
  drill: { id: 'd1', forMs: 1, isOver: true, stops: [{ group: 'web', afterMs: 1, silent: ['bob'] }] },
  machine: 'm1',
  coordinatorAddress: '192.0.2.1',
  answersMs: 5,
  peers: 'p1',
  spare: 's1',
  retiring: true,
  leaving: true,
  unproven: true,
  urlOrder: { done: 1, failed: { number: 2, problem: 'connection refused' } },
};
