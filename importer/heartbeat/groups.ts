/** Translates the lines of haresources into groups. */

import ipaddr from 'ipaddr.js';
import { MAX_RESOURCES_PER_GROUP } from '../../schemas/limits.ts';
import { memoized } from '../collections.ts';
import { type DraftResource, FAILBACK, type Finding } from '../draft.ts';
import { canFence } from '../power/index.ts';
import { deviceOf, protection } from '../resources/index.ts';
import { ImportError, type Word } from '../source.ts';
import type { Line } from './files.ts';
import { type Context, fromWord, isService } from './resources.ts';
import type { Settings } from './settings.ts';

/** Higher than the limit of a group, so that an oversized group still appears as a comment. */
const MAX_WORDS_OF_LINE = 4 * MAX_RESOURCES_PER_GROUP;
/** Script names that suggest storage or a virtual machine. */
const HOLDS_STORAGE = /mount|drbd|disk|lvm|^vg|zfs|zpool|raid|scsi|crypt|xen|kvm|vserver|openvz|^vz|fs$/i;

interface Members {
  readonly resources: DraftResource[];
  readonly findings: Finding[];
  /** Names of the administrator's own scripts. */
  readonly scripts: string[];
  missing?: string;
}

/** @param first the node that the line begins with. */
export function addGroup(line: Line, first: string, settings: Settings, context: Context, running: Running): void {
  const { draft } = context;
  if (line.rest.length > MAX_WORDS_OF_LINE)
    throw new ImportError(`the line has more than ${MAX_WORDS_OF_LINE} resources`, 'divide it into several', line.at);
  const followed = new Set<string>();
  const own = line.rest.filter(({ text, at }) => {
    const runner = running.get(text);
    if (runner === undefined || (runner.first ?? first) !== first) return true;
    const where =
      runner.first === undefined ? ' on every node, so it has to start without the addresses' : ' once for all lines';
    draft.note(at, text, 'differently', `the group ${runner.group} runs it${where}; this line is \`with\` that group`);
    followed.add(runner.group);
    return false;
  });
  const members = membersOf(own, context);
  if (members.resources.length === 0 && members.missing === undefined) {
    draft.note(line.at, line.first.text, 'not needed', 'the line has no resource for a group to run');
    draft.add(members.findings);
    return;
  }
  const on = [first, ...draft.nodes.map(({ name }) => name).filter((name) => name !== first)];
  const name = draft.groupNames.take(nameOf(members));
  const method = !settings.hasWatchdog && canFence(settings.power, draft.nodes) ? 'power' : 'watchdog';
  const safe = protection(members.resources, on.length, { fence: method });
  const fence = safe.fenceReason ?? whyFenced(members, settings);
  const isColocated = [...running.values()].some((one) => one.first !== undefined && followed.has(one.group));
  const failback = settings.failsBack && on.length > 1 && !isColocated;
  for (const { text } of own)
    if (!running.has(text) && isService(text, context)) running.set(text, { group: name, first });
  draft.note(line.at, line.first.text, 'over', `the group ${name}, in this order; ${first} is first in \`on\``, name);
  draft.add([...members.findings, ...safe.findings], name);
  if (fence !== undefined && safe.fenceReason === undefined)
    draft.note(line.at, line.first.text, 'differently', `fence: ${method}: ${fence}`, name);
  draft.group({
    name,
    resources: safe.resources,
    at: line.at,
    rules: {
      on,
      with: followed.size === 0 ? undefined : [...followed],
      failback: failback ? FAILBACK : undefined,
      needs: settings.needs.length === 0 ? undefined : [...settings.needs],
      fence: fence === undefined ? undefined : method,
    },
    comments: { failback: 'auto_failback', needs: 'ipfail', fence },
    leftOut: members.missing === undefined ? undefined : `it lacks ${members.missing}`,
  });
}

function membersOf(words: readonly Word[], context: Context): Members {
  const members: Members = { resources: [], findings: [], scripts: [] };
  const { resources, findings, scripts } = members;
  for (const word of words) {
    const { text, at } = word;
    const route = /^IProute::/.test(text) ? addRoute(word, resources) : undefined;
    if (route !== undefined) {
      findings.push(route);
      continue;
    }
    const made = fromWord(word, context);
    findings.push(...made.findings);
    if (made.is === 'impossible') members.missing ??= made.why;
    if (made.is !== 'carried') continue;
    const { written, comment, script } = made;
    const device = deviceOf(written) ?? '';
    const isPromoted = scripts.length > 0 || resources.some((one) => one.written.drbd !== undefined);
    if (device.startsWith('/dev/drbd') && !isPromoted && members.missing === undefined) {
      const what = 'no earlier resource promotes the device: add drbddisk::NAME before it and import again';
      findings.push({ at, old: device, verdict: 'not possible', what });
      members.missing = `the DRBD resource of ${device}`;
    }
    if (script !== undefined) scripts.push(script);
    resources.push({ written, comment, old: [text.split('::')[0] ?? text], at });
  }
  return members;
}

/** Attaches the default route to an earlier address in the gateway's subnet, if there is one. */
function addRoute({ text, at }: Word, resources: DraftResource[]): Finding | undefined {
  const gateway = text.slice('IProute::'.length);
  if (!ipaddr.IPv4.isValidFourPartDecimal(gateway)) return undefined;
  for (const [index, resource] of resources.entries()) {
    const { vip } = resource.written;
    const long = typeof vip === 'string' || Array.isArray(vip) ? { address: vip } : vip;
    if (typeof long?.address !== 'string' || 'route' in long || !ipaddr.IPv4.isValidCIDR(long.address)) continue;
    if (!ipaddr.IPv4.parse(gateway).match(ipaddr.IPv4.parseCIDR(long.address))) continue;
    const route = `default via ${gateway}`;
    resources[index] = { ...resource, written: { vip: { ...long, route } } };
    const what = `route: ${route}, with ${long.address}; the script is assumed to set the default route. The host’s own default route needs a higher metric`;
    return { at, old: text, verdict: 'differently', what };
  }
  return undefined;
}

/** A line has no name, so the group is named after its service, or else its disk or address. */
function nameOf({ resources }: Members): string {
  const service = resources.findLast(({ written }) => written.service !== undefined)?.old[0];
  const drbd = resources.map(({ written }) => written.drbd).find((name) => typeof name === 'string');
  const agent = resources.findLast(({ written }) => written.ocf !== undefined)?.old[0];
  const vip = resources.find(({ written }) => written.vip !== undefined)?.written.vip;
  const address = typeof vip === 'object' && !Array.isArray(vip) ? vip.address : vip;
  return service ?? drbd ?? agent ?? (address === undefined ? 'group' : `ip-${String(address).split('/')[0]}`);
}

function whyFenced({ resources, scripts }: Members, { hasStonith, hasWatchdog }: Settings): string | undefined {
  if (hasWatchdog) return 'ha.cf has a watchdog';
  if (hasStonith && resources.some(({ written }) => written.vip === undefined)) return 'it takes the place of stonith';
  const holder = scripts.find((script) => HOLDS_STORAGE.test(script));
  return holder && `by its name ${holder} holds a disk or a guest, which the guard cannot take away`;
}

/** The group that runs a service. Heartbeat allowed a service on several lines; here a unit belongs to one group. */
export interface Runner {
  readonly group: string;
  /** The preferred node of the service's line. Absent if the service runs on every node. */
  readonly first?: string;
}

/** By service name. */
export type Running = Map<string, Runner>;

const isAddress = (word: string) => /^((\d+\.){3}\d+(\/|$)|IP(addr2?|v6addr)::)/i.test(word);

/** Clones each service that several nodes run at once, unless it may depend on a disk or script of its line. */
export function runEverywhere(lines: readonly Line[], context: Context): Running {
  const { draft } = context;
  const running: Running = new Map();
  const uses = lines.flatMap((line) => line.rest.map((word) => ({ line, word })));
  const isPlain = memoized(({ rest }: Line) => rest.every(({ text }) => isAddress(text) || isService(text, context)));
  for (const [text, own] of Map.groupBy(uses, ({ word }) => word.text)) {
    const word = own[0]?.word;
    const nodes = new Set(own.map(({ line }) => line.first.text.toLowerCase()));
    if (word === undefined || nodes.size < 2 || isAddress(text) || !own.every(({ line }) => isPlain(line))) continue;
    const made = fromWord(word, context);
    if (made.is !== 'carried') continue;
    const name = draft.groupNames.take(text);
    draft.add(made.findings, name);
    const resources = [{ written: made.written, old: [text], at: word.at }];
    draft.group({
      name,
      comment: 'on the lines of several nodes',
      rules: { everywhere: true },
      at: word.at,
      resources,
    });
    running.set(text, { group: name });
  }
  return running;
}
