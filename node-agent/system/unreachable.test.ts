import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { isValidityError, unreachableBecause } from './unreachable.ts';

const now = new Date('2015-01-01T00:03:59Z');
const failed = (code: string) => Object.assign(new Error(`message of ${code}`), { code });

test('a connection error is explained, with what to check', () => {
  const table: readonly [code: string, url: string, expected: string][] = [
    ['ECONNREFUSED', 'https://ha.example.org/', 'nothing listens there'],
    ['ENOTFOUND', 'https://ha.example.org/', 'the host name is not found (getent hosts ha.example.org)'],
    [
      'EAI_AGAIN',
      'https://ha.example.org/',
      'the host name cannot be looked up: no name server answers this machine (/etc/resolv.conf; getent hosts ha.example.org)',
    ],
    ['ENETUNREACH', 'https://ha.example.org/', 'no route to it (ip route)'],
    [
      'ETIMEDOUT',
      'https://ha.example.org/',
      'no answer to the connection: its machine is off, or a firewall on the way drops it',
    ],
    ['ECONNRESET', 'https://ha.example.org/', 'the connection was cut'],
    ['ECONNRESET', 'http://ha.example.org/', 'the connection was cut; is it https://?'],
    ['EPROTO', 'https://ha.example.org/', 'it does not speak TLS there; is it http://?'],
    ['HPE_INVALID_CONSTANT', 'http://ha.example.org/', 'it does not speak HTTP there; is it https://?'],
    ['ERR_TLS_CERT_ALTNAME_INVALID', 'https://192.0.2.1/', 'its certificate is for another name than 192.0.2.1'],
    [
      'DEPTH_ZERO_SELF_SIGNED_CERT',
      'https://ha.example.org/',
      'its certificate is signed by an unknown authority (DEPTH_ZERO_SELF_SIGNED_CERT); if it is self-signed, use the URL with the fingerprint, which `holdfast coordinator url` prints on the coordinator’s machine; otherwise the system’s store or NODE_EXTRA_CA_CERTS=FILE in the environment adds one',
    ],
    [
      'CERT_NOT_YET_VALID',
      'https://ha.example.org/',
      'its certificate is not valid yet by the clock of this machine, which says 2015-01-01T00:03Z',
    ],
    [
      'CERT_HAS_EXPIRED',
      'https://ha.example.org/',
      'its certificate has expired by the clock of this machine, which says 2015-01-01T00:03Z',
    ],
    ['ABORT_ERR', 'https://ha.example.org/', 'no answer in time'],
    ['EOTHER', 'https://ha.example.org/', 'message of EOTHER'],
  ];
  for (const [code, url, expected] of table) equal(unreachableBecause(failed(code), new URL(url), now), expected);
});

test('only certificate validity errors are attributed to the clock', () => {
  equal(isValidityError(failed('CERT_HAS_EXPIRED')), true);
  equal(isValidityError(failed('CERT_NOT_YET_VALID')), true);
  equal(isValidityError(failed('CERT_REVOKED')), false);
  equal(isValidityError(new Error('toString')), false);
});
