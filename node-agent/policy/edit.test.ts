import { equal, match, ok, throws } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { withAllowed } from './edit.ts';
import { PolicyError, parsePolicy } from './file.ts';
import { readAllowed } from './option.ts';
import { renderPolicy } from './policy.ts';

const adding = (text: string, option: string, defaults: readonly string[] = []) => {
  const allowed = readAllowed(option);
  if ('problem' in allowed) throw new Error(allowed.problem);
  return withAllowed(text, allowed, 'policy.yaml', defaults);
};

const edits: [what: string, before: string, option: string, after: string][] = [
  [
    'a list on one line, with a comment behind it',
    'allow:\n  service: [nginx.service] # the web\n',
    'service=mariadb',
    'allow:\n  service: [nginx.service, mariadb] # the web\n',
  ],
  [
    'a list of lines, and what comes after it',
    'allow:\n  service:\n    - nginx.service # the web\n\n  # disks\n  mount: /srv/a\n',
    'service=app@*.service',
    'allow:\n  service:\n    - nginx.service # the web\n    - "app@*.service"\n\n  # disks\n  mount: /srv/a\n',
  ],
  ['a single value', 'allow:\n  mount: /srv/a # one\n', 'mount=/srv/b', 'allow:\n  mount: [/srv/a, "/srv/b"] # one\n'],
  ['an empty list', 'allow: { vip: [] }\n', 'vip=192.0.2.0/24', 'allow: { vip: ["192.0.2.0/24"] }\n'],
  ['an empty policy', 'allow: {}\n', 'service=nginx', 'allow: { service: [nginx] }\n'],
  ['no text', '', 'service=nginx', 'allow:\n  service: [nginx]\n'],
  ['a comment alone', '# mine\n', 'drbd=r0', '# mine\nallow:\n  drbd: [r0]\n'],
  ['a key with nothing below it', 'allow:\n# end\n', 'service=nginx', 'allow:\n  service: [nginx]\n# end\n'],
  [
    'another list',
    'allow:\n  vip: ["192.0.2.0/24"] # office\n# end\n',
    'service=nginx',
    'allow:\n  vip: ["192.0.2.0/24"] # office\n  service: [nginx]\n# end\n',
  ],
  [
    'a parameter of an agent that is there',
    'allow:\n  ocf:\n    "heartbeat:nginx": { port: ["80"] }\n',
    'ocf=heartbeat:nginx:configfile=/etc/nginx/*',
    'allow:\n  ocf:\n    "heartbeat:nginx": { port: ["80"], configfile: ["/etc/nginx/*"] }\n',
  ],
  [
    'an agent',
    'allow:\n  ocf:\n    heartbeat:nginx:\n      port:\n        - 80\n',
    'ocf=heartbeat:mysql',
    'allow:\n  ocf:\n    heartbeat:nginx:\n      port:\n        - 80\n    "heartbeat:mysql": {}\n',
  ],
];

describe('an addition leaves the rest of the text as it is', () => {
  for (const [what, before, option, after] of edits)
    test(what, () => {
      equal(adding(before, option), after);
      equal(adding(after, option), after, 'and once is enough');
    });

  test('in a file written by join, a new list goes below its comment', () => {
    let text = renderPolicy([]);
    for (const option of ['service=nginx', 'ocf=heartbeat:nginx:port=80', 'mount=/srv/*', 'service=redis'])
      text = adding(text, option);
    match(text, /# service: \[mariadb\.service\]\n {2}service: \[nginx, redis\]\n/);
    match(text, /# mount: \["\/srv\/\*"\]\n {2}mount: \["\/srv\/\*"\]\n/);
    match(text, /# ocf: .*\n {2}ocf: \{ "heartbeat:nginx": \{ port: \["80"\] \} \}\n/);
    const lines = text.split('\n');
    ok(
      renderPolicy([])
        .split('\n')
        .every((line) => lines.includes(line)),
      text,
    );
  });
});

test('a new list keeps its defaults', () => {
  const text = adding('allow:\n  service: nginx\n', 'vip=198.51.100.0/24', ['192.0.2.0/24']);
  equal(
    parsePolicy(text, 'p')
      .lists.vip?.map(({ value }) => value)
      .join(),
    '192.0.2.0/24,198.51.100.0/24',
  );
  equal(adding('allow: { vip: [] }', 'vip=198.51.100.7', ['192.0.2.0/24']), 'allow: { vip: ["198.51.100.7"] }');
});

test('an invalid file is not edited, and an entry that cannot be inserted is reported', () => {
  throws(() => adding('alow: {}\n', 'service=nginx'), /policy\.yaml:1: unknown key alow/);
  throws(() => adding('allow: &a\n  mount: &b [/srv/a]\n  service: *b\n', 'service=nginx'), PolicyError);
});

test('two parameters in one option are refused with a fix; a value that resembles two must be quoted', () => {
  const refused = readAllowed('ocf=heartbeat:nginx:port=80,configfile=/x');
  match(
    'problem' in refused ? refused.problem : '',
    /ocf=heartbeat:nginx:port=80 and ocf=heartbeat:nginx:configfile=\/x; if all of it .* port="80,configfile=\/x"$/,
  );
  const taken = adding('', 'ocf=heartbeat:Filesystem:options="rw,uid=0"');
  equal(taken, 'allow:\n  ocf: { "heartbeat:Filesystem": { options: ["rw,uid=0"] } }\n');
});
