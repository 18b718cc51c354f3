/** Verifying a coordinator at another URL, and switching the link to it. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { createPrivateKey, generateKeyPairSync } from 'node:crypto';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import type { Reply } from '../../schemas/wire/reply.ts';
import { rawPublicKey } from '../../schemas/wire/session.ts';
import { type Coordinator, startCoordinator } from '../../test/coordinator/harness.ts';
import { identityFiles } from '../state/paths.ts';
import { type Identity, joinCluster, loadIdentity, updateNodeFile } from './identity.ts';
import { MovableLink, probeCoordinator } from './relocation.ts';
import { joinRequest } from './testing/join.ts';
import type { TransportOptions } from './transport.ts';

let coordinator: Coordinator;
let stateDir: string;
before(async () => {
  coordinator = await startCoordinator();
  stateDir = await mkdtemp(join(tmpdir(), 'holdfast-elsewhere-'));
});
after(async () => {
  await coordinator.close();
  await rm(stateDir, { recursive: true });
});

test('a coordinator is accepted if it has the named key, the cluster’s history, and this node', async () => {
  await joinCluster(joinRequest(stateDir, { url: 'http://127.0.0.1:1/' }));
  const key = createPrivateKey(await readFile(identityFiles(stateDir).key));
  const adopt = async (publicKey: string, history: string, cluster = 'shop') => {
    const snapshot = {
      version: '1.1.0123456789abcdef',
      cluster,
      history,
      revision: 0,
      document: '',
      groups: [],
      tokens: [],
      nodes: [{ name: 'alice', publicKey, mode: 'ready' }],
      webhooks: false,
    };
    const path = `/v1/clusters/${cluster}/adopt`;
    const { status, body } = await coordinator.admin('POST', path, { spare: snapshot, epochs: {}, coordinator: null });
    equal(status, 200, JSON.stringify(body));
    return body.clusterKey as string;
  };
  const clusterKey = await adopt(rawPublicKey(key), 'h1');
  const url = `${coordinator.origin}/`;
  const found = await probeCoordinator(stateDir, { url, clusterKey });
  if ('problem' in found) throw new Error(found.problem);
  equal(found.identity.url, url);
  equal(found.generation >= 2 ** 24, true);

  const problem = async (place: { url: string; clusterKey: string }) => {
    const wrong = await probeCoordinator(stateDir, place);
    return 'problem' in wrong ? wrong.problem : 'none';
  };
  const another = rawPublicKey(generateKeyPairSync('ed25519').privateKey);
  match(await problem({ url, clusterKey: another }), /does not have the key|status 4/);
  match(await problem({ url: 'http://127.0.0.1:1/', clusterKey }), /nothing listens/);
  await updateNodeFile(stateDir, { history: 'another' });
  match(await problem({ url, clusterKey }), /another history of cluster shop/);
  equal((await loadIdentity(stateDir)).url, 'http://127.0.0.1:1/', 'the probe changes nothing');
});

test('late messages from the previous coordinator are ignored', () => {
  const links: { options: TransportOptions; did: string[] }[] = [];
  const received: string[] = [];
  const link = new MovableLink(
    (options) => {
      const did: string[] = [];
      links.push({ options, did });
      const act = (what: string) => () => void did.push(what);
      return {
        start: act('start'),
        close: act('close'),
        send: act('send'),
        place: () => ({}),
        way: 'http',
        trouble: undefined,
        removed: false,
      };
    },
    {
      identity: { url: 'http://old/' },
      onReply: ({ id }: Reply) => received.push(id),
      onRefused: () => received.push('refused'),
      backoff: { reset: () => received.push('backoff ended') },
      onTransportChange: () => received.push('other way'),
    } as unknown as TransportOptions, // the link hands the other options on unread
  );
  link.start();
  link.moveTo({ url: 'http://new/' } as Identity);
  const [before, now] = links;
  deepEqual([before?.did, now?.did], [['start', 'close'], ['start']]);
  before?.options.onReply({ id: 'old' } as Reply);
  before?.options.onRefused({ code: 'node-removed', detail: '' });
  now?.options.onReply({ id: 'new' } as Reply);
  deepEqual(received, ['backoff ended', 'other way', 'new']);
  equal(now?.options.identity.url, 'http://new/');
});
