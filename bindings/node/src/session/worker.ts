import type { TrilhaError } from '../foundation/errors.js';
import type { Receiver, Session } from './session.js';

/** A durable consumer or a relay that runs in the background. */
export interface Worker {
  /** Settles when it has ended. It rejects with an error that retrying cannot fix; that error is also logged. */
  readonly done: Promise<void>;
  /** Lets the running handlers finish, then releases its leases. Do not await it inside one of these handlers. */
  stop(): Promise<void>;
}

/** @internal */
export class RunningWorker implements Worker {
  readonly done: Promise<void>;
  readonly name: string;
  readonly token: number;
  protected readonly id: number;
  ended = false;
  stopping = false;
  failure: TrilhaError | undefined;
  /** Called when a relay must be replaced after another declaration. */
  onStale: (() => void) | undefined;
  readonly #stop: () => void;

  constructor(
    session: Session,
    call: 'consume' | 'forward' | 'startRelay',
    name: string,
    options: object,
    read: Receiver['read'],
  ) {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const ended: Receiver['ended'] = (error) => {
      this.ended = true;
      this.failure = error;
      if (error === undefined) return resolve();
      session.logWorkerFailure(`${name} has stopped`, error);
      reject(error);
    };
    this.name = name;
    this.done = promise;
    this.done.catch(() => undefined); // logged above, so nobody has to await it
    const stale = (): void => this.onStale?.();
    ({ token: this.token, id: this.id, stop: this.#stop } = session.register(call, options, { read, ended, stale }));
  }

  async stop(): Promise<void> {
    this.stopping = true;
    this.#stop();
    await this.done.catch(() => undefined);
  }
}
