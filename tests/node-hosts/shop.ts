// A fresh database with an outbox and a business table, and the clients on it.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { resolve } from 'node:path';
import { type TestContext, after } from 'node:test';
import * as sqliteAdapter from '@prisma/adapter-better-sqlite3';
import { PrismaPg } from '@prisma/adapter-pg';
import pg from 'pg';
import { type BusOptions, type EventBus, openBus } from 'trilha';
import { Inbox, Outbox, type OutboxMessage, afterCommit, transaction } from 'trilha/outbox';
import { DataSource, EntitySchema } from 'typeorm';
import { PrismaClient } from './generated-postgresql/client.ts';
import { PrismaClient as SqlitePrismaClient } from './generated-sqlite/client.ts';

export const STORES = ['postgresql', 'sqlite'] as const;
export const INBOX = { schema: 'shop', consumer: 'c' };
export const ignore = (): void => undefined;
export const undo = (): never => assert.fail('undone');
export const received = (message_id: string) => ({ message_id, body: '{}' });
export const message = (key: string, message_type = 'placed'): OutboxMessage => ({
  message_type,
  aggregate_type: 'order',
  aggregate_key: key,
  payload: { text: "it's $1 ? ç" },
});

const server = process.env.TRILHA_TEST_POSTGRES_URL as string;
const urlOf = (name: string): string => Object.assign(new URL(server), { pathname: name }).href;
const admin = new pg.Pool({ connectionString: server });
const databases: string[] = [];
let template: string | undefined;

after(async () => {
  for (const name of databases) await admin.query(`DROP DATABASE ${name} WITH (FORCE)`);
  await admin.end();
});

async function createDatabase(from: string): Promise<string> {
  const name = `hosts_${randomBytes(8).toString('hex')}`;
  await admin.query(`CREATE DATABASE ${name} TEMPLATE ${from}`);
  databases.push(name);
  return name;
}

async function install(store: string): Promise<void> {
  const types = [{ tipo: 'placed', versao: '1.0.0', schema: { type: 'object', 'x-redacao': 'manter' } }];
  const bus = await openBus({ store, types, migrate: true, unsafeNoFsync: true, logger: ignore });
  await bus.installOutbox({ schema: 'shop', routes: { placed: 'bus', kept: 'nobody' } });
  await bus.close();
}

export class Shop {
  readonly logged: string[] = [];
  readonly outbox = new Outbox({ schema: 'shop', origin: 'shop' });
  readonly #cleanups: (() => unknown)[] = [];
  file: string | undefined;
  url!: string;
  bus!: EventBus;
  pool!: pg.Pool;

  static async open(t: Pick<TestContext, 'after'>, store: (typeof STORES)[number]): Promise<Shop> {
    const shop = new Shop();
    t.after(async () => {
      for (const cleanup of shop.#cleanups.reverse()) await cleanup();
    });
    if (store === 'sqlite') {
      shop.file = resolve(`${randomBytes(8).toString('hex')}.db`);
      await install((shop.url = `sqlite:${shop.file}`));
    } else {
      if (template === undefined) await install(urlOf((template = await createDatabase('template0'))));
      shop.url = urlOf(await createDatabase(template));
      shop.pool = new pg.Pool({ connectionString: shop.url }).on('error', ignore);
      shop.atEnd(() => shop.pool.end());
    }
    await shop.#number(`CREATE TABLE effect (id ${shop.file ? 'integer' : 'serial'} PRIMARY KEY, note text)`);
    shop.bus = await openBus({ ...shop.options, logger: ({ name }) => shop.logged.push(name) });
    shop.atEnd(() => shop.bus.close());
    shop.outbox.attach(shop.bus);
    return shop;
  }

  get options(): BusOptions {
    return { store: this.url, unsafeNoFsync: true, logger: ignore };
  }

  atEnd(cleanup: () => unknown): void {
    this.#cleanups.push(cleanup);
  }

  async #number(sql: string): Promise<number> {
    if (this.file) return Number(execFileSync('sqlite3', ['-cmd', '.timeout 60000', this.file, sql]));
    return Number((await this.pool.query(sql)).rows[0]?.count);
  }

  /** What another connection sees under a key. */
  async count(key: string): Promise<{ rows: number; messages: number }> {
    const table = `shop${this.file ? '_' : '.'}outbox_message`;
    return {
      rows: await this.#number(`SELECT count(*) FROM effect WHERE note = '${key}'`),
      messages: await this.#number(`SELECT count(*) FROM ${table} WHERE aggregate_key = '${key}'`),
    };
  }

  async has(key: string, rows: number, messages: number): Promise<void> {
    assert.deepEqual(await this.count(key), { rows, messages });
  }

  prisma(): PrismaClient {
    const transactionOptions = { maxWait: 60_000, timeout: 60_000 };
    const Sqlite = sqliteAdapter.PrismaBetterSqlite3 ?? sqliteAdapter.PrismaBetterSQLite3;
    const db = this.file
      ? new SqlitePrismaClient({ adapter: new Sqlite({ url: `file:${this.file}` }), transactionOptions })
      : new PrismaClient({ adapter: new PrismaPg({ connectionString: this.url }), transactionOptions });
    this.atEnd(() => db.$disconnect());
    return db;
  }

  async typeorm(): Promise<DataSource> {
    const columns = { id: { type: 'integer', primary: true, generated: true }, note: { type: 'text' } };
    const where = this.file ? { type: 'better-sqlite3', database: this.file } : { type: 'postgres', url: this.url };
    const db = await new DataSource({
      ...where,
      entities: [new EntitySchema({ name: 'effect', columns })],
    }).initialize();
    this.atEnd(() => db.destroy());
    return db;
  }
}

/** The kinds of a bus's findings and warnings about the application. */
export async function faultsOf(bus: EventBus): Promise<string[][]> {
  const { findings = [], warnings = [] } = await bus.health(60_000);
  return [findings, warnings].map((all) => all.filter(({ check }) => check === 'application').map(({ kind }) => kind));
}

/** What transaction() and Inbox promise with every client and runner. */
export async function keepsWorkTogether(shop: Shop, db: object, insert: (tx: never, note: string) => unknown) {
  let commits = 0;
  const place = async (tx: never, type?: string): Promise<void> => {
    await insert(tx, 'order');
    await afterCommit(tx, () => commits++);
    void shop.outbox.enqueue(tx, message('order', type));
  };
  await assert.rejects(
    transaction(db, (tx) => place(tx).then(undo)),
    /undone/,
  );
  await assert.rejects(
    transaction(db, (tx) => place(tx, 'unrouted')),
    (error) => error.code === 'TRANSACTION_ABORTED' && error.cause.code === 'NO_ROUTE',
  );
  await Promise.all(Array.from({ length: 12 }, () => transaction(db, place)));
  await shop.has('order', 12, 12);
  assert.equal(commits, 12);
  await transaction(db, async (tx) => {
    await shop.outbox.publish(tx, { tipo: 'placed', origem: 'shop', payload: {} });
    await shop.outbox.enqueueDelayed(tx, message('later'), { delayMs: 1e6, key: 'k' });
    assert.equal(await shop.outbox.cancelDelayed(tx, 'k'), true);
  });

  const inbox = new Inbox(db, INBOX);
  const effect = async (tx: never): Promise<number> => (await insert(tx, 'effect'), 7);
  await assert.rejects(
    inbox.process(received('m'), (tx) => effect(tx).then(undo)),
    /undone/,
  );
  await assert.rejects(
    transaction(db, (tx) => assert.rejects(inbox.accept(tx, received('m'), undo), /undone/)),
    { code: 'TRANSACTION_ABORTED', message: /as handled/ },
  );
  for (const outcome of ['new', 'duplicate'])
    assert.deepEqual(await inbox.process(received('m'), effect), { outcome, result: 7 });
  await shop.has('effect', 1, 0);
  assert.deepEqual(await faultsOf(shop.bus), [[], []]);
}
