/**
 * Runs an example from docs/recipes.md or another page. The document, policy and settings come from the page; the
 * programs are Debian's, run by their own units.
 */
import { deepEqual } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { labUnavailable } from '../../hosts/available.ts';
import type { Host } from '../../hosts/host.ts';
import { packagesUnavailable } from '../../hosts/packages.ts';
import { systemdPackages } from '../../hosts/systemd.ts';
import { Cluster } from '../../product/cluster.ts';
import { repoRoot } from '../../tools/paths.ts';
import { until } from '../../tools/until.ts';
import { type Step, stepsOf } from '../walk.ts';

/** The machine on which the pages run operator commands. */
const COORDINATOR = 'coordinator';

/** Extra Debian packages: one list, so that they are unpacked once. */
const packages = [
  ...['keepalived', 'haproxy', 'unbound', 'bind9-dnsutils', 'freeradius', 'freeradius-utils'],
  ...['patroni', 'etcd-server', 'postgresql'],
];

export interface ExampleOptions {
  /** Default: docs/recipes.md. */
  readonly page?: string;
  /** The section heading. Default: the whole page. */
  readonly example?: string;
  /** Prepares a node as the package scripts and the administrator would have before the example starts. */
  readonly setUp: (host: Host, cluster: Cluster) => Promise<void>;
  /** Prepares the other machines; runs before `setUp`. */
  readonly before?: (cluster: Cluster) => Promise<void>;
  readonly timeoutMs?: number;
}

/** A test on an example's cluster, with its document applied. Skipped if the packages are unavailable. */
export function playExample(
  name: string,
  options: ExampleOptions,
  play: (cluster: Cluster, t: TestContext) => Promise<void>,
): void {
  const { page = 'docs/recipes.md', example, before, setUp } = options;
  test(name, { skip: labUnavailable() ?? false, timeout: options.timeoutMs ?? 120_000 }, async (t) => {
    const missing = await packagesUnavailable([...packages, ...systemdPackages]);
    if (missing !== undefined) return t.skip(missing);
    await using cluster = await Cluster.start({ ...NODES, services: [], document: null, packages });
    try {
      await before?.(cluster);
      for (const node of NODES.hosts) await setUp(cluster.host(node), cluster);
      await follow(cluster, stepsIn(page, example));
      await play(cluster, t);
      deepEqual(await cluster.observer.overlaps({ sinceMs: 0 }), [], 'never two holders of an address');
    } catch (error) {
      const events = await cluster.product.mustCli(['events']).catch(String);
      const why = await cluster.product.mustCli(['status']).catch(String);
      const message = error instanceof Error ? error.message : String(error);
      throw new Error(`${message}\n${why}\n${events}\n${await cluster.lab.logs()}`, { cause: error });
    }
  });
}

const NODES = { hosts: ['alice', 'bob'], init: 'systemd' } as const;

/** Runs the section's steps. Applies its document at the end, unless a step has done so. */
async function follow(cluster: Cluster, steps: readonly Step[]): Promise<void> {
  const { lab, product } = cluster;
  let document: string | undefined;
  for (const step of steps)
    switch (step.kind) {
      case 'action':
        throw new Error(`an example cannot do this: ${step.words.join(' ')}`);
      case 'file':
        for (const place of step.places) {
          const [host = '', path = ''] = place.split(':');
          if (host !== COORDINATOR) await lab.host(host).writeFile(path, step.content);
          else {
            document = step.content.replace(/^cluster: .*$/m, `cluster: ${product.cluster}`);
            await lab.arbiter.writeFile(path, document);
          }
        }
        break;
      case 'commands':
        for (const host of step.hosts)
          if (host !== COORDINATOR) await lab.host(host).mustExec(['bash', '-ec', step.script]);
          else {
            const [program, ...words] = step.script.trim().split(/\s+/);
            if (program !== 'holdfast') throw new Error(`an example types this on no node: ${step.script}`);
            await product.mustCli(words);
            document = undefined;
          }
        break;
      default:
        step satisfies never;
    }
  if (document !== undefined) await product.apply(document);
}

/** The steps in a section of a page. */
function stepsIn(page: string, heading: string | undefined): readonly Step[] {
  const text = readFileSync(join(repoRoot, page), 'utf8');
  const section = heading === undefined ? text : text.split(/^## /m).find((one) => one.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`${page} has no section “${heading}”`);
  return stepsOf(section);
}

/** Waits until only this node holds the address. */
export async function addressOn(cluster: Cluster, address: string, node: string, deadlineMs = 20_000): Promise<void> {
  const what = `${address} to be on ${node} alone`;
  await until(() => cluster.observer.holders(address).join() === node, { deadlineMs, what });
}

/** Waits until the node does not meet a need of the group; @returns the reason that `why` gives. */
export async function unmet(cluster: Cluster, group: string, node: string): Promise<string> {
  return await until(
    async () => {
      const { candidates } = await cluster.why(group);
      const found = candidates.find((candidate) => candidate.node === node)?.reasons;
      const reason = found?.find((one) => one.rule === 'refuses' && one.needs === 'unmet');
      return reason?.rule === 'refuses' && `${reason.resource}: ${reason.detail}`;
    },
    { deadlineMs: 20_000, what: `${node} not to meet the needs of ${group}` },
  );
}
