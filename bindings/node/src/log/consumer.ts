// Durable consumers. To add an option: declare it here, list it in CONSUMER_OPTIONS, and read it in native/bus.c.
import { type StoredEvent, reviveEvent } from '../foundation/dto.js';
import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, checkMilliseconds, refuseUnknownOptions } from '../foundation/options.js';
import { sleep } from '../foundation/timers.js';
import type { Delivery } from '../handlers/delivery.js';
import type { Handler } from '../handlers/running-delivery.js';
import { refuseIgnoredValues } from '../session/option-values.js';
import type { HostFault, Session } from '../session/session.js';
import { RunningWorker } from '../session/worker.js';
import { type ConcurrencyOptions, checkConcurrency } from './concurrency.js';
import { type RetryOptions, retryArguments, retryOf } from './retry.js';

export interface ConsumerOptions<T extends string = string> extends ConcurrencyOptions {
  /** The receiver's name, such as 'billing'. Its cursors are stored under this name, so do not change it. */
  colonia: string;
  /** 1 to 64 event types. Their events arrive in sequence order (per key with `concurrency`), redacted except for the sealed fields that the colony may open. */
  tipos: readonly T[];
  /** Called with one event at a time. */
  handler?: (evento: StoredEvent<T>, delivery: Delivery) => unknown;
  /** In place of `handler`: called with all events that are due. When it fails, each is delivered again alone. */
  batchHandler?: (eventos: StoredEvent<T>[], delivery: Delivery) => unknown;
  /**
   * With `batchHandler`: the most events of one call; default 100, at most 500. With `handler`: the events that share
   * one cursor move, all of which a crash can repeat; default 1.
   */
  batchSize?: number;
  /** Where a new cursor starts: 'now' (default), 'start', or at a sequence number. Existing cursors stay. */
  from?: 'now' | 'start' | number | bigint;
  /** An event that is not 'completo', even with its sealed fields, becomes a dead letter. Lasts until the bus is closed. */
  requireFullPayload?: boolean;
  /** Lets a colony have several consumers, each with its own types and lease. */
  grupo?: string;
  /** With 'atomic', a handler that succeeds without `delivery.confirm()` has failed. Default: 'durable'. */
  guarantee?: 'atomic' | 'durable' | 'best effort';
  /** Required with 'best effort': the reason, for operators. */
  because?: string;
  /** How long another process waits to take over from one that died. Default: 15,000. */
  leaseMs?: number;
  /**
   * Retries a failed event with backoff before it becomes a dead letter; later events wait (with `concurrency`, those of its key). An event that waits or fails
   * while the consumer stops is left to the next process. Default: false.
   */
  retry?: boolean | RetryOptions;
  /**
   * The time limit of each call, in milliseconds; 0: none. Default: the colony's, or the bus's `handlerTimeoutMs`.
   *
   * The attempt fails at the limit, and its retry waits for the late call. If that call succeeds, so does the retry,
   * without calling the handler. The handler is called again if the late call throws, has read `signal`, or tries to
   * publish or confirm, which is refused; and beside the late call after five times the limit. A last attempt that
   * passes its limit leaves a dead letter even if it succeeds later.
   */
  timeoutMs?: number;
  /** Attempts of a dead letter, by reprocessing, before it is 'failed_permanent'. Default: the bus's `maxAttempts`. */
  maxAttempts?: number;
  /** End after catching up with the log. */
  once?: boolean;
}

const CONSUMER_OPTIONS: OptionNames<ConsumerOptions> = {
  colonia: true,
  tipos: true,
  requireFullPayload: true,
  handler: true,
  batchHandler: true,
  batchSize: true,
  concurrency: true,
  orderBy: true,
  window: true,
  from: true,
  grupo: true,
  guarantee: true,
  because: true,
  leaseMs: true,
  retry: true,
  timeoutMs: true,
  maxAttempts: true,
  once: true,
};

/** @internal A member of the options: where a new cursor without `from` starts. Unlike `from`, it never replaces a lost cursor. */
export const STARTUP_SEQUENCE = Symbol('startup sequence');

const HANDLER_NAME_MAX = 255;
const POLL_MAX_MS = 250;
const SLOW_START_MS = 5000;
const TOMBSTONE_TYPE = 'trilha.titular_apagado';

/** @internal */
export function handlerName(handler: Handler): string | undefined {
  return [...String(handler.name)].slice(0, HANDLER_NAME_MAX).join('') || undefined;
}

function warnOfMissingAggregate(session: Session, colonia: string, tipo: string): void {
  const message = `the consumer of ${colonia} is concurrent, and an event of ${JSON.stringify(tipo)} has no aggregate, so it keeps order only with events of its correlation id: publish with aggregate_type and aggregate_key, or set orderBy`;
  session.warnOnce('consumer.aggregate_missing', message, { colonia, tipo });
}

/** @internal */
export class RunningConsumer extends RunningWorker {
  readonly #session: Session;
  readonly #options: ConsumerOptions;
  readonly #fromKafka: boolean;
  /** While its start takes long. */
  slowStart: HostFault | undefined;

  /** `others` are the bus's running workers. */
  constructor(session: Session, options: ConsumerOptions, others: RunningWorker[] = []) {
    refuseUnknownOptions('consume', options, CONSUMER_OPTIONS);
    const { handler: single, batchHandler, retry, timeoutMs, ...rest } = options;
    const handler = single ?? batchHandler;
    if (typeof handler !== 'function' || (single !== undefined && batchHandler !== undefined)) {
      throw invalidArgument('consume needs one function: handler or batchHandler');
    }
    if (!Array.isArray(options.tipos)) throw invalidArgument('tipos must be an array of event types');
    checkConcurrency(options);
    checkMilliseconds('timeoutMs', timeoutMs ?? 0);
    refuseIgnoredValues('consume', rest);
    for (const other of others) if (other instanceof RunningConsumer) other.#refuseRival(options);
    const attempts = retryOf(retry)?.attempts;
    let checksAggregate = (options.concurrency ?? 1) > 1 && options.orderBy === undefined;
    const batches = batchHandler !== undefined;
    const startupSequence = (options as { [STARTUP_SEQUENCE]?: bigint })[STARTUP_SEQUENCE];
    super(
      session,
      'consume',
      `the consumer of ${options.colonia}`,
      {
        ...rest,
        ...retryArguments(retry, session.test.retryDelayMs),
        batches,
        startupSequence,
        name: handlerName(handler),
      },
      (parsed) => {
        const events = (parsed as unknown[]).map(reviveEvent);
        const last = events[events.length - 1];
        const only = events.length === 1 ? last : undefined;
        if (checksAggregate && !last.aggregate_key && last.tipo !== TOMBSTONE_TYPE) {
          checksAggregate = false;
          warnOfMissingAggregate(session, rest.colonia, last.tipo);
        }
        return {
          handler,
          timeoutMs,
          attempts,
          value: batches ? events : last,
          colonia: rest.colonia,
          eventId: only?.event_id ?? null,
          correlationId: only?.correlacao_id ?? null,
          tracestate: only?.tracestate,
          tipos: (batches ? events : [last]).map(({ tipo }) => tipo),
        };
      },
    );
    this.#session = session;
    this.#options = { ...rest, tipos: [...options.tipos] };
    this.#fromKafka = session.isFedFromKafka(rest.colonia, options.tipos[0]);
  }

  /** Consumers of the log exclude each other if they have the same group, or a type in common. */
  #refuseRival({ colonia, grupo, tipos }: ConsumerOptions): void {
    if (this.#options.colonia !== colonia || this.#fromKafka || this.#session.isFedFromKafka(colonia, tipos[0])) return;
    const sharesType = tipos.some((tipo) => this.#options.tipos.includes(tipo));
    if (!sharesType && (grupo ?? '') !== (this.#options.grupo ?? '')) return;
    const fix = sharesType ? 'give each a colony' : 'list all types in one consume(), or give each a grupo';
    throw invalidArgument(
      `this bus has a consumer of ${colonia}, and a second one is not called while that runs: ${fix}`,
    );
  }

  async #is(job: 'consumerStarted' | 'consumerCaughtUp'): Promise<boolean> {
    const { colonia, grupo, tipos, concurrency } = this.#options;
    return (await this.#session.job(job, { colonia, grupo, tipos, concurrency })) as boolean;
  }

  /** Resolves when the cursors exist, so that no event published afterwards is missed. */
  async started(): Promise<void> {
    let waited = 0;
    for (let pause = 1; !this.ended && !this.#session.closing; pause = Math.min(pause * 2, POLL_MAX_MS)) {
      if (await this.#is('consumerStarted')) break;
      if (waited < SLOW_START_MS && (waited += pause) >= SLOW_START_MS) this.#warnOfSlowStart();
      await sleep(pause);
    }
    this.slowStart = undefined;
    if (this.failure !== undefined) throw this.failure;
    if (!this.#fromKafka) await this.#warnOfUnknownTypes();
  }

  #warnOfSlowStart(): void {
    const what = this.#fromKafka ? 'Kafka to assign partitions to its group' : 'the store to create its cursors';
    const message = `${this.name} has not started yet: it waits for ${what}`;
    this.slowStart = { level: 'warn', name: 'consumer.starting', message };
    this.#session.log({ ...this.slowStart, fields: { colonia: this.#options.colonia } });
  }

  /** Not an error, since the publisher may register the type later. A misspelt type would otherwise stay silent. */
  async #warnOfUnknownTypes(): Promise<void> {
    const { colonia, tipos } = this.#options;
    for (const tipo of tipos) {
      if (await this.#session.job('isKnownType', { tipo }).catch(() => true)) continue;
      const message = `the type ${JSON.stringify(tipo)} is not registered, so no event of it arrives: check its spelling, or register it`;
      this.#session.log({ level: 'warn', name: 'consumer.type_unknown', message, fields: { colonia, tipo } });
    }
  }

  /** Whether every event of its types has been delivered. */
  caughtUp(): Promise<boolean> {
    return this.#is('consumerCaughtUp');
  }
}
