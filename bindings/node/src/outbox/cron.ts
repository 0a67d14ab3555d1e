// The times of a cron expression in a time zone. croner matches the wall clock, as if it were UTC. This file maps those
// times to instants, because croner's own rules for daylight-saving time differ from those of Cronos in .NET.
// tests/schedules/cases.json holds both bindings to the same results.
import { createRequire } from 'node:module';
import { TrilhaError, invalidArgument } from '../foundation/errors.js';

const DAY_MS = 86_400_000;
const CRON_CHARACTERS_MAX = 1000;
const VALUE = String.raw`(\d{1,2}|[A-Z]{3})`;
const ITEM = String.raw`${VALUE}(-${VALUE}(/\d+)?)?`;
const FIELD = String.raw`\*(/\d+)?|${ITEM}(,${ITEM})*`;
/** What both libraries read alike. */
const FORM = new RegExp(`^((${FIELD}) ){2,3}(${FIELD}|L) (${FIELD}) (${FIELD}|${VALUE}(L|#[1-5]))$`, 'i');

interface Pattern {
  nextRun(after: Date): Date | null;
}

type NextWallTime = (after: number) => number | undefined;

/** The package allows any version, because an application without schedules may use an older one. */
async function loadCroner(): Promise<{ Cron: new (cron: string, options: object) => Pattern }> {
  // Jest refuses import() in CommonJS, and a bundler would fail to resolve this optional package.
  const load = createRequire(__filename);
  const { version } = load('croner/package.json') as { version: string };
  if (version.localeCompare('11.2', 'en', { numeric: true }) < 0) throw new RangeError(`croner ${version} is too old`);
  return load('croner');
}

async function wallClockOf(cron: string): Promise<NextWallTime> {
  const { Cron } = await loadCroner().catch((cause: unknown) => {
    const message = "schedules get their times from the package croner, 11.2 or later: run 'npm install croner@latest'";
    throw new TrilhaError({ code: 'LIBRARY_MISSING', kind: 'unsupported', message }, { cause });
  });
  // croner takes a range's SUN for 7, also where the range begins on Sunday.
  const pattern = new Cron(cron.replace(/\b(0+|SUN)-SUN/gi, '0-0'), { utcOffset: 0 });
  return (after) => pattern.nextRun(new Date(after))?.getTime();
}

function formatOf(timeZone: unknown): Intl.DateTimeFormat | undefined {
  try {
    if (typeof timeZone === 'string') return new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
  } catch {
    // The caller names the schedule.
  }
  return undefined;
}

/** @internal Times are milliseconds since 1970. */
export class CronTimes {
  readonly #nextWallTime: NextWallTime;
  readonly #format: Intl.DateTimeFormat;
  /** It has a `*` or a range in its time of day, so it also occurs in an hour that is repeated. */
  readonly #isInterval: boolean;

  private constructor(nextWallTime: NextWallTime, format: Intl.DateTimeFormat, isInterval: boolean) {
    this.#nextWallTime = nextWallTime;
    this.#format = format;
    this.#isInterval = isInterval;
  }

  /** `name` is for the errors. */
  static async parse(name: string, cron: unknown, timeZone: unknown): Promise<CronTimes> {
    if (typeof cron === 'string' && cron.length > CRON_CHARACTERS_MAX)
      throw invalidArgument(
        `the schedule '${name}' has a cron expression of ${cron.length} characters: use ranges and steps to keep it within ${CRON_CHARACTERS_MAX}`,
      );
    const refuse = (why: string): TrilhaError =>
      invalidArgument(`the schedule '${name}' has the cron expression '${String(cron)}', ${why}`);
    const format = formatOf(timeZone);
    if (format === undefined)
      throw invalidArgument(
        `the schedule '${name}' has the unknown timeZone '${String(timeZone)}': give an IANA name, such as 'Europe/Lisbon' or 'UTC'`,
      );
    const fields = typeof cron === 'string' ? cron.trim().split(/\s+/) : [];
    if (!FORM.test(fields.join(' ')))
      throw refuse("which is not valid: give the minute, hour, day, month and weekday, such as '30 2 * * *'");
    if (fields.at(-3) !== '*' && fields.at(-1) !== '*')
      throw refuse("whose day and weekday cron programs combine in different ways: make one of them '*'");
    const nextWallTime = await wallClockOf(fields.join(' ')).catch((error: Error) => {
      throw error instanceof TrilhaError ? error : refuse(`which is not valid: ${error.message}`);
    });
    if (nextWallTime(Date.UTC(2025, 0)) === undefined) throw refuse('which never occurs: check its day and month');
    return new CronTimes(nextWallTime, format, /[*-]/.test(fields.slice(0, -3).join()));
  }

  /** The first occurrence after that time. */
  next(after: number): number {
    const offset = this.#offsetAt(after);
    let next: number | undefined;
    for (let wall = after + offset; next === undefined;) {
      wall = this.#nextWallTime(wall) as number;
      next = this.#instantsOf(wall).find((instant) => instant > after);
    }
    const later = this.#offsetAt(after + DAY_MS);
    if (!this.#isInterval || later >= offset) return next;
    const repeated = this.#nextWallTime(this.#changeBetween(after, after + DAY_MS) + later - 1) as number;
    return Math.min(next, Math.max(...this.#instantsOf(repeated)));
  }

  /** The last occurrence after `after` and up to `until`. It bisects, because a long downtime has many. */
  latest(after: number, until: number): number | undefined {
    let found: number | undefined;
    for (let [low, high] = [after, until]; low < high;) {
      const middle = Math.floor((low + high) / 2);
      const next = this.next(middle);
      if (next <= until) low = found = next;
      else high = middle;
    }
    return found;
  }

  /** A time that the clock skips occurs when the clock jumps. */
  #instantsOf(wall: number): number[] {
    const offsets = new Set([this.#offsetAt(wall - DAY_MS), this.#offsetAt(wall + DAY_MS)]);
    const instants = [...offsets].map((offset) => wall - offset).filter((at) => at + this.#offsetAt(at) === wall);
    if (instants.length === 0) return [this.#changeBetween(wall - DAY_MS, wall + DAY_MS)];
    return this.#isInterval ? instants : instants.slice(0, 1);
  }

  /** The first instant with the offset of `high`. */
  #changeBetween(low: number, high: number): number {
    const offset = this.#offsetAt(high);
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2);
      if (this.#offsetAt(middle) === offset) high = middle;
      else low = middle;
    }
    return high;
  }

  #offsetAt(instant: number): number {
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d\d):(\d\d)/.exec(this.#format.format(instant)) ?? [];
    return (sign === '-' ? -60_000 : 60_000) * (Number(hours) * 60 + Number(minutes));
  }
}
