import { createHash } from 'node:crypto';
import { completionOf } from '../handlers/completion.js';
import { type Delivery, currentDelivery } from '../handlers/delivery.js';
import { TrilhaError, invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../session/native.js';
import { snapshotPayload } from '../foundation/payload.js';
import { acceptProxies, markTarget } from '../foundation/proxies.js';
import type { OutboxEnvelope, OutboxHandler } from '../relay/relay.js';
import type { RunningDelivery } from '../handlers/running-delivery.js';
import { noRows } from './adapter.js';
import type { QueryFunction, TransactionOf, Values } from './database.js';
import type { HandlerLevel } from './handler-level.js';
import { HandlerTransactions, withoutData } from './handler-transaction.js';
import { UUID, textValue } from './outbox.js';
import { PgPipeline } from './pg-pipeline.js';
import { withinPoolShare } from './pool-share.js';
import { noteInboxHandler, refuseSharedConsumer } from './shared-consumers.js';
import { inboxStatements } from './statements.js';
import { preventCommit, statement } from './run-statement.js';
import { type WatchedTransactionOptions, runTransaction, runWork } from './transaction.js';
import { expectCommit } from './watch.js';

export interface InboxOptions extends WatchedTransactionOptions {
  /** The PostgreSQL schema that has the inbox; on SQLite its tables' prefix. installOutbox() creates one beside every outbox. */
  schema: string;
  /** The receiver's name. Each consumer handles a message once. */
  consumer: string;
  /** Refuse a message until its aggregate's previous one was accepted. Default: false. */
  ordered?: boolean;
  /** Another destination uses this consumer on purpose, as while a handler moves. Otherwise that is refused. Default: false. */
  sharedConsumer?: boolean;
}

/** An OutboxEnvelope, or what identifies a message from another source. */
export interface InboxMessage {
  /** A UUID, or any other id of the sender. That is stored as its UUID version 5 in the URL namespace. */
  message_id: string;
  /** The message's tenant. Default: 'default'. */
  tenant_id?: string;
  /** The payload's SHA-256, in hexadecimal. The same id with another hash is a 'conflict'. */
  payload_sha256?: string;
  /** In place of `payload_sha256`: the payload's bytes as they were received. */
  body?: string | Uint8Array;
  /** The kind of thing that the message is about. An ordered inbox requires this member and the next three. */
  aggregate_type?: string;
  /** The key of that thing. */
  aggregate_key?: string;
  /** The message's position among those of its aggregate. */
  aggregate_sequence?: bigint | number;
  /** The position of the message that was sent here before it; 0: none. */
  previous_sequence?: bigint | number;
}

/** A duplicate has the effect's first result, parsed from JSON. After 'conflict' and 'held' the effect has not run. */
export type InboxResult<R> =
  | {
      /** The message is new, and the effect has run. */
      outcome: 'new';
      /** What the effect returned. */
      result: R;
    }
  | {
      /** The inbox has accepted this message before, so the effect has not run again. */
      outcome: 'duplicate';
      /** What the effect returned the first time, parsed from JSON. */
      result: unknown;
    }
  | {
      /**
       * The effect has not run. 'conflict': the id is known with another payload. 'held': an ordered inbox lacks the
       * previous message.
       */
      outcome: 'conflict' | 'held';
    };

const OPTIONS: OptionNames<InboxOptions> = {
  schema: true,
  consumer: true,
  ordered: true,
  sharedConsumer: true,
  isolationLevel: true,
  timeoutMs: true,
  maxWaitMs: true,
  onAfterCommitError: true,
};
const MEMBERS: OptionNames<InboxMessage> = {
  message_id: true,
  tenant_id: true,
  payload_sha256: true,
  body: true,
  aggregate_type: true,
  aggregate_key: true,
  aggregate_sequence: true,
  previous_sequence: true,
};
const RESULT_OPTIONS = { bytesMax: Infinity };
const EFFECT_FAILED =
  'the effect of inbox.accept() failed, and a commit would count its message as handled: roll back, or catch the error inside the effect';

const URL_NAMESPACE = Buffer.from('6ba7b8119dad11d180b400c04fd430c8', 'hex');

function uuidOf(messageId: unknown): string {
  const id = textValue("the message's id", messageId);
  if (!id) throw invalidArgument('a message for the inbox needs a message_id');
  if (UUID.test(id)) return id;
  const bytes = createHash('sha1').update(URL_NAMESPACE).update(id).digest();
  bytes[6] = (bytes[6] & 0x0f) | 0x50; // the version
  bytes[8] = (bytes[8] & 0x3f) | 0x80; // the variant
  return bytes.toString('hex', 0, 16).replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

/** Receivers in other languages may have stored any text. */
function parseResult(stored: string | null): unknown {
  try {
    return stored === null ? undefined : JSON.parse(stored);
  } catch {
    return stored;
  }
}

/** Lazy queries and Observables must run before the commit. Their values take their place in the result. */
const completed = <R>(result: R | PromiseLike<R>): R | PromiseLike<R> =>
  completionOf(result, currentDelivery()) as R | PromiseLike<R>;

function digestOf(message: InboxMessage): string {
  const ofBody = message?.body === undefined ? undefined : createHash('sha256').update(message.body).digest('hex');
  const digest = message?.payload_sha256 ?? ofBody;
  if (digest === undefined) throw invalidArgument('a message for the inbox needs payload_sha256 or body');
  if (ofBody !== undefined && ofBody !== String(digest).toLowerCase())
    throw invalidArgument('payload_sha256 is not the hash of body: give only one of them');
  return digest;
}

/** By client, and then by schema and consumer. An application may create an Inbox for each request. */
const processing = new WeakMap<object, Map<string, HandlerTransactions>>();

function transactionsOf(db: object, name: string): HandlerTransactions {
  const byName = processing.get(db) ?? new Map<string, HandlerTransactions>();
  const transactions = byName.get(name) ?? new HandlerTransactions();
  processing.set(db, byName.set(name, transactions));
  return transactions;
}

/** Records each message in the transaction of its effect, so that the effect happens once. */
export class Inbox<D extends object> {
  readonly #db: D;
  readonly #consumer: string;
  readonly #schema: string;
  readonly #ordered: boolean;
  readonly #sharedConsumer: boolean;
  readonly #transaction: WatchedTransactionOptions;
  readonly #sql: ReturnType<typeof inboxStatements>;

  static {
    acceptProxies(this);
  }

  /** `db` is a client or runner that transaction() takes. */
  constructor(db: D, options: InboxOptions) {
    refuseUnknownOptions('Inbox', options, OPTIONS);
    const { schema, consumer, ordered = false, sharedConsumer = false, ...rest } = options;
    if (!textValue('consumer', consumer)) throw invalidArgument('consumer is required: the name of this receiver');
    markTarget(this);
    this.#db = db;
    this.#consumer = consumer;
    this.#schema = schema;
    this.#ordered = ordered;
    this.#sharedConsumer = sharedConsumer;
    this.#transaction = rest;
    this.#sql = inboxStatements(schema, ordered);
  }

  /**
   * In a transaction(): accepts the message, runs the effect if it is new, and stores the result for duplicates.
   * If the effect loses a race for a row, it runs again at once.
   */
  async process<R>(
    message: InboxMessage,
    effect: (tx: TransactionOf<D>) => R | PromiseLike<R>,
  ): Promise<InboxResult<R>> {
    const transactions = transactionsOf(this.#db, `${this.#schema}.${this.#consumer}`);
    return await transactions.run(this.#db, this.#transaction, {}, (level) =>
      this.#processOnce(message, effect, level),
    );
  }

  #processOnce<R>(
    message: InboxMessage,
    effect: (tx: TransactionOf<D>) => R | PromiseLike<R>,
    level: HandlerLevel | undefined,
  ): Promise<InboxResult<R>> {
    const pipeline = new PgPipeline(level);
    const work = (tx: TransactionOf<D>): Promise<InboxResult<R>> => {
      const written = (): R | PromiseLike<R> => {
        pipeline.noteWrite(); // the new message's row
        return completed(effect(tx));
      };
      return this.#accept(tx as object, message, written, level);
    };
    return runTransaction(this.#db, work, this.#transaction, { pipeline, level });
  }

  /**
   * The same in your open transaction. Roll back if it rejects; commit after 'conflict', so that operators see it.
   *
   * If the effect fails, transaction() and the transactions of Prisma and TypeORM cannot commit the message as handled.
   */
  async accept<R>(
    tx: QueryFunction | object,
    message: InboxMessage,
    effect: () => R | PromiseLike<R>,
  ): Promise<InboxResult<R>> {
    return await this.#accept(tx, message, async () => {
      try {
        return await completed(effect());
      } catch (error) {
        await preventCommit(tx, EFFECT_FAILED, error).catch(() => undefined);
        throw error;
      }
    });
  }

  async #accept<R>(
    tx: object,
    message: InboxMessage,
    effect: () => R | PromiseLike<R>,
    level?: HandlerLevel,
  ): Promise<InboxResult<R>> {
    const values = this.#values(message);
    if (!this.#sharedConsumer) refuseSharedConsumer(this.#db, this.#schema, this.#consumer, message.message_id);
    const accept = level?.keepsLanes ? this.#sql.acceptKeepingLanes : this.#sql.accept;
    const { outcome, result: stored, xid, level: defaultLevel } = await statement('the inbox', tx, accept, { values });
    if (!outcome) throw noRows();
    if (outcome === 'duplicate') return { outcome, result: parseResult(stored) };
    if (outcome !== 'new') return { outcome: outcome as 'conflict' | 'held' };
    if (xid) expectCommit(tx, xid);
    level?.start(async (query) => {
      const [again] = await query(accept.postgres, values);
      if (again.outcome !== 'new') throw new Error('another call has accepted the message meanwhile');
      expectCommit(tx, again.xid as string, true);
    }, defaultLevel);
    const result = await runWork(this.#db, tx, effect);
    if (result !== undefined) {
      const { json } = snapshotPayload(result, () => "the effect's result cannot be stored", RESULT_OPTIONS);
      await statement('the inbox', tx, this.#sql.finish, { values: [...values.slice(0, 3), json] });
    }
    return { outcome, result };
  }

  /**
   * Returns a relay's handler that runs the effect once. A conflict is a dead letter at once; a held message is retried.
   * If it loses a race for a row, it runs again at once: up to 50 times, or five times if those took over 5 s together.
   * The inbox adds two round trips with `pg` itself, and four with an ORM.
   *
   * Together, such handlers leave one connection of a `pg` pool to the rest of the application. Further calls wait
   * within their time limit, and the tenant with the fewest running calls goes first.
   */
  handler(effect: (tx: TransactionOf<D>, envelope: OutboxEnvelope, delivery: Delivery) => unknown): OutboxHandler {
    const transactions = new HandlerTransactions();
    const handler: OutboxHandler = async (envelope, delivery) => {
      const tryOnce = (level?: HandlerLevel): Promise<InboxResult<void>> => {
        // Reading the signal of a running delivery would discard its late result.
        if ((delivery as RunningDelivery | undefined)?.aborted) delivery.signal.throwIfAborted();
        return this.#processOnce(
          envelope,
          async (tx) => void (await completionOf(effect(tx, envelope, delivery), delivery)),
          level,
        );
      };
      const { outcome } = await withinPoolShare(this.#db, `${this.#consumer}\0${envelope?.tenant_id}`, () =>
        withoutData(transactions.run(this.#db, this.#transaction, { delivery, type: envelope?.message_type }, tryOnce)),
      );
      if (outcome === 'held') {
        throw new TrilhaError({
          code: 'INBOX_HELD',
          kind: 'conflict',
          retriable: true,
          message: "the aggregate's previous message has not been accepted",
        });
      }
      if (outcome === 'conflict') {
        const message = 'the inbox has accepted this message id, or its sequence number, with different content';
        throw Object.assign(new TrilhaError({ code: 'INBOX_CONFLICT', kind: 'conflict', message }), {
          permanent: true,
        });
      }
    };
    if (!this.#sharedConsumer) noteInboxHandler(handler, this.#db, this.#schema, this.#consumer);
    return Object.defineProperty(handler, 'name', { value: effect?.name ?? '' });
  }

  #values(message: InboxMessage): Values {
    const digest = digestOf(message);
    // An envelope has more members than an inbox needs.
    if (!('message_type' in message)) refuseUnknownOptions('a message for the inbox', message, MEMBERS);
    const key = [
      textValue('tenant_id', message.tenant_id ?? 'default'),
      this.#consumer,
      uuidOf(message.message_id),
      textValue('payload_sha256', digest),
    ];
    if (!this.#ordered) return key;
    return [
      ...key,
      textValue('aggregate_type', message.aggregate_type),
      textValue('aggregate_key', message.aggregate_key),
      message.aggregate_sequence?.toString() ?? null,
      message.previous_sequence?.toString() ?? null,
    ];
  }
}
