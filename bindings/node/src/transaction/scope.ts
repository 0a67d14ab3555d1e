// Which transactions are around the running code. They are kept in the asynchronous context, across awaits and timers.
import { AsyncLocalStorage } from 'node:async_hooks';
import { TrilhaError, ignore } from '../foundation/errors.js';
import { now, setImmediate, within } from '../foundation/timers.js';
import { type Delivery, currentDelivery } from '../handlers/delivery.js';
import type { Channel, Part, Savepoints } from './savepoints.js';
import type { Watch } from './watch.js';

/** A timer or socket keeps the context of its creator for ever, so the refusals after a rollback must end. */
const REFUSE_MS = 60_000;
/** A failure may have left a joined transaction open, or a loop running. */
const ROLLBACK_WAIT_MS = 1000;

/** @internal */
export function endedError(): TrilhaError {
  const message =
    'this statement belongs to a transaction that has ended: await all work of a transaction inside it, or put independent work in allowSeparateCommit()';
  return new TrilhaError({ code: 'NOT_IN_TRANSACTION', kind: 'usage', message });
}

/**
 * @internal 'application': the work sent it, through `tx` or joined. 'trilha': an enqueue, the inbox, a savepoint or a
 * check of the commit. 'client': the ORM's or driver's code around the work, such as BEGIN, a hook and COMMIT.
 */
export type Sender = 'application' | 'trilha' | 'client';

/** @internal Sees the statements of a handler's transaction, and may refuse them. HandlerLevel implements it. */
export interface IsolationRule {
  /** Every statement of the transaction passes here, one at a time. `channel` runs others ahead of it. */
  send<T>(
    text: string,
    sender: Sender,
    send: (otherText?: string) => Promise<T>,
    scope: Scope,
    channel: Channel,
  ): Promise<T>;
  /** Throws unless the application may send this statement now. */
  admit(text: string): void;
  /** The handler runs this statement on another connection of its pool. */
  noteSeparate(text: string): void;
  /** Throws if a nested transaction of a handler that names no level asks for another one. */
  refuseOther(wanted: string): void;
}

/** @internal One call of transaction() that is not nested in another on its client. */
export class Scope {
  /** 'open' while the work runs, and 'closing' from its end until the outcome is known. */
  state: 'beginning' | 'open' | 'closing' | 'committed' | 'failed' = 'beginning';
  /** The work has returned or thrown. The state stays 'open' while what has joined it still runs. */
  hasWorkEnded = false;
  /** Set once COMMIT or ROLLBACK was sent. */
  fenced = false;
  /** Why the transaction must not commit, although its work may catch that error. */
  doom: Error | undefined;
  /** The library's object for the transaction, once it has begun. */
  tx!: object;
  /** The work has tried to commit. This error takes the place of those that follow from its refusal. */
  refusal: Error | undefined;
  /** On SQLite: the client has no synchronous calls, so other requests can wait for a turn of the event loop. */
  othersWait = false;
  /** Absent if the client's other statements cannot join. */
  savepoints: Savepoints | undefined;
  /** Only in a handler's transaction that may have a snapshot. */
  level: IsolationRule | undefined;
  /** Absent if somebody else began the transaction. */
  watch: Watch | undefined;
  /** After the work, a turn of the event loop in which an ORM's call that was not awaited reaches the pool. */
  lastTurn: Promise<void> | undefined;
  /** The client, and the objects below it through which its statements pass. */
  readonly owners = new Set<unknown>();
  readonly delivery: Delivery | undefined = currentDelivery();
  readonly ended: Promise<void>;
  readonly #running = new Set<Promise<unknown>>();
  readonly #atEnd: (() => void)[] = [];
  #refusesUntil = Infinity;

  /** Unless it `joins`, its work is as if in allowSeparateCommit(). */
  constructor(
    readonly root: unknown,
    readonly joins = true,
  ) {
    this.owners.add(root);
    this.ended = new Promise((resolve) => this.atEnd(resolve));
  }

  /** Somebody else began the transaction, and may end it while the work runs. */
  get adopted(): boolean {
    return this.watch === undefined;
  }

  /** False once code that the transaction started is on its own. */
  get matters(): boolean {
    return this.state !== 'committed' && (this.state !== 'failed' || now() < this.#refusesUntil);
  }

  atEnd(step: () => void): void {
    this.#atEnd.push(step);
  }

  /** The commit waits for `work`. */
  track<T>(work: Promise<T>): Promise<T> {
    const settled: Promise<unknown> = work.then(ignore, ignore).then(() => this.#running.delete(settled));
    this.#running.add(settled);
    return work;
  }

  /** Runs the application's work, and then waits for what has joined it, also before a rollback. */
  async open<R>(tx: object, work: () => Promise<R>): Promise<R> {
    this.tx = tx;
    this.state = 'open';
    try {
      const result = await enter({ scope: this, inWork: true, left: !this.joins }, work);
      this.hasWorkEnded = true;
      await this.#awaitJoined();
      if (this.doom !== undefined) throw this.doom;
      return result;
    } catch (error) {
      this.hasWorkEnded = true;
      // Otherwise a write that nobody awaits would be refused, and that rejection would end the process.
      if (error !== this.doom) await within(ROLLBACK_WAIT_MS, this.#awaitJoined());
      throw this.refusal ?? error;
    } finally {
      this.state = 'closing';
    }
  }

  async #awaitJoined(): Promise<void> {
    do {
      while (this.#running.size > 0) await Promise.all(this.#running);
      // On SQLite, a turn would let other requests meet a transaction that is otherwise synchronous.
      if (this.savepoints?.channel.dialect !== 'postgres' && !this.othersWait) break;
      await (this.lastTurn = new Promise((resolve) => setImmediate(resolve)));
      this.lastTurn = undefined;
    } while (this.#running.size > 0 && this.state === 'open');
    // At once, because those who await the last turn ask for the state next.
    if (this.state === 'open') this.state = 'closing';
  }

  /** Runs the whole transaction, from before it takes a connection. */
  async run<R>(transaction: () => Promise<R>): Promise<R> {
    try {
      const result = await enter({ scope: this, inWork: false }, transaction);
      this.state = 'committed';
      return result;
    } catch (error) {
      this.state = 'failed';
      this.#refusesUntil = now() + REFUSE_MS;
      throw error;
    } finally {
      this.fenced = true;
      for (const step of this.#atEnd) step();
    }
  }
}

/** @internal */
export interface Frame {
  scope: Scope;
  /** False in the code that begins and ends the transaction, which includes the ORM's hooks. */
  inWork: boolean;
  /** The nested calls of transaction() around the code, outermost first. */
  parts?: Part[];
  /** Inside allowSeparateCommit(), or with `join: false`. */
  left?: boolean;
}

/** One frame for each scope, innermost first. */
const frames = new AsyncLocalStorage<readonly Frame[] | undefined>();

/** @internal */
export function enter<R>(frame: Frame, work: () => R): R {
  const outer = frames.getStore()?.filter(({ scope }) => scope !== frame.scope && scope.matters) ?? [];
  return frames.run([frame, ...outer], work);
}

/** @internal The same object for all code that belongs to the same transactions and savepoints; undefined outside. */
export function currentContext(): object | undefined {
  return frames.getStore();
}

/** @internal A handler may inherit its publisher's context, and is no part of that transaction. */
export function findFrame(test: (frame: Frame) => boolean): Frame | undefined {
  return frames.getStore()?.find((frame) => {
    const { delivery, matters } = frame.scope;
    return matters && test(frame) && (currentDelivery() ?? delivery) === delivery;
  });
}

/** @internal The transaction that statements through `owner` belong to, which may have just ended. */
export function frameOn(owner: unknown): Frame | undefined {
  return findFrame(({ scope, left }) => !left && scope.owners.has(owner));
}

/** @internal The transaction on `owner` whose work is running, and has called this code. */
export function workingScope(owner: unknown): Scope | undefined {
  const frame = frameOn(owner);
  return frame?.inWork && frame.scope.state === 'open' ? frame.scope : undefined;
}

/** @internal The open transaction on `owner` that the running code has left with allowSeparateCommit(). */
export function scopeLeftOn(owner: unknown): Scope | undefined {
  return findFrame(({ scope, left }) => left === true && !scope.fenced && scope.owners.has(owner))?.scope;
}

/** @internal The innermost transaction whose work is running around the caller. */
export function openScope(): Scope | undefined {
  return findFrame(({ scope, left }) => !left && scope.state === 'open')?.scope;
}

/** @internal Whether the caller is inside a transaction() or a handler's transaction, and not in allowSeparateCommit(). */
export function inTransaction(): boolean {
  return openScope() !== undefined;
}

/** @internal Calls `work` as if no transaction() had ever been around it. */
export function outsideTransactions<R>(work: () => R): R {
  return frames.getStore() === undefined ? work() : frames.run(undefined, work);
}

/** @internal Calls `work` outside the transactions around it, or those on `owner`. They may be waiting for it. */
export function leaveTransactions<R>(work: () => R, owner?: unknown): R {
  const leave = (frame: Frame): Frame =>
    owner === undefined || frame.scope.owners.has(owner) ? { ...frame, left: true } : frame;
  return frames.run(frames.getStore()?.map(leave), work);
}
