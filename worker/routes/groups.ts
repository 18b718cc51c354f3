import { DRILL_STAY_DEFAULT_MS, PAUSE_DEFAULT_MS } from '../../schemas/limits.ts';
import { type Handlers, nameIn, type RequestContext } from './context.ts';
import { orderOf, perform, start, startAt } from './operations.ts';

const groupOf = (c: RequestContext) => nameIn(c, 'group');

export const groups = {
  moveGroup(c, { body: { to = null, acceptRisk, at, reason } }) {
    const accepted = acceptRisk === undefined ? {} : ({ acceptsLoss: true } as const);
    return startAt(c, { type: 'move', group: groupOf(c), to, ...accepted, order: orderOf(c, 'move', reason) }, at);
  },
  drillGroup: (c, { body: { to = null, stayMs = DRILL_STAY_DEFAULT_MS, at } }) =>
    startAt(c, { type: 'group-drill', group: groupOf(c), to, stayMs, order: orderOf(c, 'drill') }, at),
  stopGroup: (c, { body }) =>
    start(c, { type: 'group-stop', group: groupOf(c), order: orderOf(c, 'stop', body.reason) }),
  startGroup: (c) => start(c, { type: 'group-start', group: groupOf(c) }),
  restartGroup: (c, { body: { resource } }) =>
    start(c, { type: 'group-restart', group: groupOf(c), ...(resource === undefined ? {} : { resource }) }),
  cleanUpGroup: (c) => perform(c, { type: 'cleanup', group: groupOf(c) }),
  pauseGroup: (c, { body: { forMs = PAUSE_DEFAULT_MS, reason } }) =>
    perform(c, { type: 'pause', group: groupOf(c), forMs, reason }),
  resumeGroup: (c) => perform(c, { type: 'resume', group: groupOf(c) }),
  pauseCluster: (c, { body: { forMs = PAUSE_DEFAULT_MS, reason } }) =>
    perform(c, { type: 'pause', group: null, forMs, reason }),
  resumeCluster: (c) => perform(c, { type: 'resume', group: null }),
} satisfies Handlers;
