// An outbox's metrics and repairs. The library checks the arguments, and refuses an unknown one by name.
import type { Audited, Payload } from '../foundation/dto.js';
import { invalidArgument } from '../foundation/errors.js';
import { refuseUnknownOptions } from '../foundation/options.js';
import { snapshotPayload } from '../foundation/payload.js';
import { refuseDeadlock, sqliteFileOf } from '../foundation/sqlite-lock.js';
import type { Session } from '../session/session.js';
import {
  RETRY_OPTIONS,
  type RetryDeadMessageOptions,
  type WhichOutbox,
  locate,
  retryDeadMessage,
  withAdvice,
} from './dead-messages.js';
import type {
  CorrectedMessage,
  MessageAttempt,
  MessageReceipt,
  MessageRecord,
  MessageRevision,
  MessageStatus,
  OutboxLane,
  OutboxMetric,
  PurgedRows,
  ReceiptFact,
  ResentMessages,
  RevealedErrors,
} from './outbox-records.js';
import { type RetentionPeriods, daysToMs, retentionArgument } from './retention.js';

/** A lane, a dead message and an envelope all have these. */
export interface MessageAtDestination {
  /** The message's UUID. */
  message_id: string;
  /** One of its destinations. */
  destination: string;
}

export interface LaneFilter {
  /** Only this destination's lanes. */
  destination?: string;
  /** Only this tenant's lanes. */
  tenant_id?: string;
  /**
   * Only lanes whose first message has this status. Or those that are 'ready' for a worker, 'waiting' for their next
   * attempt, or 'held'.
   */
  status?: Exclude<MessageStatus, 'Dispatched' | 'Discarded'> | 'ready' | 'waiting' | 'held';
  /** Only lanes whose last failure has this code. */
  error_code?: string;
  /** For the next page: the `place` of this page's last lane. */
  after?: string;
  /** The size of a page, at most 1,000. Default: 100. */
  limit?: number;
}

export interface CorrectOptions extends Audited {
  /** The revision that you read. The call fails if somebody has corrected it since. */
  revision?: number;
  /** Returns the differences, and changes nothing. Default: false. */
  dryRun?: boolean;
}

export interface DiscardOptions extends Audited {
  /** What the destination says about the message. Default: the last receipt since it failed. */
  reconciliation?: string;
  /** Discard it although nothing says whether the destination has it. */
  override?: boolean;
}

/** Select by `message_id`, or by the time `since` which they were delivered. */
export interface ResendOptions extends RetryDeadMessageOptions {
  /** The destination that gets the messages again. */
  destination: string;
  /** Selects this message. The delivered ones after it in its lane are sent again too. */
  message_id?: string;
  /** Selects the messages that the destination acknowledged from this time on: a Date, or ISO 8601. */
  since?: string | Date;
  /** Only this tenant's messages. Default: those of all tenants. */
  tenant_id?: string;
  /** Only counts. Default: false. */
  dryRun?: boolean;
}

/** A destination, a tenant at every destination, or a tenant at one. */
export interface PauseOptions extends Audited {
  /** The destination. Default: all destinations of `tenant_id`. */
  destination?: string;
  /** The tenant. Default: all tenants at `destination`. */
  tenant_id?: string;
}

export interface ReceiptOptions {
  /**
   * What the destination says. 'Unknown': it does not know the message. 'Conflict': it has other content under this
   * id.
   */
  fact: ReceiptFact;
  /** The revision that it speaks of. Default: the one that it acknowledged, or else the last. */
  revision?: number;
  /** The destination's own name for what it did. */
  operation_id?: string;
  /** Since when the fact holds, according to the destination. Default: now. */
  stated_at?: string | Date;
  /** A remark for other operators. */
  note?: string;
  /** Who records it. Default: the bus's `user`. */
  user?: string;
}

export interface InspectedMessage extends MessageRecord {
  /** Its failed attempts. */
  attempts: MessageAttempt[];
  /** The versions of its payload, without their values. */
  revisions: MessageRevision[];
  /** What its destinations have reported about it. */
  receipts: MessageReceipt[];
}

const idOf = (message: MessageAtDestination): MessageAtDestination => ({
  message_id: message?.message_id,
  destination: message?.destination,
});

/** On PostgreSQL, metrics(), lanes() and inspect() need the reader duty. The others need the operator duty, and are audited. */
export interface OutboxOperator {
  /** Reads the outbox, so every replica returns the same values. `tenants` adds the metrics that name tenants. */
  metrics(options?: {
    /** Adds the metrics that name tenants. Default: false. */
    tenants?: boolean;
  }): Promise<OutboxMetric[]>;
  /** Returns a page of the lanes that have unfinished messages. */
  lanes(filter?: LaneFilter): Promise<OutboxLane[]>;
  /** Returns a message's history, without its payload. */
  inspect(messageId: string): Promise<InspectedMessage>;
  /** Returns a message's payload. The call is audited. */
  reveal(
    messageId: string,
    options: Audited & {
      /** The revision to read; 1 is the enqueued one. Default: the last. */
      revision?: number;
    },
  ): Promise<{
    /** The revision that was read. */
    revision: number;
    /** Its content. */
    payload: Payload;
  }>;
  /** Returns the error texts that lanes() and inspect() hide. */
  revealErrors(messageId: string, options: Audited): Promise<RevealedErrors>;
  /** Makes a dead message due again, or ends the backoff of a failed one. */
  retry(message: MessageAtDestination, options: RetryDeadMessageOptions): Promise<void>;
  /** Replaces the whole payload. The message keeps its id and its order, and is due at once. */
  correct(messageId: string, payload: object, options: CorrectOptions): Promise<CorrectedMessage>;
  /** Gives up the first message of a lane, so that the later ones are delivered. */
  discard(message: MessageAtDestination, options: DiscardOptions): Promise<void>;
  /** Sends delivered messages again. */
  resend(options: ResendOptions): Promise<ResentMessages>;
  /** Holds delivery in every process. `known` is false for a tenant that the outbox has never seen. */
  pause(options: PauseOptions): Promise<{
    /** False if it was paused already. */
    changed: boolean;
    /** False for a tenant that the outbox has never seen. */
    known?: boolean;
  }>;
  /** Ends the pause that has the same destination and tenant. */
  resume(options: PauseOptions): Promise<{
    /** False if there was no such pause. */
    changed: boolean;
    /** False for a tenant that the outbox has never seen. */
    known?: boolean;
  }>;
  /** Tries a failing destination now. `asked` is false if nothing fails. */
  probe(
    destination: string,
    options?: Partial<Audited>,
  ): Promise<{
    /** False if nothing fails at that destination. */
    asked: boolean;
  }>;
  /** Records what the destination says about a message. `recorded` is false if that was known. */
  recordReceipt(
    message: MessageAtDestination,
    receipt: ReceiptOptions,
  ): Promise<{
    /** False if the fact was known. */
    recorded: boolean;
  }>;
  /** Purges once. The relay's option `retention` does it on a schedule. */
  purge(
    retention: true | RetentionPeriods,
    options: Audited & {
      /** Only counts. Default: false. */
      dryRun?: boolean;
    },
  ): Promise<PurgedRows>;
}

/** @internal Each call locates the outbox, because its relay may start after this. */
export function outboxOperator(session: Session, which: WhichOutbox, wakeRelays: () => void): OutboxOperator {
  refuseUnknownOptions('outboxOperator', which, { url: true, schema: true });
  async function read<T>(job: string, options: object = {}, own: object = {}): Promise<T> {
    if (typeof options !== 'object' || options === null) throw invalidArgument(`${job} takes an object of options`);
    if ('url' in options || 'schema' in options) throw invalidArgument('give url and schema to outboxOperator()');
    // A job would use only the first value.
    const list = Object.entries({ ...options, ...own }).find(([, value]) => Array.isArray(value));
    if (list !== undefined) throw invalidArgument(`${list[0]} takes one value, not a list`);
    return (await session.job(job, { ...options, ...own, ...locate(session, which) })) as T;
  }
  async function change<T>(job: string, options: { user?: string } | undefined, own: object = {}): Promise<T> {
    refuseDeadlock(sqliteFileOf(locate(session, which).url), job);
    const result = await read<T>(job, options, { ...own, user: options?.user ?? session.user });
    wakeRelays();
    return result;
  }
  return {
    metrics: (options) => read('outboxMetrics', options),
    lanes: async (filter) => (await read<OutboxLane[]>('listLanes', filter)).map(withAdvice),
    async inspect(message_id) {
      const message = await read<InspectedMessage>('inspectMessage', { message_id });
      return { ...message, attempts: message.attempts.map(withAdvice) };
    },
    async reveal(message_id, options) {
      const stored = await change<{ revision: number; payload: string }>('revealMessage', options, { message_id });
      return { ...stored, payload: JSON.parse(stored.payload) as Payload };
    },
    revealErrors: (message_id, options) => change('revealErrors', options, { message_id }),
    async retry(message, options) {
      refuseUnknownOptions('retry', options, RETRY_OPTIONS);
      await retryDeadMessage(session, { ...idOf(message), ...which }, options);
      wakeRelays();
    },
    async correct(message_id, payload, options) {
      const { json } = snapshotPayload(payload, () => `invalid payload for the message ${message_id}`);
      return await change('correctMessage', options, { message_id, payload: json });
    },
    discard: async (message, options) => void (await change('discardMessage', options, idOf(message))),
    resend: async (options) =>
      await change('resendMessages', options, {
        retryDays: undefined,
        retryMs: daysToMs('retryDays', options?.retryDays),
      }),
    pause: (options) => change('pauseDelivery', options),
    resume: (options) => change('resumeDelivery', options),
    probe: (destination, options) => change('probeDestination', options, { destination }),
    recordReceipt: (message, receipt) => change('recordReceipt', receipt, idOf(message)),
    purge: async (retention, options) =>
      await change('purgeOutbox', options, { retention: retentionArgument(retention) }),
  };
}
