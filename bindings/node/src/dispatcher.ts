// Runs handlers in the order that C prescribes, and reports their results.
import { AsyncResource } from 'node:async_hooks';
import { type Delivery, type Query, deliveries } from './delivery.js';
import type { TrilhaError } from './errors.js';
import type { Arguments } from './native.js';
import { completionOf } from './observable.js';
import { PendingTable } from './pending.js';
import { withTrace } from './tracing.js';

export type Handler = (subject: never, delivery: Delivery) => unknown;

export interface Acknowledger {
  ack(delivery: number, failure?: Arguments): void;
  receipt(delivery: number): [sql: string, parameter: string];
}

/** What a delivery's JSON turned out to be. */
export interface Subject {
  handler: Handler;
  value: unknown;
  colonia: string;
  eventId: string | null;
  correlationId: string | null;
  tracestate?: string;
}

export class RunningDelivery implements Delivery {
  readonly colonia: string;
  readonly event_id: string | null;
  readonly correlacao_id: string | null;
  readonly attempt: number;
  readonly traceparent: string | undefined;
  readonly #owner: Acknowledger;
  readonly #id: number;
  readonly #depth: number;
  #controller: AbortController | undefined;

  constructor(owner: Acknowledger, id: number, subject: Subject, attempt: number, depth: number, traceparent?: string) {
    this.colonia = subject.colonia;
    this.event_id = subject.eventId;
    this.correlacao_id = subject.correlationId;
    this.attempt = attempt;
    this.traceparent = traceparent;
    this.#owner = owner;
    this.#id = id;
    this.#depth = depth;
  }

  get signal(): AbortSignal {
    return (this.#controller ??= new AbortController()).signal;
  }

  // A property, so that a handler can take it out of its argument: `(event, { confirm }) => ...`.
  get confirm(): (query: Query) => Promise<void> {
    return async (query) => {
      this.#controller?.signal.throwIfAborted();
      const [sql, parameter] = this.#owner.receipt(this.#id);
      await query(sql, [parameter]);
    };
  }

  get depth(): number {
    return this.#depth;
  }

  abort(reason: TrilhaError): void {
    (this.#controller ??= new AbortController()).abort(reason);
  }

  /** The arguments that make this delivery the parent of a publish. Its id means nothing to another bus. */
  asParent(publisher: Acknowledger): object {
    return {
      parentDelivery: publisher === this.#owner ? this.#id : 0,
      parentDepth: this.#depth,
      parentEventId: this.event_id,
      parentCorrelationId: this.correlacao_id,
      parentTraceparent: this.traceparent,
    };
  }
}

interface Task {
  id: number;
  subject: Subject;
  delivery: RunningDelivery;
  /** The asynchronous context of the publisher, in which a subscriber runs. */
  publisher: AsyncResource | undefined;
  queue: Queue | undefined;
  next: Task | undefined;
  abandoned: boolean;
}

/** The deliveries of one colony's subscriptions. */
interface Queue {
  first: Task | undefined;
  last: Task | undefined;
  running: Task | undefined;
  closed: boolean;
}

const CAUSES_MAX = 4;

function describe(thrown: unknown): Arguments {
  if (typeof thrown !== 'object' || thrown === null) return ['message', String(thrown)];
  const { message, stack, code, permanent } = thrown as Record<string, unknown>;
  const failure = ['message', typeof message === 'string' && message !== '' ? message : String(thrown)];
  const stacks = typeof stack === 'string' ? [stack] : [];
  for (
    let cause = (thrown as Error).cause;
    stacks.length <= CAUSES_MAX && typeof (cause as Error)?.stack === 'string';
  ) {
    stacks.push(`Caused by: ${(cause as Error).stack}`);
    cause = (cause as Error).cause;
  }
  if (stacks.length > 0) failure.push('stack', stacks.join('\n'));
  if (typeof code === 'string' && /^[A-Z][A-Z0-9_]{0,46}$/.test(code)) failure.push('code', code);
  if (permanent === true) failure.push('permanent', 'true');
  return failure;
}

function failureOf(thrown: unknown): Arguments {
  try {
    return describe(thrown);
  } catch {
    return ['message', 'the handler threw a value that has no text'];
  }
}

function call({ subject: { handler, value }, delivery }: Task): unknown {
  return completionOf(handler(value as never, delivery), delivery);
}

function callTraced(task: Task): unknown {
  const { traceparent } = task.delivery;
  if (traceparent === undefined) return deliveries.run(task.delivery, call, task);
  return withTrace(traceparent, task.subject.tracestate, () => deliveries.run(task.delivery, call, task));
}

/** Each delivery has an asynchronous resource of its own. Otherwise a handler's `enterWith()` would reach later deliveries. */
function invoke(task: Task): unknown {
  return new AsyncResource('TrilhaDelivery', { requireManualDestroy: true }).runInAsyncScope(
    callTraced,
    undefined,
    task,
  );
}

export class Dispatcher {
  readonly #owner: Acknowledger;
  readonly #queues = new Map<number, Queue>();
  readonly #tasks = new PendingTable<Task>();

  constructor(owner: Acknowledger) {
    this.#owner = owner;
  }

  /** Deliveries with the same queue number run one at a time; those with 0 start at once. */
  add(id: number, queueNumber: number, subject: Subject, delivery: RunningDelivery, publisher?: AsyncResource): void {
    let queue = this.#queues.get(queueNumber);
    if (queue === undefined && queueNumber !== 0) {
      this.#queues.set(queueNumber, (queue = { first: undefined, last: undefined, running: undefined, closed: false }));
    }
    const task: Task = { id, subject, delivery, publisher, queue, next: undefined, abandoned: false };
    this.#tasks.add(task);
    if (queue === undefined) return this.#start(task);
    if (queue.last === undefined) queue.first = task;
    else queue.last.next = task;
    queue.last = task;
    this.#advance(queue);
  }

  has(id: number): boolean {
    return this.#tasks.get(id) !== undefined;
  }

  /** The ids of the deliveries whose events were caused by at least `depth` handlers in a row. */
  unfinished(depth: number): number[] {
    return this.#tasks
      .values()
      .filter(({ delivery }) => delivery.depth >= depth)
      .map(({ id }) => id);
  }

  abandon(id: number, reason: TrilhaError): void {
    const task = this.#tasks.get(id);
    if (task === undefined) return;
    this.#tasks.delete(id);
    task.abandoned = true;
    task.delivery.abort(reason);
    if (task.queue === undefined) return;
    // A shutdown abandons the deliveries behind this one too, but says so only in later items.
    task.queue.closed ||= reason.code === 'ASYNC_CLOSED';
    if (task.queue.running !== task) return;
    task.queue.running = undefined;
    queueMicrotask(() => this.#advance(task.queue as Queue));
  }

  #advance(queue: Queue): void {
    while (queue.running === undefined && queue.first !== undefined && !queue.closed) {
      const task = queue.first;
      queue.first = task.next;
      task.next = undefined;
      if (queue.first === undefined) queue.last = undefined;
      if (task.abandoned) {
        this.#owner.ack(task.id);
      } else {
        queue.running = task;
        this.#start(task);
      }
    }
  }

  #start(task: Task): void {
    let failure: Arguments | undefined;
    try {
      const { publisher } = task;
      const result = publisher === undefined ? invoke(task) : publisher.runInAsyncScope(invoke, undefined, task);
      if (typeof (result as PromiseLike<unknown> | undefined)?.then === 'function') {
        Promise.resolve(result).then(
          () => this.#settled(task),
          (thrown) => this.#settled(task, failureOf(thrown)),
        );
        return;
      }
    } catch (thrown) {
      failure = failureOf(thrown);
    }
    this.#finish(task, failure);
  }

  #settled(task: Task, failure?: Arguments): void {
    this.#finish(task, failure);
    if (task.queue !== undefined) this.#advance(task.queue);
  }

  #finish(task: Task, failure?: Arguments): void {
    this.#tasks.delete(task.id);
    this.#owner.ack(task.id, failure);
    if (task.queue?.running === task) task.queue.running = undefined;
  }
}
