/**
 * What the simulator has to play: every operation of the API and every key of the document. A run counts each as `operation: ID` and `key: PATH`, and
 * storm.test.ts fails for one that no seed has played, unless it is listed here.
 */
import * as z from 'zod';
import { documentedRoutes } from '../../schemas/api/routes.ts';
import { documentSchema } from '../../schemas/document/config.ts';
import type { CoordinatorEvent } from '../../worker/decide/index.ts';

/** By a pattern of the route, or of the key's path: why no seed plays it. */
const EXEMPT: Readonly<Record<string, string>> = {
  '^GET ': 'reads change nothing; the referee reads `status`',
  '/(config/plan|simulate)$': 'forecasts change nothing; forecast.test.ts runs them on states of the simulator',
  '/(tokens|webhooks|standbys)\\b': 'no lease and no decision depends on them',
  '/(keys/rotate|node-url)$': 'they change the wire, which is not simulated',
  '^(POST|DELETE) /v1/clusters(/:cluster)?$': 'a seed is the life of one cluster',
  '^groups\\.resources\\.(mount|service\\.|vip\\.)': 'what a type of resource does is played in the laboratory',
  '^groups\\.resources\\.ocf\\.(replicationScript|acceptRisk)': 'they need a real agent, as in the laboratory',
  '^groups\\.resources\\.timeouts\\.(promote|demote)': 'the simulated agents have the times of their meta-data',
  '\\.(check|needs)\\.(status|contains|host)$': 'they only say how an answer over HTTP is read',
};

/** The operations of the API that bring each event about; none: it is no request of a person. */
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
  'node-standby': ['drainNode'],
  'node-maintenance': ['maintainNode'],
  'node-ready': ['readyNode'],
  'node-remove': ['removeNode'],
  'confirm-dead': ['confirmNodeDead'],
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

/** All that there is, by the name under which a run counts it, with what the patterns are matched against. */
function everything(): Map<string, string> {
  const keys = keysIn(JSON.parse(JSON.stringify(z.toJSONSchema(documentSchema, { io: 'input' }))), '');
  return new Map([
    ...documentedRoutes().map(([id, { method, path }]) => [`operation: ${id}`, `${method} ${path}`] as const),
    ...keys.map((key) => [`key: ${key}`, key] as const),
  ]);
}

/** What has to be played. */
export function toPlay(): string[] {
  const patterns = Object.keys(EXEMPT).map((pattern) => new RegExp(pattern));
  return [...everything()].flatMap(([name, text]) => (patterns.some((pattern) => pattern.test(text)) ? [] : [name]));
}

/** Exemptions that match nothing any more. */
export function staleExemptions(): string[] {
  const all = [...everything().values()];
  return Object.keys(EXEMPT).filter((pattern) => !all.some((text) => new RegExp(pattern).test(text)));
}
