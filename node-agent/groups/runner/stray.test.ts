/** Orphans: found while the group is down, and then tolerated, adopted or stopped. */
import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { bad, gone, soft, well } from '../testing/failing.ts';
import { type Described, Track } from '../testing/track.ts';
import { leftoverOf } from './runner.ts';

const STOPPED = 'resource.stopped-without-lease';

/** A group whose resources are all probed and down. */
function idle(...resources: (string | Described)[]): Track {
  const track = new Track(...resources);
  track.discover();
  equal(track.shown, 'stopped');
  return track;
}

describe('a resource that is started externally while its group is down', () => {
  test('is stopped in order, one after the other, and then the group is down again', () => {
    const track = idle('db', 'web');
    deepEqual(track.looked('web', well), [`${STOPPED} web`, 'stop web']);
    deepEqual(track.looked('db', well), [`${STOPPED} db`]);
    deepEqual(track.stopped('web'), ['probe web']);
    deepEqual(track.probed('web', gone), ['stop db']);
    track.stopped('db');
    deepEqual(track.probed('db', gone), ['down']);
  });

  test('is stopped by force if the graceful stop fails', () => {
    const track = idle('db');
    track.looked('db', well);
    deepEqual(track.stopped('db', soft), ['resource.stop-failed db', 'force db']);
    deepEqual(track.stopped('db', soft, 'force'), ['stuck db no']);
    equal(track.shown, 'stopping');
  });

  test('is stopped by force if it still runs after a successful stop', () => {
    const track = idle('db');
    track.looked('db', well);
    track.stopped('db');
    deepEqual(track.probed('db', well), ['resource.stop-failed db', 'force db']);
    deepEqual(track.stopped('db', { ok: true }, 'force'), ['down']);
  });

  test('is stopped by force at once if two instances of the group damage data', () => {
    const track = idle({ id: 'disk', secondHarms: 'data' }, 'db');
    deepEqual(track.looked('db', well), [`${STOPPED} db`, 'force db']);
    deepEqual(track.looked('disk', well), [`${STOPPED} disk`, 'force disk']);
  });

  test('an address is removed at once, and the service after it stops gracefully', () => {
    const track = idle({ id: 'ip', secondHarms: 'traffic' }, 'web');
    deepEqual(track.looked('web', well), [`${STOPPED} web`, 'stop web']);
    deepEqual(track.looked('ip', well), [`${STOPPED} ip`, 'force ip']);
  });

  test('is reported once, however often it returns, until a probe finds it down', () => {
    const track = idle('db');
    track.looked('db', well);
    const ends = () => [...track.stopped('db'), ...track.probed('db', gone)];
    deepEqual(ends(), ['probe db', 'down']);
    deepEqual(track.looked('db', well), ['stop db']);
    ends();
    deepEqual(track.looked('db', gone), []);
    deepEqual(track.looked('db', well), [`${STOPPED} db`, 'stop db']);
  });

  test('an inconclusive probe counts only when it is repeated', () => {
    const track = idle('db');
    deepEqual(track.looked('db', bad), []);
    deepEqual(track.looked('db', gone), []);
    deepEqual(track.looked('db', bad), []);
    deepEqual(track.looked('db', bad), [`${STOPPED} db`, 'stop db']);
  });

  test('an idle probe is ignored once the group is to run here', () => {
    const track = idle('db');
    deepEqual(track.want('up'), ['start db']);
    deepEqual(track.looked('db', well), []);
    equal(track.is('db'), 'starting');
  });
});

describe('a tolerated orphan', () => {
  const found = (why: 'unheard' | 'unowned' | 'unmanaged') => {
    const track = new Track('db', 'web');
    track.tolerate(why);
    const effects = [...track.probed('db', well), ...track.probed('web', gone)];
    return { track, effects };
  };

  test('counts as down, and is reported if another node may have the group', () => {
    deepEqual(found('unheard').effects, ['down']);
    deepEqual(found('unowned').effects, ['down']);
    deepEqual(found('unmanaged').effects, ['resource.ignored db', 'down']);
  });

  test('blocks the group on other nodes only if this node will not adopt it', () => {
    const left = (why: 'unowned' | 'unmanaged') => {
      const { track } = found(why);
      return leftoverOf(track.state, track.now + 60_000)?.resource;
    };
    deepEqual([left('unowned'), left('unmanaged')], [undefined, 'db']);
  });

  test('is stopped gracefully when the tolerance ends', () => {
    const { track } = found('unheard');
    deepEqual(track.tolerate(), [`${STOPPED} db`, 'stop db']);
    track.stopped('db');
    deepEqual(track.probed('db', gone), ['down']);
  });

  test('is not reported until a probe is conclusive', () => {
    const track = new Track('db', 'web');
    track.tolerate('unmanaged');
    track.probed('db', bad);
    deepEqual(track.probed('web', gone), ['down']);
    deepEqual(track.looked('db', bad), []);
    equal(track.is('db'), 'stray');
    deepEqual(track.looked('db', well), ['resource.ignored db']);
    deepEqual(track.looked('db', gone), ['resource.recovered db']);
    equal(track.is('db'), 'stopped');
  });

  test('is reported when the group turns out to be unmanaged', () => {
    const { track } = found('unheard');
    deepEqual(track.tolerate('unmanaged'), ['resource.ignored db']);
    deepEqual(track.tolerate('unmanaged'), []);
    deepEqual(track.looked('db', gone), ['resource.recovered db']);
  });

  test('is not touched when the group is released, removed or redeclared', () => {
    const { track } = found('unowned');
    deepEqual(track.want('down'), ['down']);
    deepEqual(track.want('down-now'), ['down']);
    track.reset();
    track.tolerate('unowned');
    track.probed('db', well);
    track.probed('web', gone);
    deepEqual(track.declare('ip', 'db'), ['probe ip', 'probe db']);
  });

  test('is adopted under a lease, and only the other resources are started', () => {
    const { track } = found('unowned');
    deepEqual(track.want('up'), ['probe db']);
    deepEqual(track.probed('db', well), ['resource.adopted db', 'probe db', 'start web']);
    track.started('web');
    track.probed('db', well);
    equal(track.shown, 'running');
  });
});

test('a surplus beside a resource is removed, and never counts as a failure', () => {
  const track = new Track({ id: 'ip', repairable: true });
  track.discover();
  track.want('up');
  track.started('ip');
  for (let n = 0; n < 30; n += 1) {
    track.now += 10_000;
    track.tick();
    deepEqual(track.probed('ip', { state: 'running', surplus: 'a second one' }), ['repair ip']);
    equal(track.shown, 'running');
    track.apply({ type: 'repaired', key: 'ip', outcome: n % 2 === 0 ? soft : { ok: true } });
    deepEqual(track.effects, n % 2 === 0 ? [] : ['resource.repaired ip']);
  }
  track.pause();
  track.now += 10_000;
  track.tick();
  deepEqual(track.probed('ip', { state: 'running', surplus: 'a second one' }), [], 'not while the group is paused');
});
