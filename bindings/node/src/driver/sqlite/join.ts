// A shared transaction on SQLite, whose statements are calls of a library's methods.
import type { Row } from '../../transaction/connection.js';
import { type Scope, frameOn } from '../../transaction/scope.js';
import { type Call, type GuestConnection, SharedTransaction } from '../../transaction/shared-transaction.js';

/** @internal Calls a method of the transaction's own object, or of the client. */
export interface MethodCall extends Call {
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
