/** Who ordered the moves, drains and stops that explain where a group runs. */
import { orderText } from '../../../messages/order.ts';
import type { Order, Why } from '../../../schemas/api/api.ts';
import { clock } from '../text/format.ts';

export function Orders({ why: { orders = [], lastGrant }, now }: { why: Why; now: string }) {
  const line = (label: string, order: Order) => (
    <p key={`${label} ${order.action} ${order.subject}`}>
      <b>{label}:</b> {orderText(order, (at) => clock(at, now))}
    </p>
  );
  return (
    <>
      {orders.map((order) => line('In force', order))}
      {lastGrant?.order === undefined ? null : line('Last change', lastGrant.order)}
    </>
  );
}
