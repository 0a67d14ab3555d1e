// The adapters of a Pool or Client of `pg`, and of any other object with query(), such as an application's wrapper of a Client.
import { asPool, busyClientError, joinPool, joinSingle } from '../../driver/pg/join.js';
import { type PgConnection, isPgClient, realConnection, transactionStatusOf } from '../../driver/pg/lease.js';
import { invalidArgument } from '../../foundation/errors.js';
import { notInTransaction, queriesThrough } from '../../transaction/connection.js';
import { trilhaErrorOf } from '../../transaction/dialects.js';
import type { BeginOptions, Work } from '../../transaction/options.js';
import { type Adapter, unknownLibrary } from '../adapter.js';

interface Client extends PgConnection {
  connect(): Promise<Client>;
  getTransactionStatus?(): string | null;
}

const busyClients = new WeakSet<object>();
const singleConnections = new WeakSet<object>();

async function begin(db: Client, work: Work, { isolationLevel }: BeginOptions): Promise<unknown> {
  const pooled = asPool(db) !== undefined;
  if (!pooled && (busyClients.has(db) || ['T', 'E'].includes(transactionStatusOf(db) ?? ''))) throw busyClientError();
  const client = pooled ? await db.connect() : db;
  let broken = false;
  // A pool does not listen to a client that is checked out, and an 'error' event without a listener ends the process.
  const onError = (): void => void (broken = true);
  busyClients.add(client);
  client.on('error', onError);
  try {
    await client.query(isolationLevel === undefined ? 'BEGIN' : `BEGIN ISOLATION LEVEL ${isolationLevel}`);
    const result = await work(client);
    await client.query('COMMIT');
    return result;
  } catch (error) {
    await client.query('ROLLBACK').catch(onError);
    throw error;
  } finally {
    busyClients.delete(client);
    if (pooled) client.release?.(broken);
    client.off('error', onError);
  }
}

/** @internal */
export const pgAdapter: Adapter = {
  begin,
  isDriver: true,
  pool: asPool,
  rootOf: realConnection,
  driverOf: () => 'postgres',
  isTransaction: () => false,
  isSingle: isPgClient,
  isClient: (db: Client) => asPool(db) !== undefined && typeof db.connect === 'function',
  query: (db: Client, sql, values) => db.query(sql, values),
  execute: (db: Client, sql) => db.query(sql),
  stateOf(tx: Client) {
    if (asPool(tx)) throw notInTransaction('a Pool');
    return { key: tx, mayBeClosed: transactionStatusOf(tx) !== 'T', client: tx };
  },
  join: (scope, db: Client) => (asPool(db) ? joinPool(scope, db) : joinSingle(scope, db)),
};

/** A failure that comes from neither the server nor the network shows that query() is not that of `pg`. */
async function queryLikePg(db: Client, ...given: unknown[]): Promise<unknown> {
  try {
    return await db.query(...given);
  } catch (error) {
    const { code, kind, sqlstate } = trilhaErrorOf('the statement', error);
    throw code === 'DATABASE_ERROR' && kind === 'internal' && !sqlstate ? unknownLibrary() : error;
  }
}

/** It must be one connection. A pool gives two calls at once two connections. */
async function refuseUnlessOneConnection(client: Client): Promise<void> {
  if (singleConnections.has(client)) return;
  const { query } = queriesThrough(likePgAdapter, client);
  const backend = async (): Promise<unknown> => (await query('SELECT pg_catalog.pg_backend_pid() AS pid', []))[0].pid;
  const [first, second] = await Promise.all([backend(), backend()]);
  if (first !== second)
    throw invalidArgument(
      "this client's statements do not share a connection, so they would commit separately: pass the Pool of pg itself",
    );
  singleConnections.add(client);
}

/** @internal */
export const likePgAdapter: Adapter = {
  ...pgAdapter,
  query: queryLikePg,
  execute: queryLikePg,
  isSingle: () => true,
  checkBegin(db: Client) {
    if (typeof db.on !== 'function') throw unknownLibrary();
  },
  join: (scope, db: Client) => refuseUnlessOneConnection(db).then(() => joinSingle(scope, db)),
};
