import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { exclusiveKeyNames } from '../resources/index.ts';
import { RUNS_WORKLOADS } from '../resources/workloads.ts';
import { withGroups } from '../testing/document.ts';
import { knowsType } from '../wire/capabilities.ts';
import { parseDocument } from './document.ts';
import { riskOf } from './risk.ts';

const parse = (resources: string, rules = '') =>
  parseDocument(withGroups(`  app: { ${rules}resources: [${resources}] }\n`));

for (const [written, id, key] of [
  ['container: Shop_1', 'shop_1', 'container Shop_1'],
  ['container: { name: shop, engine: podman }', 'shop', 'container shop'],
  ['compose: /srv//shop/', 'shop', 'Compose project /srv/shop'],
  ['compose: /srv/shop/prod.yml', 'shop', 'Compose project /srv/shop'],
  ['vm: Windows 11', 'windows-11', 'domain Windows 11'],
] as const)
  test(`${written} has no risk, and is withheld from an agent that could not fence it`, () => {
    const parsed = parse(written);
    const group = parsed.ok && parsed.config.groups.app;
    ok(group);
    const [resource] = group.resources;
    ok(resource);
    deepEqual([resource.id, exclusiveKeyNames(resource), riskOf(group)], [id, [key], undefined]);
    deepEqual([knowsType([], resource), knowsType([RUNS_WORKLOADS], resource)], [false, true]);
  });

for (const [resources, error] of [
  ['container: "nginx:1.27"', /not an image/],
  ['container: --privileged', /existing container/],
  ['container: { name: a, image: b }', /image/],
  ['container: { name: a, engine: lxc }', /docker/],
  ['container: a, container: { name: a, engine: podman }', /container a is already used/],
  ['compose: shop', /not an absolute path/],
  ['compose: /srv/../etc', /has \. or \.\./],
  ['compose: /compose.yaml', /a directory of its own/],
  ['compose: /srv/a, compose: /srv/a/b.yaml', /Compose project \/srv\/a is already used/],
  ['vm: /etc/libvirt/qemu/a.xml', /not its id or XML file/],
  ['vm: "7"', /not its id/],
] as const)
  test(`a document is refused: ${resources}`, () => {
    const parsed = parse(resources);
    match(parsed.ok ? 'accepted' : (parsed.errors[0]?.detail ?? ''), error);
  });

test('containers may run everywhere, and a guest may not', () => {
  equal(parse('container: a, compose: /srv/b', 'everywhere: true, ').ok, true);
  equal(parse('vm: a', 'everywhere: true, ').ok, false);
});
