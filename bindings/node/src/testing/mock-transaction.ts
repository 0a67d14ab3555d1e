// Lets transaction() and afterCommit() work on a mock of a client. Only testOutbox() turns that on.
import { AsyncLocalStorage } from 'node:async_hooks';
import { checkBegin } from '../client/begin.js';
import { mocks } from '../client/transaction.js';

type Method = ((work: (tx: object) => unknown) => unknown) & { _isMockFunction?: boolean };
type Client = Partial<Record<(typeof BEGIN_METHODS)[number], Method>> & { manager?: object; tx?: object };

const BEGIN_METHODS = ['transaction', '$transaction', 'withTransaction'] as const;

/** @internal A nested call stands for a savepoint. */
export interface MockTransaction {
  state: 'open' | 'committed' | 'failed';
  outer: MockTransaction | undefined;
  callbacks: (() => unknown)[];
}

const transactions = new AsyncLocalStorage<MockTransaction>();

/** @internal */
export function acceptMocks(): void {
  mocks.transaction = (db, work) => (isMockClient(db) ? runMockTransaction(db, work) : undefined);
  mocks.callbacks = () => openMockTransaction()?.callbacks;
}

/** @internal */
export function currentMockTransaction(): MockTransaction | undefined {
  return transactions.getStore();
}

function openMockTransaction(): MockTransaction | undefined {
  const around = transactions.getStore();
  return around?.state === 'open' ? around : undefined;
}

/** @internal Whether the method that begins its transactions is a mock of Jest or Vitest. */
export function hasMockMethod(db: object): boolean {
  return BEGIN_METHODS.some((name) => (db as Client | undefined)?.[name]?._isMockFunction === true);
}

/** A mock is what transaction() would refuse, or a client whose method is a mock of Jest or Vitest. */
function isMockClient(db: unknown): boolean {
  if (Object(db) !== db) return false;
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

async function runMockTransaction<R>(db: object, work: (tx: never) => R | PromiseLike<R>): Promise<R> {
  const outer = openMockTransaction();
  const own: MockTransaction = { state: 'open', outer, callbacks: [] };
  let result: R;
  try {
    result = await transactions.run(own, () => callThrough(db, work as (tx: object) => R));
  } catch (error) {
    own.state = 'failed';
    throw error;
  }
  own.state = 'committed';
  if (outer !== undefined) outer.callbacks.push(...own.callbacks);
  else for (const callback of own.callbacks) await callback();
  return result;
}
