// Runs handlers in the order that C prescribes, and reports their results.
import { AsyncResource } from 'node:async_hooks';
import { TrilhaError } from '../foundation/errors.js';
import { PendingTable } from '../foundation/pending.js';
import { now, within } from '../foundation/timers.js';
import { type Span, endSpan, startSpan, withSpan, withTrace } from '../foundation/tracing.js';
import { completeAround, completionOf } from './completion.js';
import { type AroundDelivery, type Delivery, deliveries } from './delivery.js';
import { type Failure, failureOf } from './failure.js';
import { LateCall, LateCalls } from './late-calls.js';
import { describeAttempt } from './process-span.js';
import type { DeliveryOwner, HandlerFailure, RunningDelivery, Subject } from './running-delivery.js';
import { StartQueue } from './start-queue.js';

export type { RunningDelivery };

/** A retry's time limit while it waits is this much longer than the wait, in case the event loop is busy then. */
const WAIT_MARGIN_MS = 30_000;
const WAIT_MAX_MS = 3_600_000;
const TOO_LATE = new TrilhaError({
  code: 'HANDLER_TIMED_OUT',
  kind: 'timeout',
  message: 'the handler ended after its time limit',
});

export interface Acknowledger extends DeliveryOwner {
  readonly aroundDelivery: AroundDelivery | undefined;
  /** False: the delivery was abandoned before. */
  ack(delivery: number, failure?: Failure): boolean;
  withdraw(delivery: number): void;
  /** Called once for each attempt, unless a shutdown withdraws it. */
  noteOutcome(subject: Subject, failure: HandlerFailure | undefined): void;
}

interface Task {
  id: number;
  receiver: number;
  subject: Subject;
  delivery: RunningDelivery;
  /** The asynchronous context of the publisher, in which a subscriber runs. */
  publisher: AsyncResource | undefined;
  hook: AroundDelivery | undefined;
  queue: Queue | undefined;
  next: Task | undefined;
  abandoned: boolean;
  called: boolean;
  /** Once its call has outlived its attempt. */
  late: LateCall | undefined;
  /** Of an outbox call that has passed its limit, and whose result still counts. */
  overdue: TrilhaError | undefined;
  /** Ends its wait for a late call. */
  wake: (() => void) | undefined;
  span: Span | undefined;
}

/** The deliveries of one colony's subscriptions. */
interface Queue {
  first: Task | undefined;
  last: Task | undefined;
  running: Task | undefined;
  closed: boolean;
}

const newQueue = (): Queue => ({ first: undefined, last: undefined, running: undefined, closed: false });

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
  return notBefore.then(() => {
    task.delivery.beginOrThrow(task.subject);
    return callWithHook(task);
  });
}

function callTraced(task: Task): unknown {
  task.span = startSpan(describeAttempt, task);
  if (task.span !== undefined) return withSpan(task.span, () => deliveries.run(task.delivery, call, task));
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

function reported(task: Task, thrown: unknown): Failure {
  const failure = failureOf(thrown, task.delivery.throwerOf(thrown)); // first, since the hook may change the error
  task.delivery.reportFailure(thrown);
  return failure;
}

/** The events of a batch that fails are always delivered again. */
function isLastAttempt({ subject: { value, attempts = 1 }, delivery }: Task): boolean {
  return delivery.attempt >= attempts && !(Array.isArray(value) && value.length > 1);
}

export class Dispatcher {
  readonly #owner: Acknowledger;
  readonly #queues = new Map<number, Queue>();
  readonly #tasks = new PendingTable<Task>();
  readonly #starts = new StartQueue<Task>((task) => this.#start(task));
  readonly #lateCalls = new LateCalls();

  constructor(owner: Acknowledger) {
    this.#owner = owner;
  }

  /** Deliveries with the same queue number run one at a time; those with 0 are independent. */
  add(
    id: number,
    receiver: number,
    queueNumber: number,
    subject: Subject,
    delivery: RunningDelivery,
    publisher?: AsyncResource,
  ): void {
    const queue = queueNumber === 0 ? undefined : this.#queues.getOrInsertComputed(queueNumber, newQueue);
    const hook = this.#owner.aroundDelivery;
    const task: Task = {
      id,
      receiver,
      subject,
      delivery,
      publisher,
      hook,
      queue,
      next: undefined,
      abandoned: false,
      called: false,
      late: undefined,
      overdue: undefined,
      wake: undefined,
      span: undefined,
    };
    this.#tasks.add(task);
    if (queue === undefined) return this.#starts.add(task);
    if (queue.last === undefined) queue.first = task;
    else queue.last.next = task;
    queue.last = task;
    this.#advance(queue);
  }

  unfinished(): Delivery[] {
    return this.#tasks.values().map(({ delivery }) => delivery);
  }

  /** The calls of consumers and relays that have begun. */
  runningOfWorkers(): Delivery[] {
    return this.#tasks
      .values()
      .filter(({ called, queue }) => called && queue === undefined)
      .map(({ delivery }) => delivery);
  }

  /** Aborts the signals of the consumers' and relays' calls, and with `subscribers` those of running subscribers too. */
  interrupt(subscribers: boolean): void {
    const message = 'the application is shutting down';
    const reason = new TrilhaError({ code: 'ASYNC_CLOSED', kind: 'cancelled', message });
    for (const task of this.#tasks.values()) {
      if (task.queue !== undefined && !(subscribers && task.queue.running === task)) continue;
      task.delivery.abort(reason);
      task.wake?.();
    }
  }

  askToStop(id: number): void {
    const task = this.#tasks.get(id);
    if (task !== undefined && !task.delivery.aborted) task.overdue = task.delivery.timeOut();
  }

  abandon(id: number, reason: TrilhaError): void {
    const task = this.#tasks.get(id);
    if (task === undefined) return;
    this.#tasks.delete(id);
    task.abandoned = true;
    task.wake?.();
    if (task.called && reason.code === 'HANDLER_TIMED_OUT') {
      this.#noteLate(task);
      if (task.overdue === undefined) task.delivery.timeOut();
    } else {
      task.delivery.abort(reason);
    }
    if (task.called && reason.code !== 'ASYNC_CLOSED') this.#conclude(task, reason);
    else if (task.span !== undefined) endSpan(task.span);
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

  #noteLate(task: Task): void {
    task.late = new LateCall(task.subject.keepsLease ? 0 : task.delivery.limitMs); // C has waited for an outbox call
    if (isLastAttempt(task)) this.#lateCalls.forget(task);
    else this.#lateCalls.add(task, task.late);
  }

  #start(task: Task): void {
    if (task.abandoned) return;
    const earlier = this.#lateCalls.find(task);
    if (earlier?.state === 'succeeded') this.#finish(task);
    else if (earlier !== undefined && !task.delivery.aborted) void this.#startAfter(earlier, task);
    else if (task.delivery.begin(task.subject)) this.#call(task);
    else if (task.delivery.aborted) this.#withdraw(task);
    // Otherwise C has abandoned it, and abandon() follows.
  }

  async #startAfter(earlier: LateCall, task: Task): Promise<void> {
    const waitMs = Math.min(Math.max(1, Math.ceil(earlier.hungAt - now())), WAIT_MAX_MS);
    if (this.#owner.begin(task.id, waitMs + WAIT_MARGIN_MS) === undefined) return;
    await within(waitMs, Promise.race([earlier.ended, new Promise<void>((resolve) => (task.wake = resolve))]));
    this.#start(task);
    if (task.queue !== undefined) this.#advance(task.queue);
  }

  #call(task: Task): void {
    task.called = true;
    let failure: Failure | undefined;
    try {
      const { publisher } = task;
      const result = publisher === undefined ? invoke(task) : publisher.runInAsyncScope(invoke, undefined, task);
      if (typeof (result as PromiseLike<unknown> | undefined)?.then === 'function') {
        Promise.resolve(result).then(
          () => this.#settled(task),
          (thrown) => this.#settled(task, reported(task, thrown)),
        );
        return;
      }
    } catch (thrown) {
      failure = reported(task, thrown);
    }
    this.#finish(task, failure);
  }

  #settled(task: Task, failure?: Failure): void {
    this.#finish(task, failure);
    if (task.queue !== undefined) this.#advance(task.queue);
  }

  #finish(task: Task, failure?: Failure): void {
    const { delivery } = task;
    delivery.end();
    const succeeded = failure === undefined && delivery.lateResultCounts;
    if (delivery.aborted && !task.abandoned && !task.overdue && !succeeded) return this.#withdraw(task);
    this.#remove(task);
    // A handler that has seen its signal abort may have returned without doing its work.
    if (task.overdue && !delivery.lateResultCounts) failure = failureOf(task.overdue, delivery.handlerName);
    const isAccepted = this.#owner.ack(task.id, failure);
    if (!task.abandoned) this.#conclude(task, isAccepted && failure === undefined ? undefined : TOO_LATE);
    if (isAccepted) {
      if (task.overdue && succeeded)
        this.#owner.failures.reportLateSuccess(delivery, 'its message counts as delivered');
      if (failure === undefined || isLastAttempt(task)) this.#lateCalls.forget(task);
      return;
    }
    // Synchronous work passes its limit and ends before abandon() can be called.
    if (task.called && !task.abandoned) this.#noteLate(task);
    task.late?.end(succeeded);
    const outcome = isLastAttempt(task) ? 'dismiss its dead letter' : 'a retry in this process will not call it again';
    if (task.late !== undefined && succeeded) this.#owner.failures.reportLateSuccess(delivery, outcome);
  }

  /** `fault` makes it a failure, and stands for the handler's own error if there is none. */
  #conclude({ subject, delivery, span }: Task, fault: TrilhaError | undefined): void {
    const failure = fault && (delivery.failure ?? { error: fault, handler: delivery.handlerName });
    if (span !== undefined) endSpan(span, failure);
    this.#owner.noteOutcome(subject, failure);
  }

  /** A shutdown is no fault of the handler, so it uses no attempt. */
  #withdraw(task: Task): void {
    this.#remove(task);
    if (task.span !== undefined) endSpan(task.span);
    this.#owner.withdraw(task.id);
  }

  #remove(task: Task): void {
    this.#tasks.delete(task.id);
    if (task.queue?.running === task) task.queue.running = undefined;
  }
}
