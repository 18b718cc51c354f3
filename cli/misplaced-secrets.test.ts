import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { after, test } from 'node:test';
import { redactSecrets } from '../schemas/secrets.ts';
import { EXIT } from './exit.ts';
import { ran, stubCoordinator } from './testing/terminal.ts';

const stub = await stubCoordinator(() => undefined);
after(() => stub.close());

const hash = (encoding: 'hex' | 'base64' | 'base64url', seed = 'a') =>
  createHash('sha256').update(seed).digest(encoding);
const API_TOKEN = `hfa1_0123456789ab_${hash('hex')}0000000`;
const SECRETS = [
  API_TOKEN,
  `hfj1_${'0'.repeat(32)}_0123456789ab_${hash('hex')}0000000`,
  hash('base64url'),
  `whsec_${hash('base64')}`,
  `https://hooks.slack.com/services/T0/B0/${hash('hex')}`,
];

async function isRefused(line: string, secret: string, machine: Parameters<typeof ran>[1] = {}): Promise<void> {
  const args = line.split(' ').map((word) => word.replace('SECRET', secret));
  const { exit, out, err } = await ran(args, { ...machine, env: { ...stub.env, ...machine.env } });
  deepEqual([exit, stub.asked], [EXIT.usage, []], `${line}: ${err}`);
  ok(!(out + err).includes(secret.slice(-24, -8)), `${line}: ${err}`);
}

test('a secret in an argument, option or variable is neither sent nor printed', async () => {
  const lines = [
    'token revoke SECRET',
    'token create SECRET',
    'token create ci --role SECRET',
    'token create ci --groups web,SECRET',
    'node token create --node SECRET',
    'group pause web --reason SECRET',
    'webhook test SECRET',
    'context set --cluster SECRET',
    'context set --token-file SECRET',
    'status --token=SECRET',
    'status SECRET',
    'token SECRET',
    'SECRET',
  ];
  for (const secret of SECRETS) {
    for (const line of lines) await isRefused(line, secret);
    for (const name of ['HOLDFAST_CLUSTER', 'HOLDFAST_TOKEN_FILE'])
      await isRefused('status', secret, { env: { [name]: secret } });
  }
});

test('nor is the token in use, whatever its form, or any URL in place of an id', async () => {
  await isRefused('token revoke SECRET --token-file -', hash('hex'), { stdin: hash('hex') });
  await isRefused('webhook test SECRET', `https://chat.example.org/hooks/${hash('hex')}`);
});

test('revoking by secret suggests the id', async () => {
  match((await ran(['token', 'revoke', API_TOKEN], { env: stub.env })).err, /token revoke 0123456789ab$/m);
});

test('generated tokens are recognised, and ordinary text is not', () => {
  for (let seed = 0; seed < 1_000; seed++) equal(redactSecrets(hash('base64url', String(seed))), '[redacted]');
  for (const text of ['hfa1_backup', 'whsec_old', 'a'.repeat(43), 'https://tickets.example.org/OPS-1234', hash('hex')])
    equal(redactSecrets(text), text);
});

test('a path may contain an id in the form of a token', async () => {
  const { err } = await ran(['plan', `/nonexistent/${hash('base64url')}/shop.yaml`], { env: stub.env });
  match(err, /cannot read/);
});
