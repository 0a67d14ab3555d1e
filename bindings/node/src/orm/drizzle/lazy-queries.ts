// A query of Drizzle runs again each time that it is awaited, and does not record that it has run. So its classes are
// observed, to complete the queries that a handler returns without repeating those that it has awaited itself.
import { findFrame } from '../../transaction/scope.js';
import { currentDelivery } from '../../handlers/delivery.js';

type Method = (this: object, ...values: unknown[]) => unknown;
type Members = Record<string, Method | undefined>;

interface Database {
  insert(table: object): { values(row: object): object };
  update(table: object): { set(row: object): object };
  delete(table: object): object;
  select(): { from(table: object): object };
  execute?(sql: string): object;
}

type Runs = WeakMap<object, Promise<unknown>>;

/** By delivery or transaction, since an application may keep a query and return it from each. Then by query: its last run. */
const runs = new WeakMap<object, Runs>();
/** Prototypes of databases and of queries. */
const observed = new WeakSet<object>();
const EXECUTED = Promise.resolve();
const ENTITY_KIND = Symbol.for('drizzle:entityKind');
const TABLE = { [Symbol.for('drizzle:Columns')]: {} };

/** Each builds a query, and runs none. */
const SAMPLES: ((db: Database) => object | undefined)[] = [
  (db) => db.insert(TABLE).values({}),
  (db) => db.update({ [Symbol.for('drizzle:Columns')]: { a: {} } }).set({ a: 0 }),
  (db) => db.delete(TABLE),
  (db) => db.select().from(TABLE),
  (db) => db.execute?.('SELECT 1'),
];

function currentRuns(): Runs | undefined {
  const owner = currentDelivery() ?? findFrame(() => true)?.scope;
  if (owner === undefined) return undefined;
  if (!runs.has(owner)) runs.set(owner, new WeakMap());
  return runs.get(owner);
}

function observeClass(prototype: Members): void {
  const { then, _prepare: prepare } = prototype;
  if (observed.has(prototype) || then === undefined) return;
  observed.add(prototype);
  const define = (name: string, value: Method): void =>
    void Object.defineProperty(prototype, name, { value, writable: true, configurable: true });
  define('then', function (onValue, onError) {
    const run = then.call(this) as Promise<unknown>;
    currentRuns()?.set(this, run);
    return run.then(onValue as undefined, onError as undefined);
  });
  // execute(), run() and all() are members of each instance, and call this method.
  if (prepare === undefined) return;
  define('_prepare', function (...values) {
    currentRuns()?.set(this, EXECUTED);
    return prepare.apply(this, values);
  });
}

/** Providers are foreign code, such as a proxy that throws. */
function isNewDatabase(value: unknown): value is Database {
  try {
    const prototype = Object.getPrototypeOf(value) as object;
    if (!(ENTITY_KIND in prototype.constructor) || observed.has(prototype)) return false;
    observed.add(prototype);
    return true;
  } catch {
    return false;
  }
}

/** @internal Call it with a client or a transaction before its handler runs. It ignores all but those of Drizzle. */
export function observeDrizzleQueries(db: unknown): void {
  if (!isNewDatabase(db)) return;
  for (const sample of SAMPLES) {
    try {
      observeClass(Object.getPrototypeOf(sample(db)) as Members);
    } catch {
      // This dialect has no such query.
    }
  }
}

/** @internal Like Promise.resolve(), but a query of Drizzle that the caller's code has run does not run again. */
export function runOnce(thenable: unknown): Promise<unknown> {
  const own = observed.has(Object.getPrototypeOf(thenable) as object) ? currentRuns() : undefined;
  if (own === undefined) return Promise.resolve(thenable);
  // A handler that loses a race is called again in the same delivery.
  return (own.get(thenable as object) ?? Promise.resolve(thenable)).finally(() => own.delete(thenable as object));
}
