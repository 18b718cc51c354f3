/**
 * The coverage required of the simulator: every API operation and every document key. A run counts them as `operation:
 * ID` and `key: PATH`. storm.test.ts fails if no seed covers one that is not exempt here.
 */
import * as z from 'zod';
import { documentedRoutes } from '../../schemas/api/routes.ts';
import { documentSchema } from '../../schemas/document/config.ts';
import type { CoordinatorEvent } from '../../worker/decide/index.ts';

/** The reason for each exemption, by a pattern of the route or key path. */
const EXEMPT: Readonly<Record<string, string>> = {
  '^GET ': 'reads change nothing; the referee reads `status`',
  '/(config/plan|simulate)$': 'forecasts change nothing; forecast.test.ts runs them on states of the simulator',
  '/(tokens|webhooks|standbys)\\b': 'no lease and no decision depends on them',
  '/(keys/rotate|node-url)$': 'they change the wire, which is not simulated',
  '^(POST|DELETE) /v1/clusters(/:cluster)?$': 'a seed is the life of one cluster',
  '^groups\\.resources\\.(mount|service\\.acceptRisk|vip\\.)': 'the laboratory tests the behaviour of resource types',
  '^groups\\.resources\\.ocf\\.(replicationScript|acceptRisk)': 'they need a real agent, as in the laboratory',
  '^groups\\.resources\\.timeouts\\.(promote|demote)': 'the simulated agents have the times of their meta-data',
  '\\.(check|needs)\\.(status|contains|host)$': 'they only define how an HTTP response is read',
};

/** The API operations that cause this event; empty if it is not an operator's request. */
export function operationsOf(event: CoordinatorEvent): readonly string[] {
  switch (event.type) {
    case 'schedule':
      return operationsOf({ ...event.action, operation: event.operation });
    case 'pause':
    case 'resume':
      return [`${event.type}${event.group === null ? 'Cluster' : 'Group'}`];
    default:
      return OPERATIONS[event.type];
  }
}

const OPERATIONS: Readonly<
  Record<Exclude<CoordinatorEvent['type'], 'schedule' | 'pause' | 'resume'>, readonly string[]>
> = {
  report: [],
  tick: [],
  late: [],
  recall: [],
  rekey: [],
  adopt: [],
  apply: ['applyConfiguration'],
  confirm: ['confirmConfiguration'],
  enrol: ['createJoinToken'],
  move: ['moveGroup'],
  'group-drill': ['drillGroup'],
  'group-stop': ['stopGroup'],
  'group-start': ['startGroup'],
  'group-restart': ['restartGroup'],
  cleanup: ['cleanUpGroup'],
  'node-standby': ['drainNode', 'drainNodeAlias'],
  'node-maintenance': ['maintainNode'],
  'node-ready': ['readyNode'],
  'slot-acquire': ['acquireSlot'],
  'slot-release': ['releaseSlot'],
  'slot-clear-result': ['clearSlotResult'],
  'node-remove': ['removeNode'],
  'confirm-dead': ['confirmNodeDead'],
  'node-fence': ['fenceNode'],
  'confirm-history': ['confirmHistory'],
  drill: ['drill'],
  cancel: ['cancelOperation'],
};

interface JsonSchema {
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly additionalProperties?: JsonSchema | boolean;
  readonly items?: JsonSchema;
  readonly anyOf?: readonly JsonSchema[];
  readonly oneOf?: readonly JsonSchema[];
}

function keysIn(schema: JsonSchema | boolean | undefined, path: string): string[] {
  if (typeof schema !== 'object') return [];
  const { properties = {}, additionalProperties, items, anyOf = [], oneOf = [] } = schema;
  return [
    ...Object.entries(properties).flatMap(([key, below]) => [`${path}${key}`, ...keysIn(below, `${path}${key}.`)]),
    ...[additionalProperties, items, ...anyOf, ...oneOf].flatMap((below) => keysIn(below, path)),
  ];
}

/** All operations and keys: from the counter's name to the text that exemptions are matched against. */
function allCounters(): Map<string, string> {
  const keys = keysIn(JSON.parse(JSON.stringify(z.toJSONSchema(documentSchema, { io: 'input' }))), '');
  return new Map([
    ...documentedRoutes().map(([id, { method, path }]) => [`operation: ${id}`, `${method} ${path}`] as const),
    ...keys.map((key) => [`key: ${key}`, key] as const),
  ]);
}

/** The counters that the seeds must reach. */
export function requiredCoverage(): string[] {
  const patterns = Object.keys(EXEMPT).map((pattern) => new RegExp(pattern));
  return [...allCounters()].flatMap(([name, text]) => (patterns.some((pattern) => pattern.test(text)) ? [] : [name]));
}

/** Exemptions that match nothing any more. */
export function staleExemptions(): string[] {
  const all = [...allCounters().values()];
  return Object.keys(EXEMPT).filter((pattern) => !all.some((text) => new RegExp(pattern).test(text)));
}
