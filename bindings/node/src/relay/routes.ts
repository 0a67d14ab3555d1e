// An outbox's stored routes, and the warnings about them.
import { invalidArgument } from '../foundation/errors.js';
import type { InstallOutboxOptions, OutboxLocation } from './relay.js';
import type { Session } from '../session/session.js';

/** @internal */
export type Route = [pattern: string, destination: string];

/** @internal */
export async function storedRoutes(session: Session, location: OutboxLocation): Promise<Route[]> {
  const flat = (await session.job('listOutbox', { ...location, which: 'routes' })) as string[];
  return flat.flatMap((pattern, i): Route[] => (i % 2 === 0 ? [[pattern, flat[i + 1]]] : []));
}

/** @internal */
export function routesOf(routes: InstallOutboxOptions['routes']): Route[] {
  if (typeof (routes ?? {}) !== 'object' || Array.isArray(routes))
    throw invalidArgument("routes maps types to destinations, as in { 'order.*': 'mail' }");
  return Object.entries(routes ?? {}).flatMap(([pattern, destinations]) =>
    [destinations].flat().map((destination): Route => [pattern, destination]),
  );
}

/** @internal */
export function installedRoutes(routes: InstallOutboxOptions['routes']): Route[] {
  for (const [pattern, destinations] of Object.entries(routes ?? {})) {
    if (destinations?.length === 0)
      throw invalidArgument(`the route '${pattern}' has no destination: name one, or leave the route out`);
  }
  return routesOf(routes);
}

/** @internal */
export const takes = (pattern: string, type: string): boolean =>
  pattern.endsWith('*') ? type.startsWith(pattern.slice(0, -1)) : pattern === type;

const quoted = (pattern: string): string => `'${pattern.replaceAll("'", "'\\''")}'`;

/** @internal */
export function routeCommand(flags: string, [pattern, destination]: Route, schema: string | undefined): string {
  return `\`trilha outbox route ${flags}${quoted(pattern)} ${destination}${schema === undefined ? '' : ` --schema ${schema}`}\``;
}

/** The routes of each bus's calls of installOutbox(), with their outbox. */
const declaredRoutes = new WeakMap<Session, Set<string>>();
/** The destinations of each bus that a retired or moving handler may leave without a route. */
const leftDestinations = new WeakMap<Session, Set<string>>();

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
    session.warnOnce(
      'outbox.route_undeclared',
      `the stored route from ${quoted(pattern)} to ${destination} is not in this code's routes, and still applies: declare it, ` +
        `or run ${routeCommand('--remove ', [pattern, destination], location.schema)}`,
      { pattern, destination },
    );
  }
}

/** @internal */
export function expectNoRoute(session: Session, destination: string): void {
  leftDestinations.set(session, (leftDestinations.get(session) ?? new Set<string>()).add(destination));
}

/** @internal */
export function warnOfMissingRoute(session: Session, schema: string | undefined, destination: string): void {
  if (leftDestinations.get(session)?.has(destination)) return;
  const problem = `the destination '${destination}' has a handler but no route: check its spelling, or add a route`;
  session.warnOnce('relay.route_missing', `the relay of ${schema ?? 'the outbox'}: ${problem}`, { destination });
}
