import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { RESTART_BACKOFF_FIRST_MS } from '../../../schemas/limits.ts';
import { bad, ended, gone, healthy, monitored, shownOf, soft, up } from '../testing/failing.ts';
import { type Described, Track } from '../testing/track.ts';

describe('a resource whose failure is ignored', () => {
  const ignored = (policy: Partial<Described> = {}) => {
    const track = up({ onFail: 'ignore', ...policy });
    monitored(track, ended);
    return track;
  };

  test('is left alone, still probed, and reported once', () => {
    const track = ignored();
    equal(shownOf(track)?.state, 'failed');
    for (const probe of [ended, bad, gone]) deepEqual(monitored(track, probe), []);
    equal(track.report().reason, 'web: it does not run any more');
  });

  test('recovers after `rise` successful monitors', () => {
    const track = ignored({ rise: 2 });
    deepEqual(monitored(track, healthy), []);
    equal(track.shown, 'degraded');
    deepEqual(monitored(track, healthy), ['resource.recovered web']);
    equal(track.shown, 'running');
  });

  test('does not block later resources', () => {
    const track = new Track({ id: 'web', onFail: 'ignore' }, 'log');
    track.discover();
    track.want('up');
    deepEqual(track.started('web', soft), ['resource.failed web', 'resource.ignored web', 'start log']);
    equal(track.shown, 'starting');
    track.started('log');
    equal(track.shown, 'degraded');
  });

  test('is stopped and started again when an earlier resource restarts', () => {
    const track = ignored();
    track.apply({ type: 'changed', key: 'ip', what: 'gone' });
    deepEqual(track.probed('ip', gone).slice(-1), ['stop log']);
    deepEqual(track.stopped('log'), ['stop web']);
    deepEqual(track.stopped('web'), ['stop ip']);
    track.stopped('ip');
    track.now += RESTART_BACKOFF_FIRST_MS;
    deepEqual(track.tick(), ['start ip']);
    deepEqual(track.started('ip'), ['start web'], 'and gets its chance again');
  });

  test('is started again by a cleanup', () => {
    const track = ignored();
    deepEqual(track.cleanup(), ['probe web']);
    deepEqual(track.probed('web', gone), ['start web']);
    deepEqual(track.started('web'), ['resource.recovered web']);
    equal(track.shown, 'running');
  });
});

describe('a hold', () => {
  const held = () => {
    const track = up({ onFail: 'hold' });
    monitored(track, ended);
    return track;
  };

  test('touches no resource: all are probed, and further failures are only reported', () => {
    const track = held();
    track.now += 10_000;
    deepEqual(track.tick(), ['probe ip', 'probe web', 'probe log']);
    track.probed('web', ended);
    deepEqual(track.probed('log', gone), ['resource.failed log']);
    equal(shownOf(track, 'log')?.state, 'failed');
    deepEqual(track.apply({ type: 'changed', key: 'ip', what: 'gone' }), []);
    equal(track.shown, 'held');
    equal(track.report().reason, 'web: killed');
  });

  test('outlasts the recovery of its resource, and a `run` order', () => {
    const track = held();
    deepEqual(monitored(track, healthy), ['resource.recovered web']);
    track.pause();
    track.pause(false);
    equal(track.shown, 'held');
  });

  test('defers a change of resources, but applies a new policy', () => {
    const track = held();
    deepEqual(track.declare('ip', { id: 'web', onFail: 'restart' }, 'log'), []);
    equal(track.pending, false);
    deepEqual(track.declare('ip', 'log'), []);
    equal(track.pending, true);
    deepEqual(track.cleanup(track.now + 1), ['stop log']);
  });

  test('ends with a cleanup, which starts the stopped resources', () => {
    const track = held();
    track.now += 50;
    deepEqual(track.cleanup(), ['probe ip', 'probe web', 'probe log']);
    deepEqual(track.probed('web', gone), ['start web']);
    deepEqual(track.started('web'), ['resource.recovered web']);
    track.probed('ip', healthy);
    track.probed('log', healthy);
    equal(track.shown, 'running');
  });

  test('that the coordinator has also paused ends after both a cleanup and a resume', () => {
    for (const order of ['cleanup first', 'pause first'] as const) {
      const track = held();
      deepEqual(track.pause(), []);
      track.now += 1_000;
      const steps =
        order === 'cleanup first' ? [track.cleanup(), track.pause(false)] : [track.pause(false), track.cleanup()];
      const effects = steps.flat();
      equal(effects.includes('probe web'), true, order);
      deepEqual(track.probed('web', gone), ['start web'], order);
      equal(track.shown, 'starting');
    }
  });

  test('is not ended by an earlier cleanup', () => {
    const track = held();
    track.cleanup(track.now);
    equal(track.shown, 'held');
    track.cleanup(track.now - 1_000);
    equal(track.shown, 'held');
  });

  test('ends with the lease, however that ends', () => {
    deepEqual(held().want('down'), ['stop log']);
    deepEqual(held().want('down-now'), ['force ip', 'force web', 'force log']);
    const track = held();
    track.want('down');
    track.stopAll();
    deepEqual(track.want('up', 2), ['start ip']);
    equal(track.shown, 'starting');
  });

  test('that a stop has ended does not prevent a forced stop', () => {
    const track = held();
    deepEqual(track.want('down'), ['stop log']);
    const failed = { ok: false, severity: 'soft', reason: 'refused' } as const;
    deepEqual(track.stopped('log', failed), ['resource.stop-failed log', 'force log']);
  });

  test('lets a start in flight finish, and begins no other', () => {
    const track = new Track({ id: 'web', onFail: 'hold' }, 'log', 'mail');
    track.discover();
    track.want('up');
    deepEqual(track.started('web'), ['start log']);
    track.apply({ type: 'changed', key: 'web', what: 'gone' });
    deepEqual(track.probed('web', gone), ['resource.failed web', 'resource.held web']);
    deepEqual(track.started('log'), []);
    equal(shownOf(track, 'mail')?.state, 'stopped');
  });
});
