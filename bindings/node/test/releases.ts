// Several releases of one NestJS application on one outbox. Their replicas run in the test's process.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { Module, type ModuleMetadata, type Provider } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import Database from 'libsql';
import { Pool } from 'pg';
import { type Diagnostic, EventBusService } from 'trilha/nestjs';
import {
  type Delivery,
  Handle,
  type HandleOptions,
  Message,
  Outbox,
  OutboxModule,
  type OutboxRootOptions,
  transaction,
} from 'trilha/outbox/nestjs';
import { PATIENCE_MS, emptyStore, onPostgres, until } from './fixture.js';
import { PROGRAM } from './program.js';

const ofOrder = { aggregate: 'order', key: 'id' } as const;
const MESSAGES = {
  placed: class extends Message<{ id: string }>('placed', ofOrder) {},
  paid: class extends Message<{ id: string }>('paid', ofOrder) {},
};
type Type = keyof typeof MESSAGES;

/** A class with one method. Its calls are recorded under the class's name. */
export type Method = [place: string, type: Type, name: string, options?: Omit<HandleOptions, 'transaction'>];

export async function openOutbox(t: TestContext) {
  const store = await emptyStore();
  const db = onPostgres
    ? new Pool({ connectionString: store }).on('error', () => undefined)
    : new Database(store.slice('sqlite:'.length), { timeout: PATIENCE_MS });
  const apps: { close(): Promise<void> }[] = [];
  t.after(async () => {
    for (const app of apps) await app.close();
    if (db instanceof Pool) await db.end();
  });
  const calls: string[] = [];
  const logged: Diagnostic[] = [];
  const logger = (line: Diagnostic): void => void logged.push(line);
  /** A test sets `before` to hold or fail the calls. */
  const hooks: { before?(call: string, delivery: Delivery): unknown } = {};

  function providerOf([place, type, name, options]: Method): Provider {
    class Feature {
      @Handle(MESSAGES[type], name, options)
      async handle({ payload }: { payload: { id: string } }, _tx: object, delivery: Delivery): Promise<void> {
        const call = `${place} ${type} ${payload.id}`;
        await hooks.before?.(call, delivery);
        calls.push(call);
      }
    }
    return Object.defineProperty(Feature, 'name', { value: place });
  }

  const enqueueWith = (outbox: Outbox, type: Type, id: string) =>
    transaction(db, (tx) => outbox.enqueue(tx, new MESSAGES[type]({ id })));

  async function boot(imports: ModuleMetadata['imports'], providers: Provider[]) {
    // A start that fails returns no application, so its bus is closed here.
    const closer = {
      provide: 'closer',
      inject: [EventBusService],
      useFactory: (bus: EventBusService) => t.after(() => bus.close()),
    };
    @Module({ imports, providers: [...providers, closer, { provide: 'db', useValue: db }] })
    class AppModule {}
    const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
    apps.push(app);
    const bus = app.get(EventBusService);
    return {
      bus,
      stop: () => app.close(),
      health: () => bus.health(PATIENCE_MS),
      enqueue: (type: Type, id: string) => enqueueWith(app.get(Outbox), type, id),
    };
  }

  const start = (methods: Method[], options: OutboxRootOptions = {}, providers: Provider[] = []) =>
    boot(
      [OutboxModule.forRoot({ store, client: 'db', logger, ...options })],
      [...methods.map(providerOf), ...providers],
    );

  /** `{p}` stands for the outbox's prefix. */
  async function query(text: string): Promise<Record<string, string>[]> {
    if (db instanceof Pool) return (await db.query(text.replaceAll('{p}', 'outbox.'))).rows;
    const statement = db.prepare(text.replaceAll('{p}', 'outbox_'));
    return text.startsWith('SELECT') ? (statement.all() as Record<string, string>[]) : (statement.run(), []);
  }

  async function routes(): Promise<string> {
    const rows = await query('SELECT type_pattern, destination_name FROM {p}outbox_route_named');
    return rows
      .map((row) => `${row.type_pattern} ${row.destination_name}`)
      .sort()
      .join(', ');
  }

  /** Waits until no destination has an unfinished message, and returns the calls since the last time. */
  async function delivered(): Promise<string[]> {
    await until(async () => (await query("SELECT state FROM {p}outbox_lane WHERE state <> 'X'")).length === 0);
    return calls.splice(0);
  }

  /** Runs a command as the manual or a message prints it. */
  async function run(text: string): Promise<void> {
    const [, command] = /`(?:npx )?trilha ([^`]*)`/.exec(text) ?? assert.fail(`no command in: ${text}`);
    const env = { PATH: process.env.PATH, TRILHA_STORE: store };
    const words = [...command.matchAll(/'([^']*)'|\S+/g)].map(
      ([word, quoted]) => quoted ?? (word.includes('TRILHA_STORE') ? store : word),
    );
    await promisify(execFile)(PROGRAM, words, { env });
  }

  return {
    store,
    db: db as object,
    calls,
    hooks,
    logged,
    logger,
    boot,
    start,
    enqueueWith,
    query,
    routes,
    delivered,
    run,
    routesBecome: (wanted: string) => until(async () => (await routes()) === wanted),
    named: (name: string): string[] => logged.filter((line) => line.name === name).map(({ message }) => message),
  };
}
