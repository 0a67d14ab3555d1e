// Makes TypeORM and Drizzle's libsql client join a transaction on SQLite.
import type { Row, Shapes } from '../../client/adapters.js';
import { type Scope, frameOn } from '../../transaction/scope.js';
import { type Call, type GuestConnection, SharedTransaction } from '../../transaction/shared-transaction.js';
import { wrapMethod } from '../../transaction/wrap-method.js';

/** Calls a method of the transaction's own object, or of the client. */
interface MethodCall extends Call {
  send(): Promise<unknown>;
  separately?(): Promise<unknown>;
}

type Shared = SharedTransaction<MethodCall>;

const transactions = new WeakMap<Scope, Shared>();

/** @internal `execute` runs a statement of Trilha on the transaction's connection. */
export function share(scope: Scope, execute: (sql: string) => unknown): Shared {
  const transaction: Shared = new SharedTransaction(scope, {
    dialect: 'sqlite',
    send: (call) => call.send(),
    async execute(statements) {
      for (const sql of statements) await execute(sql);
    },
    query: (): Promise<Row[]> => Promise.resolve([]), // only PostgreSQL has settings and levels to ask for
  });
  transactions.set(scope, transaction);
  return transaction;
}

/** @internal Undefined unless the caller is in the work of a transaction on `owner`. */
export function newGuest(owner: object): GuestConnection<MethodCall> | undefined {
  const frame = frameOn(owner);
  return frame?.inWork ? transactions.get(frame.scope)?.guest(async (call) => await call.separately?.()) : undefined;
}

/**
 * @internal TypeORM has one query runner for all callers. A transaction gets its own, or save() in another request
 * would see it and begin none. So does each call inside it, whose transaction then becomes a savepoint.
 */
export function runnerFor(driver: Required<Shapes>, shared: Required<Shapes>, holder: Scope | undefined): Shapes {
  const frame = frameOn(driver);
  const owns = frame !== undefined && frame.scope === holder && holder.state === 'beginning';
  const joined = owns ? undefined : newGuest(driver);
  if (!owns && joined === undefined) return shared;
  const runner = Reflect.construct(shared.constructor, [driver]) as Required<Shapes>;
  Reflect.set(runner, 'stmtCache', Reflect.get(shared, 'stmtCache'));
  const run = joined?.run ?? share(holder as Scope, (sql) => (driver.databaseConnection as Shapes).exec?.(sql)).runOwn;
  wrapMethod(runner, 'query', (call, values) => {
    const [text] = values as [string];
    return run({ text, bare: true, send: async () => await call(), separately: () => onShared(shared, values) });
  });
  wrapMethod(runner, 'release', (call) => (joined?.guest.release(), call()));
  return runner;
}

/** The shared runner must know of a transaction on its connection. */
async function onShared(shared: object, values: unknown[]): Promise<unknown> {
  const verb = /^(?:BEGIN|COMMIT|ROLLBACK$)/.exec(values[0] as string)?.[0];
  const method = { BEGIN: 'startTransaction', COMMIT: 'commitTransaction', ROLLBACK: 'rollbackTransaction' }[
    verb ?? ''
  ];
  return await Reflect.apply(Reflect.get(shared, method ?? 'query'), shared, method ? [] : values);
}

type LibsqlStatement = string | { sql: string } | [string];
interface LibsqlTransaction {
  execute(statement: LibsqlStatement, ...rest: unknown[]): Promise<unknown>;
  batch(statements: LibsqlStatement[]): Promise<unknown>;
  executeMultiple(sql: string): Promise<unknown>;
  commit(): Promise<unknown>;
  rollback(): Promise<unknown>;
  close(): void;
}

const LIBSQL_METHODS = ['execute', 'batch', 'executeMultiple'] as const;
const libsqlTransactions = new WeakMap<Scope, LibsqlTransaction>();

function libsqlText(name: string, statement: unknown): string {
  if (name === 'batch') return 'UPDATE';
  return typeof statement === 'string' ? statement : (statement as { sql: string }).sql;
}

function libsqlCall(tx: LibsqlTransaction, name: (typeof LIBSQL_METHODS)[number], values: unknown[]): MethodCall {
  const send = async (): Promise<unknown> => await Reflect.apply(tx[name], tx, values);
  return { text: libsqlText(name, values[0]), bare: name === 'execute', send };
}

/** An object with the methods of libsql's transaction. */
function libsqlFacade(tx: LibsqlTransaction, run: (call: MethodCall) => Promise<unknown>, close: () => void): object {
  const methods = LIBSQL_METHODS.map((name) => [name, (...values: unknown[]) => run(libsqlCall(tx, name, values))]);
  const end = (text: 'commit' | 'rollback') => () => run({ text, send: () => tx[text]() });
  return { ...Object.fromEntries(methods), commit: end('commit'), rollback: end('rollback'), close };
}

/** @internal libsql gives a transaction a connection of its own. `pass` makes other callers wait for it. */
export function joinLibsql(client: object, pass: (call: () => unknown) => Promise<unknown>): void {
  for (const name of LIBSQL_METHODS)
    wrapMethod(client, name, (call, values) => {
      const [joined, tx] = [newGuest(client), libsqlTransactions.get(frameOn(client)?.scope as Scope)];
      if (joined === undefined || tx === undefined) return pass(call);
      return joined.run({ ...libsqlCall(tx, name, values), separately: () => pass(call) });
    });
  wrapMethod(client, 'transaction', async (call) => {
    const [joined, scope] = [newGuest(client), frameOn(client)?.scope];
    if (joined?.guest.joins === false) return joined.guest.afterEnd(true).then(() => pass(call));
    if (joined !== undefined) {
      await joined.guest.control({ verb: 'begin', level: undefined });
      return libsqlFacade(libsqlTransactions.get(scope as Scope) as LibsqlTransaction, joined.run, () =>
        joined.guest.release(),
      );
    }
    const tx = (await pass(call)) as LibsqlTransaction;
    if (scope?.state !== 'beginning') return tx;
    libsqlTransactions.set(scope, tx);
    return libsqlFacade(tx, share(scope, (sql) => tx.executeMultiple(sql)).runOwn, () => tx.close());
  });
}
