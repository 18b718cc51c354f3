import * as z from 'zod';
import { MAX_PARAMETERS, OPERATION_TIMES } from '../limits.ts';
import { nameSchema, scriptNameSchema } from '../names.ts';
import { common } from './common.ts';
import { BY_RESET, type Kind, line, nameFrom, twiceRiskSchema } from './kind.ts';
import { agentExclusivity, remainderOf } from './ocf-remainders.ts';
import { PROMOTION } from './promote.ts';

/** Value of an OCF parameter: YAML numbers and booleans are taken as they are written. */
const parameterValue = z.union([line('the value'), z.number().transform(String), z.boolean().transform(String)]);

const ocfSchema = z
  .strictObject({
    agent: z
      .string()
      .regex(
        /^(?:ocf::?)?[A-Za-z0-9._-]+:[A-Za-z0-9._-]+$/,
        'an OCF agent is written provider:type, for example heartbeat:nginx',
      )
      .describe('`provider:type`: the program /usr/lib/ocf/resource.d/PROVIDER/TYPE on the node.'),
    params: z
      .record(z.string().regex(/^[A-Za-z_][A-Za-z0-9_]*$/, 'not a parameter name'), parameterValue)
      .refine((params) => Object.keys(params).length <= MAX_PARAMETERS, `at most ${MAX_PARAMETERS} parameters`)
      .optional()
      .describe(
        `Parameters of the OCF agent, at most ${MAX_PARAMETERS}. They are checked against its metadata and the node policy. Numbers and booleans are passed as written. Default: the defaults of the OCF agent.`,
      ),
    promotable: z
      .union([z.boolean(), z.literal('all')])
      .optional()
      .meta({
        description:
          'For an OCF agent with promote and demote actions, in an everywhere group. With `true`, each node runs an unpromoted instance, and a group with `promote` promotes one instance. With `all`, every instance is promoted when the OCF agent allows it, as in Galera. See docs/recipes.md#replicated-databases.',
        default: false,
      }),
    replicationScript: scriptNameSchema
      .optional()
      .describe(
        'With `promotable: true`: name of a command in the `scripts` of the node’s policy that prints the replication state of the instance (docs/recipes.md#replication-state). Default: the built-in probe for pgsql, pgsqlms and redis; for other agents the promotion scores decide alone.',
      ),
    acceptRisk: twiceRiskSchema(
      'Accepts that another node may start the resource while it is still active on a lost node. This concerns resources that outlive their processes, such as containers, volume groups and addresses.',
    ),
  })
  .describe('A resource run by an OCF agent (1.0 or 1.1), as Pacemaker runs them.');

const ocfDeclaration = z.strictObject({
  type: z.literal('ocf'),
  ...common,
  agent: z.string(),
  params: z.record(z.string(), z.string()),
  promotable: z.literal([true, 'all']).optional(),
  replicationScript: nameSchema.optional(),
});

/** Matches the names of agents that add addresses. */
const ADDRESSES = /:(IPaddr2?|IPv6addr)$/;

/** By agent, the parameter with the address at which clients find the group: on a network, or in a cloud. */
const CLIENT_ADDRESSES: Readonly<Record<string, string>> = {
  'heartbeat:IPaddr': 'ip',
  'heartbeat:IPaddr2': 'ip',
  'heartbeat:IPv6addr': 'ipv6addr',
  'heartbeat:VIPArip': 'ip',
  'heartbeat:aliyun-vpc-move-ip': 'address',
  'heartbeat:aws-vpc-move-ip': 'ip',
  'heartbeat:awseip': 'elastic_ip',
  'heartbeat:awsvip': 'secondary_private_ip',
  'heartbeat:gcp-vpc-move-ip': 'ip',
  'heartbeat:gcp-vpc-move-route': 'ip',
  'heartbeat:gcp-vpc-move-vip': 'alias_ip',
  'heartbeat:ocivip': 'secondary_private_ip',
  'heartbeat:openstack-virtual-ip': 'ip',
};

/** The agent probes the replication state of promotable instances and reports promotion results (replication.ts). */
export const PROBES_REPLICATION = 'probes-replication';

export const ocf: Kind<typeof ocfSchema, typeof ocfDeclaration> = {
  schema: ocfSchema,
  declaration: ocfDeclaration,
  times: OPERATION_TIMES.ocf,
  capabilities: [
    { ...PROMOTION, keys: ['promotable'] },
    { name: PROBES_REPLICATION, keys: ['replicationScript'], omit: 'keys' },
  ],
  read({ agent: written, params = {}, promotable = false, replicationScript, acceptRisk }, problem) {
    // Pacemaker prefixes the class: ocf:heartbeat:nginx
    const agent = written.replace(/^ocf::?(?=[^:]+:)/, '');
    if (acceptRisk !== undefined && remainderOf(agent, params) === 'nothing')
      problem('acceptRisk', `${agent} leaves nothing behind that two nodes may not have: leave \`acceptRisk\` out`);
    if (promotable !== false && /:drbd$/.test(agent))
      problem('promotable', 'Holdfast promotes DRBD by itself: write `drbd: RESOURCE` in the group that uses the disk');
    if (replicationScript !== undefined && promotable !== true)
      problem('replicationScript', 'only an agent with `promotable: true` has standbys: leave `replicationScript` out');
    return {
      type: 'ocf',
      agent,
      params,
      ...(promotable === false ? {} : { promotable }),
      ...(replicationScript === undefined ? {} : { replicationScript }),
    };
  },
  defaultId: ({ agent }) => nameFrom(agent.slice(agent.indexOf(':') + 1), 'ocf'),
  /** Two resources may have the same key: only the agent knows whether they conflict. */
  exclusiveKeys({ agent, params }) {
    const sorted = Object.entries(params).toSorted(([a], [b]) => (a < b ? -1 : 1));
    return [
      { what: 'agent', name: [agent, ...sorted.map(([key, value]) => `${key}=${value}`)].join(' '), part: 'agent' },
    ];
  },
  addresses({ agent, params }) {
    const parameter = Object.hasOwn(CLIENT_ADDRESSES, agent) ? CLIENT_ADDRESSES[agent] : undefined;
    const [address] = (params[parameter ?? ''] ?? '').split('/');
    return address === undefined || address === '' ? [] : [address];
  },
  dependence: ({ agent }) => (ADDRESSES.test(agent) ? 'independent' : undefined),
  exclusive: ({ agent, params }) => agentExclusivity(agent, params),
  teardowns: [
    {
      of: 'with processes',
      proof: 'its `stop` succeeded and no process is left; or they were killed, and its monitor reports "not running"',
      by: 'the guard, which kills them',
      needs: 'processes that can be killed',
      stuck: 'reset the machine',
    },
    {
      of: 'without processes (container, pool, export)',
      proof: 'its monitor reports "not running" after a `stop`; "not installed" (5) is no proof',
      ...BY_RESET,
      stuck: 'repair the agent or reinstall its software; the stop is retried',
    },
  ],
  remainder: ({ agent, params }) => remainderOf(agent, params),
};
