// Repeats a handler's transaction that lost a race. The database has rolled it back, so that uses no attempt.
import { isProvenRace, sqlStateOf } from '../foundation/database-errors.js';
import { ignore } from '../foundation/errors.js';
import { now, within } from '../foundation/timers.js';
import { DeliveryError } from '../handlers/delivery-error.js';
import type { Delivery } from '../handlers/delivery.js';
import type { RunningDelivery } from '../handlers/running-delivery.js';

/** A serialization failure, and a deadlock. */
const LOST_RACE = ['40001', '40P01'];
const PRISMA_LOST_RACE = 'P2034';

/** Conflicts in a row that no race explains, after which the attempt fails. */
const UNEXPLAINED_MAX = 3;
/** How long a repeat that won counts as evidence of races. */
const CONTENTION_MEMORY_MS = 5000;

// A handler that conflicts every time must fail in the end. The time limit applies after REPEATS_MIN.
const REPEATS_MIN = 5;
const REPEATS_MAX = 50;
const REPEAT_MS_MAX = 5000;
const YIELD_MS_MAX = 1000;

/** Reading the signal of a running delivery would discard its late result. */
const isOver = (delivery: Delivery | undefined): boolean => (delivery as RunningDelivery | undefined)?.aborted === true;

/** False if the handler has chosen another treatment for the error. */
function lostRace(error: unknown): boolean {
  const { code, permanent } = Object(error) as { code?: unknown; permanent?: unknown };
  if (error instanceof DeliveryError || permanent === true) return false;
  return code === PRISMA_LOST_RACE || LOST_RACE.includes(sqlStateOf(error) ?? '');
}

/** @internal The losers of one handler repeat one at a time, or they would race again. */
export class ConflictQueue {
  /** Resolves when the newest loser has ended. */
  #last: Promise<void> | undefined;
  #lastWinAt = -Infinity;

  async run<R>(delivery: Delivery | undefined, tryOnce: () => Promise<R>): Promise<R> {
    const recently = now() - CONTENTION_MEMORY_MS;
    // Otherwise a backlog would win every race against the losers.
    if (this.#last !== undefined) await within(YIELD_MS_MAX, this.#last);
    try {
      return await tryOnce();
    } catch (error) {
      if (!lostRace(error)) throw error;
      return await this.#inTurn(() => this.#repeat(delivery, tryOnce, error, recently));
    }
  }

  /** A conflict that the handler or a routine raises by itself may be a lost race too, if a repeat has won `recently`. */
  async #repeat<R>(
    delivery: Delivery | undefined,
    tryOnce: () => Promise<R>,
    conflict: unknown,
    recently: number,
  ): Promise<R> {
    const deadline = now() + REPEAT_MS_MAX;
    let unexplained = 0;
    for (let repeats = 0; repeats < (now() < deadline ? REPEATS_MAX : REPEATS_MIN) && !isOver(delivery); repeats++) {
      unexplained = isProvenRace(conflict) || this.#lastWinAt > recently ? 0 : unexplained + 1;
      if (unexplained === UNEXPLAINED_MAX) break;
      try {
        const result = await tryOnce();
        this.#lastWinAt = now();
        return result;
      } catch (error) {
        if (!lostRace(error)) throw error;
        conflict = error;
      }
    }
    throw conflict;
  }

  /** The waits are limited, because a loser may hang. */
  #inTurn<R>(work: () => Promise<R>): Promise<R> {
    const result = (this.#last ?? Promise.resolve()).then(work);
    const last = within(REPEAT_MS_MAX, result.catch(ignore)).then(() => {
      if (this.#last === last) this.#last = undefined;
    });
    this.#last = last;
    return result;
  }
}
