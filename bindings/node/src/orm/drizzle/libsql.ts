// Makes the client of libsql, on which Drizzle runs asynchronously, join a transaction.
import { type MethodCall, newGuest, share } from '../../driver/sqlite/join.js';
import { TAKE_WRITE_LOCK } from '../../driver/sqlite/transaction.js';
import { type Scope, frameOn } from '../../transaction/scope.js';
import { wrapMethod } from '../../transaction/wrap-method.js';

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

/**
 * @internal libsql does not reset a statement that found the file locked, and its pooled connection then fails every COMMIT.
 * The returned client takes the lock with executeMultiple(), which leaves no statement behind.
 */
export function takingWriteLock(client: object): object {
  return {
    async transaction() {
      const tx = await (client as { transaction(mode: string): Promise<LibsqlTransaction> }).transaction('deferred');
      try {
        await tx.executeMultiple(TAKE_WRITE_LOCK);
        return tx;
      } catch (error) {
        tx.close();
        throw error;
      }
    },
  };
}
