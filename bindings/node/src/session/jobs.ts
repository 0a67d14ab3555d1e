// Calls that block in C. Each runs on a thread of its own, so their number is limited here.
import { type Addon, type Handle, MessageKind, check, parseError, toArguments, toJobJson } from './native.js';

/** Lets a number of holders in at once, in order of arrival. */
class Semaphore {
  #free: number;
  readonly #waiting = new Set<() => void>();

  constructor(count: number) {
    this.#free = count;
  }

  acquire(): Promise<void> | undefined {
    if (this.#free === 0) return new Promise((resolve) => this.#waiting.add(resolve));
    this.#free--;
    return undefined;
  }

  release(): void {
    const [next] = this.#waiting;
    if (this.#waiting.delete(next)) next();
    else this.#free++;
  }
}

const QUERIES_MAX = 8;
/** Checks of an outbox that does not answer must not use up the queries' threads. */
const CHECKS_MAX = 8;
/** The same for the console. Its requests without a user need no database, so they have their own threads too. */
const CONSOLE_MAX = 8;
/** The same for metrics, which a scrape asks of every outbox at once. */
const METRICS_MAX = 8;
const REDELIVERIES_MAX = 32;
/** These wait for handlers, which may need a query to finish: they must not use up the queries' threads. */
const REDELIVERIES = ['reprocess', 'redeliver'];
const NESTED_ARGUMENTS = ['answerConsole', 'declareHandlers'];

interface Running {
  job: string;
  done: (kind: MessageKind, json: string) => void;
  onPart: ((part: unknown) => void) | undefined;
}

function argumentsOf(job: string, options: object): string[] {
  if (job === 'open') return toArguments(options);
  return ['json', NESTED_ARGUMENTS.includes(job) ? JSON.stringify(options) : toJobJson(options)];
}

export class Jobs {
  readonly #addon: Addon;
  readonly #handle: Handle;
  readonly #queries = new Semaphore(QUERIES_MAX);
  readonly #redeliveries = new Semaphore(REDELIVERIES_MAX);
  readonly #checks = new Semaphore(CHECKS_MAX);
  readonly #metrics = new Semaphore(METRICS_MAX);
  readonly #console = new Semaphore(CONSOLE_MAX);
  readonly #anonymousConsole = new Semaphore(CONSOLE_MAX);
  readonly #running = new Map<number, Running>();
  #lastToken = 0;
  #unfinished = 0;
  #onIdle: (() => void) | undefined;

  constructor(addon: Addon, handle: Handle) {
    this.#addon = addon;
    this.#handle = handle;
  }

  get busy(): boolean {
    return this.#unfinished > 0;
  }

  /** Returns a test of whether the redeliveries that are running now have ended. */
  redeliveriesEnded(): () => boolean {
    const running = [...this.#running].filter(([, { job }]) => REDELIVERIES.includes(job));
    return () => !running.some(([token]) => this.#running.has(token));
  }

  #threadsFor(job: string, options: object): Semaphore {
    if (REDELIVERIES.includes(job)) return this.#redeliveries;
    if (job === 'outboxMetrics') return this.#metrics;
    if (job === 'answerConsole') return 'user' in options ? this.#console : this.#anonymousConsole;
    return job === 'checkHealth' ? this.#checks : this.#queries;
  }

  async run(job: string, options: object = {}, onPart?: (part: unknown) => void): Promise<unknown> {
    const flat = ['job', job, ...argumentsOf(job, options)];
    const threads = this.#threadsFor(job, options);
    this.#unfinished++;
    try {
      await threads.acquire();
      const token = ++this.#lastToken;
      check(this.#addon.start(this.#handle, token, flat));
      const [kind, json] = await new Promise<[MessageKind, string]>((resolve) => {
        this.#running.set(token, { job, done: (...result) => resolve(result), onPart });
      });
      if (kind === MessageKind.Failure) throw parseError(json, (options as { schema?: string }).schema);
      return JSON.parse(json);
    } finally {
      threads.release();
      if (--this.#unfinished === 0) this.#onIdle?.();
    }
  }

  readonly receive = (kind: MessageKind, token: number, json: string): void => {
    const running = this.#running.get(token);
    if (kind === MessageKind.Part) return running?.onPart?.(JSON.parse(json));
    this.#running.delete(token);
    running?.done(kind, json);
  };

  /** Resolves when no job runs or waits. Only the closing bus calls it. */
  async drain(): Promise<void> {
    if (this.#unfinished > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
  }
}
