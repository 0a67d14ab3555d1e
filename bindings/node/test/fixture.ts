// Fresh stores of the kind that TRILHA_TEST_STORE names, and what most tests share.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, after } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { Client } from 'pg';
import { type BusOptions, type Diagnostic, type EventBus, type TypeVersion, openBus } from 'trilha';

// If a scheduled collection finalises libsql's objects while Node shuts down, Node can read that addon's freed
// environment. Meson's MALLOC_PERTURB_ turns this into a crash.
setFlagsFromString('--no-minor-gc-task');

export const onPostgres = process.env.TRILHA_TEST_STORE === 'postgresql';
export const PACKAGE = join(__dirname, '../..');
export const EXAMPLE_TYPES = join(PACKAGE, '../../examples/types');
export const KEYS = `k1:${randomBytes(32).toString('base64')}`;
/** Only a hang takes this long. */
export const PATIENCE_MS = 60_000;

/** `n` is stored, and `secret` is not. */
export function counterType(tipo: string): TypeVersion {
  const properties = { n: { type: 'number', 'x-redacao': 'manter' }, secret: { 'x-redacao': 'remover' } };
  return { tipo, versao: '1.0.0', schema: { type: 'object', required: ['n'], properties } };
}
export const TYPES = ['a', 'b', 'parametros.atualizados'].map(counterType);

export const scratch = mkdtempSync(join(tmpdir(), 'trilha-node-'));
const databases: string[] = [];
let template: Promise<string> | undefined;

export async function withClient<T>(url: string, work: (client: Client) => Promise<T>): Promise<T> {
  const client = new Client(url);
  await client.connect();
  try {
    return await work(client);
  } finally {
    await client.end();
  }
}

export async function sql(url: string, text: string): Promise<Record<string, unknown>[]> {
  return (await withClient(url, (client) => client.query(text))).rows;
}

const server = process.env.TRILHA_TEST_POSTGRES_URL as string;
const urlOf = (database: string): string => Object.assign(new URL(server), { pathname: database }).href;

async function createDatabase(from: string): Promise<string> {
  const name = `node_${randomBytes(8).toString('hex')}`;
  await sql(server, `CREATE DATABASE ${name} TEMPLATE ${from}`);
  databases.push(name);
  return name;
}

/** On PostgreSQL it is a copy of a migrated database. */
export async function freshStore(): Promise<string> {
  if (!onPostgres) return `sqlite:${join(scratch, randomBytes(8).toString('hex'))}.db`;
  template ??= createDatabase('template0').then(async (name) => {
    await (await openBus({ store: urlOf(name), migrate: true, logger: () => undefined })).close();
    return name;
  });
  return urlOf(await createDatabase(await template));
}

/** A database without an event log. */
export async function emptyStore(): Promise<string> {
  return onPostgres ? urlOf(await createDatabase('template0')) : await freshStore();
}

/** A copy of a PostgreSQL database. It ends the original's sessions. */
export async function copyOfDatabase(url: string): Promise<string> {
  const name = new URL(url).pathname.slice(1);
  await sql(server, `SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE datname = '${name}'`);
  return urlOf(await createDatabase(name));
}

after(async () => {
  // Windows cannot remove the files that libsql keeps open until its statements are collected.
  if (process.platform !== 'win32') rmSync(scratch, { recursive: true, force: true });
  if (!onPostgres) return;
  await withClient(server, async (client) => {
    for (const name of databases) await client.query(`DROP DATABASE ${name} WITH (FORCE)`);
  });
});

export async function freshOptions(
  overrides: BusOptions = {},
): Promise<{ options: BusOptions; store: string; logged: Diagnostic[] }> {
  const logged: Diagnostic[] = [];
  const store = (overrides.store as string | undefined) ?? (await freshStore());
  const logger = (diagnostic: Diagnostic) => logged.push(diagnostic);
  return {
    options: { migrate: !onPostgres, keys: KEYS, types: TYPES, unsafeNoFsync: true, logger, ...overrides, store },
    store,
    logged,
  };
}

export async function freshBus(
  t: TestContext,
  overrides?: BusOptions,
): Promise<{ bus: EventBus; store: string; logged: Diagnostic[] }> {
  const { options, store, logged } = await freshOptions(overrides);
  const bus = await openBus(options);
  t.after(() => bus.close(0));
  return { bus, store, logged };
}

/** Names the erasure ledger until the test ends. On PostgreSQL there is no default. */
export function nameLedger(t: TestContext, path = join(scratch, randomBytes(8).toString('hex'))): void {
  process.env.TRILHA_ERASURE_LEDGER = path;
  t.after(() => delete process.env.TRILHA_ERASURE_LEDGER);
}

export const publish = (bus: EventBus, tipo: string, n: number) =>
  bus.publicar({ tipo, origem: 'D-1', payload: { n } });
export const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
export const settled = (bus: EventBus): Promise<void> => bus.waitForDeliveries(PATIENCE_MS);

export async function until(holds: () => unknown): Promise<void> {
  for (const deadline = performance.now() + PATIENCE_MS; !(await holds()); await sleep(5)) {
    assert.ok(performance.now() < deadline, `still false: ${holds}`);
  }
}

/** A promise that the test resolves. */
export function gate(): { opened: Promise<void>; open: () => void } {
  let open!: () => void;
  return { opened: new Promise((resolve) => (open = resolve)), open };
}
