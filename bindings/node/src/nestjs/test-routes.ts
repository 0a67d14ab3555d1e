// A test may import only some feature modules. Its messages to the others would otherwise fail with NO_ROUTE.
// These routes are not declared, because they must end with the test, and not when the outbox next follows its builds.
import type { OutboxHandler } from '../relay/relay.js';
import { type Route, takes } from '../relay/routes.js';
import { definedTypes } from '../outbox/message.js';
import type { KnownOutbox, Session } from '../session/session.js';

/** @internal */
export const UNHANDLED_IN_TEST = 'unhandled-in-test';

const routesOf = (types: string[]): string[] => types.flatMap((type) => [type, UNHANDLED_IN_TEST]);

/** @internal The loaded message classes' types that none of the patterns takes. */
export function typesBeyond(patterns: string[]): string[] {
  return [...definedTypes].filter((type) => !patterns.some((pattern) => takes(pattern, type)));
}

/** @internal Drops `types`, and no longer those of an earlier test. */
export async function dropOnly(session: Session, outbox: KnownOutbox, types: string[], stored: Route[]): Promise<void> {
  const dropped = stored.filter(([, destination]) => destination === UNHANDLED_IN_TEST).map(([type]) => type);
  const routes = routesOf(types.filter((type) => !dropped.includes(type)));
  const retiredRoutes = routesOf(dropped.filter((type) => !types.includes(type)));
  if (routes.length + retiredRoutes.length > 0)
    await session.job('installOutbox', { ...outbox, routes, retiredRoutes });
}

/** @internal An application that shares the database must get NO_ROUTE again. If this fails, the next start does it. */
export async function stopDropping(session: Session, outbox: KnownOutbox, types: string[]): Promise<void> {
  if (types.length === 0 || session.closing) return;
  await session.job('installOutbox', { ...outbox, retiredRoutes: routesOf(types) }).catch(() => undefined);
}

/** @internal */
export function droppingHandler(session: Session): OutboxHandler {
  return ({ message_type }) => {
    const message = `no module of this test handles ${message_type}. Outside a test, it needs a handler or its enqueue fails`;
    session.warnOnce('outbox.unhandled_in_test', message);
  };
}
