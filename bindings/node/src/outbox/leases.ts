// Lets a transaction's first message lease its lanes for this process's idle relay, which then needs no claim
// (docs/adr/0144-a-save-leases-its-lane.md). The relay decides whether it has room, and the database whether a lane may be leased.
import { randomUUID } from 'node:crypto';
import { now } from '../foundation/timers.js';
import type { RunningRelay } from '../relay/relay.js';
import type { Watch } from '../transaction/watch.js';
import type { Members } from './recorded.js';

/** Each lengthens the enqueue. */
const LEASES_MAX = 4;
/** After a longer time the lease may have ended, or the relay may have stopped: that waits 2.5 s for a reservation. */
const COMMIT_WITHIN_MS = 1000;

/** @internal */
export interface Leases {
  /** For leasingEnqueue(), in place of the message's id. */
  request: string;
  /** Takes that statement's `lease`. Returns whether the relay has nothing left to claim. */
  read(answer: string): boolean;
}

/** A UUIDv7, as the outbox would make it. */
function newMessageId(): string {
  const time = Date.now().toString(16).padStart(12, '0');
  return `${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}`;
}

/** @internal Undefined if the relay reserves no lane. Otherwise the end of the transaction passes the lanes on. */
export function reserveLanes(
  relay: RunningRelay,
  watch: Watch,
  schema: string,
  type: string,
  membersOf: () => Members,
): Leases | undefined {
  const all = relay.destinationsOf(type);
  if (all.length === 0) return undefined;
  const id = newMessageId();
  let terms: string | undefined;
  const reserved = all.slice(0, LEASES_MAX).filter((destination) => {
    const own = relay.reserve(destination, id);
    terms ??= own;
    return own !== undefined;
  });
  if (terms === undefined) return undefined;
  const members = membersOf();
  // The sequence, and then a line for each reserved lane.
  let lines: string[] | undefined;
  const isLeased = (index: number): boolean => lines?.[index + 1]?.startsWith('{') ?? lines === undefined;
  const commitBy = now() + COMMIT_WITHIN_MS;
  let isLate = false;
  watch.leases = {
    beforeCommit() {
      isLate = now() > commitBy && lines !== undefined && reserved.some((_, index) => isLeased(index));
      return isLate ? `SELECT "${schema}".outbox_saved_give_back('${id}', ${terms?.split('\n')[1]})` : undefined;
    },
    end(outcome, answer) {
      watch.leases = undefined;
      // Without this proof a savepoint may have undone the message, so the relay asks the database.
      const survived = lines !== undefined && answer === lines.join('\n');
      // Only the outbox knows a later message's previous_sequence, and how it has read a time.
      const isWhole = survived && answer.includes('"is_first":true') && members.occurred_at === null;
      const copy = isWhole ? JSON.stringify({ ...members, message_id: id }) : undefined;
      for (const [index, destination] of reserved.entries()) {
        const mayBeLeased = outcome !== 'rolled back' && isLeased(index);
        relay.endReservation(destination, id, copy && lines?.[index + 1], copy, mayBeLeased, outcome === 'committed');
      }
      if (isLate) relay.wake();
    },
  };
  return {
    request: [id, terms, ...reserved].join('\n'),
    read(answer) {
      lines = answer.split('\n');
      return reserved.filter((_, index) => isLeased(index)).length === all.length;
    },
  };
}
