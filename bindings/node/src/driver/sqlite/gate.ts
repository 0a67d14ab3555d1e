// Keeps other callers out of a transaction() on SQLite.
//
// Most drivers have one connection. While a transaction awaits, another request's write would join it, report success,
// and vanish in its rollback. No library has a hook for that, so their methods are wrapped: a caller outside the
// transaction's asynchronous context waits for its end, and a write that cannot wait is refused.
import { createRequire } from 'node:module';
import { TrilhaError, invalidArgument } from '../../foundation/errors.js';
import { now, sleep } from '../../foundation/timers.js';
import { type Shapes, dataSourceOf, fullAdapterOf, isSynchronous, libraryOf } from '../../client/adapters.js';
import { partsAround } from '../../transaction/guest.js';
import { awaitEndOfLeft, onlyConnectionError } from '../../transaction/deadlock.js';
import { Savepoints } from '../../transaction/savepoints.js';
import { type Scope, currentContext, endedError, findFrame, frameOn, scopeLeftOn } from '../../transaction/scope.js';
import { isOwn } from '../../transaction/sql-text.js';
import { joinLibsql, runnerFor } from './join.js';
import { LOCK_WAIT_MS, busyError, queued } from './queue.js';
import { type Around, wrapIfPresent } from '../../transaction/wrap-method.js';

const POLL_MS = 2;

type Method = (this: object, ...values: unknown[]) => unknown;

function wrap(owner: object, name: string, around: Around): void {
  if (wrapIfPresent(owner, name, around)) return;
  throw invalidArgument(
    `this SQLite client lacks ${name}(), so other requests' writes could join a transaction() and be lost in its rollback: pass the client of a supported version, without a wrapper`,
  );
}

/** The gates of the clients that are in a transaction(). */
const closedGates = new Set<Gate>();

class Gate {
  /** Whether the library has a transaction of its own open, which transaction() must not join. */
  inOtherTransaction = (): boolean => false;
  /** Only of a synchronous connection. */
  setReadOnly: ((on: boolean) => unknown) | undefined;
  holder: Scope | undefined;
  /** The unfinished calls of other callers. */
  #running = 0;

  constructor(
    private readonly file: string,
    /** The object that its transactions have among their owners. */
    readonly owner: object,
  ) {}

  get blocksCaller(): boolean {
    return this.holder !== undefined && frameOn(this.owner)?.scope !== this.holder;
  }

  /** The caller is a slow branch of a transaction that was rolled back. */
  get refusesCaller(): boolean {
    const frame = frameOn(this.owner);
    return frame?.inWork === true && frame.scope.state === 'failed';
  }

  /** Makes an asynchronous call now, or after the open transaction of another caller. */
  async pass(call: () => unknown): Promise<unknown> {
    const counted = async (): Promise<unknown> => {
      this.#running++;
      try {
        return await call();
      } finally {
        this.#running--;
      }
    };
    if (this.blocksCaller && scopeLeftOn(this.owner)) await awaitEndOfLeft(this.owner);
    return await (this.blocksCaller ? queued(this.file, LOCK_WAIT_MS, counted) : counted());
  }

  async closedDuring<R>(scope: Scope, deadline: number, transaction: () => Promise<R>): Promise<R> {
    for (; this.#running > 0 || this.inOtherTransaction(); await sleep(POLL_MS))
      if (now() >= deadline) throw busyError();
    this.holder = scope;
    scope.owners.add(this.owner);
    closedGates.add(this);
    try {
      return await transaction();
    } finally {
      this.holder = undefined;
      closedGates.delete(this);
    }
  }
}

/** By TypeORM's driver, Prisma's engine, or the connection. */
const gates = new WeakMap<object, Gate>();
/** @internal Undefined before the client's first transaction(). */
export const gateOn = (root: object): Pick<Gate, 'holder' | 'pass'> | undefined => gates.get(root);

const guardedRunners = new WeakSet<object>();

function guardTypeOrm(driver: Required<Shapes>, gate: Gate): void {
  const sharedRunner = driver.createQueryRunner.bind(driver); // a new one after a reconnect
  wrap(driver, 'createQueryRunner', (create) => {
    const shared = create() as Required<Shapes>;
    if (!guardedRunners.has(shared))
      for (const name of ['query', 'startTransaction']) wrap(shared, name, (call) => gate.pass(call));
    guardedRunners.add(shared);
    return runnerFor(driver, shared, gate.holder);
  });
  gate.inOtherTransaction = () => sharedRunner().isTransactionActive === true;
}

/** Prisma's adapters already run its transactions one at a time. */
function guardPrisma(engine: object, gate: Gate): void {
  type Options = { interactiveTransaction?: object; transaction?: { kind?: string } } | undefined;
  const inTransaction = (options: Options): boolean =>
    options?.interactiveTransaction !== undefined || options?.transaction?.kind === 'itx';
  for (const name of ['request', 'requestBatch'])
    wrap(engine, name, (call, [, options]) =>
      inTransaction(options as Options) || frameOn(engine)?.inWork ? call() : gate.pass(call),
    );
}

function refusedWrite(): TrilhaError {
  const message =
    "this write would join another caller's open SQLite transaction, and be lost in its rollback: make it in transaction(db, work), or await Drizzle's query instead of calling run()";
  return new TrilhaError({ code: 'STORE_BUSY', kind: 'conflict', retriable: true, message });
}

/** Why the caller must not write on this synchronous connection now. */
function refusalOf(gate: Gate): TrilhaError | undefined {
  if (gate.refusesCaller) return endedError();
  if (!gate.blocksCaller) return undefined;
  return scopeLeftOn(gate.owner) ? onlyConnectionError() : refusedWrite();
}

function noteWrite({ holder }: Gate): void {
  holder?.savepoints?.noteWrite(partsAround(holder));
}

/** Makes the connections that the caller must not write on read-only for one call. A statement hides which is its own. */
function withoutJoining(call: () => unknown, _values: unknown[], statement: { readonly?: boolean }): unknown {
  if (preparedIn.get(statement)?.fenced) throw endedError();
  if (closedGates.size === 0 && currentContext() === undefined) return call();
  const failed = findFrame(({ scope }) => scope.state === 'failed')?.scope.owners ?? [];
  const all = [...new Set([...closedGates, ...[...failed].flatMap((owner) => gates.get(owner as object) ?? [])])];
  const blocking = all.filter((gate) => gate.setReadOnly !== undefined && refusalOf(gate) !== undefined);
  for (const gate of blocking) gate.setReadOnly?.(true);
  try {
    const result = call();
    if (statement.readonly !== true)
      all.filter((gate) => gate.setReadOnly && !blocking.includes(gate)).forEach(noteWrite);
    return result;
  } catch (error) {
    throw blocking.length > 0 && String(error).includes('readonly database') ? refusalOf(blocking[0]) : error;
  } finally {
    for (const gate of blocking) gate.setReadOnly?.(false);
  }
}

const guardedClasses = new WeakSet<object>();
/** The statements that were prepared through a `tx`. */
const preparedIn = new WeakMap<object, Scope>();
const unguardedExec = new WeakMap<object, (sql: string) => unknown>();

/** It wraps the driver's class of statements, because an application prepares them before its first transaction. */
function guardSynchronous(client: object, gate: Gate): void {
  const connection = client as Required<Shapes>;
  const statements = Object.getPrototypeOf(connection.prepare('SELECT 1')) as object;
  if (!guardedClasses.has(statements)) for (const name of ['run', 'get', 'all']) wrap(statements, name, withoutJoining);
  guardedClasses.add(statements);
  const exec = connection.exec.bind(connection);
  unguardedExec.set(connection, exec);
  gate.setReadOnly = (on) => exec(`PRAGMA query_only = ${on}`);
  wrap(connection, 'exec', (call) => {
    const refusal = refusalOf(gate); // also for a read, since it could end the transaction
    if (refusal !== undefined) throw refusal;
    noteWrite(gate);
    return call();
  });
}

/** @internal Returns a synchronous connection for `tx`, which refuses statements after the end of `scope`. */
export function shareSynchronous(scope: Scope, connection: Required<Shapes>): Required<Shapes> {
  const exec = unguardedExec.get(connection) as (sql: string) => unknown;
  scope.savepoints = new Savepoints(scope, {
    dialect: 'sqlite',
    synchronous: true,
    execute: async (statements) => await exec(statements.join('; ')),
    query: () => Promise.resolve([]),
  });
  // Compiling an enqueue's triggers costs many times more than running them.
  const own = new Map<string, object>();
  const prepare = (sql: unknown, compile: () => object): object => {
    if (typeof sql !== 'string' || !isOwn(sql)) return compile();
    if (!own.has(sql)) own.set(sql, compile());
    return own.get(sql) as object;
  };
  return new Proxy(connection, {
    get(target, name) {
      const member: unknown = Reflect.get(target, name);
      if (typeof member !== 'function') return member;
      return (...values: unknown[]): unknown => {
        if (scope.fenced) throw endedError();
        if (name !== 'prepare') return member.apply(target, values);
        const statement = prepare(values[0], () => member.apply(target, values) as object);
        preparedIn.set(statement, scope);
        return statement;
      };
    },
  });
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
    return gate?.blocksCaller && !gate.refusesCaller
      ? gate.pass(() => then.call(this)).then(...callbacks)
      : then.apply(this, callbacks);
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
      guard(owner, (gate = new Gate(file, owner)));
      gates.set(owner, gate);
    }
    return gate;
  };
  const [library, full] = [libraryOf(db), fullAdapterOf(db)];
  if (full !== undefined) return guarded(full.rootOf(db), () => undefined); // its pool passes the gate
  if (library === 'typeorm') return guarded(dataSourceOf(db)?.driver as Required<Shapes>, guardTypeOrm);
  if (library === 'prisma') return guarded(db._engine ?? db, guardPrisma);
  if (library === 'drizzle') guardDrizzle(db as never);
  return guarded(
    db.session?.client ?? db,
    isSynchronous(db) ? guardSynchronous : (client, gate) => joinLibsql(client, (call) => gate.pass(call)),
  );
}

/** @internal Runs a whole transaction, from BEGIN to COMMIT. The caller must be first in the file's queue. */
export function alone<R>(
  scope: Scope,
  db: Shapes,
  file: string,
  deadline: number,
  transaction: () => Promise<R>,
): Promise<R> {
  return gateOf(db, file).closedDuring(scope, deadline, transaction);
}
