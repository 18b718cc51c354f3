import { deepEqual, equal, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { withAllowed } from './edit.ts';
import { parsePolicy } from './file.ts';

/** The rules without their line numbers. */
const meaning = (text: string) =>
  JSON.stringify(parsePolicy(text, 'policy.yaml'), (key, value) =>
    key === 'line' ? undefined : value instanceof Map ? [...value] : value,
  );

test('followCoordinator takes the booleans of the document', () => {
  const follows = (word: string) => parsePolicy(`followCoordinator: ${word}`, 'policy.yaml').followsCoordinator ?? true;
  for (const word of ['False', 'FALSE', 'no', 'Off', 'n', '"false"', '“No”']) equal(follows(word), false, word);
  for (const word of ['True', 'YES', 'on', 'y']) equal(follows(word), true, word);
});

test('the spellings of the document allow exactly what the plain spelling does', () => {
  const service = 'allow: { service: [nginx] }';
  const agent = 'allow: { ocf: { "heartbeat:nginx": { port: ["80"] } } }';
  for (const [plain, ...spellings] of [
    [service, 'allow: { service: nginx }', `---\n# empty\n---\n${service}\n---\n`, `\`\`\`yaml\n${service}\n\`\`\``],
    [service, 'x-units: &units [nginx]\nallow: { service: *units }', 'x-a: &a { service: nginx }\nallow: { <<: *a }'],
    [
      service,
      '{"allow": {"service": ["nginx"], "mount": null, "ocf": null}, "scripts": {"up": null}}',
      `${service}\nx-allow: { mount: /srv }`,
    ],
    [agent, 'allow:\n  ocf:\n    “heartbeat:nginx”:\n      httpd: null\n      “port”: |\n        80\n'],
    ['scripts: { up: "echo “a”" }', 'scripts:\n  “up”: echo “a”'],
  ] as const)
    for (const text of spellings) deepEqual(meaning(text), meaning(plain), text);
});

test('a spelling that could allow more than was meant is refused with its line', () => {
  for (const text of [
    'allow:\n  vip: null',
    'allow: {}\nfollowCoordinator: null',
    'allow: {}\nfollowCoordinator: never',
    'followCoordinator: no\n“followCoordinator”: yes',
    'allow: {}\n---\nallow: {}',
  ])
    throws(() => meaning(text), { line: 2 }, text);
});

test('an entry is not added where an alias would allow it elsewhere too', () => {
  const text = 'allow:\n  service: &both [web]\n  drbd: *both\n';
  throws(() => withAllowed(text, { list: 'service', value: 'db' }, 'policy.yaml'), /cannot be edited/);
  equal(withAllowed(text, { list: 'mount', value: '/srv' }, 'policy.yaml'), `${text}  mount: ["/srv"]\n`);
});
