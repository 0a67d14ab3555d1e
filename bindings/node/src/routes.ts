// An outbox's stored routes, and the relay of destinations that do not all have one yet.
import type { TrilhaError } from './errors.js';
import type { OutboxLocation } from './relay.js';
import type { Receiver, Session } from './session.js';
import { clearInterval, setInterval } from './timers.js';

const ROUTE_POLL_MS = 2000;

/** @internal */
export type Route = [pattern: string, destination: string];

/** @internal */
export async function storedRoutes(session: Session, location: OutboxLocation): Promise<Route[]> {
  const flat = (await session.job('listOutbox', { ...location, which: 'routes' })) as string[];
  return flat.flatMap((pattern, i): Route[] => (i % 2 === 0 ? [[pattern, flat[i + 1]]] : []));
}

/** The routes of each bus's calls of installOutbox(), with their outbox. */
const declaredRoutes = new WeakMap<Session, Set<string>>();

/** @internal Removes nothing: another service, or the release that is being replaced, may need the route. */
export async function warnOfUndeclaredRoutes(
  session: Session,
  location: OutboxLocation,
  routes: Route[],
): Promise<void> {
  const declared = declaredRoutes.get(session) ?? new Set();
  const keyOf = (route: Route): string => JSON.stringify([location, route]);
  declaredRoutes.set(session, declared);
  for (const route of routes) declared.add(keyOf(route));
  const stored = await storedRoutes(session, location).catch(() => []);
  for (const [pattern, destination] of stored.filter((route) => !declared.has(keyOf(route)))) {
    const quoted = `'${pattern.replaceAll("'", "'\\''")}'`;
    const schema = location.schema === undefined ? '' : ` --schema ${location.schema}`;
    session.warnOnce(
      'outbox.route_undeclared',
      `the stored route from ${quoted} to ${destination} is not in this code's routes, and still applies: declare it, ` +
        `or run npx trilha outbox route --remove ${quoted} ${destination}${schema} --store URL`,
      { pattern, destination },
    );
  }
}

interface RelayArguments extends OutboxLocation {
  destinations: string[];
  busDestination?: string;
  once?: boolean;
}

/**
 * @internal The library's relay ends with DESTINATION_UNKNOWN if one of its destinations never had a route.
 *
 * This runs it again without those, polls the outbox, and replaces the run when it can serve more. At most one run is
 * active. The end is reported to the receiver only after stop(), a drain, or another error.
 */
export class RelayRuns {
  readonly #session: Session;
  #options!: RelayArguments;
  #receiver!: Receiver;
  #all: string[] = [];
  #run: { token: number; stop(): void; served: string[]; successor?: string[] } | undefined;
  #timer: NodeJS.Timeout | undefined;
  #polling = false;
  #state: 'running' | 'stopping' | 'ended' = 'running';
  /** A relay with `once` delivers what it can, and then fails with this. */
  #unknown: TrilhaError | undefined;

  constructor(session: Session) {
    this.#session = session;
  }

  readonly log: Session['log'] = (diagnostic) => this.#session.log(diagnostic);

  /** With log(), it stands in for a worker's session. */
  register(_call: string, options: object, receiver: Receiver): { token: number; stop(): void } {
    const { destinations, busDestination } = (this.#options = options as RelayArguments);
    this.#receiver = receiver;
    this.#all = typeof busDestination === 'string' ? [...destinations, busDestination] : destinations;
    const token = this.#start(this.#all);
    this.#receiver = { ...receiver, firstToken: token };
    return { token, stop: () => this.#stop() };
  }

  wake(): void {
    if (this.#run !== undefined) this.#session.wakeRelay(this.#run.token);
  }

  #start(served: string[]): number {
    const options = {
      ...this.#options,
      destinations: this.#options.destinations.filter((name) => served.includes(name)),
      busDestination: served.find((name) => name === this.#options.busDestination),
    };
    const receiver: Receiver = { ...this.#receiver, ended: (error) => this.#runEnded(error) };
    this.#run = { ...this.#session.register('startRelay', options, receiver), served };
    if (served.length === this.#all.length) clearInterval(this.#timer);
    return this.#run.token;
  }

  #restart(served: string[]): void {
    try {
      this.#start(served);
    } catch (error) {
      this.#end(error as TrilhaError);
    }
  }

  #stop(): void {
    if (this.#state !== 'running') return;
    this.#state = 'stopping';
    if (this.#run === undefined) this.#end();
    else this.#run.stop();
  }

  #end(error?: TrilhaError): void {
    clearInterval(this.#timer);
    if (this.#state !== 'ended') this.#receiver.ended?.(error);
    this.#state = 'ended';
  }

  get #wanted(): boolean {
    return this.#state === 'running' && !this.#session.closing;
  }

  #runEnded(error: TrilhaError | undefined): void {
    const successor = this.#run?.successor;
    this.#run = undefined;
    if (error !== undefined && error.code !== 'DESTINATION_UNKNOWN') return this.#end(error);
    if (!this.#wanted) return this.#end();
    if (error === undefined) return successor === undefined ? this.#end(this.#unknown) : this.#restart(successor);
    if (this.#options.once) this.#unknown = error;
    clearInterval(this.#timer);
    this.#timer = setInterval(() => void this.#poll(), ROUTE_POLL_MS);
    void this.#poll();
  }

  async #poll(): Promise<void> {
    if (this.#polling) return;
    this.#polling = true;
    const { url, schema, once } = this.#options;
    const listing = this.#session.job('listOutbox', { url, schema, which: 'known' }) as Promise<string[]>;
    const known = await listing.catch(() => undefined); // the next poll tries again
    this.#polling = false;
    if (!this.#wanted) return this.#stop();
    const served = this.#all.filter((name) => known?.includes(name));
    for (const name of this.#all) if (known?.includes(name) === false) warnOfMissingRoute(this.#session, schema, name);
    if (this.#run === undefined) {
      if (served.length > 0) this.#restart(served);
      else if (once) this.#end(this.#unknown);
    } else if (served.length > this.#run.served.length) {
      this.#run.successor = served;
      this.#run.stop();
    }
  }
}

/** @internal */
export function warnOfMissingRoute(session: Session, schema: string | undefined, destination: string): void {
  const problem = `the destination '${destination}' has a handler but no route: check its spelling, or add a route`;
  session.warnOnce('relay.route_missing', `the relay of ${schema ?? 'the outbox'}: ${problem}`, { destination });
}
