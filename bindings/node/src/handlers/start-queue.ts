// Starts the calls of consumers and relays one by one, so that synchronous work in one does not use another's time.
import { now, setImmediate } from '../foundation/timers.js';

/** After this long, the event loop gets a turn before the next call starts. */
const SLICE_MS = 10;

/** Each start is an immediate of its own. Node settles promises between them, so a finished call is acknowledged first. */
export class StartQueue<T> {
  readonly #start: (item: T) => void;
  readonly #waiting: T[] = [];
  #scheduled = 0;
  #sliceEnd: number | undefined;

  constructor(start: (item: T) => void) {
    this.#start = start;
  }

  add(item: T): void {
    this.#waiting.push(item);
    this.#schedule();
  }

  #schedule(): void {
    for (; this.#scheduled < this.#waiting.length; this.#scheduled++) setImmediate(this.#startNext);
  }

  readonly #startNext = (): void => {
    const time = now();
    if (time < (this.#sliceEnd ??= time + SLICE_MS)) this.#start(this.#waiting.shift() as T);
    if (--this.#scheduled > 0) return;
    this.#sliceEnd = undefined;
    this.#schedule();
  };
}
