// Lets a transaction's first message lease its lanes for this process's idle relay, which then needs no claim
// (docs/adr/0144-a-save-leases-its-lane.md). The relay decides whether it has room, and the database whether a lane may be leased.
import { randomUUID } from 'node:crypto';
import type { RunningRelay } from '../relay/relay.js';
import type { Watch } from '../transaction/watch.js';
import type { Members } from './recorded.js';

/** Each lengthens the enqueue. */
const LEASES_MAX = 4;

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
  watch.endLeases = (outcome, answer) => {
    // Without this proof a savepoint may have undone the message, so the relay asks the database.
    const survived = lines !== undefined && answer === lines.join('\n');
    // Only the outbox knows a later message's previous_sequence, and how it has read a time.
    const isWhole = survived && lines?.[0] === '1' && members.occurred_at === null;
    const copy = isWhole ? JSON.stringify({ ...members, message_id: id }) : undefined;
    for (const [index, destination] of reserved.entries()) {
      const mayBeLeased = outcome !== 'rolled back' && isLeased(index);
      relay.endReservation(destination, id, copy && lines?.[index + 1], copy, mayBeLeased, outcome === 'committed');
    }
  };
  return {
    request: [id, terms, ...reserved].join('\n'),
    read(answer) {
      lines = answer.split('\n');
      return reserved.filter((_, index) => isLeased(index)).length === all.length;
    },
  };
}
