/** Texts for operators' orders. */
import type { Order } from '../schemas/api/order.ts';
import { because } from '../schemas/phrases.ts';

const orderedBy = ({ by }: Order) => `ordered by ${by.kind === 'node' ? 'node ' : ''}${by.name}`;

/** `drain of alice, ordered by ana at TIME: new kernel`. @param time formats a timestamp. */
export function orderText(order: Order, time = (at: string) => at): string {
  const due = order.dueAt === undefined ? '' : `, scheduled for ${time(order.dueAt)}`;
  return `${order.action} of ${order.subject}, ${orderedBy(order)} at ${time(order.at)}${due}${because(order.reason)}`;
}

export type Ordered = { readonly order?: Order | undefined };

/** The end of an event's text. Empty without an order. */
export const orderSuffix = ({ order }: Ordered): string =>
  order === undefined ? '' : `; ${orderedBy(order)}${because(order.reason)}`;
