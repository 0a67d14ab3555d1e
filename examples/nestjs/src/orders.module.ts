import { Injectable, Module } from '@nestjs/common';
import { Handle, Message, Outbox, OutboxModule, type TransactionOf, transaction } from 'trilha/outbox/nestjs';
import { PrismaService } from './prisma.module.js';

const QUANTITY_MAX = 100;

type Order = { id: string; item: string; quantity: number };

export class OrderPlaced extends Message<Order>('order.placed', { aggregate: 'item', key: 'item' }) {}

@Injectable()
export class OrdersService {
  constructor(
    private readonly prisma: PrismaService,
    private readonly outbox: Outbox,
  ) {}

  place(item: string, quantity: number): Promise<void> {
    return transaction(this.prisma, async (tx) => {
      const { id } = await tx.order.create({ data: { item, quantity } });
      await this.outbox.enqueue(tx, new OrderPlaced({ id, item, quantity }));
      // Checked last, to show that a rollback takes the message with it.
      if (quantity > QUANTITY_MAX) throw new Error(`an order has at most ${QUANTITY_MAX} units`);
    });
  }
}

@Injectable()
export class StockService {
  // A message can arrive twice. The inbox records it in the transaction of the reservation.
  @Handle(OrderPlaced, 'stock')
  async reserve({ payload: { item, quantity } }: OrderPlaced, tx: TransactionOf<PrismaService>): Promise<void> {
    await tx.reservation.upsert({
      where: { item },
      create: { item, quantity },
      update: { quantity: { increment: quantity } },
    });
  }
}

@Module({
  imports: [OutboxModule.forRoot({ schema: 'orders', origin: 'orders', client: PrismaService })],
  providers: [OrdersService, StockService],
})
export class OrdersModule {}
