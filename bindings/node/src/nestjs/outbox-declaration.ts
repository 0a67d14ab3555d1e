// Declares the handlers and routes of one OutboxModule: before the providers' hooks, and whenever its relay starts.
import { TrilhaError } from '../foundation/errors.js';
import { clearInterval, now, setInterval, sleep, within } from '../foundation/timers.js';
import { DeliveryError } from '../handlers/delivery-error.js';
import type { RunningDelivery } from '../handlers/running-delivery.js';
import { type DeclarationResult, type DeclaredSchedule, declareHandlers } from '../relay/declaration.js';
import {
  BUILD,
  type OutboxHandler,
  type OutboxLocation,
  type RelayOptions,
  RunningRelay,
  relayArguments,
} from '../relay/relay.js';
import { type Route, expectNoRoute, routeCommand } from '../relay/routes.js';
import { completeAdvice } from '../session/native.js';
import type { Session } from '../session/session.js';
import { whenDatabaseAnswers } from './database-wait.js';
import { type RelayItem, destinationsOf, withPlacedHandlers } from './placement.js';

/** @internal How long a start that installs nothing waits for its outbox. */
export const OUTBOX_WAIT_MS = 2000;
/** Without a relay, a declaration lasts 30 s. */
const RENEW_MS = 10_000;
/** A process can outlive a failed start, and must not hold up other releases for ever. */
const RENEW_MAX_MS = 10 * 60_000;
const RETRY_MS = 1000;

/** @internal */
export interface DeclarationSettings {
  installs: boolean;
  relays: boolean;
  inTest: boolean;
  schedules?: readonly DeclaredSchedule[];
}

type Outcome = DeclarationResult | TrilhaError;

/** The code is wrong, and not the database. */
const isRefusal = ({ code }: TrilhaError): boolean => /^(HANDLER_|PATTERN_|DESTINATION|BACKFILL_|SCHEDULE_)/.test(code);

const giveBack: OutboxHandler = (_envelope, delivery) => {
  (delivery as RunningDelivery).skipReport();
  throw new DeliveryError('the handlers are not declared yet', { outcome: 'given back', retryAfterMs: RETRY_MS });
};

/** @internal */
export class OutboxDeclaration {
  readonly #session: Session;
  readonly #location: OutboxLocation;
  readonly #settings: DeclarationSettings;
  #items: readonly RelayItem[] = [];
  #renewals: NodeJS.Timeout | undefined;
  #renewing: Promise<unknown> | undefined;
  /** Why the relay's handlers do not run. */
  #undeclared: string | undefined;

  constructor(session: Session, location: OutboxLocation, settings: DeclarationSettings) {
    this.#session = session;
    this.#location = location;
    this.#settings = settings;
  }

  /** A test has mocks and only some modules, so its places say nothing about renames. */
  #use(items: readonly RelayItem[]): void {
    this.#items = this.#settings.inTest ? items.map((item) => ({ ...item, place: undefined })) : items;
  }

  async #declare(onlyEnqueues: boolean): Promise<DeclarationResult> {
    const { installs, schedules } = this.#settings;
    const mode = { routes: installs ? 'change' : 'keep', onlyEnqueues, schedules } as const;
    try {
      return await declareHandlers(this.#session, this.#location, this.#items, mode);
    } catch (error) {
      if (!this.#settings.inTest || (error as TrilhaError).code !== 'BACKFILL_REFUSED') throw error;
      // An earlier test has used the name with only some of its methods.
      const items = this.#items.map((item) => ({ ...item, from: undefined }));
      return await declareHandlers(this.#session, this.#location, items, mode);
    }
  }

  /** Rejects only with a refusal. */
  #attempt(onlyEnqueues: boolean): Promise<Outcome> {
    return this.#declare(onlyEnqueues).catch((error: TrilhaError) => {
      if (isRefusal(error)) throw error;
      return error;
    });
  }

  #insist(onlyEnqueues: boolean): Promise<DeclarationResult> {
    return whenDatabaseAnswers(
      () => this.#declare(onlyEnqueues),
      (line) => this.#session.log(line),
    );
  }

  /**
   * Adds the routes, so that the providers' hooks can enqueue. The start may still fail, so nothing is retired or moved
   * yet. Returns the routes that the items account for, or undefined if the outbox did not answer.
   */
  async prepare(items: readonly RelayItem[]): Promise<Route[] | undefined> {
    this.#use(items);
    if (items.length === 0) return [];
    const { installs, relays, inTest } = this.#settings;
    const awaitsRelay = relays && !inTest && items.some(({ role }) => role !== 'route');
    const onlyEnqueues = !awaitsRelay || items.some(({ role, formerly }) => role === 'retired' || formerly);
    const result = await (installs ? this.#insist(onlyEnqueues) : within(OUTBOX_WAIT_MS, this.#attempt(onlyEnqueues)));
    if (awaitsRelay) this.#renewUntilStart(onlyEnqueues);
    if (result === undefined || result instanceof TrilhaError) return undefined;
    this.#warn(result);
    return items.flatMap((item, index) =>
      destinationsOf(item, result.handlers[index]).map((destination): Route => [item.type, destination]),
    );
  }

  /** Otherwise another release could remove a route while a slow hook enqueues. */
  #renewUntilStart(onlyEnqueues: boolean): void {
    const deadline = now() + RENEW_MAX_MS;
    const renew = (): void => {
      if (this.#session.closing || now() > deadline) return clearInterval(this.#renewals);
      this.#renewing ??= this.#declare(onlyEnqueues)
        .catch(() => undefined)
        .finally(() => (this.#renewing = undefined));
    };
    this.#renewals = setInterval(renew, RENEW_MS).unref();
  }

  /** Starts the relay of `options`, with the handlers of `items` too. */
  async startRelay(
    options: RelayOptions,
    items: readonly RelayItem[],
    start: (options: RelayOptions) => RunningRelay,
  ): Promise<RunningRelay | undefined> {
    clearInterval(this.#renewals);
    this.#use(items);
    const unplaced = withPlacedHandlers(this.#session, options, items);
    if (items.length === 0 && !this.#settings.schedules?.length) return start(unplaced);
    // A limit must name what the code names, and a mistake must stop the start before it retires anything.
    await this.#session.job('checkLimits', relayArguments(this.#session, unplaced));
    const startDeclared = (result: DeclarationResult): RunningRelay => {
      const relay = start(this.#placed(options, result));
      const again = (): Promise<Outcome> => this.#attemptAgain(relay);
      // A test's mock starts none.
      if (relay instanceof RunningRelay) relay.onStale = () => void this.#replace(relay, again(), again, startDeclared);
      return relay;
    };
    if (this.#settings.installs) {
      await this.#renewing;
      return startDeclared(await this.#insist(false));
    }
    const attempt = this.#attempt(false);
    const result = await within(OUTBOX_WAIT_MS, attempt);
    if (result !== undefined && !(result instanceof TrilhaError)) return startDeclared(result);
    // This relay reports what the outbox lacks, in the log and in health().
    const handlers = Object.fromEntries(Object.keys(unplaced.handlers ?? {}).map((name) => [name, giveBack]));
    this.#undeclared = 'the outbox has not answered';
    void this.#replace(start({ ...unplaced, handlers }), attempt, () => this.#attempt(false), startDeclared);
    return undefined;
  }

  /** A running process outlasts a refusal, whose cause may be another application. The relay itself logs an outage. */
  #attemptAgain({ name }: RunningRelay): Promise<Outcome> {
    return this.#declare(false).catch((error: TrilhaError) => {
      const { kind, code } = error;
      const message = `${name} cannot restart, and keeps trying: ${error.message}`;
      if (code !== this.#undeclared && kind !== 'unavailable' && !this.#session.closing)
        this.#session.log({ level: 'error', name: 'relay.failed', message, fields: { code } });
      return error;
    });
  }

  async #replace(
    waiting: RunningRelay,
    first: Promise<Outcome>,
    again: () => Promise<Outcome>,
    startDeclared: (result: DeclarationResult) => RunningRelay,
  ): Promise<void> {
    const hasEnded = (): boolean => waiting.stopping || waiting.failure !== undefined || this.#session.closing;
    try {
      let result = await first;
      for (; result instanceof TrilhaError; result = await again()) {
        this.#undeclared = result.code;
        await (waiting.ended
          ? sleep(RETRY_MS)
          : within(
              RETRY_MS,
              waiting.done.catch(() => undefined),
            ));
        if (hasEnded()) return;
      }
      if (hasEnded()) return;
      void waiting.stop();
      startDeclared(result);
      this.#undeclared = undefined;
    } catch (error) {
      const { code, message } = error as TrilhaError;
      this.#undeclared = code;
      const name = 'worker.failed';
      this.#session.log({ level: 'error', name, message: `${waiting.name} has stopped: ${message}`, fields: { code } });
      void waiting.stop();
    }
  }

  #placed(options: RelayOptions, result: DeclarationResult): RelayOptions {
    for (const [index, item] of this.#items.entries()) {
      const destinations = destinationsOf(item, result.handlers[index]);
      if (item.role === 'retired' || destinations.length > 1)
        for (const destination of destinations) expectNoRoute(this.#session, destination);
    }
    this.#warn(result);
    const placed = withPlacedHandlers(this.#session, options, this.#items, result.handlers);
    return Object.assign(placed, { [BUILD]: result.build });
  }

  #command(flag: '' | '--remove ', { type, destination }: DeclarationResult['missing'][number]): string {
    const item = this.#items.find((each) => each.type === type && each.name === destination);
    const from = flag === '' && item?.from !== undefined ? `--from ${item.from} ` : '';
    return routeCommand(flag + from, [type, destination], this.#location.schema);
  }

  #lacking({ missing }: DeclarationResult): string | undefined {
    if (missing.length === 0) return undefined;
    const commands = missing.map((route) => this.#command('', route)).join(' and ');
    return completeAdvice(
      `the outbox lacks the routes of handlers, which miss their messages until you run ${commands}`,
    );
  }

  #warn(result: DeclarationResult): void {
    const lacking = this.#lacking(result);
    if (lacking !== undefined) this.#session.warnOnce('outbox.route_missing', lacking, {}, 'error');
    for (const { name } of this.#items.filter((_, index) => result.handlers[index].past === 'ignored')) {
      const message = `'${name}' already gets messages, so from is ignored: to start again, give the handler a new name without formerly`;
      this.#session.warnOnce('outbox.from_ignored', message, { destination: name });
    }
    for (const route of result.surplus) {
      const { type: pattern, destination } = route;
      const message = `${pattern} is routed to '${destination}', whose handler is retired or renamed: when no older replica runs, run ${this.#command('--remove ', route)}`;
      this.#session.warnOnce('outbox.route_unhandled', message, { pattern, destination });
    }
  }

  /** Only a process that installs nothing checks its routes. A login without any duty skips the check of the routes. */
  async whyNotReady(): Promise<string | undefined> {
    if (this.#undeclared !== undefined) return `the handlers cannot be declared: ${this.#undeclared}`;
    if (this.#settings.installs || this.#items.length === 0) return undefined;
    try {
      const result = await this.#declare(true);
      this.#warn(result);
      return this.#lacking(result);
    } catch (error) {
      const { kind, code } = error as TrilhaError;
      return kind === 'denied' ? undefined : `the outbox's routes cannot be read: ${code}`;
    }
  }
}
