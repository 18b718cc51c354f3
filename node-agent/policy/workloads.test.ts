import { equal, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { parsePolicy } from './file.ts';
import { Policy } from './policy.ts';

const policyOf = (allow: string) => new Policy(parsePolicy(`allow: { ${allow} }`, 'policy.yaml'), {});
const policy = policyOf('container: [shop, "app-*"], compose: ["/srv/*"], vm: ["*"]');

for (const [declared, allowed] of [
  [{ type: 'container', name: 'shop' }, true],
  [{ type: 'container', name: 'app-1' }, true],
  [{ type: 'container', name: 'shop2' }, false],
  [{ type: 'container', name: 'app-/../images' }, false],
  [{ type: 'compose', path: '/srv/shop' }, true],
  [{ type: 'compose', path: '/srv/shop/uploads/x.yaml' }, false],
  [{ type: 'compose', path: '/srv/..' }, false],
  [{ type: 'vm', domain: 'billing' }, true],
  [{ type: 'vm', domain: '--all' }, false],
  [{ type: 'vm', domain: '7' }, false],
  [{ type: 'vm', domain: 'a; destroy b' }, false],
] as const)
  test(`the policy ${allowed ? 'allows' : 'refuses'} ${Object.values(declared).join(' ')}`, () => {
    equal(policy.check(declared).allowed, allowed);
    equal(policyOf('').check(declared).allowed, false, 'nothing is allowed by default');
  });

test('an entry that is no name or path is an error in the policy', () => {
  throws(() => policyOf('container: ["nginx:1"]'), /not the name of a container/);
  throws(() => policyOf('vm: [/etc/a.xml]'), /not the name of a domain/);
  throws(() => policyOf('compose: [shop]'), /not a plain absolute path/);
});
