import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LEASE_PROFILES } from '../lease-timing.ts';
import { inside, testRefusals } from '../testing/document.ts';
import { NO_RULES } from './config.ts';
import { parseDocument } from './document.ts';

const nodes = 'nodes:\n  alice: { labels: [disk=ssd, room=a] }\n  bob: { labels: [disk=hdd] }\n  carol:\n';
/** `groups` maps each name to its rules. The first group is on line 7. */
const withRules = (groups: Record<string, string>) => {
  const lines = Object.entries(groups).map(
    ([name, rules], index) =>
      `  ${name}: { ${rules === '' ? '' : `${rules}, `}resources: [{ vip: 192.0.2.${index + 1}/24 }] }\n`,
  );
  return `cluster: shop\n${nodes}groups:\n${lines.join('')}`;
};

testRefusals(
  'rules between groups: names',
  inside(withRules, {
    'a mistyped group': [
      { db: '', web: 'after: [bd]' },
      '8:18 groups.web.after[0]',
      /no group `bd`; other groups: db/,
      'db',
    ],
    'a mistyped group without a list': [{ db: '', web: 'with: bd' }, '8:16 groups.web.with', /no group `bd`/, 'db'],
    'the group itself': [{ web: 'apart: [web]' }, '7 groups.web.apart[0]', /`web` is this group itself/],
    'a group twice': [{ db: '', web: 'after: [db, db]' }, '8 groups.web.after[1]', /`db` appears twice in `after`/],
    'the only group, after another': [{ web: 'after: db' }, '7', /no group `db`; there is no other group/],
    'a rule left empty': [{ web: 'after: ' }, '7', /`after` is empty; it must be text, a list or a mapping with group/],
    'more groups than anybody can oversee': [
      {
        ...Object.fromEntries(Array.from({ length: 33 }, (_, index) => [`g${index}`, ''])),
        web: `after: [${Array.from({ length: 33 }, (_, index) => `g${index}`).join(', ')}]`,
      },
      '40 groups.web.after',
      /33 groups; `after` takes at most 32/,
    ],
    'a mistyped word': [{ db: '', web: 'atfer: db' }, '8', /unknown key `atfer`/, 'after'],
  }),
);

testRefusals(
  'rules between groups: cycles',
  inside(withRules, {
    'two that wait for each other': [
      { db: 'after: web', web: 'after: db' },
      '8 groups.web.after',
      /for ever: web after db after web$/,
    ],
    'a cycle of after and with': [
      { web: 'after: db', db: 'with: cache', cache: 'after: [web]' },
      '9 groups.cache.after[0]',
      /for ever: cache after web after db with cache$/,
    ],
    'a cycle, reported without the groups that lead to it': [
      { first: 'after: web', web: 'after: db', db: 'after: cache', cache: 'after: web' },
      '10',
      /for ever: cache after web after db after cache$/,
    ],
  }),
);

testRefusals(
  'rules between groups: places',
  inside(withRules, {
    'two leaders that are kept apart, reported at the first follower': [
      { db: 'apart: log', log: 'on: [bob]', app: 'with: [db, log]', web: 'with: app' },
      '9 groups.app.with',
      /node of db and log, which are kept apart \(`apart` of db\)$/,
    ],
    'two that run together and share no node': [
      { db: 'on: [alice]', web: 'on: [bob, carol], with: db' },
      '8 groups.web.with',
      /node of db, but their `on` lists share no node: web on bob, carol; db on alice/,
    ],
    'three of which two and two share a node, and all three none': [
      { db: 'on: [alice, bob]', app: 'on: [bob, carol], with: db', web: 'on: [carol], with: app' },
      '9 groups.web.with',
      /node of app and db, but.*web on carol; app on bob, carol; db on alice, bob/,
    ],
    'two leaders that share no node': [
      { db: 'on: [alice]', log: 'on: [bob]', web: 'with: [db, log]' },
      '9',
      /node of db and log.*web on alice, bob, carol; db on alice; log on bob/,
    ],
    'with and apart of one pair': [
      { db: '', web: 'with: db, apart: db' },
      '8 groups.web.apart',
      /`web` and `db` can never be apart, they run on one node: web with db$/,
    ],
    'with and apart of one pair, declared by both sides': [
      { db: 'apart: web', web: 'with: db' },
      '7 groups.db.apart',
      /run on one node: web with db$/,
    ],
    'apart within a chain of with': [
      { c: '', b: 'with: c', a: 'with: b, apart: c' },
      '9',
      /`a` and `c` can never be apart, they run on one node: a with b with c$/,
    ],
    'two followers of one group, kept apart': [
      { db: '', web: 'with: db', batch: 'with: db, apart: web' },
      '9',
      /they run on one node: batch with db; web with db$/,
    ],
    'apart of two that have one node only': [
      { db: 'on: [alice]', web: 'on: [alice], apart: db' },
      '8 groups.web.apart',
      /can run on alice only: one of them would wait for ever/,
    ],
    'apart of two that have one node only because of their leaders': [
      { db: 'on: [alice]', web: 'with: db', batch: 'on: [alice], apart: web' },
      '9',
      /`batch` and `web` can run on alice only/,
    ],
    'a preference that no node of `on` fits': [
      { web: 'on: [bob, carol], prefer: [disk=ssd]' },
      '7 groups.web.prefer[0]',
      /no node of this group’s `on` list carries the label `disk=ssd`; they carry disk=hdd/,
      'disk=hdd',
    ],
    'a preferred node outside of `on`': [
      { web: 'on: [bob], prefer: alcie' },
      '7 groups.web.prefer',
      /`alcie` is neither a node of this group’s `on` list \(bob\) nor a label/,
    ],
    'a mistyped preferred node': [{ web: 'prefer: [bbo]' }, '7', /`bbo` is neither/, 'bob'],
    'a preference twice': [{ web: 'prefer: [bob, bob]' }, '7 groups.web.prefer[1]', /`bob` appears twice/],
    'a label that is none': [{ web: 'prefer: [Disk=ssd]' }, '7', /“Disk=ssd” is not a label/, 'disk=ssd'],
    'failback where only a person may move it': [
      { web: 'failback: 10m, failover: manual' },
      '7 groups.web.failback',
      /`failover: manual` forbids that/,
    ],
    'failback at once': [{ web: 'failback: 0s' }, '7', /must be from 1s to 24h, not 0s/],
    'failback without a unit': [{ web: 'failback: 10' }, '7', /a duration with its unit/, '10s'],
    'a mistyped failover': [{ web: 'failover: manaul' }, '7', /one of automatic or manual/, 'manual'],
    'a mistyped value of requires': [
      { web: 'requires: uplnik' },
      '7 groups.web.requires',
      /must be uplink, not “uplnik”/,
      'uplink',
    ],
    'an empty requires': [{ web: 'requires: ' }, '7', /must be uplink, not empty/],
    'a preference of a group that another decides over': [
      { db: '', web: 'with: db, prefer: bob' },
      '8 groups.web.prefer',
      /runs where `db` runs.*write it at `db`/,
    ],
  }),
);

testRefusals(
  'rules between groups: entries with options',
  inside(withRules, {
    'a mistyped group in a mapping': [
      { db: '', web: 'after: { group: bd, optional: true }' },
      '8 groups.web.after.group',
      /no group `bd`/,
      'db',
    ],
    'a mistyped key of an entry': [
      { db: '', web: 'apart: [{ group: db, giveWay: true }]' },
      '8',
      /unknown key `giveWay`/,
      'givesWay',
    ],
    'a mistyped direction': [
      { db: '', web: 'after: { group: db, only: strat }' },
      '8',
      /one of start or stop/,
      'start',
    ],
    'an entry without its group': [{ db: '', web: 'after: { optional: true }' }, '8', /has no `group`/],
    'one direction twice': [
      { db: '', web: 'after: [db, { group: db, only: stop }]' },
      '8 groups.web.after[1].group',
      /appears twice/,
    ],
    'a cycle of optional entries': [
      { db: 'after: { group: web, optional: true }', web: 'after: [{ group: db, optional: true }]' },
      '8 groups.web.after[0]',
      /for ever: web after db after web$/,
    ],
    'a cycle of stops': [
      { db: 'after: { group: web, only: stop }', web: 'with: db' },
      '8',
      /for ever when they stop: web with db after web$/,
    ],
    'two that give way to each other': [
      { db: 'apart: { group: web, givesWay: true }', web: 'apart: { group: db, givesWay: true }' },
      '8 groups.web.apart',
      /give way to each other \(web gives way to db, db gives way to web\)/,
    ],
  }),
);

describe('rules between groups', () => {
  it('keep plain names where stored configurations have them, and the other entries under keys of their own', () => {
    const result = parseDocument(
      withRules({
        web: 'after: [{ group: db }, { group: cache, only: start, optional: true }], apart: [cache, { group: db, givesWay: true }]',
        db: '',
        cache: 'after: { group: web, only: stop }',
      }),
    );
    assert.ok(result.ok, JSON.stringify(result));
    const { web, db } = result.config.groups;
    assert.deepEqual([web?.after, web?.looselyAfter], [['db'], [{ group: 'cache', optional: true, only: 'start' }]]);
    assert.deepEqual([web?.apart, web?.givesWayTo], [['cache', 'db'], ['db']]);
    assert.deepEqual(
      Object.keys(db ?? {}).toSorted(),
      ['name', 'on', 'resources', ...Object.keys(NO_RULES)].toSorted(),
    );
  });

  it('a group that runs everywhere may be after one that runs with it, but only optionally', () => {
    const proxy = (after: string) =>
      `${withRules({ entry: 'with: proxy' })}  proxy: { everywhere: true, after: ${after}, resources: [{ service: haproxy }] }\n`;
    assert.deepEqual(
      [parseDocument(proxy('{ group: entry, optional: true }')).ok, parseDocument(proxy('entry')).ok],
      [true, false],
    );
  });

  it('accept one name or a list, with the groups in any order', () => {
    const result = parseDocument(
      withRules({
        web: 'after: db, with: [cache], apart: batch',
        db: 'prefer: [disk=ssd, bob], failback: 10m',
        cache: '',
        batch: 'failover: manual, apart: [web, db]',
      }),
    );
    assert.ok(result.ok, JSON.stringify(result));
    const { web, db, batch } = result.config.groups;
    assert.deepEqual([web?.after, web?.with, web?.apart], [['db'], ['cache'], ['batch']]);
    assert.deepEqual([db?.prefer, db?.failbackMs, db?.failover], [['disk=ssd', 'bob'], 600_000, 'automatic']);
    assert.deepEqual([batch?.apart, batch?.failover], [['web', 'db'], 'manual']);
    assert.deepEqual(result.config.labels, { alice: ['disk=ssd', 'room=a'], bob: ['disk=hdd'] });
    assert.deepEqual(result.config.timing, LEASE_PROFILES.default);
  });

  it('a group may require the uplink; by default it may survive a coordinator outage', () => {
    const result = parseDocument(withRules({ web: 'requires: uplink, failover: manual', db: '' }));
    assert.ok(result.ok, JSON.stringify(result));
    const { web, db } = result.config.groups;
    assert.deepEqual([web?.requires, db?.requires], ['uplink', null]);
  });

  it('are checked quickly in a chain of two hundred groups, and its cycle is found', () => {
    const chain = (last: string) =>
      withRules(
        Object.fromEntries(
          Array.from({ length: 200 }, (_, index) => [`g${index}`, index === 0 ? last : `after: g${index - 1}`]),
        ),
      );
    assert.ok(parseDocument(chain('')).ok);
    const cyclic = parseDocument(chain('after: g199'));
    assert.ok(!cyclic.ok);
    assert.equal(cyclic.errors.length, 1);
    assert.match(cyclic.errors[0]?.detail ?? '', /^these wait for each other for ever: g1 after g0 after g199 after/);
  });

  it('a mistyped name hides no other error in the rules', () => {
    const result = parseDocument(withRules({ db: 'after: [wbe, web]', web: 'after: db' }));
    assert.ok(!result.ok);
    assert.deepEqual(
      result.errors.map(({ path }) => path),
      ['groups.db.after[0]', 'groups.web.after'],
    );
  });
});
