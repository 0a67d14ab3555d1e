import { Injectable, Module } from '@nestjs/common';
import type { Delivery, OutboxEnvelope, OutboxHandler } from 'trilha';
import { Inbox, OnOutboxMessage, Outbox, OutboxModule, transaction } from 'trilha/outbox/nestjs';
import { PrismaService } from './prisma.module.js';

const QUANTITY_MAX = 100;

@Injectable()
export class OrdersService {
  constructor(
    private readonly prisma: PrismaService,
    private readonly outbox: Outbox,
  ) {}

  place(item: string, quantity: number): Promise<void> {
    return transaction(this.prisma, async (tx) => {
      const { id } = await tx.order.create({ data: { item, quantity } });
      await this.outbox.enqueue(tx, {
        message_type: 'order.placed',
        aggregate_type: 'item',
        aggregate_key: item,
        payload: { id, item, quantity },
      });
      // Checked last, to show that a rollback takes the message with it.
      if (quantity > QUANTITY_MAX) throw new Error(`an order has at most ${QUANTITY_MAX} units`);
    });
  }
}

@Injectable()
export class StockService {
  private readonly reserveOnce: OutboxHandler;

  constructor(prisma: PrismaService) {
    // A message can arrive twice. The inbox records it in the transaction of the reservation.
    this.reserveOnce = new Inbox(prisma, { schema: 'orders', consumer: 'stock' }).handler(async (tx, { payload }) => {
      const { item, quantity } = payload as { item: string; quantity: number };
      await tx.reservation.upsert({
        where: { item },
        create: { item, quantity },
        update: { quantity: { increment: quantity } },
      });
    });
  }

  @OnOutboxMessage('stock', 'orders')
  reserve(envelope: OutboxEnvelope, delivery: Delivery): unknown {
    return this.reserveOnce(envelope, delivery);
  }
}

@Module({
  imports: [OutboxModule.register({ schema: 'orders', origin: 'orders', install: { routes: { 'order.*': 'stock' } } })],
  providers: [OrdersService, StockService],
})
export class OrdersModule {}
