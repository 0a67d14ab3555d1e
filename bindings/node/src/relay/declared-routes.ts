// Keeps an outbox's stored routes in step with those that a process declares. Other destinations' routes are left alone.
import type { TrilhaError } from '../foundation/errors.js';
import { completeAdvice } from '../session/native.js';
import type { KnownOutbox, Session } from '../session/session.js';
import { type Route, routeCommand, storedRoutes, takes } from './routes.js';

/** @internal In a test, the destination of the types that no imported module handles. */
export const UNHANDLED_IN_TEST = 'unhandled-in-test';

/** @internal */
export interface DeclaredRoutes {
  wanted: Route[];
  retired: Route[];
  /** The destinations whose every route this process should declare. */
  own: ReadonlySet<string>;
}

const includes = (routes: Route[], [pattern, destination]: Route): boolean =>
  routes.some((route) => route[0] === pattern && route[1] === destination);

const delivers = (routes: Route[], [type, destination]: Route): boolean =>
  routes.some((route) => route[1] === destination && takes(route[0], type));

/** A login that may only enqueue cannot read the routes. */
function readableRoutes(session: Session, outbox: KnownOutbox): Promise<Route[] | undefined> {
  return storedRoutes(session, outbox).catch((error: TrilhaError) => {
    if (error.kind !== 'denied') throw error;
    return undefined;
  });
}

/** A type that had no route has no earlier messages, because their enqueue failed. */
function warnOfEarlierMessages(session: Session, before: Route[], [type, destination]: Route): void {
  const overlaps = ([pattern]: Route): boolean => takes(pattern, type) || takes(type, pattern);
  if (destination === UNHANDLED_IN_TEST || delivers(before, [type, destination]) || !before.some(overlaps)) return;
  const message = `'${destination}' gets ${type} from now on, and the messages of that type that were enqueued earlier do not reach it. If a process that enqueues them was deployed first, repair what they missed`;
  session.warnOnce('outbox.route_added', message, { pattern: type, destination });
}

/** @internal Installs the outbox, and adds and removes routes. */
export async function storeRoutes(session: Session, outbox: KnownOutbox, declared: DeclaredRoutes): Promise<void> {
  await session.job('installOutbox', outbox);
  session.addOutbox(outbox.url, outbox.schema);
  const before = (await readableRoutes(session, outbox)) ?? [];
  const added = declared.wanted.filter((route) => !includes(before, route));
  const removed = before.filter(
    (route) =>
      !includes(declared.wanted, route) && (includes(declared.retired, route) || route[1] === UNHANDLED_IN_TEST),
  );
  if (added.length + removed.length > 0)
    await session.job('installOutbox', { ...outbox, routes: added.flat(), retiredRoutes: removed.flat() });
  for (const route of added) warnOfEarlierMessages(session, before, route);
  warnOfUnhandledRoutes(
    session,
    outbox,
    declared,
    before.filter((route) => !removed.includes(route)),
  );
}

/** @internal An application that shares the database must get NO_ROUTE again. If this fails, the next start removes them. */
export async function removeTestRoutes(
  session: Session,
  outbox: KnownOutbox,
  { wanted }: DeclaredRoutes,
): Promise<void> {
  const retiredRoutes = wanted.filter((route) => route[1] === UNHANDLED_IN_TEST).flat();
  if (retiredRoutes.length === 0 || session.closing) return;
  await session.job('installOutbox', { ...outbox, retiredRoutes }).catch(() => undefined);
}

/** @internal Changes nothing. Returns what the operator must do, or undefined if the outbox has the wanted routes. */
export async function checkRoutes(
  session: Session,
  outbox: KnownOutbox,
  declared: DeclaredRoutes,
): Promise<string | undefined> {
  const stored = await readableRoutes(session, outbox);
  if (stored === undefined) return undefined;
  warnOfUnhandledRoutes(session, outbox, declared, stored);
  const missing = declared.wanted.filter((route) => !delivers(stored, route));
  if (missing.length === 0) return undefined;
  const commands = missing.map((route) => routeCommand('', route, outbox.schema)).join(' and ');
  return completeAdvice(`the outbox lacks the routes of handlers, which miss their messages until you run ${commands}`);
}

function warnOfUnhandledRoutes(
  session: Session,
  { schema }: KnownOutbox,
  { wanted, retired, own }: DeclaredRoutes,
  stored: Route[],
): void {
  for (const route of stored.filter((each) => own.has(each[1]) && !includes(wanted, each))) {
    const [pattern, destination] = route;
    const remove = `run ${routeCommand('--remove ', route, schema)}`;
    const problem = includes(retired, route)
      ? `whose method is retired: ${remove}`
      : pattern.endsWith('*')
        ? `where a type without a method would block its aggregate. Its methods have their own routes, so ${remove}`
        : 'which has no method for it here, so such messages block their aggregates. Unless a newer release has the method, restore it with { retired: true }';
    const message = `${pattern} is routed to '${destination}', ${problem}`;
    session.warnOnce('outbox.route_unhandled', message, { pattern, destination });
  }
}
