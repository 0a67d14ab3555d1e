// Lets other statements run between the reads of a cursor or stream, as when a loop over its rows writes.
//
// `pg` gives a cursor the connection until its last row. Inside a transaction its portal survives a Sync, so each
// exchange of the cursor is sent as a query of its own.
import { AsyncResource } from 'node:async_hooks';
import { EventEmitter } from 'node:events';
import { setImmediate } from '../../foundation/timers.js';
import type { PgCall, RunCall, Submittable } from './lease.js';

type Method = (...values: unknown[]) => void;
type Protocol = EventEmitter & Record<string, Method>;

const MESSAGES = ['parse', 'bind', 'describe', 'execute', 'close'];
const ANSWERS = ['RowDescription', 'DataRow', 'PortalSuspended', 'CommandComplete', 'EmptyQuery'];

/** @internal Of pg-cursor or pg-query-stream. */
export const isCursor = (query: Submittable): boolean => '_portal' in (query.cursor ?? query);

/** @internal `call` has the cursor, and `protocol` is the real connection's. */
export function interleave(cursor: Submittable, call: PgCall, run: RunCall, protocol: object | undefined): void {
  const handlers = cursor as unknown as Record<string, Method>;
  const own = Object.assign(new EventEmitter(), {
    parsedStatements: Reflect.get(Object(protocol), 'parsedStatements'),
  });
  const waiting: [string, unknown[]][] = [];
  let [syncs, failed] = [false, false];
  let last = Promise.resolve();

  function exchange(messages: [string, unknown[]][]): Promise<unknown> {
    let query!: object;
    const done = new Promise<void>((resolve, reject) => {
      const noData = (): boolean => own.emit('noData');
      let real: Protocol | undefined;
      const answers = ANSWERS.map((name): [string, Method] => [
        `handle${name}`,
        // In the socket's context, what the stream's listeners write would miss the transaction.
        AsyncResource.bind((message) => {
          handlers[`handle${name}`](message, own);
          if (name === 'RowDescription') own.emit('rowDescription', message);
        }),
      ]);
      query = {
        ...Object.fromEntries(answers),
        name: cursor.name,
        text: call.text,
        submit(connection: Protocol): void {
          (real = connection).once('noData', noData);
          for (const [name, values] of messages) connection[name](...values);
          connection.sync();
        },
        handleError: (error: Error) => (real?.off('noData', noData), reject(error)),
        handleReadyForQuery(this: { callback?: () => void }): void {
          real?.off('noData', noData);
          this.callback?.(); // stops the timer of query_timeout
          resolve();
        },
      };
    });
    return run({ ...call, given: [query], done });
  }

  async function send(): Promise<void> {
    const [messages, ends] = [waiting.splice(0), syncs];
    syncs = false;
    try {
      if (messages.length > 0 && !failed) await exchange(messages);
      if (ends && !failed) handlers.handleReadyForQuery(own);
    } catch (error) {
      failed = true;
      cursor.handleError(error, own);
    }
    if (ends || failed) setImmediate(() => own.emit('readyForQuery'));
  }

  // The cursor calls these from the socket's context.
  const flush = AsyncResource.bind((): void => void (last = last.then(send)));
  const record = (name: string): [string, Method] => [
    name,
    (...values) => void (failed ? flush() : waiting.push([name, values])),
  ];
  Object.assign(own, Object.fromEntries(MESSAGES.map(record)), { flush, sync: () => ((syncs = true), flush()) });
  cursor.submit(own);
}
