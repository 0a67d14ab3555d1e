// Keeps other callers out of a transaction() on SQLite.
//
// Most drivers have one connection. While a transaction awaits, another request's write would join it, report success,
// and vanish in its rollback. No library has a hook for that, so their methods are wrapped: a caller outside the
// transaction's asynchronous context waits for its end, and a write that cannot wait is refused.
import { AsyncLocalStorage } from 'node:async_hooks';
import { createRequire } from 'node:module';
import { TrilhaError } from '../foundation/errors.js';
import { reportToAll } from '../health/host-faults.js';
import { now, sleep } from '../foundation/timers.js';
import { type Shapes, dataSourceOf, isSynchronous, libraryOf } from './database.js';
import { LOCK_WAIT_MS, busyError, queued } from './sqlite-queue.js';

const POLL_MS = 2;

type Method = (this: object, ...values: unknown[]) => unknown;

function wrap(owner: object, name: string, around: (call: () => unknown, values: unknown[]) => unknown): void {
  const methods = owner as Record<string, Method | undefined>;
  const original = methods[name];
  if (typeof original !== 'function') {
    const message =
      "this SQLite client lacks a method that Trilha relies on, so other requests' writes can join a transaction() and be lost in its rollback: use a supported version, or make all writes in transaction()";
    return reportToAll({ level: 'warn', name: 'client.unprotected', message });
  }
  methods[name] = function (...values) {
    return around(() => original.apply(this, values), values);
  };
}

/** The gates of the clients that are in a transaction(), each with a token of that transaction. */
const closedGates = new Map<Gate, symbol>();
/** The tokens of the transactions around the running code. */
const entered = new AsyncLocalStorage<symbol[]>();

class Gate {
  /** Whether the library has a transaction of its own open, which transaction() must not join. */
  inOtherTransaction = (): boolean => false;
  /** Only of a synchronous connection. */
  setReadOnly: ((on: boolean) => unknown) | undefined;
  /** The unfinished calls of other callers. */
  #running = 0;

  constructor(private readonly file: string) {}

  get callerIsInside(): boolean {
    return entered.getStore()?.some((token) => token === closedGates.get(this)) === true;
  }

  get blocksCaller(): boolean {
    return closedGates.has(this) && !this.callerIsInside;
  }

  /** Makes an asynchronous call now, or after the open transaction of another caller. */
  pass(call: () => unknown): Promise<unknown> {
    const counted = async (): Promise<unknown> => {
      this.#running++;
      try {
        return await call();
      } finally {
        this.#running--;
      }
    };
    return this.blocksCaller ? queued(this.file, LOCK_WAIT_MS, counted) : counted();
  }

  async closedDuring<R>(deadline: number, transaction: () => Promise<R>): Promise<R> {
    for (; this.#running > 0 || this.inOtherTransaction(); await sleep(POLL_MS))
      if (now() >= deadline) throw busyError();
    const outer = [...closedGates].filter(([gate]) => gate.callerIsInside).map(([, token]) => token);
    const own = Symbol();
    closedGates.set(this, own);
    try {
      return await entered.run([...outer, own], transaction);
    } finally {
      closedGates.delete(this);
    }
  }
}

/** By TypeORM's driver, Prisma's engine, or a synchronous connection. */
const gates = new WeakMap<object, Gate>();

/** The transaction gets a query runner of its own. In the shared one, save() would see it and begin no transaction. */
function guardTypeOrm(driver: Required<Shapes>, gate: Gate): void {
  const runners = new WeakMap<object, object>();
  wrap(driver, 'createQueryRunner', (create) => {
    const shared = create() as Shapes; // a new one after a reconnect
    if (!runners.has(shared)) {
      runners.set(shared, Reflect.construct(shared.constructor, [driver]) as object);
      for (const name of ['query', 'startTransaction']) wrap(shared, name, (call) => gate.pass(call));
    }
    return gate.callerIsInside ? runners.get(shared) : shared;
  });
  gate.inOtherTransaction = () => driver.createQueryRunner().isTransactionActive === true;
}

/** Prisma's adapters already run its transactions one at a time. */
function guardPrisma(engine: object, gate: Gate): void {
  type Options = { interactiveTransaction?: object; transaction?: { kind?: string } } | undefined;
  const inTransaction = (options: Options): boolean =>
    options?.interactiveTransaction !== undefined || options?.transaction?.kind === 'itx';
  for (const name of ['request', 'requestBatch'])
    wrap(engine, name, (call, [, options]) => (inTransaction(options as Options) ? call() : gate.pass(call)));
}

function refusedWrite(): TrilhaError {
  const message =
    "this write would join another caller's open SQLite transaction, and be lost in its rollback: make it in transaction(db, work), or await Drizzle's query instead of calling run()";
  return new TrilhaError({ code: 'STORE_BUSY', kind: 'conflict', retriable: true, message });
}

/** Makes the connections that are in another caller's transaction read-only for one call. */
function withoutJoining(call: () => unknown): unknown {
  if (closedGates.size === 0) return call();
  const blocking = [...closedGates.keys()].filter((gate) => gate.blocksCaller && gate.setReadOnly !== undefined);
  for (const gate of blocking) gate.setReadOnly?.(true);
  try {
    return call();
  } catch (error) {
    throw blocking.length > 0 && String(error).includes('readonly database') ? refusedWrite() : error;
  } finally {
    for (const gate of blocking) gate.setReadOnly?.(false);
  }
}

const guardedClasses = new WeakSet<object>();

/** It wraps the driver's class of statements, because an application prepares them before its first transaction. */
function guardSynchronous(client: object, gate: Gate): void {
  const connection = client as Required<Shapes>;
  const exec = connection.exec.bind(connection);
  gate.setReadOnly = (on) => exec(`PRAGMA query_only = ${on}`);
  wrap(connection, 'exec', (call) => {
    if (gate.blocksCaller) throw refusedWrite(); // it could also end the transaction
    return call();
  });
  const statements = Object.getPrototypeOf(connection.prepare('SELECT 1')) as object;
  if (guardedClasses.has(statements)) return;
  guardedClasses.add(statements);
  for (const name of ['run', 'get', 'all']) wrap(statements, name, withoutJoining);
}

/** An awaited insert, update or delete of Drizzle can wait. */
function guardDrizzleBuilder(builder: object): void {
  let base = builder;
  while (!Object.hasOwn(base, 'then')) base = Object.getPrototypeOf(base) as object;
  if (guardedClasses.has(base)) return;
  guardedClasses.add(base);
  const { then } = base as { then: Method };
  Reflect.set(base, 'then', function (this: Shapes, ...callbacks: []) {
    const gate = gates.get(this.session?.client as object);
    return gate?.blocksCaller ? gate.pass(() => then.call(this)).then(...callbacks) : then.apply(this, callbacks);
  });
}

interface DrizzleWrites {
  insert(table: object): { values(row: object): object };
  update(table: object): { set(row: object): object };
  delete(table: object): object;
}

/** The builders inherit then() from one class, and since Drizzle 1.0 each has a copy. None of these queries runs. */
function guardDrizzle(db: DrizzleWrites): void {
  if (guardedClasses.has(db.constructor)) return;
  const { sqliteTable, text } = createRequire(__filename)('drizzle-orm/sqlite-core') as {
    sqliteTable(name: string, columns: object): object;
    text(name: string): object;
  };
  const table = sqliteTable('t', { c: text('c') });
  [db.insert(table).values({ c: '' }), db.update(table).set({ c: '' }), db.delete(table)].forEach(guardDrizzleBuilder);
  guardedClasses.add(db.constructor);
}

function gateOf(db: Shapes, file: string): Gate {
  const guarded = <T extends object>(owner: T, guard: (owner: T, gate: Gate) => void): Gate => {
    let gate = gates.get(owner);
    if (gate === undefined) {
      gates.set(owner, (gate = new Gate(file)));
      guard(owner, gate);
    }
    return gate;
  };
  const library = libraryOf(db);
  if (library === 'typeorm') return guarded(dataSourceOf(db)?.driver as Required<Shapes>, guardTypeOrm);
  if (library === 'prisma') return guarded(db._engine ?? db, guardPrisma);
  if (library === 'drizzle') guardDrizzle(db as never);
  // libsql gives a transaction its own connection, so other writes only need to wait.
  return guarded(db.session?.client ?? db, isSynchronous(db) ? guardSynchronous : () => undefined);
}

/** @internal Runs a whole transaction, from BEGIN to COMMIT. The caller must be first in the file's queue. */
export function alone<R>(db: Shapes, file: string, deadline: number, transaction: () => Promise<R>): Promise<R> {
  return gateOf(db, file).closedDuring(deadline, transaction);
}
