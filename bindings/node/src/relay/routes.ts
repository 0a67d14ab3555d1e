// An outbox's stored routes, and the warnings about them.
import type { OutboxLocation } from './relay.js';
import type { Session } from '../session/session.js';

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
        `or run \`trilha outbox route --remove ${quoted} ${destination}${schema}\``,
      { pattern, destination },
    );
  }
}

/** @internal */
export function warnOfMissingRoute(session: Session, schema: string | undefined, destination: string): void {
  const problem = `the destination '${destination}' has a handler but no route: check its spelling, or add a route`;
  session.warnOnce('relay.route_missing', `the relay of ${schema ?? 'the outbox'}: ${problem}`, { destination });
}
