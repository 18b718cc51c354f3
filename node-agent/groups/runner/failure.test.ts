import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { bad, ended, gone, healthy, monitored, shownOf, soft, up } from '../testing/failing.ts';
import { type Described, Track } from '../testing/track.ts';
import { FREE_REPAIRS } from './failure.ts';

describe('fall and rise', () => {
  test('fewer failed monitors than `fall` are shown, and nothing is touched', () => {
    const track = up({ fall: 3 });
    deepEqual(monitored(track, bad), []);
    equal(track.is('web'), 'unhealthy');
    equal(shownOf(track)?.state, 'running');
    match(shownOf(track)?.reason ?? '', /monitor failed, 1 of 3.*slow/);
    equal(track.shown, 'running');
    deepEqual(monitored(track, bad), []);
    deepEqual(monitored(track, bad), ['resource.failed web', 'resource.restarting web', 'stop log']);
  });

  test('a successful monitor resets the count', () => {
    const track = up({ fall: 2 });
    for (let round = 0; round < 5; round++) {
      deepEqual(monitored(track, bad), []);
      deepEqual(monitored(track, healthy), []);
      equal(track.is('web'), 'running');
      equal(shownOf(track)?.reason, undefined);
    }
  });

  test('with `rise`, only that many consecutive successes reset the count', () => {
    const track = up({ fall: 3, rise: 2 });
    monitored(track, bad);
    monitored(track, healthy);
    equal(track.is('web'), 'unhealthy');
    monitored(track, bad);
    monitored(track, healthy);
    deepEqual(monitored(track, bad).slice(0, 1), ['resource.failed web']);
    const patient = up({ fall: 3, rise: 2 });
    monitored(patient, bad);
    monitored(patient, bad);
    monitored(patient, healthy);
    monitored(patient, healthy);
    equal(patient.is('web'), 'running');
    deepEqual(monitored(patient, bad), []);
  });

  for (const [what, probe] of [
    ['has stopped', gone],
    ['has ended', ended],
  ] as const)
    test(`a resource that ${what} does not wait for \`fall\`: nothing is left to probe`, () => {
      const track = up({ fall: 20 });
      track.apply({ type: 'changed', key: 'web', what: 'gone' });
      deepEqual(track.probed('web', probe).slice(0, 2), ['resource.failed web', 'resource.restarting web']);
    });

  test('a failed start does not wait for `fall`', () => {
    const track = new Track({ id: 'web', fall: 3 });
    track.discover();
    track.want('up');
    deepEqual(track.started('web', soft), ['resource.failed web', 'resource.restarting web', 'stop web']);
  });

  test('a resource below `fall` fails at once when it exits', () => {
    const track = up({ fall: 3 });
    monitored(track, bad);
    deepEqual(track.apply({ type: 'changed', key: 'web', what: 'gone' }), ['probe web']);
    deepEqual(track.probed('web', ended).slice(0, 1), ['resource.failed web']);
  });
});

describe('failure handling', () => {
  const table = [
    ['restart', ['resource.failed web', 'resource.restarting web', 'stop log'], 'starting'],
    ['move', ['resource.failed web', 'stop log'], 'stopping'],
    ['stop', ['resource.failed web', 'stop log'], 'stopping'],
    ['ignore', ['resource.failed web', 'resource.ignored web'], 'degraded'],
    ['hold', ['resource.failed web', 'resource.held web'], 'held'],
  ];
  for (const [onFail, effects, shown] of table)
    test(`onFail ${onFail}: ${effects.join(', ')}; the group is ${shown}`, () => {
      const track = up({ onFail });
      deepEqual(monitored(track, bad), effects);
      equal(track.shown, shown);
    });

  for (const onFail of ['move', 'stop'] as const)
    test(`${onFail}: the release carries the failure`, () => {
      const track = up({ onFail });
      monitored(track, { ...bad, output: 'log' });
      track.stopAll();
      deepEqual(track.failure, {
        resource: 'web',
        severity: 'soft',
        reason: 'slow',
        output: 'log',
        ...(onFail === 'stop' ? { verdict: 'stop' } : {}),
      });
    });

  test('restart: each resource has its own failure count and window', () => {
    const track = new Track({ id: 'web', failureCount: 2, failureWindowMs: 60_000 });
    track.discover();
    track.want('up');
    const fails = (afterMs: number) => {
      track.started('web', soft);
      track.stopped('web');
      track.now += afterMs;
      track.tick();
    };
    fails(60_000);
    fails(59_999);
    equal(track.is('web'), 'starting', 'the first one is out of the window');
    track.started('web', soft);
    deepEqual(track.stopped('web'), ['down: web soft start: no (failed 2 times within 1m)']);
  });

  test('a new policy causes no restart, and applies from the next failure', () => {
    const track = up({});
    deepEqual(track.declare('ip', { id: 'web', onFail: 'hold' }, 'log'), []);
    equal(track.is('web'), 'running');
    monitored(track, bad);
    equal(track.shown, 'held');
  });
});

describe('a cleanup', () => {
  test('resets the failure count', () => {
    const track = new Track('a');
    track.discover();
    track.want('up');
    for (let round = 0; round < 6; round++) {
      track.started('a', soft);
      track.stopped('a');
      equal(track.is('a'), 'waiting', `round ${round}`);
      deepEqual(track.cleanup(), ['start a'], 'and does not wait');
    }
  });

  test('during a monitor repeats the first probe', () => {
    const track = up({ onFail: 'ignore' });
    monitored(track, ended);
    track.now += 10_000;
    track.tick();
    deepEqual(track.cleanup(), []);
    deepEqual(track.probed('web', ended), ['probe web']);
    deepEqual(track.probed('web', gone), ['start web']);
  });

  test('touches no healthy resource', () => {
    deepEqual(up({}).cleanup(), []);
  });

  test('of a stopping group has no effect', () => {
    const track = up({});
    track.want('down');
    deepEqual(track.cleanup(), []);
  });
});

describe('a stop that fails while the group is up', () => {
  const making = (policy: Partial<Described>) => {
    const track = up(policy);
    track.apply({ type: 'changed', key: 'ip', what: 'gone' });
    track.probed('ip', gone);
    track.stopped('log');
    return track;
  };

  test('counts, and is forced', () => {
    const track = making({});
    deepEqual(track.stopped('web', soft), [
      'resource.stop-failed web',
      'resource.failed web',
      'resource.restarting web',
      'force web',
    ]);
    equal(track.state.resources[1]?.failuresMs.length, 1);
  });

  test('gives up the group with `onFail: move`', () => {
    const track = making({ onFail: 'move' });
    track.stopped('web', soft);
    track.stopped('web', { ok: true }, 'force');
    deepEqual(track.stopped('ip'), ['down: web soft stop: no']);
  });

  test('is left to an operator with `onFail: hold`', () => {
    const track = making({ onFail: 'hold' });
    deepEqual(track.stopped('web', soft), ['resource.failed web', 'resource.held web']);
    equal(track.shown, 'held');
    equal(shownOf(track, 'ip')?.state, 'failed', 'and is not stopped any more');
  });

  test('is not counted again if the resource had already failed', () => {
    const track = up({});
    monitored(track, bad);
    track.stopped('log');
    deepEqual(track.stopped('web', soft), ['resource.stop-failed web', 'force web']);
    equal(track.state.resources[1]?.failuresMs.length, 1);
  });
});

describe('an address that is removed externally', () => {
  const taken = (track: Track) => track.apply({ type: 'changed', key: 'web', what: 'deleted' });
  const back = (track: Track) => track.apply({ type: 'repaired', key: 'web', outcome: { ok: true } });

  test('too often counts as failed', () => {
    const track = up({ repairable: true });
    for (let n = 0; n < FREE_REPAIRS; n++) {
      deepEqual(taken(track), ['repair web']);
      back(track);
    }
    deepEqual(taken(track), ['resource.failed web', 'resource.restarting web', 'stop log']);
    match(shownOf(track)?.reason ?? '', /deleted, 11 times within 10m: another program/);
  });

  test('occasionally is always restored', () => {
    const track = up({ repairable: true });
    for (let n = 0; n < 5 * FREE_REPAIRS; n++) {
      equal(taken(track)[0], 'repair web');
      back(track);
      track.now += 60_001;
    }
  });

  test('without an event is restored by the next monitor, without touching later resources', () => {
    const track = up({ repairable: true });
    deepEqual(monitored(track, gone), ['repair web']);
    deepEqual(back(track), ['resource.repaired web']);
  });

  test('and cannot be restored is left alone with `onFail: ignore`', () => {
    const track = up({ repairable: true, onFail: 'ignore' });
    taken(track);
    deepEqual(track.apply({ type: 'repaired', key: 'web', outcome: soft }), [
      'resource.failed web',
      'resource.ignored web',
    ]);
    deepEqual(taken(track), []);
  });
});
