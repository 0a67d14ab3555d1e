// NestJS applications with OutboxModule.forRoot(), on one empty database.
import type { TestContext } from 'node:test';
import { Module, type Provider } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import Database from 'libsql';
import { Pool } from 'pg';
import { type Diagnostic, EventBusService } from 'trilha/nestjs';
import { Outbox, type OutboxMessage, OutboxModule, type OutboxRootOptions, transaction } from 'trilha/outbox/nestjs';
import { PATIENCE_MS, emptyStore, onPostgres } from './fixture.js';

export async function openDatabase(t: TestContext) {
  const store = await emptyStore();
  const db: object = onPostgres
    ? new Pool({ connectionString: store }).on('error', () => undefined)
    : new Database(store.slice('sqlite:'.length), { timeout: PATIENCE_MS });
  const logged: Diagnostic[] = [];
  const apps: { close(): Promise<void> }[] = [];
  t.after(async () => {
    for (const app of apps) await app.close();
    if (db instanceof Pool) await db.end();
  });
  async function start(providers: Provider[], options: OutboxRootOptions = {}) {
    const root = OutboxModule.forRoot({ client: 'db', ...options, store, logger: (line) => logged.push(line) });
    @Module({ imports: [root], providers: [...providers, { provide: 'db', useValue: db }] })
    class AppModule {}
    const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
    apps.push(app);
    const outbox = app.get(Outbox);
    const enqueue = (message: OutboxMessage) => transaction(db, () => outbox.enqueue(message));
    return { app, bus: app.get(EventBusService), outbox, enqueue };
  }
  return { store, db, start, named: (name: string) => logged.filter((line) => line.name === name) };
}
