import assert from 'node:assert/strict';
import { test } from 'node:test';
import { causeLineOf } from './journal.ts';

for (const [source, printed, expected] of [
  [
    'nginx',
    [
      'nginx: [emerg] unknown directive "sever" in /etc/nginx/nginx.conf:12',
      'nginx: configuration file /etc/nginx/nginx.conf test failed',
    ],
    'nginx: [emerg] unknown directive "sever" in /etc/nginx/nginx.conf:12',
  ],
  [
    'Apache, with its warning first and the cause in the next line',
    [
      "AH00558: apache2: Could not reliably determine the server's fully qualified domain name",
      'AH00526: Syntax error on line 3 of /etc/apache2/sites-enabled/000-default.conf:',
      "Invalid command 'DocumentRot', perhaps misspelled",
      "Action 'start' failed.",
    ],
    "AH00526: Syntax error on line 3 of /etc/apache2/sites-enabled/000-default.conf: Invalid command 'DocumentRot', perhaps misspelled",
  ],
  [
    'PostgreSQL',
    [
      '2026-11-02 10:00:00 UTC [71] LOG:  skipping missing configuration file "x"',
      '2026-11-02 10:00:00 UTC [71] FATAL:  configuration file "postgresql.conf" contains errors',
      'pg_ctl: could not start server',
    ],
    'FATAL:  configuration file "postgresql.conf" contains errors',
  ],
  [
    'nginx by its log, with the time and the process',
    ['2026/12/23 21:47:42 [emerg] 108#108: unknown directive "sever" in /etc/nginx/nginx.conf:1'],
    '[emerg] unknown directive "sever" in /etc/nginx/nginx.conf:1',
  ],
  [
    'MariaDB',
    [
      '2026-11-02 10:00:00 0 [ERROR] /usr/sbin/mariadbd: unknown variable "a=b"',
      '2026-11-02 10:00:00 0 [ERROR] Aborting',
    ],
    '[ERROR] /usr/sbin/mariadbd: unknown variable "a=b"',
  ],
  ['output without an error', ['reading the state', 'state is of version 9', ' '], 'state is of version 9'],
  ['output with colours and a bell', ['\u001b[31mERROR\u001b[0m no licence\u0007'], 'ERROR no licence?'],
  ['empty output', ['', '---'], undefined],
] as const)
  test(`finds the cause of a failed start: ${source}`, () => assert.equal(causeLineOf(printed, true), expected));

test('for a unit that had been running, the last error counts', () => {
  const printed = ['error: a client went away', 'error: the disk is gone', 'bye'];
  assert.equal(causeLineOf(printed, false), 'error: the disk is gone');
});
