// Runs handlers in the order that C prescribes, and reports their results.
import { AsyncResource } from 'node:async_hooks';
import { completeAround, completionOf } from './completion.js';
import { type AroundDelivery, type Delivery, type Query, deliveries } from './delivery.js';
import type { TrilhaError } from './errors.js';
import { failureOf } from './failure.js';
import type { Arguments } from './native.js';
import { PendingTable } from './pending.js';
import { withTrace } from './tracing.js';

export type Handler = (subject: never, delivery: Delivery) => unknown;

export interface Acknowledger {
  readonly aroundDelivery: AroundDelivery | undefined;
  warnOnce(name: string, message: string): void;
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
  /** The handler starts when this has resolved. */
  notBefore?: Promise<void>;
}

type Tenanted = { tenant_id?: string } | undefined;

export class RunningDelivery implements Delivery {
  readonly colonia: string;
  readonly event_id: string | null;
  readonly correlacao_id: string | null;
  readonly tenant_id: string | undefined;
  readonly attempt: number;
  readonly traceparent: string | undefined;
  readonly #owner: Acknowledger;
  readonly #id: number;
  readonly #depth: number;
  readonly #mixedTenants: boolean;
  #controller: AbortController | undefined;

  constructor(owner: Acknowledger, id: number, subject: Subject, attempt: number, depth: number, traceparent?: string) {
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

  /** The tenant of a publish or enqueue that names none. An outbox writes 'default' for no tenant. */
  inheritedTenant(): string | undefined {
    if (this.#mixedTenants) {
      const message = `a batch of ${this.colonia} has events of several tenants, so its handler's publishes and enqueues inherit none: give them a tenant_id`;
      this.#owner.warnOnce('delivery.tenant_ambiguous', message);
    }
    return this.tenant_id === 'default' ? undefined : this.tenant_id;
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
  hook: AroundDelivery | undefined;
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

function callHandler({ subject: { handler, value }, delivery }: Task): unknown {
  return completionOf(handler(value as never, delivery), delivery);
}

function callWithHook(task: Task): unknown {
  return task.hook === undefined
    ? callHandler(task)
    : completeAround(task.hook, task.delivery, () => callHandler(task));
}

function call(task: Task): unknown {
  const { notBefore } = task.subject;
  if (notBefore === undefined) return callWithHook(task);
  return notBefore.then(() => (task.abandoned ? undefined : callWithHook(task)));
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
    const hook = this.#owner.aroundDelivery;
    const task: Task = { id, subject, delivery, publisher, hook, queue, next: undefined, abandoned: false };
    this.#tasks.add(task);
    if (queue === undefined) return this.#start(task);
    if (queue.last === undefined) queue.first = task;
    else queue.last.next = task;
    queue.last = task;
    this.#advance(queue);
  }

  unfinished(): Delivery[] {
    return this.#tasks.values().map(({ delivery }) => delivery);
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
    void Promise.resolve().then(() => this.#advance(task.queue as Queue));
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
