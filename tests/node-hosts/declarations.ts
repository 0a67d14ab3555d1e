// Only compiled, by the oldest and the newest TypeScript.
import type { TransactionHost } from '@nestjs-cls/transactional';
import type { TransactionalAdapterTypeOrm } from '@nestjs-cls/transactional-adapter-typeorm';
import { EventBusModule, EventBusOperatorModule, TrilhaConsoleModule } from 'trilha/nestjs';
import {
  type Delivery,
  Inbox,
  type OutboxEnvelope,
  type OutboxHandler,
  OutboxModule,
  type TransactionRunner,
  transaction,
} from 'trilha/outbox/nestjs';
import { testBusOptions } from 'trilha/testing';
import type { DataSource, EntityManager } from 'typeorm';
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
