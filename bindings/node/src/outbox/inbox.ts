import { createHash } from 'node:crypto';
import type { TransactionOf } from '../client/adapters.js';
import { expectCommit, preventCommit, statement } from '../client/run-statement.js';
import { TRANSACTION_OPTIONS, type WatchedTransactionOptions, runTransaction, runWork } from '../client/transaction.js';
import { PgPipeline } from '../driver/pg/pipeline.js';
import { sqlStateOf } from '../foundation/database-errors.js';
import { TrilhaError, invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';
import { snapshotPayload } from '../foundation/payload.js';
import { acceptProxies, markTarget } from '../foundation/proxies.js';
import { completionOf } from '../handlers/completion.js';
import { type Delivery, currentDelivery } from '../handlers/delivery.js';
import type { RunningDelivery } from '../handlers/running-delivery.js';
import type { HandlerLevel } from '../races/handler-level.js';
import type { OutboxEnvelope, OutboxHandler } from '../relay/relay.js';
import { noteInboxHandler, refuseSharedConsumer } from '../relay/shared-consumers.js';
import { type Queries, type Values, noRows } from '../transaction/connection.js';
import type { Statement } from '../transaction/dialects.js';
import type { QueryFunction } from '../transaction/options.js';
import { HandlerTransactions, withoutData } from './handler-transaction.js';
import { UUID, textValue } from './outbox.js';
import { withinPoolShare } from './pool-share.js';
import {
  askingAccept,
  catalogAccept,
  checkingSource,
  inboxStatements,
  isRepeated,
  lateRowColumns,
} from './statements.js';
import { type WaitingCall, WaitingCalls, noteAnswer, questionAbout } from './waiting-calls.js';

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
  ...TRANSACTION_OPTIONS,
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
async function completed<R>(result: R | PromiseLike<R>): Promise<R> {
  const delivery = currentDelivery() as RunningDelivery | undefined;
  const value = (await completionOf(result, delivery)) as R;
  delivery?.throwIfGivenUp();
  return value;
}

function digestOf(message: InboxMessage): string {
  const ofBody = message?.body === undefined ? undefined : createHash('sha256').update(message.body).digest('hex');
  const digest = message?.payload_sha256 ?? ofBody;
  if (digest === undefined) throw invalidArgument('a message for the inbox needs payload_sha256 or body');
  if (ofBody !== undefined && ofBody !== String(digest).toLowerCase())
    throw invalidArgument('payload_sha256 is not the hash of body: give only one of them');
  return digest;
}

/** One call of process() or of a handler. */
interface Call {
  transactions: HandlerTransactions;
  delivery?: RunningDelivery;
  /** Only of a handler whose calls may write their row last. */
  waiting?: WaitingCalls;
  /** The message's. */
  type?: string;
}

/** One transaction of a call. */
interface Try {
  pipeline: PgPipeline;
  level?: HandlerLevel;
  /** 'asks': its accept asks about other messages too, and the effect has not begun. */
  shortcut?: 'asks' | 'writes last';
}

const DUPLICATE_KEY = '23505';
const ABORTED = '25P02';
/** A routine is denied, or missing. */
const UNAVAILABLE = ['42501', '42883'];
/** The effect has called inbox_finish, which needs the row. */
const NOT_ACCEPTED = 'TL007';

/** Returns the SQLSTATE of a failure that a plain accept would have avoided. */
function failureOfShortcut({ shortcut, pipeline: { endingFailure } }: Try, error: unknown): string | undefined {
  const sqlstate = sqlStateOf(error);
  if (shortcut === 'asks') return UNAVAILABLE.find((each) => each === sqlstate);
  if (shortcut === undefined || endingFailure === ABORTED) return undefined;
  return sqlstate === NOT_ACCEPTED ? sqlstate : endingFailure;
}

/** By client, and then by schema and consumer. An application may create an Inbox for each request. */
const processing = new WeakMap<object, Map<string, HandlerTransactions>>();

function transactionsOf(db: object, name: string): HandlerTransactions {
  const byName = processing.getOrInsertComputed(db, () => new Map());
  return byName.getOrInsertComputed(name, () => new HandlerTransactions(`the effect of the inbox ${name}`));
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
  readonly #lateRow: ReturnType<typeof lateRowColumns>;
  readonly #checking = new Map<string, Statement>();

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
    this.#lateRow = lateRowColumns(schema);
  }

  /**
   * In a transaction(): accepts the message, runs the effect if it is new, and stores the result for duplicates.
   * If the effect loses a race for a row, it runs again at once. One that takes a lock needs an `isolationLevel`.
   */
  async process<R>(
    message: InboxMessage,
    effect: (tx: TransactionOf<D>) => R | PromiseLike<R>,
  ): Promise<InboxResult<R>> {
    const transactions = transactionsOf(this.#db, `${this.#schema}.${this.#consumer}`);
    return await this.#process(message, effect, { transactions });
  }

  /** Repeats at once what only a shortcut has failed. Each cause rules its shortcut out, so the repeats end. */
  async #process<R>(
    message: InboxMessage,
    effect: (tx: TransactionOf<D>) => R | PromiseLike<R>,
    call: Call,
  ): Promise<InboxResult<R>> {
    const { transactions, delivery, waiting } = call;
    let last = undefined as Try | undefined;
    try {
      return await transactions.run(this.#db, this.#transaction, call, (level) => {
        // Reading the signal of a running delivery would discard its late result.
        if (delivery?.aborted) delivery.signal.throwIfAborted();
        return this.#processOnce(message, effect, call, (last = { level, pipeline: new PgPipeline(isRepeated) }));
      });
    } catch (error) {
      const wroteLast = last?.shortcut === 'writes last';
      // Past its time limit a call repeats no effect, but its retry may have made it a duplicate.
      const repeats = !(wroteLast && delivery?.aborted);
      if (repeats && last?.pipeline.lostStatement) return await this.#process(message, effect, call);
      const shortcut = last && failureOfShortcut(last, error);
      if (repeats && shortcut !== undefined) {
        if (shortcut !== DUPLICATE_KEY) waiting?.allow(false);
        return await this.#process(message, effect, call);
      }
      if (!wroteLast) throw error;
      // The effect may have failed because another call has done it, or the answer to the COMMIT was lost.
      const stillNew = (): Promise<never> => Promise.reject(new Error('the message is new'));
      const asking = { ...call, delivery: undefined };
      return await this.#process(message, stillNew, asking).catch(() => Promise.reject(error));
    }
  }

  async #processOnce<R>(
    message: InboxMessage,
    effect: (tx: TransactionOf<D>) => R | PromiseLike<R>,
    call: Call,
    attempt: Try,
  ): Promise<InboxResult<R>> {
    const { pipeline, level } = attempt;
    const { waiting } = call;
    let probes = false;
    const work = async (tx: TransactionOf<D>): Promise<InboxResult<R>> => {
      const isLacking = waiting?.leave(call) === true;
      const run = (): R | PromiseLike<R> => completed(effect(tx));
      const readsCatalog = level?.takeCatalogRefresh() === true;
      if (isLacking && pipeline.isOpen && !level?.keepsLanes && !readsCatalog) {
        attempt.shortcut = 'writes last';
        const [take, values] = this.#withSource({ postgres: this.#lateRow.take }, message);
        pipeline.endWith({ column: take.postgres, values, writesRow: true });
        const handle = (): Promise<R> => runWork(this.#db, tx as object, run, this.#transaction);
        return { outcome: 'new', result: await (level ? level.start(handle) : handle()) };
      }
      // A handler that keeps lanes has no use for the answer.
      const others = pipeline.isOpen && !level?.keepsLanes ? (waiting?.takeUnasked() ?? []) : [];
      if (others.length > 0) attempt.shortcut = 'asks';
      const written = (): R | PromiseLike<R> => {
        attempt.shortcut = undefined;
        probes = waiting?.needsProbe === true;
        pipeline.endWith({ column: probes ? this.#lateRow.probe : undefined });
        return run();
      };
      return await this.#accept(tx as object, message, written, { level, others, readsCatalog });
    };
    const result = await runTransaction(this.#db, work, this.#transaction, attempt);
    if (probes && pipeline.outcome) waiting?.allow(pipeline.outcome.column === 't');
    return result;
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
    { level, others = [], readsCatalog }: { level?: HandlerLevel; others?: WaitingCall[]; readsCatalog?: boolean } = {},
  ): Promise<InboxResult<R>> {
    const plain = level?.keepsLanes ? this.#sql.acceptKeepingLanes : this.#sql.accept;
    const [accept, values] = this.#withSource(plain, message);
    const first = readsCatalog ? catalogAccept(this.#schema, accept) : accept;
    const row = await (others.length === 0
      ? statement('the inbox', tx, first, { values })
      : statement('the inbox', tx, askingAccept(this.#schema, first), {
          values: [...questionAbout(others, this.#consumer), ...values],
        }));
    const { outcome, result: stored, xid, lacking } = row;
    if (!outcome) throw noRows();
    if (lacking) noteAnswer(others, lacking);
    if (readsCatalog) level?.noteCatalog(row);
    if (outcome === 'duplicate') return { outcome, result: parseResult(stored) };
    if (outcome !== 'new') return { outcome: outcome as 'conflict' | 'held' };
    if (xid) expectCommit(tx, xid);
    const handle = (): Promise<R> => runWork(this.#db, tx, effect, this.#transaction);
    const acceptAgain = async (query: Queries['query']): Promise<boolean> => {
      const [again] = await query(accept.postgres, values);
      expectCommit(tx, again.xid as string, true);
      return again.outcome === 'new';
    };
    const result = await (level ? level.start(handle, acceptAgain) : handle());
    if (result !== undefined) {
      const { json } = snapshotPayload(result, () => "the effect's result cannot be stored", RESULT_OPTIONS);
      await statement('the inbox', tx, this.#sql.finish, { values: [...values.slice(0, 3), json] });
    }
    return { outcome, result };
  }

  /**
   * Returns a relay's handler that runs the effect once. A conflict is a dead letter at once; a held message is retried.
   * If it loses a race for a row, it runs again at once: up to 50 times, or five times if those took over 5 s together.
   * An effect that takes a lock needs an `isolationLevel`. Without one it is refused, and its messages wait.
   * The inbox adds two round trips, or one for a message that has waited for a connection or was just enqueued. Under a tracer that wraps
   * the query() of `pg`, it adds four.
   *
   * Together, such handlers leave one connection of a `pg` pool to the rest of the application. Further calls wait
   * within their time limit, and the tenant with the fewest running calls goes first.
   */
  handler(effect: (tx: TransactionOf<D>, envelope: OutboxEnvelope, delivery: Delivery) => unknown): OutboxHandler {
    const transactions = new HandlerTransactions(`the handler of the inbox ${this.#schema}.${this.#consumer}`);
    const waiting = this.#ordered || this.#sharedConsumer ? undefined : new WaitingCalls();
    const handler: OutboxHandler = async (envelope, delivery) => {
      const call: Call = { transactions, waiting, type: envelope?.message_type, delivery: delivery as RunningDelivery };
      if (call.delivery?.mayOverlap === false && delivery.event_id === envelope?.message_id) {
        const [tenant, , id] = this.#values(envelope) as string[];
        waiting?.add(call, tenant, id, call.delivery.isNew);
      }
      const run = async (tx: TransactionOf<D>): Promise<void> =>
        void (await completionOf(effect(tx, envelope, delivery), delivery));
      const { outcome } = await withinPoolShare(this.#db, `${this.#consumer}\0${envelope?.tenant_id}`, () =>
        withoutData(this.#process(envelope, run, call).finally(() => waiting?.leave(call))),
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

  /** A relay's message is checked against the server that it was read from. An inbox on SQLite has nothing to check. */
  #withSource(plain: Statement, message: InboxMessage): [Statement, Values] {
    const values = this.#checked(message);
    const source = (currentDelivery() as RunningDelivery | undefined)?.sourceOf?.(message.message_id);
    if (source === undefined) return [plain, values];
    const checking = this.#checking.getOrInsertComputed(plain.postgres, () =>
      checkingSource(this.#schema, plain, values.length),
    );
    return [checking, [...values, ...values.slice(0, 3), source]];
  }

  #checked(message: InboxMessage): Values {
    const values = this.#values(message);
    if (!this.#sharedConsumer) refuseSharedConsumer(this.#db, this.#schema, this.#consumer, message.message_id);
    return values;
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
