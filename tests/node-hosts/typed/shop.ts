// A shop with typed messages on any client. typed.test.ts compiles it to an ES module and to CommonJS.
import { ClsPluginTransactional, TransactionHost, Transactional } from '@nestjs-cls/transactional';
import { TransactionalAdapterPrisma } from '@nestjs-cls/transactional-adapter-prisma';
import { TransactionalAdapterTypeOrm } from '@nestjs-cls/transactional-adapter-typeorm';
import { type DynamicModule, Inject, Injectable, type Provider } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClsModule } from 'nestjs-cls';
import { EventBusService } from 'trilha/nestjs';
import { Handle, Message, Outbox, OutboxModule, type OutboxRootOptions, transaction } from 'trilha/outbox/nestjs';
import { advanceOutboxTime, waitForOutbox } from 'trilha/testing';
import { z } from 'zod';

const DAYS_30 = 30 * 86_400_000;
const ofOrder = { aggregate: 'order', key: 'orderId' } as const;
const customer = z.object({ orderId: z.string(), email: z.string() });

export class OrderPlaced extends Message('order.placed', { ...ofOrder, schema: customer.extend({ total: z.int() }) }) {}
export class OrderPaid extends Message('order.paid', { ...ofOrder, schema: customer }) {}
export class InvoiceIssued extends Message('invoice.issued', {
  ...ofOrder,
  schema: customer.extend({ dueAt: z.coerce.date() }),
}) {}
export class InvoiceOverdue extends Message('invoice.overdue', { ...ofOrder, schema: customer }) {}

type Write = (tx: object, note: string) => PromiseLike<unknown>;

/** Its first attempt fails after the write. */
@Injectable()
class Billing {
  private readonly tried = new Set<string>();

  constructor(
    @Inject('write') private readonly write: Write,
    private readonly outbox: Outbox,
  ) {}

  @Handle(OrderPlaced, 'billing')
  async issue({ payload: { orderId, email } }: OrderPlaced, tx: object) {
    const dueAt = new Date(Date.now() + DAYS_30);
    await this.write(tx, 'invoice');
    await this.outbox.enqueue(tx, new InvoiceIssued({ orderId, email, dueAt }));
    await this.outbox.enqueueDelayed(tx, new InvoiceOverdue({ orderId, email }), { dueAt, key: orderId });
    if (this.tried.size < this.tried.add(orderId).size) throw new Error('the first attempt');
  }

  @Handle(OrderPaid, 'billing')
  settle({ payload }: OrderPaid, tx: object) {
    return this.outbox.cancelDelayed(tx, payload.orderId);
  }
}

@Injectable()
class Mail {
  readonly sent: string[] = [];

  @Handle([InvoiceIssued, InvoiceOverdue], 'mail', { transaction: false })
  send(message: InvoiceIssued | InvoiceOverdue) {
    const year = message.message_type === 'invoice.issued' ? typeof message.payload.dueAt.getFullYear() : 'none';
    this.sent.push(`${message.payload.email} ${message.message_type} ${year}`);
  }
}

/** With a runner, a method needs no tx. Its first attempt fails after the write. */
@Injectable()
class Stock {
  private attempts = 0;

  constructor(
    @Inject('write') private readonly write: Write,
    private readonly host: TransactionHost,
  ) {}

  @Handle(OrderPaid, 'stock')
  @Transactional()
  async ship() {
    await this.write(this.host.tx, 'shipment');
    if (this.attempts++ === 0) throw new Error('the first attempt');
  }
}

/** Places two orders, pays one, lets 30 days pass, and returns the mails. */
export async function trade(options: OutboxRootOptions, db: object, write: Write, cls?: 'TypeORM' | 'Prisma') {
  const provided = [{ provide: 'db', useFactory: () => db }];
  const database = { module: class Database {}, providers: provided, exports: ['db'] };
  const client = cls ? TransactionHost : 'db';
  const imports: DynamicModule[] = [database, OutboxModule.forRoot({ ...options, client })];
  const providers: Provider[] = [Billing, Mail, { provide: 'write', useValue: write }];
  if (cls) {
    const adapter =
      cls === 'Prisma'
        ? new TransactionalAdapterPrisma({ prismaInjectionToken: 'db' })
        : new TransactionalAdapterTypeOrm({ dataSourceToken: 'db' });
    imports.push(
      ClsModule.forRoot({ global: true, plugins: [new ClsPluginTransactional({ imports: [database], adapter })] }),
    );
    providers.push(Stock);
  }
  const root = { module: class App {}, imports, providers };
  const app = await NestFactory.createApplicationContext(root, { logger: false, abortOnError: false });
  try {
    const [outbox, bus] = [app.get(Outbox), app.get(EventBusService)];
    for (const orderId of ['1', '2']) {
      await transaction(app.get<object>(client), async (tx) => {
        await write(tx, 'order');
        await outbox.enqueue(tx, new OrderPlaced({ orderId, email: `to${orderId}`, total: 12 }));
        if (orderId === '1') await outbox.enqueue(tx, new OrderPaid({ orderId, email: 'to1' }));
      });
    }
    await waitForOutbox(bus, 60_000);
    await advanceOutboxTime(bus, DAYS_30, 60_000);
    return app.get(Mail).sent.sort();
  } finally {
    await app.close();
  }
}
