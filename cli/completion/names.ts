/** Fetches names from the coordinator for a completion, with a short timeout. */

import { title } from '../../messages/operations.ts';
import { onText } from '../../messages/place.ts';
import { aborted } from '../../node-agent/system/index.ts';
import { Client } from '../client/client.ts';
import { type ConnectionOptions, readingConnectionFrom } from '../client/context.ts';
import { contextNames, withContext } from '../client/named-contexts.ts';
import type { Io } from '../io.ts';
import type { NameKind, Suggestion } from './values.ts';

const ANSWER_WITHIN_MS = 1_000;

/** Only names that need no quoting are offered: they come from another machine, and bash would not quote them. */
const PLAIN = /^[A-Za-z0-9][A-Za-z0-9._-]*$/;

/** Returns no names on any error or timeout: a completion cannot show errors, and the command itself will. */
export async function namesOf(kind: NameKind, options: ConnectionOptions, io: Io): Promise<readonly Suggestion[]> {
  const signal = AbortSignal.timeout(ANSWER_WITHIN_MS);
  const names = (await Promise.race([fetchNames(kind, options, io, signal).catch(() => []), aborted(signal)])) ?? [];
  return names.filter(({ value }) => PLAIN.test(value));
}

const suggest = (value: string, description: string): Suggestion => ({ value, description });

async function fetchNames(kind: NameKind, options: ConnectionOptions, io: Io, signal: AbortSignal) {
  if (kind === 'contexts') return (await contextNames(io.env)).map((name) => suggest(name, 'saved context'));
  const silent = { env: withContext(io.env, options.context), note() {}, async *stdinBytes() {} };
  const client = new Client(await readingConnectionFrom(options, silent));
  switch (kind) {
    case 'clusters': {
      const { value } = await client.call('listClusters', { signal });
      return value.clusters.map(({ name, createdAt }) => suggest(name, `created ${createdAt}`));
    }
    case 'operations': {
      const { value } = await client.call('listOperations', { signal });
      return value.operations.map((one) => suggest(one.id, `${title(one)}: ${one.state}`));
    }
    case 'revisions': {
      const { value } = await client.call('listRevisions', { signal });
      return value.revisions.map(({ revision, at }) => suggest(String(revision), `since ${at}`));
    }
    case 'tokens': {
      const { value } = await client.call('listTokens', { signal });
      return value.tokens.map(({ name, role }) => suggest(name, role));
    }
    case 'incidents': {
      const { value } = await client.call('listIncidents', { signal });
      const each = value.incidents.map(({ id, group, openedAt }) => suggest(id, `${group} ${openedAt}`));
      return [suggest('last', 'the newest'), ...each];
    }
    case 'webhooks': {
      const { value } = await client.call('listWebhooks', { signal });
      return value.webhooks.map((one) => suggest(one.id, `${one.state}: ${one.url}`));
    }
    case 'groups':
    case 'nodes': {
      const { value } = await client.call('getStatus', { signal });
      return kind === 'groups'
        ? Object.entries(value.groups).map(([name, group]) => suggest(name, `${group.state}${onText(group)}`))
        : Object.entries(value.nodes).map(([name, { state, joined }]) => suggest(name, joined ? state : 'not joined'));
    }
    default:
      return kind satisfies never;
  }
}
