/**
 * This node's identity: its key pair (the private key never leaves it), its coordinator, and the cluster's public key.
 *
 * STATE_DIR holds `node.key` (PKCS8 PEM, 0600), `node.json` (written last, completing the join), `policy.yaml` and
 * `reset.env`; also `node.key.next` during a rekey (rekey.ts), and `node.key.joining` while a removed node rejoins.
 */
import { createPrivateKey, generateKeyPairSync, type KeyObject, randomUUID } from 'node:crypto';
import { mkdir, rm, stat } from 'node:fs/promises';
import { isIP } from 'node:net';
import * as z from 'zod';
import type { enrolledSchema, enrolSchema } from '../../schemas/api/api.ts';
import { PEER_PORT } from '../../schemas/limits.ts';
import { nameSchema } from '../../schemas/names.ts';
import { urlOrderNumberSchema } from '../../schemas/wire/peer.ts';
import {
  enrolledText,
  fingerprintIn,
  fingerprintOf,
  isPublicKey,
  isSignedBy,
  joinText,
  memberSchema,
  rawPublicKey,
  signText,
} from '../../schemas/wire/session.ts';
import { identityFiles, resetFile, StateFile } from '../state/index.ts';
import { ignoring, parseJson, readIfThere, writeFileDurably } from '../system/index.ts';
import { readServiceTokens, type ServiceTokens } from './service-tokens.ts';

const nodeFileSchema = z.object({
  /** Base URL of the coordinator's API, ending in a slash, with an optional certificate pin (schemas/wire/pin.ts). */
  url: z.url(),
  cluster: nameSchema,
  node: nameSchema,
  /** Public key of the cluster (schemas/wire/session.ts); only the coordinator can sign with it. */
  clusterKey: z.string().refine(isPublicKey, 'is not a public key'),
  /** Identifies the history of the cluster's data that this node belongs to (C7). */
  history: z.string().min(1).max(64).nullable(),
  /** The number of the last `holdfast node set-url` that this node has executed. */
  urlOrder: urlOrderNumberSchema.optional(),
  /** Where this node listens for peers. Absent: on every address, at PEER_PORT. */
  lan: z
    .object({
      address: z
        .string()
        .refine((text) => isIP(text) !== 0, 'is not an IP address')
        .optional(),
      port: z.int().min(1).max(65_535),
    })
    .optional(),
  /** Proves to a coordinator with older data that this node is a member (C7). */
  member: memberSchema.optional(),
  /** Changes with each join, so that an agent from an earlier join restarts and reports everything again. */
  joinId: z.string().optional(),
});
/** The identity without its private key. */
export type NodeFile = z.infer<typeof nodeFileSchema>;

export interface Identity extends NodeFile {
  readonly key: KeyObject;
  readonly serviceTokens?: ServiceTokens;
}

/** The identity cannot be used. The message says what is wrong with which file, and what to do. */
export class IdentityError extends Error {
  readonly reason: 'not-joined' | 'damaged' | 'too-open' | 'joined-elsewhere' | 'bad-token' | 'not-the-coordinator';
  /** A shell command that repairs it. */
  readonly fix: string | undefined;
  constructor(reason: IdentityError['reason'], message: string, fix?: string) {
    super(message);
    this.name = 'IdentityError';
    this.reason = reason;
    this.fix = fix;
  }
}

/** @returns undefined if the node has not joined. @throws {IdentityError} if the file is there but cannot be used. */
export async function readNodeFile(stateDir: string): Promise<NodeFile | undefined> {
  const path = identityFiles(stateDir).node;
  const text = await readIfThere(path);
  if (text === undefined) return undefined;
  const parsed = nodeFileSchema.safeParse(parseJson(text));
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  // the only part that an administrator edits
  if (parsed.error.issues.every((one) => one.path[0] === 'lan'))
    throw new IdentityError(
      'damaged',
      `${path}: ${issue?.path.join('.')}: ${issue?.message}; fix it, as in "lan": {"address": "192.0.2.7", "port": ${PEER_PORT}}, or remove \`lan\` to listen on every address`,
    );
  throw new IdentityError(
    'damaged',
    `${path} is damaged; join again: remove it and run \`holdfast join\` with a new token`,
  );
}

/**
 * Reads the identity from the state directory.
 * @throws {IdentityError} if the node has not joined, a file is damaged, or others may read or write the key.
 */
export async function loadIdentity(stateDir: string): Promise<Identity> {
  const node = await readNodeFile(stateDir);
  if (node === undefined)
    throw new IdentityError(
      'not-joined',
      `${stateDir} holds no identity: this node has not joined a cluster; run \`holdfast join TOKEN\``,
    );
  const path = identityFiles(stateDir).key;
  const key = await readKey(path);
  if (key === undefined) throw new IdentityError('damaged', `${path} is missing; join again, with a new token`);
  return { ...node, key, serviceTokens: await readServiceTokens(stateDir) };
}

export async function saveNodeFile(stateDir: string, file: NodeFile): Promise<void> {
  const { url, urlOrder, cluster, node, clusterKey, history, lan, member, joinId } = file;
  await writeFileDurably(
    identityFiles(stateDir).node,
    `${JSON.stringify({ url, urlOrder, cluster, node, clusterKey, history, lan, member, joinId }, null, 2)}\n`,
    0o600,
  );
}

let updated: Promise<void> = Promise.resolve();

/** Updates node.json. Concurrent updates are serialized. @throws {FileWriteError} */
export async function updateNodeFile(
  stateDir: string,
  change: Partial<Pick<NodeFile, 'history' | 'clusterKey' | 'url' | 'urlOrder' | 'member'>>,
): Promise<void> {
  const before = updated;
  const update = async () => {
    await before.catch(() => undefined); // the caller of that update gets its error
    const file = await readNodeFile(stateDir);
    if (file !== undefined) await saveNodeFile(stateDir, { ...file, ...change });
  };
  updated = update();
  await updated;
}

/** @throws {IdentityError} when others may read or write the key, or it is another user's. */
async function refuseOpenKey(path: string, remedy: string): Promise<void> {
  const { mode, uid } = await stat(path);
  if ((mode & 0o077) !== 0)
    throw new IdentityError(
      'too-open',
      `${path} can be read by others (mode ${(mode & 0o777).toString(8)}), so the key may be known: ${remedy}, or, if you are sure that nobody read it, chmod 600 ${path}`,
      `chmod 600 ${path}`,
    );
  const self = process.getuid?.() ?? 0;
  if (uid !== self && uid !== 0)
    throw new IdentityError(
      'too-open',
      `${path} belongs to another user (uid ${uid}); chown it to the one that runs the agent`,
    );
}

/**
 * @param remedy what to do about a key that cannot be used.
 * @returns undefined if there is no such file.
 * @throws {IdentityError} `too-open` when others may read or write it, `damaged` when it is no such key.
 */
export async function readKey(
  path: string,
  type: 'Ed25519' | 'X25519' = 'Ed25519',
  remedy = 'remove the node and join again',
): Promise<KeyObject | undefined> {
  const pem = await readIfThere(path);
  if (pem === undefined) return undefined;
  await refuseOpenKey(path, remedy);
  try {
    const key = createPrivateKey(pem);
    if (key.asymmetricKeyType === type.toLowerCase()) return key;
  } catch {
    // the same advice as for a key of another type
  }
  throw new IdentityError('damaged', `${path} is not an ${type} private key; ${remedy}`);
}

/** The usable keys of this node: two while its key is being changed. */
export async function nodeKeys(stateDir: string): Promise<KeyObject[]> {
  const { key, nextKey } = identityFiles(stateDir);
  const found = await Promise.allSettled([readKey(key), readKey(nextKey)]);
  return found.flatMap((one) => (one.status === 'fulfilled' && one.value !== undefined ? [one.value] : []));
}

/** `replaced`: the coordinator has another key for this node. `stranger`: a different cluster responds. */
export type Membership =
  | { readonly is: 'member' | 'removed' | 'replaced' | 'stranger' }
  | { readonly is: 'unknown'; readonly why: string; readonly lacksCluster?: true };

export type Enrolment = z.infer<typeof enrolSchema>;
export type Enrolled = Omit<z.infer<typeof enrolledSchema>, 'cluster' | 'node'>;

export interface JoinRequest {
  readonly stateDir: string;
  readonly url: string;
  readonly cluster: string;
  readonly node: string;
  readonly token: string;
  /** Text of policy.yaml, for a node that has none yet. */
  readonly policy: string;
  /** Where to listen for other nodes; undefined: on every address, at PEER_PORT. */
  readonly lan?: NodeFile['lan'];
  /** Text of reset.env. Only a `chosen` one replaces an existing file. */
  readonly reset: { readonly text: string; readonly chosen: boolean };
  /** Called if the machine has joined already. */
  readonly membership: () => Promise<Membership>;
  /** Sends the enrolment to the coordinator; rejects when it is refused. */
  readonly enrol: (body: Enrolment) => Promise<Enrolled>;
}

export type JoinOutcome = { readonly outcome: 'joined'; readonly policy: 'written' | 'kept' } | AlreadyJoined;

interface AlreadyJoined {
  readonly outcome: 'already-joined';
  readonly identity: Identity;
  /** Why the coordinator has not confirmed the membership. The node may have been removed. */
  readonly unconfirmed?: string;
}

/**
 * Creates a key pair, enrols it and writes the node's files, so that a crash leaves a complete identity or none.
 * An existing identity is only overwritten if it cannot be used or its coordinator no longer accepts it.
 * @throws {IdentityError} `joined-elsewhere` if the directory belongs to another node or cluster; `bad-token`;
 * `not-the-coordinator` if the server lacks the key that the token names; any error of `enrol`.
 */
export async function joinCluster(request: JoinRequest): Promise<JoinOutcome> {
  const { stateDir, url, cluster, node } = request;
  const files = identityFiles(stateDir);
  const existing = await readNodeFile(stateDir);
  const joined = existing && (await alreadyJoined(request, existing));
  if (joined !== undefined) return joined;
  const fingerprint = fingerprintIn(request.token);
  if (fingerprint === undefined)
    throw new IdentityError(
      'bad-token',
      'this is not a complete join token: copy the whole line that `holdfast node token create` printed',
    );
  await mkdir(stateDir, { recursive: true, mode: 0o700 });
  const keyFile = existing === undefined ? files.key : files.joiningKey;
  const pem = await enrollingKey(keyFile);
  const key = createPrivateKey(pem);
  // on disk before the enrolment: if the answer is lost, the same key can repeat the same token
  await writeFileDurably(keyFile, pem, 0o600);
  const publicKey = rawPublicKey(key);
  const proof = signText(key, joinText(cluster, node, publicKey, request.token));
  const { history, clusterKey, signature } = await request.enrol({ token: request.token, node, publicKey, proof });
  const signed = isSignedBy(clusterKey, signature, enrolledText(cluster, node, publicKey, history));
  // mutant: cluster-key/joined
  if (!signed || fingerprintOf(clusterKey) !== fingerprint)
    throw new IdentityError(
      'not-the-coordinator',
      `the server at ${url} does not have the key ${fingerprint} that the token names: it is not the coordinator that made the token, or an intermediary is impersonating it; the token may be known to it: \`holdfast node remove ${node}\`, and create another one`,
    );
  const policy = (await readIfThere(files.policy)) === undefined ? 'written' : 'kept';
  if (policy === 'written') await writeFileDurably(files.policy, request.policy, 0o644);
  const reset = resetFile(stateDir);
  if (request.reset.chosen || (await readIfThere(reset)) === undefined)
    await writeFileDurably(reset, request.reset.text, 0o644);
  await new StateFile(stateDir).enter(history);
  const lan = request.lan ?? existing?.lan;
  await saveNodeFile(stateDir, { url, cluster, node, clusterKey, history, lan, joinId: randomUUID() });
  if (existing !== undefined) {
    // last: an agent that finds the new key has to see that it belongs to another join
    await writeFileDurably(files.key, pem, 0o600);
    await Promise.all([files.joiningKey, files.nextKey].map((path) => rm(path, { force: true })));
  }
  return { outcome: 'joined', policy };
}

/** @returns undefined if the identity is unusable or revoked, and may be replaced. @throws {IdentityError} */
async function alreadyJoined(request: JoinRequest, existing: NodeFile): Promise<AlreadyJoined | undefined> {
  const { stateDir, url, cluster, node } = request;
  const identity = await loadIdentity(stateDir).catch(ignoring(IdentityError));
  // an identity without its key is useless
  if (identity === undefined) return undefined;
  // a script that repeats the join may still name the URL from before `node set-url`
  const wasMoved =
    existing.urlOrder !== undefined && fingerprintIn(request.token) === fingerprintOf(existing.clusterKey);
  const same = (existing.url === url || wasMoved) && existing.cluster === cluster && existing.node === node;
  const membership = await request.membership();
  if (membership.is === 'removed' || membership.is === 'replaced') return undefined;
  const forget = `\`systemctl stop holdfast; rm ${identityFiles(stateDir).node}\``;
  if (membership.is === 'stranger')
    throw new IdentityError(
      'joined-elsewhere',
      `the server at ${existing.url} is not the cluster ${existing.cluster} that this machine has joined; if that is gone for good: ${forget}, and run the same join again`,
    );
  if (same)
    return { outcome: 'already-joined', identity, ...(membership.is === 'unknown' && { unconfirmed: membership.why }) };
  const left =
    membership.is === 'unknown'
      ? `whether it still belongs there is not known (${membership.why}); if that cluster is gone for good: ${forget}`
      : `to join as another: \`holdfast --cluster ${existing.cluster} node remove ${existing.node}\``;
  throw new IdentityError(
    'joined-elsewhere',
    `${stateDir} already is node ${existing.node} of cluster ${existing.cluster} at ${existing.url}; ${left}, and run the same join again; or give --state-dir for a second one`,
  );
}

/** The key of an unfinished join, so that it can be repeated; otherwise a new one. */
async function enrollingKey(path: string): Promise<string> {
  const key = (await readKey(path).catch(ignoring(IdentityError))) ?? generateKeyPairSync('ed25519').privateKey;
  return key.export({ type: 'pkcs8', format: 'pem' }).toString();
}
