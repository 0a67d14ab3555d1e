// Takes the place of the database under the Outbox of testOutbox(). It delivers nothing.
import { randomUUID } from 'node:crypto';
import type { MessageStore } from '../outbox/outbox.js';
import { type Members, type Recorded, recordOf } from '../outbox/recorded.js';
import type { Row } from '../transaction/connection.js';
import { openScope } from '../transaction/scope.js';
import { currentMockTransaction } from './mock-transaction.js';

interface Transaction {
  readonly state: string;
  readonly outer?: Transaction;
}

interface Entry {
  message: Recorded;
  key: string | null;
  addedIn: Transaction;
  removedIn?: Transaction;
}

/** A unit test calls a handler's method directly, without the transaction that the relay would begin. */
const NONE: Transaction = { state: 'committed' };

const current = (): Transaction => currentMockTransaction() ?? openScope() ?? NONE;
const hasFailed = (tx?: Transaction): boolean => tx !== undefined && (tx.state === 'failed' || hasFailed(tx.outer));
const hasCommitted = ({ state, outer }: Transaction): boolean =>
  state === 'committed' && (!outer || hasCommitted(outer));
const exists = ({ addedIn, removedIn }: Entry): boolean => !hasFailed(addedIn) && (!removedIn || hasFailed(removedIn));

/** @internal */
export class MemoryOutbox implements MessageStore {
  readonly #entries: Entry[] = [];

  enqueue(members: Members, [dueAt, delayMs, key]: (string | null | undefined)[]): Row {
    const row: Row = { id: members.message_id?.toLowerCase() ?? randomUUID() };
    if (dueAt === undefined) {
      const earlier = this.#entries.filter((entry) => exists(entry) && this.#isOfAggregate(entry.message, members));
      row.sequence = String(earlier.length + 1);
    } else {
      row.due = String(dueAt === null ? Date.now() + Number(delayMs) : Date.parse(dueAt));
      row.replaced = key ? this.cancel(members.tenant_id, key).cancelled : 'false';
    }
    this.#entries.push({ message: recordOf(members, row), key: key ?? null, addedIn: current() });
    return row;
  }

  #isOfAggregate(message: Recorded, members: Members): boolean {
    const names = ['tenant_id', 'aggregate_type', 'aggregate_key'] as const;
    return message.due_at === undefined && names.every((name) => message[name] === members[name]);
  }

  cancel(tenant: string | null, key: string | null): Row {
    const waiting = this.#entries.find((each) => each.key === key && each.message.tenant_id === tenant && exists(each));
    if (waiting !== undefined) waiting.removedIn = current();
    return { cancelled: String(waiting !== undefined) };
  }

  committed(type: string): Recorded[] {
    return this.#entries
      .filter(({ addedIn, removedIn }) => hasCommitted(addedIn) && !(removedIn && hasCommitted(removedIn)))
      .map(({ message }) => message)
      .filter(({ message_type }) => message_type === type);
  }
}
