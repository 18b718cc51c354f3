/** `policy`: shows and extends policy.yaml, which limits what this node may run. Needs no coordinator. */
import { stat } from 'node:fs/promises';
import {
  type Allowed,
  LIST_TYPES,
  LISTS,
  PolicyError,
  policyInForce,
  readAllowed,
  renderPolicy,
  TYPE_FORMS,
} from '../../node-agent/policy/index.ts';
import { DEFAULT_STATE_DIR, identityFiles } from '../../node-agent/state/index.ts';
import { errnoOf, FileWriteError, textOf, writeFileDurably } from '../../node-agent/system/index.ts';
import { CliError, EXIT } from '../exit.ts';
import { print, type Register, type Setting } from '../setting.ts';
import { table } from '../text/format.ts';

export const ALLOW_FORMS = `${TYPE_FORMS}, ocf=provider:type, ocf=provider:type:parameter=value, check=${LIST_TYPES.check.option.value}, route=${LIST_TYPES.route.option.value}, script=NAME=COMMAND`;

async function inForce(path: string) {
  return await policyInForce(path).catch((error: unknown) => {
    if (!(error instanceof PolicyError)) throw error;
    throw new CliError(EXIT.refused, error.message, { next: `fix ${path}; until then this node runs nothing` });
  });
}

async function show(setting: Setting): Promise<void> {
  const { policy: path } = identityFiles(setting.stateDir);
  const { rules, fileError, path: from } = await inForce(path);
  const lists = await Promise.all(
    LISTS.map(async (list) => {
      const listed = rules.lists[list];
      const own = listed === undefined ? await LIST_TYPES[list].defaults?.read() : undefined;
      const values = own ?? (listed ?? []).map(({ value }) => value);
      return { list, values, by: listed?.[0]?.line, own: own !== undefined };
    }),
  );
  const agents = [...rules.agents].map(([agent, { line, params }]) => ({
    agent,
    line,
    params: Object.fromEntries([...params].map(([name, { values }]) => [name, values.map(({ value }) => value)])),
  }));
  if (fileError !== undefined) setting.io.note(`! ${fileError.message}; until that is fixed, ${from} applies`);
  const allow = {
    ...Object.fromEntries(lists.map(({ list, values }) => [list, values])),
    ocf: Object.fromEntries(agents.map(({ agent, params }) => [agent, params])),
  };
  const scripts = Object.fromEntries([...rules.scripts].map(([name, { value }]) => [name, value]));
  const power = rules.power?.map(({ node, place, devices, problem }) => ({
    node,
    place,
    agents: devices.map(({ agent }) => agent),
    problem,
  }));
  const result = { schema: 'holdfast/policy/v1', path: from, allow, scripts, power, mistake: fileError?.message };
  const rows = lists.map(({ list, values, by, own }) => [
    list,
    values.join(', ') || 'nothing',
    by === undefined ? (own ? 'default: this node’s own' : '') : `line ${by}`,
  ]);
  const ocf = agents.map(({ agent, line, params }) => [
    'ocf',
    [agent, ...Object.entries(params).map(([name, values]) => `${name}=${values.join('|')}`)].join(' '),
    `line ${line}`,
  ]);
  const named = [...rules.scripts].map(([name, { value, line }]) => ['script', `${name}: ${value}`, `line ${line}`]);
  for (const { problem } of power ?? []) if (problem !== undefined) setting.io.note(`! ${problem}`);
  const devices = (power ?? []).map(({ node, agents }) => ['power', `${node}: ${agents.join(', ') || 'invalid'}`, '']);
  const all = [...rows, ...(ocf.length === 0 ? [['ocf', 'nothing', '']] : ocf), ...named, ...devices];
  print(setting, result, table(['KIND', 'ALLOWED', from], all));
}

async function allow(setting: Setting, options: readonly string[]): Promise<void> {
  const { policy: path } = identityFiles(setting.stateDir);
  const changed = await extendPolicy(path, options);
  const done = changed ? `${path} allows it now; the agent reads it at once` : `${path} allows it already`;
  print(setting, { schema: 'holdfast/policy-changed/v1', path, changed }, done);
}

/** Adds the values of `--allow` to a policy file. @returns whether the file has changed. @throws {CliError} */
export async function extendPolicy(path: string, options: readonly string[]): Promise<boolean> {
  const wanted = options.map((option): Allowed => {
    const allowed = readAllowed(option);
    if ('problem' in allowed)
      throw new CliError(EXIT.usage, `${option}: ${allowed.problem}`, { next: `write ${ALLOW_FORMS}` });
    return allowed;
  });
  const { text: before, fileError } = await inForce(path);
  const mode = await stat(path).then(
    (found) => found.mode & 0o777,
    () => undefined,
  );
  // a missing file is recreated from the active policy; an invalid one must be repaired by its administrator
  if (fileError !== undefined && mode !== undefined)
    throw new CliError(EXIT.refused, fileError.message, { next: `fix ${path}, then run the same command again` });
  const text = await added(before ?? renderPolicy([]), wanted, path);
  const changed = text !== before || mode === undefined;
  if (changed) await write(path, text, mode ?? 0o644);
  return changed;
}

async function added(before: string, wanted: readonly Allowed[], path: string): Promise<string> {
  const { withAllowed } = await import('../../node-agent/policy/edit.ts');
  let text = before;
  for (const one of wanted) {
    const own = 'list' in one ? await LIST_TYPES[one.list].defaults?.read() : undefined;
    try {
      text = withAllowed(text, one, path, own);
    } catch (error) {
      if (error instanceof PolicyError) throw new CliError(EXIT.refused, error.message, { cause: error });
      throw error;
    }
  }
  return text;
}

async function write(path: string, text: string, mode: number): Promise<void> {
  await writeFileDurably(path, text, mode).catch((error: unknown) => {
    const code = error instanceof FileWriteError ? error.code : errnoOf(error);
    if (code === undefined) throw error;
    const isElsewhere = ['EACCES', 'EPERM', 'ENOENT'].includes(code);
    throw new CliError(EXIT.refused, textOf(error), {
      next: isElsewhere
        ? 'run it as root, on a machine that has joined (`holdfast join`)'
        : 'fix that, then run the same command again; until then the previous policy applies',
      cause: error,
    });
  });
}

export const registerPolicy: Register = (program, action) => {
  const family = program
    .command('policy')
    .description('Show or extend policy.yaml, which limits what this node may run');
  const stateDir = ['--state-dir <dir>', 'where `holdfast join` put the policy', DEFAULT_STATE_DIR] as const;
  family
    .command('show')
    .option(...stateDir)
    .description('Show what this node allows, and by which line')
    .epilogue('Run it on the node, as root.\n\nExample: holdfast policy show')
    .action(action(show));
  family
    .command('allow')
    .argument('<what...>', ALLOW_FORMS)
    .option(...stateDir)
    .description('Allow this node to run more')
    .epilogue(`
As \`--allow\` of \`holdfast join\`. The rest of policy.yaml stays as it is, with its comments; the agent reads it at once. To remove a rule,
edit the file. Run it on the node, as root.

Examples: holdfast policy allow service=nginx 'mount=/srv/*'
          holdfast policy allow ocf=heartbeat:nginx:port=80 ocf=heartbeat:nginx:configfile=/etc/nginx/nginx.conf
          holdfast policy allow 'script=replication=/usr/local/sbin/replicates --quiet'`)
    .action(action(allow));
};
