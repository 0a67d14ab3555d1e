// A query of Drizzle runs again each time that it is awaited, and does not record that it has run. So its classes are
// observed, to complete the queries that a handler returns without repeating those that it has awaited itself.
import { queryRunners } from '../../handlers/completion.js';
import { currentDelivery } from '../../handlers/delivery.js';
import { findFrame } from '../../transaction/scope.js';
import { hookOnce } from '../../transaction/wrap-method.js';

type Method = (this: object, ...values: unknown[]) => unknown;
type Members = Record<string, Method | undefined>;

/** @internal */
export interface Builders {
  insert(table: object): { values(row: object): object };
  update(table: object): { set(row: object): object };
  delete(table: object): object;
  select(): { from(table: object): object };
  execute?(sql: unknown): object;
}

type Runs = WeakMap<object, Promise<unknown>>;

/** By delivery or transaction, since an application may keep a query and return it from each. Then by query: its last run. */
const runs = new WeakMap<object, Runs>();
const EXECUTED = Promise.resolve();
const ENTITY_KIND = Symbol.for('drizzle:entityKind');
const TABLE = { [Symbol.for('drizzle:Columns')]: {} };

/** @internal Each builds a query, and runs none. */
export const SAMPLE_WRITES: ((db: Builders) => object)[] = [
  (db) => db.insert(TABLE).values({}),
  (db) => db.update({ [Symbol.for('drizzle:Columns')]: { a: {} } }).set({ a: 0 }),
  (db) => db.delete(TABLE),
];
const SAMPLES = [
  ...SAMPLE_WRITES,
  (db: Builders) => db.select().from(TABLE),
  (db: Builders) => db.execute?.('SELECT 1'),
];

function currentRuns(): Runs | undefined {
  const owner = currentDelivery() ?? findFrame(() => true)?.scope;
  return owner && runs.getOrInsertComputed(owner, () => new WeakMap());
}

function runOnce(query: object): Promise<unknown> {
  const own = currentRuns();
  // A handler that loses a race is called again in the same delivery.
  return (own?.get(query) ?? Promise.resolve(query)).finally(() => own?.delete(query));
}

function observeClass(prototype: Members): void {
  const { then, _prepare: prepare } = prototype;
  if (queryRunners.has(prototype) || then === undefined) return;
  queryRunners.set(prototype, runOnce);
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

/** @internal It ignores a mock, whose methods may return promises. */
export function observeQueries(db: Builders): void {
  if (!(ENTITY_KIND in db.constructor)) return;
  hookOnce(db.constructor, () => {
    for (const sample of SAMPLES) {
      try {
        observeClass(Object.getPrototypeOf(sample(db)) as Members);
      } catch {
        // This dialect has no such query.
      }
    }
  });
}
