// The prepared statements of inboxes' transactions, on each connection of `pg`.
import { createHash } from 'node:crypto';
import type { PgConnection } from './lease.js';

/** @internal */
export interface Prepared {
  name: string;
  /** The server has it. */
  exists: boolean;
}

/** An application may have an inbox for each tenant, and each statement takes memory on the server. */
const STATEMENTS_MAX = 32;

/** By text, for the connections that are known to be direct. */
const sessions = new WeakMap<PgConnection, Map<string, Prepared>>();
/** The application's clients whose connections have lost a statement. */
const forgetful = new WeakSet<object>();

/** @internal A pooler announces a process id of its own, so the server's proves that the connection is direct. */
export function noteBackend(connection: PgConnection, pid: string | null): void {
  if (!sessions.has(connection) && String(Reflect.get(connection, 'processID')) === pid)
    sessions.set(connection, new Map());
}

/** @internal Whatever has reset one session, as with DISCARD ALL, will reset the client's others too. */
export function stopPreparing(client: object): void {
  forgetful.add(client);
}

/** @internal Undefined if the statement must run unprepared on this connection of the application's `client`. */
export function preparedOn(client: object, connection: PgConnection, text: string): Prepared | undefined {
  const statements = forgetful.has(client) ? undefined : sessions.get(connection);
  if (statements !== undefined && !statements.has(text) && statements.size < STATEMENTS_MAX)
    statements.set(text, {
      name: `trilha_${createHash('sha256').update(text).digest('hex').slice(0, 32)}`,
      exists: false,
    });
  return statements?.get(text);
}
