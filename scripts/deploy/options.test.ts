import { equal, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { EXIT } from '../../cli/exit.ts';
import { parseOptions } from './options.ts';

test('a token file is relative to the directory in which npm was started', () => {
  equal(parseOptions(['--token-file', 'admin.token'], { INIT_CWD: '/srv' }).tokenFile, '/srv/admin.token');
});

for (const argument of ['staging', '--dry-run', '--name=', '--name=a/b', '--token-file=-', '--wait=5', '--url=ha.test'])
  test(`${argument} is a usage error`, () => throws(() => parseOptions([argument], {}), { exit: EXIT.usage }));

for (const variable of ['npm_config_env', 'npm_config_rotate_token', 'npm_config_dry_run'])
  test(`an option that npm turned into ${variable} is not ignored`, () =>
    throws(() => parseOptions([], { [variable]: 'true' }), { exit: EXIT.usage }));
