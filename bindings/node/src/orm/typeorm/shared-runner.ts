// Protects a message in a transaction on the one query runner that TypeORM has for all requests on SQLite. A second
// request's transaction would be a savepoint in it, report success, and vanish in its rollback.
import { TrilhaError } from '../../foundation/errors.js';
import { now, sleep } from '../../foundation/timers.js';
import type { Shapes } from '../../client/adapters.js';
import { LOCK_WAIT_MS, busyError } from '../../driver/sqlite/queue.js';
import { wrapMethod } from '../../transaction/wrap-method.js';

interface QueryRunner extends Shapes {
  transactionDepth?: number;
}

/** The transaction on TypeORM's shared query runner, once it has a message. */
interface Claim {
  /** Counts its own savepoints. */
  depth: number;
  nesting: boolean;
}

const POLL_MS = 2;
const guarded = new WeakSet<object>();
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
  if (!guarded.has(runner)) guardRunner(runner);
  guarded.add(runner);
  return undefined;
}
