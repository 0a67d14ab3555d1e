// Keeps other callers out of a transaction() on SQLite.
//
// Most drivers have one connection. While a transaction awaits, another request's write would join it, report success,
// and vanish in its rollback. No library has a hook for that, so their methods are wrapped: a caller outside the
// transaction's asynchronous context waits for its end, and a write that cannot wait is refused.
import { invalidArgument } from '../../foundation/errors.js';
import { now, sleep } from '../../foundation/timers.js';
import { awaitEndOfLeft } from '../../transaction/deadlock.js';
import { type Scope, frameOn, scopeLeftOn } from '../../transaction/scope.js';
import { type Around, wrapIfPresent } from '../../transaction/wrap-method.js';
import { LOCK_WAIT_MS, POLL_MS, busyError, queued } from './queue.js';

/** @internal Refuses a client that has no such method. */
export function wrapForGate(owner: object | undefined, name: string, around: Around): void {
  if (wrapIfPresent(owner, name, around)) return;
  throw invalidArgument(
    `this SQLite client lacks ${name}(), so other requests' writes could join a transaction() and be lost in its rollback: pass the client of a supported version, without a wrapper`,
  );
}

/** @internal The gates of the clients that are in a transaction(). */
export const closedGates = new Set<Gate>();

/** @internal */
export class Gate {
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

/** @internal By owner. */
export const gates = new WeakMap<object, Gate>();
