/** Incidents: times when a group was not served although it should have been. */

import * as z from 'zod';
import { eventSchema } from '../events.ts';
import { nameSchema } from '../names.ts';
import { causes, decisionSchema } from './decisions.ts';
import { fencedSchema } from './power.ts';
import { deliverySchema } from './webhook.ts';

const at = z.iso.datetime();

/** How many incidents are listed. */
export const MAX_INCIDENTS_LISTED = 100;

export const incidentIdPattern = /^inc_([1-9]\d{0,14})$/;

export const incidentSchema = z.object({
  /** `inc_` and the sequence number of the event that opened it. */
  id: z.string().regex(incidentIdPattern),
  group: nameSchema,
  state: z.enum(['open', 'over']),
  openedAt: at,
  /** When the group ran again, or was stopped; null while it is open. */
  closedAt: at.nullable(),
  /** The text of the event that opened it. */
  trigger: z.string(),
  /** `trigger` without the event's kind and node. Older coordinators omit it. */
  triggerDetail: z.string().optional(),
  /** The cause of the grant that ended the incident, if any. */
  cause: z.enum(causes).nullable(),
  /** Present if a power device proved the previous owner off. */
  fenced: fencedSchema.optional(),
  /** The node that served the group last. */
  from: nameSchema.nullable(),
  to: nameSchema.nullable(),
  /**
   * An upper bound of the outage, from last known service to recovery; null while it lasts. It counts from a resource's
   * failure, if that was at most INCIDENT_SIGN_MS before the node gave up.
   */
  outageMs: z.int().nullable(),
  /** When the group was last served, as far as is known. Older coordinators omit it. */
  lastServedAt: at.optional(),
  /** All affected groups, if several. The other fields describe the longest outage. */
  groups: z.array(nameSchema).optional(),
  /** The groups that are still unserved, if others have recovered. */
  unserved: z.array(nameSchema).optional(),
  /** A document that changed the group just before, and may be the cause. `by`: the token's name; null: unknown. */
  applied: z.object({ revision: z.int(), at, by: z.string().nullable() }).optional(),
});
export type Incident = z.infer<typeof incidentSchema>;

/** Newest first. */
export const incidentListSchema = z.object({
  schema: z.literal('holdfast/incidents/v1'),
  incidents: z.array(incidentSchema),
});

export const incidentStorySchema = z.object({
  schema: z.literal('holdfast/incident/v1'),
  incident: incidentSchema,
  /** One for each group, if several. */
  outages: z.array(incidentSchema).optional(),
  /** The previous owner's last renewal, if known. */
  lastRenewalAt: at.nullable(),
  /** The grants made meanwhile, each with every candidate and its reasons; oldest first. */
  grants: z.array(decisionSchema),
  /** Claims that were refused meanwhile; oldest first. */
  refusals: z.array(decisionSchema),
  /** Events of the group and of the nodes concerned, oldest first. */
  timeline: z.array(eventSchema),
  /** The events of power fencing, if any. Older clients would reject their kinds in `timeline`. */
  fencing: z.array(eventSchema).optional(),
  /** Deliveries to webhooks, oldest first. */
  alerts: z.array(deliverySchema.omit({ said: true }).extend({ webhook: z.string() })),
});
export type IncidentStory = z.infer<typeof incidentStorySchema>;
