import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PolicyError, parsePolicy } from '../../node-agent/policy/file.ts';
import { Policy } from '../../node-agent/policy/policy.ts';
import { needDeclaration } from '../../schemas/resources/conditions.ts';
import { policyFindings } from './policy.ts';
import { declaredBy, expectFindings } from './testing/findings.ts';

const path = '/var/lib/holdfast/policy.yaml';
const declared = declaredBy([
  'vip: 192.0.2.10/24',
  'service: nginx',
  'ocf: { agent: "heartbeat:mysql", params: { datadir: /srv/mysql, log: "/var/log/it\'s" } }',
]);
const policyOf = (text: string) => new Policy(parsePolicy(text, path), { vip: ['192.0.2.0/24'] }, path);

test('each refused resource is named with the line that decided, and all share the command that allows them', () => {
  const findings = policyFindings(
    { path, joined: true, policy: policyOf('allow:\n  service: [mariadb.service]\n') },
    declared,
  );
  const fix = /^holdfast policy allow service=nginx\.service ocf=heartbeat:mysql:datadir=\/srv\/mysql '/;
  expectFindings(findings, [
    [/^error web\/nginx: \/var\/lib\/holdfast\/policy\.yaml:2: unit "nginx\.service" is not allowed/, fix],
    [/^error web\/mysql: \/var\/lib\/holdfast\/policy\.yaml: ocf: the agent heartbeat:mysql/, fix],
  ]);
});

test('if no policy can allow a resource, the fix is to change the document', () => {
  const never = declaredBy([`ocf: { agent: "heartbeat:mysql", params: { ${'x'.repeat(256)}: a } }`]);
  expectFindings(policyFindings({ path, joined: true, policy: policyOf('') }, never), [
    [/^error web\/mysql/, /^no policy can allow this: change the document$/],
  ]);
});

test('on a machine that has not joined, the fix lists options of join', () => {
  const [first] = policyFindings({ path, joined: false, policy: policyOf('') }, declared);
  assert.equal(
    first?.fix,
    "join with --allow service=nginx.service --allow ocf=heartbeat:mysql:datadir=/srv/mysql --allow 'ocf=heartbeat:mysql:log=/var/log/it'\\''s'",
  );
});

test('an unusable policy is one finding with the reason', () => {
  expectFindings(policyFindings({ path, joined: true, problem: 'line 3: unknown key servce' }, declared), [
    [/^error .*unknown key servce/, /until then this node runs nothing/],
  ]);
});

test('an error in the file is a warning while the last valid policy applies', () => {
  const fileError = new PolicyError(path, 'unknown key servise; did you mean service?', 4);
  const copy = '/var/lib/holdfast/policy.last.yaml';
  const rules = parsePolicy('allow:\n  service: [nginx.service]\n', copy);
  const policy = new Policy(rules, { vip: ['192.0.2.0/24'] }, copy, { fileError });
  expectFindings(policyFindings({ path, joined: true, policy }, declaredBy(['service: nginx'])), [
    [
      /^warning .*policy\.yaml: line 4: unknown key servise; did you mean/,
      /^fix .*policy\.yaml; until then .*last\.yaml applies/,
    ],
    [/^ok .*policy\.last\.yaml: allows everything/],
  ]);
});

test('a need that this node may not probe is a warning, with the command that names the script', () => {
  const web = declaredBy(['vip: 192.0.2.10/24']);
  const pace = { everyMs: 1_000, timeoutMs: 1_000, fall: 1, rise: 2 };
  const needs = [needDeclaration.parse({ ...pace, kind: 'script', name: 'primary' })];
  const facts = { path, joined: true, policy: policyOf('') };
  expectFindings(policyFindings(facts, { ...web, groups: web.groups.map((group) => ({ ...group, needs })) }), [
    [
      /^warning web: web does not start here, as it needs script primary: there is no script/,
      /^holdfast policy allow .*primary/,
    ],
  ]);
});
