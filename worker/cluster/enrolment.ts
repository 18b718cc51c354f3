/** Enrols nodes: with a join token for the node's name, and a proof that the node has the private key. Also gives a member another key. */
import type * as z from 'zod';
import { type enrolledSchema, type enrolSchema, rekeySchema } from '../../schemas/api/api.ts';
import { enrolledText, isPublicKey, isSignedBy, joinText, rekeyText } from '../../schemas/wire/session.ts';
import { now } from './clock.ts';
import type { ClusterKeys } from './cluster-keys.ts';
import { jsonIn } from './encoding.ts';
import type { Engine } from './engine.ts';
import { done, type Result, refuse } from './result.ts';
import { type JoinTokens, readToken } from './tokens.ts';

export type Enrolment = z.infer<typeof enrolSchema>;
export type Enrolled = z.infer<typeof enrolledSchema>;

/** Enrols a node. A repeated request with the same token and key gets the same answer, as the first one may have been lost. */
export function enrol(
  engine: Engine,
  tokens: JoinTokens,
  keys: ClusterKeys,
  { node, publicKey, token, proof }: Enrolment,
): Result<{ answer: Enrolled; newKey: boolean }> {
  if (!isPublicKey(publicKey)) return refuse('invalid-value', 'publicKey is not a raw Ed25519 public key in base64url');
  const read = readToken(token);
  if (!read.ok) return read;
  // Await nothing: the token is checked, used and the node enrolled in one turn of the event loop.
  const at = now();
  const checked = tokens.check(read.value.presented, node, publicKey, at);
  if (!checked.ok) return checked;
  if (read.value.clusterKey !== keys.fingerprint)
    return refuse(
      'token-expired',
      'this join token is older than the last change of the cluster’s key: create another one',
    );
  const { cluster } = engine.state.durable;
  if (!isSignedBy(publicKey, proof, joinText(cluster, node, publicKey, token)))
    return refuse('signature-invalid', 'the proof does not match the public key that was offered');
  const before = engine.state.durable.nodes;
  const known = Object.hasOwn(before, node) ? before[node] : undefined;
  const member = known !== undefined && !known.removed && known.publicKey === publicKey;
  if (!checked.value.firstUse && !member)
    return refuse('token-used', `this join token was used; node ${node} has left since: create another one`);
  if (checked.value.firstUse) {
    const write = () => tokens.markUsed(read.value.presented, publicKey, at);
    const outcome = engine.perform({ type: 'enrol', node, publicKey }, { write });
    if (outcome.refused !== undefined) return { ok: false, problem: outcome.refused };
  }
  const { history } = engine.state.durable;
  const signature = keys.sign(enrolledText(cluster, node, publicKey, history));
  const newKey = checked.value.firstUse && known !== undefined && known.publicKey !== publicKey;
  return done({ answer: { cluster, node, history, clusterKey: keys.publicKey, signature }, newKey });
}

/**
 * Gives a member another key.
 * @param body JSON of {@link rekeySchema}.
 * @returns whether the key changed. It does not if the request is a retry.
 */
export function rekey(engine: Engine, node: string, body: Uint8Array): Result<boolean> {
  const read = rekeySchema.safeParse(jsonIn(body));
  if (!read.success) return refuse('malformed-body', 'not a public key with its proof');
  const { publicKey, proof } = read.data;
  const { cluster, nodes } = engine.state.durable;
  if (!isSignedBy(publicKey, proof, rekeyText(cluster, node, publicKey)))
    return refuse('signature-invalid', 'the proof does not match the public key that was offered'); // mutant: rekey/proof
  if (nodes[node]?.publicKey === publicKey) return done(false);
  const outcome = engine.perform({ type: 'rekey', node, publicKey });
  return outcome.refused === undefined ? done(true) : { ok: false, problem: outcome.refused };
}
