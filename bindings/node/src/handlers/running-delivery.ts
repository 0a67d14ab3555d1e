// The Delivery that a handler gets: its time limit, its signal, and what its publishes inherit.
import type { Delivery, Query } from './delivery.js';
import { TrilhaError, closedError, invalidArgument } from '../foundation/errors.js';
import type { FailureReporter, MessageNames } from './failure-reporter.js';

export type Handler = (subject: never, delivery: Delivery) => unknown;

/** A handler and its own time limit. Without one, it has its colony's. */
export interface LimitedHandler {
  handler: Handler;
  timeoutMs?: number;
}

export interface DeliveryOwner {
  readonly failures: FailureReporter;
  /** Starts the delivery's clock, and returns its limit. Undefined: the delivery is over. */
  begin(delivery: number, timeoutMs: number | undefined): number | undefined;
  receipt(delivery: number): [sql: string, parameter: string];
}

/** What a delivery's JSON turned out to be. */
export interface Subject extends LimitedHandler {
  value: unknown;
  colonia: string;
  eventId: string | null;
  correlationId: string | null;
  tracestate?: string;
  /** The type of each event. Absent for an outbox message. */
  tipos?: readonly string[];
  /** The handler starts when this has resolved. */
  notBefore?: Promise<void>;
  /** The calls that it gets before it becomes a dead letter. Default: 1. */
  attempts?: number;
  /** An outbox message stays leased while its call is late, so no retry has to wait for that call. */
  keepsLease?: boolean;
  /** Of an outbox message: the same for all relays of its outbox. */
  outboxKey?: string;
  /** The name that the code gives an outbox message's handler, which may run at another destination. */
  declaredName?: string;
  /** Tells an outbox's retry from a resend. Both can have attempt 1. */
  failedBefore?: boolean;
  /** The moves whose handlers get this outbox message at another destination. */
  elsewhere?: readonly string[];
  /** Of an outbox message that has a trace, by the database's clock. */
  enqueuedAtMs?: number;
  /** Of an outbox message on PostgreSQL: the last argument of inbox_check_source. */
  source?: string;
  /** This process has just enqueued the outbox message under a new id, and leased its lane with it. */
  isSaved?: boolean;
}

/** What a handler threw, before any wrapper replaced it, or the error of its time limit. */
export interface HandlerFailure {
  error: unknown;
  handler: string;
}

/** @internal */
export const UNNAMED_HANDLER = 'a handler';

type Tenanted = { tenant_id?: string } | undefined;

export class RunningDelivery implements Delivery {
  readonly colonia: string;
  readonly event_id: string | null;
  readonly correlacao_id: string | null;
  readonly tenant_id: string | undefined;
  readonly attempt: number;
  readonly traceparent: string | undefined;
  readonly #owner: DeliveryOwner;
  readonly #id: number;
  readonly #depth: number;
  /** Only of an outbox message. */
  readonly #relayed: Subject | undefined;
  readonly #mixedTenants: boolean;
  #controller: AbortController | undefined;
  #abortReason: TrilhaError | undefined;
  #handler: Handler;
  #limitMs = 0;
  /** The handlers that have read `signal`. The first one stands for aroundDelivery too. */
  #signalReaders: Set<Handler> | undefined;
  readonly #firstHandler: Handler;
  #unreliable = false;
  #hasEnded = false;
  #reported = false;
  #throwers: Map<unknown, string> | undefined;
  #failure: HandlerFailure | undefined;

  constructor(
    owner: DeliveryOwner,
    id: number,
    subject: Subject,
    attempt: number,
    depth: number,
    traceparent?: string,
  ) {
    this.colonia = subject.colonia;
    this.event_id = subject.eventId;
    this.correlacao_id = subject.correlationId;
    const value = subject.value as Tenanted | Tenanted[];
    const tenant = (Array.isArray(value) ? value[0] : value)?.tenant_id;
    this.#mixedTenants = Array.isArray(value) && value.some((event) => event?.tenant_id !== tenant);
    this.tenant_id = this.#mixedTenants ? undefined : tenant;
    this.attempt = attempt;
    this.traceparent = traceparent;
    this.#owner = owner;
    this.#id = id;
    this.#depth = depth;
    this.#relayed = subject.outboxKey === undefined ? undefined : subject;
    this.#handler = this.#firstHandler = subject.handler;
  }

  get signal(): AbortSignal {
    (this.#signalReaders ??= new Set()).add(this.#handler);
    return (this.#controller ??= new AbortController()).signal;
  }

  // A property, so that a handler can take it out of its argument: `(event, { confirm }) => ...`.
  get confirm(): (query: Query) => Promise<void> {
    return async (query) => {
      this.distrustLateResult(); // the commit decides
      this.#controller?.signal.throwIfAborted();
      const [sql, parameter] = this.#owner.receipt(this.#id);
      await query(sql, [parameter]);
    };
  }

  get depth(): number {
    return this.#depth;
  }

  /** It may hold a password, so it is no property that an inspection would print. */
  get outboxKey(): string | undefined {
    return this.#relayed?.outboxKey;
  }

  /** @internal */
  get declaredName(): string {
    return this.#relayed?.declaredName ?? this.colonia;
  }

  /** @internal Whether the handler of this move gets the message at another destination. */
  runsElsewhere(move: string | null): boolean {
    return move !== null && this.#relayed?.elsewhere?.includes(move) === true;
  }

  /** @internal With this, an inbox refuses the message if a failover has lost it. */
  sourceOf(messageId: unknown): string | undefined {
    return messageId === this.event_id ? this.#relayed?.source : undefined;
  }

  /** @internal Whether an earlier call of this message, or one at another destination, may be running. */
  get mayOverlap(): boolean {
    return this.attempt > 1 || this.#relayed?.failedBefore === true || this.#relayed?.elsewhere !== undefined;
  }

  /** @internal Whether no inbox can have this message yet. */
  get isNew(): boolean {
    return this.#relayed?.isSaved === true;
  }

  /** The tenant of a publish or enqueue that names none. An outbox writes 'default' for no tenant. */
  inheritedTenant(): string | undefined {
    if (this.#mixedTenants)
      throw invalidArgument(
        `a batch of ${this.colonia} has events of several tenants, so its handler's publishes and enqueues inherit none: give them a tenant_id`,
      );
    const tenant = this.tenant_id === 'default' ? undefined : this.tenant_id;
    if (tenant !== undefined && this.#hasEnded)
      throw invalidArgument(
        `${this.handlerName} has ended, so what it started no longer inherits its tenant: give the message or event a tenant_id, or await it in the handler`,
      );
    return tenant;
  }

  get handlerName(): string {
    return String(this.#handler.name) || UNNAMED_HANDLER;
  }

  /** The first one of this attempt. */
  get failure(): HandlerFailure | undefined {
    return this.#failure;
  }

  get limitMs(): number {
    return this.#limitMs;
  }

  get aborted(): boolean {
    return this.#abortReason !== undefined;
  }

  /** Whether a return after the limit means success. A handler that has seen its signal abort may have given up. */
  get lateResultCounts(): boolean {
    const readers = this.aborted ? this.#signalReaders : undefined;
    return !this.#unreliable && !readers?.has(this.#handler) && !readers?.has(this.#firstHandler);
  }

  /** Before a commit, which would make the retry of a call that has given up a duplicate. */
  throwIfGivenUp(): void {
    if (this.#abortReason !== undefined && !this.#hasEnded && !this.lateResultCounts) throw this.#abortReason;
  }

  /** The call has settled. Timers and sockets that it has created keep its asynchronous context. */
  end(): void {
    this.#hasEnded = true;
  }

  distrustLateResult(): void {
    this.#unreliable = true;
  }

  /** Starts the time limit of a handler that is about to be called. False: the delivery is over. */
  begin({ handler, timeoutMs }: LimitedHandler): boolean {
    const limitMs = this.aborted ? undefined : this.#owner.begin(this.#id, timeoutMs);
    if (limitMs === undefined) return false;
    this.#limitMs = limitMs;
    this.#handler = handler;
    this.#reported = false;
    return true;
  }

  /** The same inside a call that has begun, which fails if the delivery is over. */
  beginOrThrow(next: LimitedHandler): void {
    if (this.begin(next)) return;
    this.#reported = true;
    throw this.#abortReason ?? closedError();
  }

  /** Reports the current handler's failure. What its callers make of that error is not reported again. */
  reportFailure(thrown: unknown): void {
    (this.#throwers ??= new Map()).set(thrown, this.throwerOf(thrown));
    this.#failure ??= { error: thrown, handler: this.handlerName };
    const isAbort = this.aborted && (thrown === this.#abortReason || (thrown as Error)?.cause === this.#abortReason);
    // The relay reports a failover, and delivers the message again.
    const isVoid = thrown instanceof TrilhaError && thrown.code === 'SERVER_CHANGED';
    if (!this.#reported && !isAbort && !isVoid)
      this.#owner.failures.report(thrown, this, this.handlerName, this.#relayed?.value as MessageNames);
    this.#reported = true;
  }

  /** The name of the handler that threw it. Other handlers of the event may have run since. */
  throwerOf(thrown: unknown): string {
    return this.#throwers?.get(thrown) ?? this.handlerName;
  }

  /** For an expected failure, which is neither logged as an error nor passed to onHandlerError. */
  skipReport(): void {
    this.#reported = true;
  }

  abort(reason: TrilhaError): void {
    (this.#controller ??= new AbortController()).abort((this.#abortReason ??= reason));
  }

  timeOut(): TrilhaError {
    const message = `${this.handlerName} passed its time limit of ${this.#limitMs} ms; if it needs longer, give it the option timeoutMs`;
    const error = new TrilhaError({ code: 'HANDLER_TIMED_OUT', kind: 'timeout', message });
    this.#failure ??= { error, handler: this.handlerName };
    this.abort(error);
    this.#owner.failures.reportTimeout(error, this, this.handlerName, this.#relayed?.value as MessageNames);
    return error;
  }

  /** The arguments that make this delivery the parent of a publish. Its id means nothing to another bus. */
  asParent(publisher: DeliveryOwner): object {
    return {
      parentDelivery: publisher === this.#owner ? this.#id : 0,
      parentDepth: this.#depth,
      parentEventId: this.event_id,
      parentCorrelationId: this.correlacao_id,
      parentTraceparent: this.traceparent,
    };
  }
}
