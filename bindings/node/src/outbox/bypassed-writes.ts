// Notices a write that goes around the open transaction, such as that of an injected repository. It commits on its own,
// so a rollback keeps it and a retry repeats it. Each library's calls are observed in the process: no statement is added.
import { AsyncLocalStorage } from 'node:async_hooks';
import type { EventEmitter } from 'node:events';
import { currentDelivery } from '../handlers/delivery.js';
import type { RunningDelivery } from '../handlers/running-delivery.js';
import { reportToAll } from '../health/host-faults.js';
import { type Connection, type Shapes, dataSourceOf, sharesConnection } from './database.js';
import { poolOf } from './pool-share.js';

/** A transaction whose work is running. */
interface Scope {
  /** The object through which all of the client's statements pass. */
  client: object;
  /** What the statements of this transaction have in common. */
  own: unknown;
  /** Prisma only: the batches of an extension get the warning transaction.split instead. */
  hasExtensions: boolean;
  delivery: RunningDelivery | undefined;
  open: boolean;
  outer: Scope | undefined;
}

interface PrismaRequest {
  transaction?: { kind?: string; id?: unknown };
  protocolQuery?: { action?: string; modelName?: string; query?: { arguments?: { query?: unknown } } };
}

type Method = (this: object, ...values: unknown[]) => unknown;

const COMMENTS_AND_STRINGS = /--.*|\/\*[^]*?\*\/|'[^']*'/g;
const MAY_WRITE = /^[\s(]*(with|insert|replace|update|delete|merge|truncate)\b/i;
const WRITE =
  /\b(?:(?:insert|replace|merge)(?:\s+or\s+\w+)?\s+into|delete\s+from|^\s*truncate(?:\s+table)?|(?<!\b(?:for|key)\s+)update)\s+(?:only\s+)?(?:[\w"`]+\.)*["`]?(\w+)/i;
const TRILHA_WRITE = /^\s*select\b[^]*?\b(outbox|inbox)_(?:enqueue|cancel_delayed|accept)\w*\(/i;
const PRISMA_WRITE = /^(create|update|upsert|delete)/;

const scopes = new AsyncLocalStorage<Scope | undefined>();
const observed = new WeakSet<object>();

/** Undefined for a read. A function that a SELECT calls counts as one, unless it is Trilha's. */
function tableWrittenBy(statement: unknown): string | undefined {
  const { text = statement } = Object(statement) as { text?: unknown };
  if (typeof text !== 'string') return undefined;
  const sql = text.replace(COMMENTS_AND_STRINGS, ' ');
  return (MAY_WRITE.test(sql) ? WRITE : TRILHA_WRITE).exec(sql)?.[1];
}

/** A subscriber inherits its publisher's context, and is no part of its transaction. */
function bypassedScope(client: unknown, transaction: unknown): Scope | undefined {
  for (let scope = scopes.getStore(); scope !== undefined; scope = scope.outer) {
    if (!scope.open || scope.client !== client || scope.own === transaction) continue;
    if ((currentDelivery() ?? scope.delivery) === scope.delivery) return scope;
  }
  return undefined;
}

function report({ delivery }: Scope, table: string | undefined): void {
  if (table === undefined) return;
  const problem = delivery
    ? `${delivery.handlerName} of '${delivery.colonia}' wrote outside its transaction, so each retry repeats that write`
    : `a write to ${table} went around the open transaction, so a rollback does not undo it`;
  const message = `${problem}: write through tx instead of an injected repository or the outer client. If it must survive a rollback, put it in allowSeparateCommit()`;
  reportToAll({ level: 'warn', name: 'transaction.bypassed', message });
}

function checkStatement(client: unknown, transaction: unknown, statement: unknown): void {
  const scope = bypassedScope(client, transaction);
  if (scope !== undefined) report(scope, tableWrittenBy(statement));
}

/** Returns a function that restores the method. An inherited one is looked up at each call, since a tracer may replace it. */
function intercept(
  owner: object,
  name: string,
  around: (call: () => unknown, values: unknown[]) => unknown,
): () => void {
  const methods = owner as Record<string, Method>;
  if (typeof methods[name] !== 'function') return () => undefined;
  const own = Object.hasOwn(owner, name) ? methods[name] : undefined;
  const wrapper: Method = function (...values) {
    const original = own ?? (Object.getPrototypeOf(owner) as typeof methods)[name];
    return around(() => original.apply(this, values), values);
  };
  methods[name] = wrapper;
  return () => {
    if (methods[name] !== wrapper) return;
    if (own) methods[name] = own;
    else Reflect.deleteProperty(owner, name);
  };
}

/** A read with the option `cache` stores its result in a table. */
function usesResultCache(dataSource: object | undefined, query: string): boolean {
  const { cache } = (dataSource as { options?: { cache?: { tableName?: string } } } | undefined)?.options ?? {};
  return Boolean(cache) && query.includes(`"${cache?.tableName ?? 'query-result-cache'}"`);
}

const TYPEORM_SUBSCRIBER = {
  beforeQuery({ query, queryRunner }: { query: string; queryRunner: Shapes }): void {
    if (scopes.getStore() === undefined) return;
    const dataSource = dataSourceOf(queryRunner);
    if (!usesResultCache(dataSource, query)) checkStatement(dataSource?.driver, queryRunner, query);
  },
};

/** Its engine gets the requests of several callers in one asynchronous context, so the layer above it is observed. */
function observePrisma(requestHandler: object): void {
  intercept(requestHandler, 'request', (call, [request]) => {
    const { transaction, protocolQuery: query } = request as PrismaRequest;
    const scope = bypassedScope(requestHandler, transaction?.kind === 'itx' ? transaction.id : undefined);
    if (scope === undefined || (scope.hasExtensions && transaction?.kind === 'batch')) return call();
    const isWrite = PRISMA_WRITE.test(query?.action ?? '');
    report(scope, isWrite ? query?.modelName : tableWrittenBy(query?.query?.arguments?.query));
    return call();
  });
}

/** A callback of the pool runs in the context of whoever released the connection, so only its promises are followed. */
function observePool(pool: object): void {
  const restorers = new WeakMap<object, () => void>();
  const check = (call: () => unknown, [statement]: unknown[], connection?: object): unknown => {
    checkStatement(pool, connection, statement);
    return call();
  };
  intercept(pool, 'query', check);
  intercept(pool, 'connect', (call, values) => {
    if (values.length > 0 || bypassedScope(pool, undefined) === undefined) return call();
    return (call() as Promise<object>).then((connection) => {
      const restore = intercept(connection, 'query', (query, given) => check(query, given, connection));
      restorers.set(connection, restore);
      return connection;
    });
  });
  (pool as Partial<EventEmitter>).on?.('release', (_error, connection: object) => restorers.get(connection)?.());
}

/** A middleware learns only whether a statement is in some transaction, so a second one goes unnoticed. */
function observePrisma8(runtime: { middleware?: unknown }): void {
  if (!Array.isArray(runtime.middleware) || Object.isFrozen(runtime.middleware)) return;
  runtime.middleware.push({
    name: 'trilha',
    beforeEncode: ({ sql }: { sql?: string }, { scope }: { scope?: string }) => checkStatement(runtime, scope, sql),
  });
}

function observeDrizzle(session: object): void {
  intercept(session, 'prepareQuery', (call, [query]) => {
    checkStatement(session, undefined, (query as { sql?: unknown } | undefined)?.sql);
    return call();
  });
}

function observeOnce(client: object | undefined, observe: (client: object) => void): object | undefined {
  if (client === undefined || observed.has(client)) return client;
  observed.add(client);
  observe(client);
  return client;
}

/** Without a client, all calls share the transaction's connection, or the library offers nothing to observe. */
function observe(db: Shapes, tx: Shapes, connection: Connection): { client?: object; own?: unknown } {
  if (sharesConnection(tx)) return {};
  switch (connection.library) {
    case 'typeorm': {
      const { driver, subscribers } = dataSourceOf(tx) as Shapes;
      if (subscribers?.includes(TYPEORM_SUBSCRIBER) === false) subscribers.push(TYPEORM_SUBSCRIBER);
      return { client: driver, own: connection.key };
    }
    case 'prisma':
      return {
        client: connection.prisma && observeOnce(tx._requestHandler, observePrisma),
        own: connection.prisma?.id,
      };
    case 'prisma 8':
      return { client: observeOnce(db.runtime?.(), observePrisma8), own: 'transaction' };
    case 'pg':
    case 'drizzle': {
      const pool = poolOf(db as object)?.key;
      if (pool !== undefined) return { client: observeOnce(pool, observePool), own: connection.client };
      return db.session === tx.session ? {} : { client: observeOnce(db.session, observeDrizzle), own: tx.session };
    }
    default:
      return {};
  }
}

/** @internal Runs a part of the transaction `tx` of the client `db`, and warns if it writes through that client instead. */
export async function warnOfBypassedWrites<R>(
  db: object,
  tx: object,
  connection: Connection,
  work: () => R | PromiseLike<R>,
): Promise<R> {
  const { client, own } = observe(db ?? {}, tx, connection);
  if (client === undefined) return await work();
  const scope: Scope = {
    client,
    own,
    hasExtensions: connection.extensions !== undefined,
    delivery: currentDelivery() as RunningDelivery | undefined,
    open: true,
    outer: scopes.getStore(),
  };
  try {
    return await scopes.run(scope, async () => await work());
  } finally {
    scope.open = false;
    scope.outer = undefined; // a timer or socket that the work created keeps its scope
  }
}

/**
 * Marks writes that go around the open transaction on purpose, such as a record of each attempt, so that they get no
 * warning. It does not change where they commit: on SQLite, and in an ambient transaction, they may still join it.
 *
 * The warning misses a second transaction of Prisma 8, a query function, a pool's callbacks, and a write inside a
 * function that a SELECT calls.
 */
export function allowSeparateCommit<R>(work: () => R | PromiseLike<R>): Promise<R> {
  return scopes.run(undefined, async () => await work());
}
