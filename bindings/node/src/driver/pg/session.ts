// Looks after what a joined caller leaves in the session of a transaction's connection: advisory locks and LISTEN.
// They outlast the transaction, so the connection must not go back to the pool with them.
import { ignore } from '../../foundation/errors.js';
import type { PgCall, PgConnection, RunCall } from './lease.js';

const LOCK = /\bpg_(?:try_)?advisory_lock(?:_shared)?\s*\(/i;
const UNLOCK = /^\s*select\s+(?:pg_catalog\.)?pg_advisory_unlock(?:_shared)?\s*\([^;]*;?\s*$/i;
const ANY_UNLOCK = /\bpg_advisory_unlock/i;
const LISTEN = /^\s*listen\s[^;]*;?\s*$/i;
const UNLISTEN = /^\s*unlisten\s[^;]*;?\s*$/i;

/** @internal A caller of the pool, from connect() to release(). */
export interface Borrower {
  /** The transaction has ended, and the connection is this caller's. */
  inherit(): void;
}

/** @internal */
export class SharedSession {
  /** Those that have state in the session, with their LISTEN statements. */
  readonly #borrowers = new Map<Borrower, string[]>();
  #giveBack: ((error: unknown) => void) | undefined;
  /** With it, the pool closes the connection. */
  #error: unknown;

  constructor(private readonly connection: PgConnection) {}

  /** Unless the statement `joins`, the transaction's work has ended. */
  async run(borrower: Borrower, call: PgCall, joins: boolean, run: RunCall): Promise<unknown> {
    const { text, values } = call;
    const [listens, unlocks] = [LISTEN.test(text), UNLOCK.test(text)];
    // These store nothing, so a rollback is no reason to refuse them.
    if (this.#giveBack && this.#borrowers.has(borrower) && (listens || unlocks || UNLISTEN.test(text)))
      return await this.connection.query(...call.given);
    if (joins && (listens || LOCK.test(text)))
      this.#borrowers.set(borrower, [...(this.#borrowers.get(borrower) ?? []), ...(listens ? [text] : [])]);
    if (unlocks && joins) {
      // What was written under the lock is not committed yet, so the transaction holds the lock from here on.
      const hold = text.replace(/advisory_unlock/gi, 'try_advisory_xact_lock');
      await this.watchUnlock({ text: hold, values, given: [hold, values] }, run, text);
    }
    return await this.watchUnlock(call, run);
  }

  /** A failed unlock, as in a transaction that must be repeated, closes the connection. Otherwise the lock would stay. */
  watchUnlock(call: PgCall, run: RunCall, text = call.text): Promise<unknown> {
    if (!ANY_UNLOCK.test(text)) return run(call);
    return run(call).catch((error: unknown) => {
      this.#error ||= error;
      throw error;
    });
  }

  /** The transaction's owner is done with the connection. After an `error`, nobody may use it. */
  end(error: unknown, giveBack: (error: unknown) => void): void {
    if (error || this.#borrowers.size === 0) return giveBack(error || this.#error);
    this.#giveBack = giveBack;
    for (const [borrower, listens] of this.#borrowers) {
      for (const listen of listens) this.connection.query(listen).catch(ignore); // a rollback has undone it
      borrower.inherit();
    }
  }

  release(borrower: Borrower, error: unknown): void {
    if (!this.#borrowers.delete(borrower)) return;
    this.#error ||= error;
    if (this.#borrowers.size === 0) this.#giveBack?.(this.#error);
  }
}
