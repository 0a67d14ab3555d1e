// Only compiled, by the oldest and the newest TypeScript.
import type { TransactionHost } from '@nestjs-cls/transactional';
import type { TransactionalAdapterTypeOrm } from '@nestjs-cls/transactional-adapter-typeorm';
import { EventBusModule, EventBusOperatorModule, TrilhaConsoleModule } from 'trilha/nestjs';
import {
  type Delivery,
  Handle,
  Inbox,
  Message,
  type OutboxEnvelope,
  type OutboxHandler,
  OutboxModule,
  type TransactionRunner,
  transaction,
} from 'trilha/outbox/nestjs';
import { testBusOptions } from 'trilha/testing';
import { DataSource, type EntityManager } from 'typeorm';
import { runInTransaction } from 'typeorm-transactional';

declare const host: TransactionHost<TransactionalAdapterTypeOrm>, dataSource: DataSource;
const runner = {
  get tx() {
    return dataSource.manager;
  },
  withTransaction: runInTransaction,
};
export const runners: TransactionRunner<EntityManager>[] = [host, runner];
export const count: Promise<number> = transaction(host, (tx) => tx.count('effect'));
const handler: OutboxHandler = new Inbox(runner, { schema: 'shop', consumer: 'c' }).handler((tx) => tx.count('effect'));
export const reserve = (envelope: OutboxEnvelope, delivery: Delivery): unknown => handler(envelope, delivery);

class Placed extends Message<{ id: string }>('placed', { aggregate: 'order', key: 'id' }) {}
// @ts-expect-error a Date would arrive as a string
Message<{ id: string; at: Date }>('placed', { aggregate: 'order', key: 'id' });
export class Billing {
  @Handle(Placed, 'billing')
  issue({ payload }: Placed, tx: EntityManager): Promise<number> {
    return tx.count(payload.id);
  }
}
OutboxModule.forRootAsync({ useFactory: () => ({ store: 'sqlite:shop.db', client: DataSource }) });

EventBusModule.forRoot(testBusOptions({ inheritContext: false }));
OutboxModule.register({ schema: 'shop', isGlobal: true });
// @ts-expect-error it needs a schema
OutboxModule.register({});
// @ts-expect-error it needs jwt
EventBusOperatorModule.forRoot({ allow: [] });

TrilhaConsoleModule.register({
  guards: 'global',
  access: ({ user }: { user: { email: string; tenant?: string } }) =>
    user.tenant
      ? { user: user.email, role: 'viewer', tenants: [user.tenant] }
      : { user: user.email, role: 'operator', allTenants: true },
});
