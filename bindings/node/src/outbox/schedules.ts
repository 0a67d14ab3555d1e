// Recurring messages. This file computes times and makes messages; the rules are in the library's outbox/recurring.h.
import { types } from 'node:util';
import { TrilhaError, invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';
import { pause } from '../foundation/timers.js';
import type { DeclaredSchedule } from '../relay/declaration.js';
import type { KnownOutbox, Session } from '../session/session.js';
import type { RunningWorker } from '../session/worker.js';
import { CronTimes } from './cron.js';
import type { Outbox, OutboxMessage } from './outbox.js';

/** Enqueues one message at each time of a cron expression, however many replicas run. */
export interface Schedule {
  /** It is stored: lower-case letters, digits and '-'. */
  name: string;
  /** The minute, hour, day, month and weekday, such as '30 2 * * *'. The second may come first. */
  cron: string;
  /** An IANA name, such as 'Europe/Lisbon' or 'UTC'. */
  timeZone: string;
  /**
   * Returns the message of the occurrence at that time. Several replicas may call it, so let it depend only on `at`.
   *
   * The message gets an aggregate and ids of its own, and `at` as its `occurred_at`.
   * The start also calls it for the next time, to learn the message's type.
   */
  message: (at: Date) => OutboxMessage;
}

interface Parsed extends Schedule {
  times: CronTimes;
}

/** The answer of the job stepSchedule. Its times are by the database's clock. */
interface State {
  now: number;
  done: number;
  wait_ms: number;
}

const MEMBERS: OptionNames<Schedule> = { name: true, cron: true, timeZone: true, message: true };
const RETRY_MS = 1000;
const RETRY_MS_MAX = 30_000;

async function parse(schedule: Schedule): Promise<Parsed> {
  refuseUnknownOptions('a schedule', schedule, MEMBERS);
  const { name, cron, timeZone, message } = schedule;
  if (typeof name !== 'string' || !/^[a-z][a-z0-9-]{0,62}$/.test(name))
    throw invalidArgument(
      "a schedule needs a name, such as 'nightly-report': up to 63 lower-case letters, digits and '-'",
    );
  if (typeof message !== 'function')
    throw invalidArgument(`the schedule '${name}' needs message, a function that returns an occurrence's message`);
  if (types.isAsyncFunction(message))
    throw invalidArgument(
      `the function message of the schedule '${name}' is async: return the message, and let its handler do the work`,
    );
  return { name, cron, timeZone, message, times: await CronTimes.parse(name, cron, timeZone) };
}

/** @internal For triggerSchedule() of trilha/testing. */
export const schedulesOfBus = new WeakMap<Session, Schedules>();

/** @internal The schedules of one outbox. */
export class Schedules {
  readonly #all: readonly Parsed[];
  readonly #session: Session;
  readonly #location: KnownOutbox;
  readonly #outbox: Outbox;

  constructor(all: readonly Parsed[], session: Session, location: KnownOutbox, outbox: Outbox) {
    this.#all = all;
    this.#session = session;
    this.#location = location;
    this.#outbox = outbox;
    schedulesOfBus.set(session, this);
  }

  static async create(
    given: readonly Schedule[],
    session: Session,
    location: KnownOutbox,
    outbox: Outbox,
  ): Promise<Schedules> {
    if (!Array.isArray(given)) throw invalidArgument('schedules takes a list of { name, cron, timeZone, message }');
    const all = await Promise.all(given.map(parse));
    const twice = all.find(({ name }, index) => all.findIndex((other) => other.name === name) !== index);
    if (twice) throw invalidArgument(`two schedules have the name '${twice.name}': give each its own`);
    return new Schedules(all, session, location, outbox);
  }

  get names(): string[] {
    return this.#all.map(({ name }) => name);
  }

  /** Makes each one's next message, to learn its type. */
  declared(): DeclaredSchedule[] {
    return this.#all.map((schedule) => {
      const { name, cron, timeZone, times } = schedule;
      try {
        return {
          name,
          cron,
          timeZone,
          type: this.#occurrence(schedule, times.next(Date.now())).message_type as string,
        };
      } catch (error) {
        const cause = error instanceof Error ? error.message : String(error);
        throw invalidArgument(`the schedule '${name}' cannot make its next message: ${cause}`);
      }
    });
  }

  /** Runs them until that relay stops. Its build must declare them. */
  runBeside(relay: RunningWorker): void {
    const goesOn = (): boolean => !relay.ended && !relay.stopping && !this.#session.closing;
    for (const schedule of this.#all) {
      const ending = new AbortController();
      const end = (): void => ending.abort();
      relay.done.then(end, end);
      void this.#run(schedule, goesOn, ending.signal);
    }
  }

  /** Without a time, it takes the schedule's next one. */
  async trigger(name: string, at: Date | undefined): Promise<void> {
    const schedule = this.#all.find((each) => each.name === name);
    if (schedule === undefined)
      throw invalidArgument(`there is no schedule '${name}': use one of ${this.names.join(', ')}`);
    const time = at?.getTime() ?? schedule.times.next((this.#session.test.now?.() ?? new Date()).getTime());
    await this.#session.job('triggerSchedule', { ...this.#location, name, ...this.#occurrence(schedule, time) });
  }

  async #run(schedule: Parsed, goesOn: () => boolean, signal: AbortSignal): Promise<void> {
    let retryMs = RETRY_MS;
    let reported: string | undefined;
    while (goesOn()) {
      try {
        const waitMs = await this.#advance(schedule);
        [retryMs, reported] = [RETRY_MS, undefined];
        await pause(waitMs, signal);
      } catch (error) {
        const code = error instanceof TrilhaError ? error.code : 'SCHEDULE_FAILED';
        if (goesOn() && code !== reported) this.#report(schedule, code, error);
        await pause(retryMs, signal);
        [retryMs, reported] = [Math.min(2 * retryMs, RETRY_MS_MAX), code];
      }
    }
  }

  /** Offers the occurrence that is due, if any, and returns the time until the outbox must be asked again. */
  async #advance(schedule: Parsed): Promise<number> {
    const { name, cron, timeZone, times } = schedule;
    const step = async (offer?: object): Promise<State> =>
      (await this.#session.job('stepSchedule', { ...this.#location, name, cron, timeZone, ...offer })) as State;
    const { now, done, wait_ms: waitMs } = await step();
    if (waitMs > 0) return waitMs;
    const due = times.latest(done, now);
    const occurrence = due === undefined ? {} : this.#occurrence(schedule, due);
    return (await step({ next: times.next(Math.max(now, done)), ...occurrence })).wait_ms;
  }

  #occurrence({ name, message }: Parsed, at: number): Record<string, unknown> {
    const made = message(new Date(at));
    if (typeof made?.message_type !== 'string') {
      if (made instanceof Promise) made.catch(() => undefined);
      throw invalidArgument(`the function message of the schedule '${name}' must return a message, and not a promise`);
    }
    const { tenant_id, company_id, message_type, version, origin, payload } = this.#outbox.storedMembers(made);
    return { at, tenant_id, company_id: company_id ?? undefined, message_type, version, origin, payload };
  }

  #report({ name }: Parsed, code: string, error: unknown): void {
    const isOutage = error instanceof TrilhaError && ['unavailable', 'timeout'].includes(error.kind);
    const cause = error instanceof Error ? error.message : 'its function message threw';
    this.#session.log({
      level: isOutage ? 'warn' : 'error',
      name: 'schedule.failed',
      message: `the schedule '${name}' cannot go on, and keeps trying: ${cause}`,
      fields: { schedule: name, code },
    });
  }
}
