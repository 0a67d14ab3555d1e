// NestJS applications with OutboxModule.forRoot(), on one empty database.
import type { TestContext } from 'node:test';
import { Module, type ModuleMetadata, type Provider } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import Database from 'libsql';
import { Pool } from 'pg';
import { type Diagnostic, EventBusService } from 'trilha/nestjs';
import { Outbox, type OutboxMessage, OutboxModule, type OutboxRootOptions, transaction } from 'trilha/outbox/nestjs';
import { waitForOutbox } from 'trilha/testing';
import { PATIENCE_MS, emptyStore, onPostgres } from './fixture.js';

export async function openDatabase(t: TestContext, given?: string) {
  const store = given ?? (await emptyStore());
  const db: object = onPostgres
    ? new Pool({ connectionString: store }).on('error', () => undefined)
    : new Database(store.slice('sqlite:'.length), { timeout: PATIENCE_MS });
  const logged: Diagnostic[] = [];
  const apps: { close(): Promise<void> }[] = [];
  t.after(async () => {
    for (const app of apps) await app.close();
    if (db instanceof Pool) await db.end();
  });
  const logger = (line: Diagnostic): number => logged.push(line);
  const options: OutboxRootOptions = { store, client: 'db', logger };
  async function boot(imports: ModuleMetadata['imports'], providers: Provider[]) {
    @Module({ imports, providers: [...providers, { provide: 'db', useValue: db }] })
    class AppModule {}
    const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
    apps.push(app);
    const [bus, outbox] = [app.get(EventBusService), app.get(Outbox)];
    const enqueue = (message: OutboxMessage) => transaction(db, () => outbox.enqueue(message));
    const deliver = (message: OutboxMessage) => enqueue(message).then(() => waitForOutbox(bus, PATIENCE_MS));
    return { app, bus, outbox, enqueue, deliver };
  }
  const start = (providers: Provider[], more: OutboxRootOptions = {}) =>
    boot([OutboxModule.forRoot({ ...options, ...more, logger })], providers);
  const named = (name: string): string[] => logged.filter((line) => line.name === name).map(({ message }) => message);
  return { store, db, logged, named, options, boot, start };
}
