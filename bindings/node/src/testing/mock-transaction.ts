// Lets transaction() and afterCommit() work on a mock of a client. Only testOutbox() turns that on.
import { AsyncLocalStorage } from 'node:async_hooks';
import { checkBegin } from '../client/adapters.js';

type Method = ((work: (tx: object) => unknown) => unknown) & { _isMockFunction?: boolean };
type Client = Partial<Record<(typeof BEGIN_METHODS)[number], Method>> & { manager?: object; tx?: object };

const BEGIN_METHODS = ['transaction', '$transaction', 'withTransaction'] as const;

/** @internal A nested call stands for a savepoint. */
export interface MockTransaction {
  state: 'open' | 'committed' | 'failed';
  outer: MockTransaction | undefined;
  callbacks: (() => unknown)[];
}

let transactions: AsyncLocalStorage<MockTransaction> | undefined;

/** @internal */
export function acceptMocks(): void {
  transactions ??= new AsyncLocalStorage();
}

/** @internal */
export function currentMockTransaction(): MockTransaction | undefined {
  return transactions?.getStore();
}

/** @internal Whether the method that begins its transactions is a mock of Jest or Vitest. */
export function hasMockMethod(db: object): boolean {
  return BEGIN_METHODS.some((name) => (db as Client | undefined)?.[name]?._isMockFunction === true);
}

/** @internal A mock is what transaction() would refuse, or a client whose method is a mock of Jest or Vitest. */
export function isMockClient(db: unknown): boolean {
  if (transactions === undefined || Object(db) !== db) return false;
  if (hasMockMethod(db as object)) return true;
  try {
    checkBegin(db as object, {});
    return false;
  } catch {
    return true;
  }
}

/** The mock chooses the `tx` if its method calls back. A method without an implementation does not. */
async function callThrough<R>(db: Client, work: (tx: object) => R | PromiseLike<R>): Promise<R> {
  const ownTx = ('manager' in db && db.manager) || ('tx' in db && db.tx) || db;
  let result: Promise<R> | undefined;
  const call = (tx: object = ownTx): Promise<R> => (result = (async () => await work(tx))());
  for (const name of BEGIN_METHODS) if (result === undefined && typeof db[name] === 'function') await db[name](call);
  return await (result ?? call());
}

/** @internal */
export async function runMockTransaction<R>(db: object, work: (tx: never) => R | PromiseLike<R>): Promise<R> {
  const around = currentMockTransaction();
  const outer = around?.state === 'open' ? around : undefined;
  const own: MockTransaction = { state: 'open', outer, callbacks: [] };
  let result: R;
  try {
    result = await transactions!.run(own, () => callThrough(db, work as (tx: object) => R));
  } catch (error) {
    own.state = 'failed';
    throw error;
  }
  own.state = 'committed';
  if (outer !== undefined) outer.callbacks.push(...own.callbacks);
  else for (const callback of own.callbacks) await callback();
  return result;
}
