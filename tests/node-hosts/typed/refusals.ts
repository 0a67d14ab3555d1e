// Only compiled. Each marked line is a mistake that the compiler must refuse.
/* eslint-disable @typescript-eslint/no-unused-vars -- only the parameters' types matter */
import { Handle, Message, type Outbox, OutboxModule } from 'trilha/outbox/nestjs';
import type { EntityManager } from 'typeorm';
import { z } from 'zod';
import { InvoiceIssued, InvoiceOverdue, OrderPaid, OrderPlaced } from './shop.js';

declare const outbox: Outbox;
declare class Decimal {
  plus(other: Decimal): Decimal;
  toJSON(): string;
}
const ofOrder = { aggregate: 'order', key: 'id' } as const;

Message<{ id: string; lines: { n: number; note?: string | null }[]; extra: Record<string, unknown> }>('a', ofOrder);
Message('a', {
  ...ofOrder,
  schema: z.object({ id: z.string(), at: z.iso.datetime().transform((text) => new Date(text)) }),
});
// @ts-expect-error a Date without a schema
Message<{ id: string; at: Date }>('a', ofOrder);
// @ts-expect-error a Date in a list
Message<{ id: string; lines: { at?: Date }[] }>('a', ofOrder);
// @ts-expect-error a Date that the schema does not convert
Message('a', { ...ofOrder, schema: z.object({ id: z.string(), at: z.date() }) });
// @ts-expect-error a Decimal
Message<{ id: string; total: Decimal }>('a', ofOrder);
// @ts-expect-error a bigint
Message<{ id: string; total: bigint }>('a', ofOrder);
// @ts-expect-error a Set
Message<{ id: string; tags: Set<string> }>('a', ofOrder);
// @ts-expect-error a misspelt key
Message('a', { ...ofOrder, schema: z.object({ orderId: z.string() }) });
// @ts-expect-error an optional key
Message<{ id?: string }>('a', ofOrder);

void outbox.enqueue({}, new OrderPaid({ orderId: '1', email: '' }, { tenant_id: 'acme' }));
// @ts-expect-error a misspelt member
new OrderPaid({ orderId: '1', emial: '' });
// @ts-expect-error a member of another type
new OrderPlaced({ orderId: '1', email: '', total: '12' });
// @ts-expect-error a misspelt member of the message
new OrderPaid({ orderId: '1', email: '' }, { tenantId: 'acme' });
// @ts-expect-error a misspelt option
OutboxModule.forRoot({ store: '', clients: 'db' });

export class Handlers {
  // @ts-expect-error a type's name in place of its class
  @Handle('order.plcaed', 'a')
  byName(_message: OrderPlaced, _tx: EntityManager) {}

  // @ts-expect-error another type with the same payload
  @Handle(OrderPaid, 'a')
  otherType(_message: InvoiceOverdue, _tx: EntityManager) {}

  // @ts-expect-error only one of two types
  @Handle([InvoiceIssued, InvoiceOverdue], 'a')
  oneOfTwo(_message: InvoiceIssued, _tx: EntityManager) {}

  // @ts-expect-error a tx without a transaction
  @Handle(OrderPaid, 'a', { transaction: false })
  noTransaction(_message: OrderPaid, _tx: EntityManager) {}

  @Handle([InvoiceIssued, InvoiceOverdue], 'a')
  reads(message: InvoiceIssued | InvoiceOverdue, _tx: EntityManager) {
    // @ts-expect-error a misspelt type
    if (message.message_type === 'invoice.isued') return;
    // @ts-expect-error a misspelt member
    return message.payload.emial;
  }
}
