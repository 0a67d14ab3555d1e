// Sends several statements in one round trip of `pg`. No Sync lies between them, so after a failure the server skips the rest.
import type { Values } from '../../transaction/connection.js';
import { withoutGuard } from './guard.js';
import { type PgConnection, isSubmittable, textOf } from './lease.js';
import type { Prepared } from './prepared.js';

/** What `pg` gives to a query's submit(), the interface that pg-cursor uses too. */
interface Protocol {
  stream: { cork?(): void; uncork?(): void };
  close(message: { type: 'S'; name: string }): void;
  parse(message: { name?: string; text: string; types?: unknown }): void;
  bind(message: { statement?: string; values?: Values }): void;
  execute(message: object): void;
}

interface Config {
  name?: string;
  values?: unknown;
  query_timeout?: number;
}

interface Query extends Config {
  types?: unknown;
  text: string;
  callback(error: Error | null, result: unknown): void;
  submit(protocol: Protocol): unknown;
  requiresPreparation(): boolean;
  hasBeenParsed(): boolean;
  handleDataRow(message: { fields: Values }): void;
  handleCommandComplete(message: object, protocol: Protocol): void;
}

interface PgClient {
  constructor: { Query: new (...given: unknown[]) => Query };
  connection?: Partial<Protocol>;
  binary?: boolean;
  query: object;
  _queryQueue?: unknown[];
  /** Its name in earlier versions. */
  queryQueue?: unknown[];
}

/** @internal The connection's own query(). */
export type Send = (...given: unknown[]) => Promise<unknown>;

/** @internal A statement that travels ahead of a call. Its values stay parameters, because logs and traces record its text. */
export interface Step {
  text: string;
  values?: Values;
  prepared?: Prepared;
  /** Set once it has succeeded: its row, as text. */
  row?: Values;
}

/** One statement, which means the same in both of PostgreSQL's protocols. */
const PLAIN = /^\s*(?:select|insert|update|delete|merge|with|savepoint|set|commit)\b[^;]*(?:;\s*)?$/i;

const queueHooks = new WeakMap<object, { step?: () => void }>();
const ownMethods = new WeakMap<object, boolean>();

function queueOf(connection: PgConnection): unknown[] | undefined {
  const client = connection as unknown as PgClient;
  return client._queryQueue ?? client.queryQueue;
}

/**
 * @internal False if the client only resembles that of `pg`, as pg-native's does, or if its query() lacks this private
 * name. A wrapper, such as a tracer's, may copy a query object or pass on only its text and values. The steps would be lost.
 */
export function takesSteps(connection: PgConnection): boolean {
  const client = connection as unknown as PgClient;
  if (typeof client.constructor?.Query !== 'function' || typeof client.connection?.parse !== 'function') return false;
  if (!Array.isArray(queueOf(connection))) return false;
  return ownMethods.getOrInsertComputed(withoutGuard(client.query), (query) =>
    Function.prototype.toString.call(query).includes('this._pulseQueryQueue('),
  );
}

/** @internal Whether steps can precede this call of query(). With a name, `pg` would take their parsing for the call's. */
export function canFollowSteps(connection: PgConnection, [statement, ownValues]: unknown[]): boolean {
  const config = Object(statement) as Config;
  const values = ownValues ?? config.values ?? [];
  if (isSubmittable(statement) || config.name || !textOf(statement) || !Array.isArray(values)) return false;
  return values.length > 0 || (!(connection as unknown as PgClient).binary && PLAIN.test(textOf(statement)));
}

/**
 * @internal Calls `step` before `pg` queues a statement, until the returned function is called. Unlike a wrapper of
 * query(), it sees the calls of a subclass, and of a method that was bound earlier.
 */
export function beforeQueuing(connection: PgConnection, step: () => void): () => void {
  const queue = queueOf(connection) ?? [];
  // The hook stays, because adding and deleting a member in each transaction slows every use of the object.
  const hook = queueHooks.getOrInsertComputed(queue, () => {
    const added: { step?: () => void } = {};
    const value = (query: unknown): number => (added.step?.(), Array.prototype.push.call(queue, query));
    Object.defineProperty(queue, 'push', { value, configurable: true, writable: true });
    return added;
  });
  hook.step = step;
  return () => void (hook.step = undefined);
}

function parse(protocol: Protocol, text: string, prepared: Prepared | undefined, types?: unknown): void {
  if (prepared?.exists) return;
  // An earlier call may have failed after its Parse. Closing an unknown statement is no error.
  if (prepared) protocol.close({ type: 'S', name: prepared.name });
  protocol.parse({ name: prepared?.name, text, types });
}

/** @internal Runs the steps and then the call of query() that has the arguments `given`. `prepared` is that call's. */
export async function sendAfter(
  connection: PgConnection,
  send: Send,
  steps: Step[],
  given: unknown[],
  prepared?: Prepared,
): Promise<unknown> {
  const query = new (connection as unknown as PgClient).constructor.Query(given[0], given[1]);
  const { submit, handleDataRow, handleCommandComplete } = query;
  let completed = 0;
  let row: Values = [];
  query.query_timeout = (Object(given[0]) as Config).query_timeout;
  query.name = prepared?.name;
  query.requiresPreparation = query.hasBeenParsed = () => true;
  query.handleDataRow = (message) =>
    completed < steps.length ? void (row = message.fields) : handleDataRow.call(query, message);
  query.handleCommandComplete = (message, protocol) =>
    completed < steps.length
      ? void (steps[completed++].row = row)
      : handleCommandComplete.call(query, message, protocol);
  query.submit = (protocol) => {
    protocol.stream.cork?.();
    try {
      for (const step of steps) {
        parse(protocol, step.text, step.prepared);
        protocol.bind({ statement: step.prepared?.name, values: step.values });
        protocol.execute({});
      }
      parse(protocol, query.text, prepared, query.types);
      return submit.call(query, protocol);
    } finally {
      protocol.stream.uncork?.();
    }
  };
  try {
    const result = await new Promise((resolve, reject) => {
      query.callback = (error, answer) => (error ? reject(error) : resolve(answer));
      void send(query);
    });
    for (const each of [prepared, ...steps.map((step) => step.prepared)]) if (each) each.exists = true;
    return result;
  } catch (error) {
    // As `pg` does, so that the stack leads to the caller and not to the socket.
    Error.captureStackTrace(error as Error);
    throw error;
  }
}
