/**
 * Parses calls of Pacemaker's tools, and replies to those that need no attribute. Options, output and exit codes follow
 * the manual pages of Pacemaker 2.1 and 3.0. Pure.
 *
 * Every node of the group is shown as online, even a lost one: OCF agents evaluate only online nodes, and a primary
 * must mark exactly the standbys that it cannot reach.
 */
import { MAX_ATTRIBUTE_LENGTH } from '../../../../schemas/limits.ts';
import { nameSchema } from '../../../../schemas/names.ts';
import {
  attributeNameSchema,
  attributeValueSchema,
  type InstanceRole,
  scoreName,
} from '../../../../schemas/wire/roles.ts';
import type { Key } from './attributes.ts';
import type { Call, ToolResult } from './calls.ts';

export interface CallContext {
  readonly node: string;
  /** Id of the resource. */
  readonly resource: string;
  readonly instances: readonly Pick<InstanceRole, 'node' | 'role'>[];
  /** The meta attributes of the resource, by their names in Pacemaker's configuration. */
  readonly meta: Readonly<Record<string, string>>;
}

export type Request =
  | { readonly kind: 'answered'; readonly result: ToolResult }
  | { readonly kind: 'read'; readonly key: Key; readonly format: (value: string | undefined) => ToolResult }
  | { readonly kind: 'write'; readonly key: Key; readonly value: string | null; readonly forever: boolean }
  /** A write that stays on this node. */
  | { readonly kind: 'keep'; readonly name: string; readonly value: string }
  /** The agent wants its instance taken off this node. */
  | { readonly kind: 'ban' }
  | { readonly kind: 'unsupported'; readonly why: string };

/** Pacemaker's CRM_EX_NOSUCH. */
const NO_SUCH = 105;

/** By long name: the letter, then `=` if the option requires a value, or `?` if its value is optional. */
type Options = Readonly<Record<string, string>>;
type Given = ReadonlyMap<string, string>;

const ATTRIBUTE_OPTIONS: Options = {
  name: 'n=',
  node: 'N=',
  lifetime: 'l=',
  type: 't=',
  'set-name': 's=',
  default: 'd=',
  resource: 'r=',
  update: 'v=',
  query: 'G',
  delete: 'D',
  quiet: 'q',
  Quiet: 'Q',
  'get-value': '',
  'attr-name': '=',
  'attr-value': '=',
  'delete-attr': '',
  uname: 'U=',
};

const TOOLS: Readonly<Record<string, readonly [Options, (given: Given, context: CallContext) => Request | undefined]>> =
  {
    crm_attribute: [{ ...ATTRIBUTE_OPTIONS, promotion: 'p?' }, crmAttribute], // mutant: promotion/optional-resource
    crm_master: [ATTRIBUTE_OPTIONS, crmMaster],
    attrd_updater: [
      {
        name: 'n=',
        node: 'N=',
        lifetime: 'l=',
        delay: 'd=',
        private: 'p',
        quiet: 'q',
        update: 'U=',
        value: 'v=',
        'update-both': 'B=',
        query: 'Q',
        delete: 'D',
      },
      attrdUpdater,
    ],
    crm_node: [{ name: 'n', partition: 'p', list: 'l', quorum: 'q' }, crmNode],
    crm_mon: [{ 'one-shot': '1', 'as-xml': 'X', 'output-as': '=', inactive: 'r' }, crmMon],
    crm_resource: [{ resource: 'r=', node: 'N=', meta: 'm', 'get-parameter': 'g=', ban: 'B', quiet: 'Q' }, crmResource],
    // the agents' shell functions hand this to crm_mon
    cibadmin: [{ query: 'Q' }, (given) => (given.has('query') ? answered('<cib/>') : undefined)],
    // this version makes OCF agents get the node name from crm_node
    pacemakerd: [{ version: '$' }, (given) => (given.has('version') ? answered('Pacemaker 2.1.5') : undefined)],
  };

export function requestOf({ tool, args }: Pick<Call, 'tool' | 'args'>, context: CallContext): Request {
  const [options, interpret] = (Object.hasOwn(TOOLS, tool) ? TOOLS[tool] : undefined) ?? [];
  const given = options === undefined ? undefined : optionsIn(args, options);
  const request = given === undefined ? undefined : interpret?.(given, context);
  return request ?? { kind: 'unsupported', why: 'Holdfast does not answer this call' };
}

/**
 * Parses as Pacemaker's tools do, which `parseArgs` cannot: it has no optional values. A value is attached (`-pNAME`, `--promotion=NAME`) or is the
 * next argument. A required value may begin with a dash, as -INFINITY does; an optional one only when it is attached.
 * @returns undefined for an unknown option, a missing or surplus value, or an argument that belongs to no option.
 */
function optionsIn(args: readonly string[], known: Options): Given | undefined {
  const given = new Map<string, string>();
  const rest = [...args];
  for (let arg = rest.shift(); arg !== undefined; arg = rest.shift()) {
    const [, long, assigned, letter, tail] = /^--([^=]+)(?:=(.*))?$|^-([^-=?])(.+)?$/s.exec(arg) ?? [];
    const isMeant = ([name, form]: [string, string]) => (letter === undefined ? name === long : form[0] === letter);
    const [name, form] = Object.entries(known).find(isMeant) ?? [];
    if (name === undefined || form === undefined) return undefined;
    let value = assigned ?? tail;
    if (form.endsWith('=')) value ??= rest.shift();
    else if (form.endsWith('?')) value ??= rest[0]?.startsWith('-') === false ? rest.shift() : '';
    else {
      if (assigned !== undefined || tail?.startsWith('-') === true) return undefined;
      // the remaining letters of -1X
      if (tail !== undefined) rest.unshift(`-${tail}`);
      value = '';
    }
    if (value === undefined) return undefined;
    given.set(name, value);
  }
  return given;
}

const answered = (output: string): Request => ({ kind: 'answered', result: { code: 0, output } });

function crmAttribute(given: Given, { node: local, resource }: CallContext): Request | undefined {
  const isScore = given.has('promotion');
  const name = isScore
    ? scoreName(given.get('promotion') || given.get('resource') || resource)
    : (given.get('name') ?? given.get('attr-name'));
  const named = given.get('node') ?? given.get('uname');
  const usual = isScore ? 'reboot' : named === undefined ? 'crm_config' : 'forever';
  const place = given.get('lifetime') ?? given.get('type') ?? usual;
  const scope = { reboot: 'status', status: 'status', forever: 'nodes', nodes: 'nodes', crm_config: 'crm_config' }[
    place
  ];
  if (name === undefined || typeof scope !== 'string') return undefined;
  const key = { node: scope === 'crm_config' ? null : (named ?? local).toLowerCase(), name };
  const value =
    given.has('delete') || given.has('delete-attr') ? null : (given.get('update') ?? given.get('attr-value'));
  if (value !== undefined) return write(key, value, scope !== 'status');
  const isQuiet = given.has('quiet') || given.has('Quiet');
  return {
    kind: 'read',
    key,
    format(found = given.get('default')) {
      if (found === undefined) return { code: NO_SUCH, error: `crm_attribute: ${name} is not set` };
      return { code: 0, output: isQuiet ? found : `scope=${scope}  name=${name} value=${found}` };
    },
  };
}

/** Unlike `crm_attribute --promotion`, it defaults to the lifetime `forever`. */
function crmMaster(given: Given, context: CallContext): Request | undefined {
  return crmAttribute(new Map([['type', 'forever'], ...given, ['promotion', '']]), context);
}

function attrdUpdater(given: Given, { node: local }: CallContext): Request | undefined {
  const name = given.get('name');
  if (name === undefined) return undefined;
  const key = { node: (given.get('node') ?? local).toLowerCase(), name };
  const value = given.has('delete') ? null : (given.get('update') ?? given.get('value') ?? given.get('update-both'));
  // pgsqlms notes the names of all nodes for its own use
  if (given.has('private') && key.node === local && typeof value === 'string' && value.length > MAX_ATTRIBUTE_LENGTH)
    return { kind: 'keep', name, value }; // mutant: promotion/long-attribute
  if (value !== undefined) return write(key, value, false);
  const format = (found = '') => ({ code: 0, output: `name="${name}" host="${key.node}" value="${found}"` });
  return given.has('query') ? { kind: 'read', key, format } : undefined;
}

function write(key: Key, value: string | null, forever: boolean): Request {
  const problem = (why: string): Request => ({ kind: 'unsupported', why });
  if (!nameSchema.nullable().safeParse(key.node).success) return problem('no node can have this name');
  if (!attributeNameSchema.safeParse(key.name).success) return problem('no attribute can have this name');
  if (!attributeValueSchema.nullable().safeParse(value).success)
    return problem('the value is too long, or has characters that Holdfast does not pass to other nodes');
  return { kind: 'write', key, value, forever };
}

function crmNode(given: Given, { node, instances }: CallContext): Request | undefined {
  if (given.has('name')) return answered(node);
  if (given.has('partition')) return answered(instances.map((one) => one.node).join(' '));
  if (given.has('list')) return answered(instances.map((one, index) => `${index + 1} ${one.node} member`).join('\n'));
  return given.has('quorum') ? answered('1') : undefined;
}

/** Agents search this with `grep`, so the order of the XML attributes counts, and each element has a line. */
function crmMon(given: Given, { resource, instances }: CallContext): Request | undefined {
  if (!given.has('as-xml') && given.get('output-as') !== 'xml') return undefined;
  const nodes = instances.map(
    ({ node }, index) =>
      `    <node name="${node}" id="${index + 1}" online="true" standby="false" maintenance="false" unclean="false" type="member"/>`,
  );
  const resources = instances.flatMap(({ node, role }, index) => {
    const shown = role === 'stopped' ? 'Stopped' : role === 'promoted' ? 'Promoted' : 'Unpromoted';
    const runs = role !== 'stopped';
    return [
      `      <resource id="${resource}" resource_agent="ocf" role="${shown}" active="${runs}" orphaned="false" blocked="false" managed="true" failed="false" nodes_running_on="${Number(runs)}">`,
      ...(runs ? [`        <node name="${node}" id="${index + 1}" cached="true"/>`] : []),
      '      </resource>',
    ];
  });
  const clone = [`    <clone id="${resource}-clone" multi_state="true" unique="false">`, ...resources, '    </clone>'];
  const parts = ['  <nodes>', ...nodes, '  </nodes>', '  <resources>', ...clone, '  </resources>'];
  return answered(['<pacemaker-result>', ...parts, '</pacemaker-result>'].join('\n'));
}

function crmResource(given: Given, { node, resource, meta }: CallContext): Request | undefined {
  if (given.get('resource') !== resource) return undefined;
  if (given.has('ban')) return given.get('node')?.toLowerCase() === node ? { kind: 'ban' } : undefined;
  const name = given.has('meta') ? (given.get('get-parameter') ?? '') : '';
  const value = Object.hasOwn(meta, name) ? meta[name] : undefined;
  return value === undefined ? undefined : answered(value);
}
