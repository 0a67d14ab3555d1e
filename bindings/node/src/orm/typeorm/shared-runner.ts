// Protects a message in a transaction on the one query runner that TypeORM has for all requests on SQLite. A second
// request's transaction would be a savepoint in it, report success, and vanish in its rollback.
import { type Gate, wrapForGate } from '../../driver/sqlite/gate.js';
import { newGuest, share } from '../../driver/sqlite/join.js';
import { LOCK_WAIT_MS, POLL_MS, busyError } from '../../driver/sqlite/queue.js';
import { TrilhaError } from '../../foundation/errors.js';
import { now, sleep } from '../../foundation/timers.js';
import { type Scope, frameOn } from '../../transaction/scope.js';
import { hookOnce, wrapMethod } from '../../transaction/wrap-method.js';
import type { Driver, QueryRunner } from './objects.js';

/** The transaction on TypeORM's shared query runner, once it has a message. */
interface Claim {
  /** Counts its own savepoints. */
  depth: number;
  nesting: boolean;
}

const claims = new WeakMap<object, Claim>();

/** @internal A savepoint through the transaction's own EntityManager is no other request's. */
export async function nest(runner: object, call: () => unknown): Promise<unknown> {
  const claim = claims.get(runner);
  if (claim === undefined) return await call();
  claim.depth++;
  claim.nesting = true;
  const result = call() as Promise<unknown>;
  claim.nesting = false;
  return await result.finally(() => claim.depth--);
}

function guardRunner(runner: QueryRunner): void {
  wrapMethod(runner, 'startTransaction', (call) => {
    if (claims.get(runner)?.nesting !== false) return call();
    return (async () => {
      for (const deadline = now() + LOCK_WAIT_MS; claims.has(runner); await sleep(POLL_MS))
        if (now() >= deadline) throw busyError();
      return await call();
    })();
  });
  for (const name of ['commitTransaction', 'rollbackTransaction'])
    wrapMethod(runner, name, (call) =>
      (call() as Promise<unknown>).finally(() => runner.isTransactionActive || claims.delete(runner)),
    );
}

/**
 * @internal Call it before Trilha writes in a transaction of TypeORM's shared query runner, such as one that was begun
 * by hand. Later transactions then wait for its end. It refuses one that may be inside another request's already.
 */
export function claimSharedRunner(runner: QueryRunner): TrilhaError | undefined {
  const claim = claims.get(runner) ?? { depth: 1, nesting: false };
  if ((runner.transactionDepth ?? 0) > claim.depth) {
    const message =
      "on SQLite, this transaction of TypeORM may be a savepoint in another request's, whose rollback would undo it: begin it with transaction()";
    return new TrilhaError({ code: 'STORE_BUSY', kind: 'conflict', retriable: true, message });
  }
  claims.set(runner, claim);
  hookOnce(runner, () => guardRunner(runner));
  return undefined;
}

/**
 * TypeORM has one query runner for all callers. A transaction gets its own, or save() in another request
 * would see it and begin none. So does each call inside it, whose transaction then becomes a savepoint.
 */
function runnerFor(driver: Driver, shared: QueryRunner, holder: Scope | undefined): QueryRunner {
  const frame = frameOn(driver);
  const owns = frame !== undefined && frame.scope === holder && holder.state === 'beginning';
  const joined = owns ? undefined : newGuest(driver);
  if (!owns && joined === undefined) return shared;
  const runner = Reflect.construct(shared.constructor, [driver]) as QueryRunner;
  Reflect.set(runner, 'stmtCache', Reflect.get(shared, 'stmtCache'));
  const run = joined?.run ?? share(holder as Scope, (sql) => driver.databaseConnection?.exec?.(sql)).runOwn;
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

/** @internal Keeps other callers out of a transaction(). */
export function guardSharedRunner(driver: Driver, gate: Gate): void {
  const sharedRunner = driver.createQueryRunner.bind(driver); // a new one after a reconnect
  wrapForGate(driver, 'createQueryRunner', (create) => {
    const shared = create() as QueryRunner;
    const passGate = (name: string): void => wrapForGate(shared, name, (call) => gate.pass(call));
    hookOnce(shared, () => ['query', 'startTransaction'].forEach(passGate), 'gate');
    return runnerFor(driver, shared, gate.holder);
  });
  gate.inOtherTransaction = () => sharedRunner().isTransactionActive === true;
}
