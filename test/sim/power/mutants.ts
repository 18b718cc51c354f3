/** The simulator's mutants of power fencing: one for each property of its referee. */
import type { Report } from '../../../schemas/wire/report.ts';
import type { ClusterState, CoordinatorEvent } from '../../../worker/decide/index.ts';
import type { PowerRecord } from '../../../worker/decide/model/power-state.ts';
import { mapGroups, mapValues } from '../../../worker/decide/model/records.ts';
import type { Mutant } from '../mutants.ts';
import { PRODUCT, type Product } from '../product.ts';

const HOUR_MS = 3_600_000;

/** Falsifies each report. */
function withReports(lie: (report: Report) => Partial<Report>): Product {
  const falsified = (event: CoordinatorEvent) =>
    event.type === 'report' ? { ...event, report: { ...event.report, ...lie(event.report) } } : event;
  return { ...PRODUCT, decide: (state, event, now) => PRODUCT.decide(state, falsified(event), now) };
}

/** Falsifies the coordinator's state before each event. */
function withState(lie: (state: ClusterState, event: CoordinatorEvent) => ClusterState): Product {
  return { ...PRODUCT, decide: (state, event, now) => PRODUCT.decide(lie(state, event), event, now) };
}

function withPowerRecords(
  lie: (power: PowerRecord, node: string, event: CoordinatorEvent) => Partial<PowerRecord> | false,
): Product {
  return withState((state, event) => {
    const nodes = mapValues(state.durable.nodes, (node) => {
      const change = node.power && lie(node.power, node.name, event);
      return node.power && change ? { ...node, power: { ...node.power, ...change } } : node;
    });
    const isSame = Object.values(nodes).every((node) => node === state.durable.nodes[node.name]);
    return isSame ? state : { ...state, durable: { ...state.durable, nodes } };
  });
}

export const POWER_MUTANTS: Readonly<Record<string, Mutant>> = {
  'power-one-order': {
    rule: 'F1',
    about: '`node fence` ignores an open order',
    only: ['node-fence', 'fence-races', 'slow-device'],
    product: withPowerRecords((_power, _node, { type }) => type === 'node-fence' && { order: undefined }),
  },
  'power-expiry': {
    rule: 'F2',
    about: 'an order never expires',
    only: ['node-fence', 'fence-races', 'slow-device', 'wan-jam', 'coordinator-outage'],
    product: { ...PRODUCT, without: new Set(['order-expiry']) },
  },
  'power-covers': {
    rule: 'F3',
    about: 'a proof also covers an incarnation that began after the order',
    only: ['node-fence', 'fence-races', 'isolation'],
    product: withPowerRecords(({ order }, node, event) => {
      if (order?.phase !== 'off' || event.type !== 'report' || event.report.node !== node) return false;
      const { incarnation } = event.report;
      const incarnations = [incarnation, ...order.incarnations];
      return !order.incarnations.includes(incarnation) && { order: { ...order, incarnations } };
    }),
  },
  'power-saved': {
    rule: 'F3',
    about: 'a saved guest counts as off',
    only: ['host-saved'],
    product: { ...PRODUCT, without: new Set(['saved-guests']) },
  },
  'power-hibernates': {
    rule: 'F4',
    about: 'a host that can hibernate is proven off',
    only: ['host-saved'],
    product: withReports(({ hardware }) => ({ hardware: hardware && { ids: hardware.ids } })),
  },
  'power-identity': {
    rule: 'F4',
    about: 'any hardware id verifies a device',
    only: ['entry-changed'],
    product: withReports(({ devices }) => ({
      devices: devices?.map((one) => ({ ...one, identity: one.identity && `uuid-${one.node}` })),
    })),
  },
  'power-refuted': {
    rule: 'F4',
    about: 'a probe from before a boot refutes a device',
    only: ['node-fence'],
    product: withReports(({ devices }) => ({
      devices: devices?.map((one) => ({ ...one, probedMs: one.probedMs && one.probedMs + HOUR_MS })),
    })),
  },
  'power-withdrawn': {
    rule: 'F5',
    about: 'an order stands although its target reports again, is paused or is in maintenance',
    only: ['host-hangs', 'fence-races'],
    product: {
      ...PRODUCT,
      buildReply: (state, report, ...rest) => {
        const reply = PRODUCT.buildReply(state, report, ...rest);
        for (const { name: node, power: { order } = {} } of Object.values(state.durable.nodes))
          if (order?.phase === 'withdrawn' && order.via === report.node) {
            const { id, entry } = order;
            return {
              ...reply,
              fence: { id, entry, node, incarnation: id, validMs: report.leaseMs, evenIfAlive: false },
            };
          }
        return reply;
      },
    },
  },
  'power-contact': {
    rule: 'F5',
    about: 'a node is fenced although another has contact with it',
    only: ['wan-cut', 'wan-cut-one-way', 'lan-cut-one-way', 'fence-races', 'reboot'],
    product: withReports(({ contacts }) => ({ contacts: contacts && [] })),
  },
  'power-mass-loss': {
    rule: 'F5',
    about: 'after a blackout, the first node that boots fences the others',
    only: ['blackout'],
    product: withReports(({ sentMs }) => ({ sentMs: sentMs && sentMs + HOUR_MS })),
  },
  'power-attempts': {
    rule: 'F5',
    about: 'failed orders are repeated without a limit',
    only: ['device-dies-with-host'],
    product: withPowerRecords(({ failures }) => failures > 0 && { failures: 0 }),
  },
  'power-liveness': {
    rule: 'F5',
    about: 'automatic orders never reach their executor',
    only: ['fencings'],
    product: {
      ...PRODUCT,
      buildReply: (...all) => {
        const reply = PRODUCT.buildReply(...all);
        return reply.fence?.evenIfAlive === false ? { ...reply, fence: undefined } : reply;
      },
    },
  },
  'power-wait': {
    rule: 'F6',
    about: 'expiry frees a lease with `fence: power`, even without a watchdog',
    only: ['host-hangs'],
    product: withState((state) =>
      mapGroups(state, (group) =>
        group.lease?.expired === true && group.lease.host?.hasWatchdog === false
          ? { ...group, lease: { ...group.lease, host: { ...group.lease.host, hasWatchdog: true } } }
          : group,
      ),
    ),
  },
};
