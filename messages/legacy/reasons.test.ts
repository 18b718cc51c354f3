import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { reasonSchema } from '../../schemas/api/decisions.ts';
import { hasCode, refuses } from '../refusals.ts';
import { withCodes } from './reasons.ts';

const RELEASED = [
  [refuses('resource-unavailable', 'ip', ''), {}],
  [refuses('node-unavailable', 'start', ''), { ofNode: true }],
  [refuses('need-unmet', 'service a', ''), { needs: 'unmet' }],
  [refuses('not-leader', 'service a', ''), { needs: 'unmet', leader: true }],
  [refuses('companion-down', 'with: store', ''), { needs: 'unmet' }],
  [refuses('needs-unknown', 'needs', ''), { needs: 'unknown' }],
  [refuses('not-promotable', 'db', ''), { promotion: true }],
  [refuses('reset-unsupported', 'fence', ''), {}],
  [{ ...refuses('orphan', 'ip', ''), holder: 'bob' }, { holder: 'bob' }],
  [{ ...refuses('abstains', 'db', ''), abstains: 'bob' }, { abstains: 'bob' }],
  [
    { ...refuses('abstains-rejoined', 'db', ''), abstains: 'bob' },
    { abstains: 'bob', rejoined: true },
  ],
] as const;

for (const [reason, fields] of RELEASED)
  test(`${reason.code} has the fields of 0.1.0, and is recognised by them`, () => {
    deepEqual(withCodes([{ rule: 'refuses', resource: reason.resource, detail: '', ...fields }]), [reason]);
  });

test('a code of a later version does not make the answer unreadable', () => {
  const reason = reasonSchema.parse({ rule: 'refuses', code: 'later', resource: 'ip', detail: '' });
  equal(hasCode(reason, 'resource-unavailable'), true);
});
