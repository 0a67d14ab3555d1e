// Keeps what an outbox enqueues in a test, for enqueued() of trilha/testing.
import type { OutboxLocation } from '../relay/relay.js';
import type { Session } from '../session/session.js';
import type { Row } from '../transaction/connection.js';
import type { OutboxMessage } from './outbox.js';

/** What enqueued() adds to a message. */
export interface EnqueuedMembers {
  /** The message's UUID. */
  message_id: string;
  /** Of a delayed message: the due time that its enqueue returned. */
  due_at?: Date;
}

/** @internal */
export type Recorded = OutboxMessage & EnqueuedMembers;

/** @internal By the names of outbox_enqueue's parameters. */
export type Members = Record<string, string | null>;

/** @internal `row` is the result of its enqueue. */
export function recordOf(members: Members, row: Row): Recorded {
  const given = Object.fromEntries(Object.entries(members).filter(([, value]) => value !== null));
  const due = row.due === undefined ? {} : { due_at: new Date(Number(row.due)) };
  return { ...given, ...due, message_id: row.id, payload: JSON.parse(members.payload as string) as object } as Recorded;
}

/** @internal The messages of one bus's outboxes, in the order of their enqueues. */
export class Recorder {
  static readonly #all = new WeakMap<Session, Recorder>();
  readonly #records = new Map<string, { outbox: OutboxLocation; message: Recorded }>();

  private constructor(private readonly session: Session) {}

  static start(session: Session): Recorder {
    return Recorder.#all.getOrInsertComputed(session, () => new Recorder(session));
  }

  static of(session: Session): Recorder | undefined {
    return Recorder.#all.get(session);
  }

  /** A transaction that is repeated may use an id again. */
  add(outbox: OutboxLocation, message: Recorded): void {
    const key = JSON.stringify([outbox, message.message_id]);
    this.#records.delete(key);
    this.#records.set(key, { outbox, message });
  }

  /** Only the database knows what was rolled back, replaced or cancelled. */
  async committed(type: string): Promise<Recorded[]> {
    const stored: Recorded[] = [];
    for (const { outbox, message } of [...this.#records.values()]) {
      const { message_type, message_id } = message;
      if (message_type === type && (await this.session.job('hasMessage', { ...outbox, message_id })))
        stored.push(message);
    }
    return stored;
  }
}
