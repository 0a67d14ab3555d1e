// Saves two round trips of an inbox transaction on `pg`: BEGIN travels with the first statement, and COMMIT with the last.
import type { Connection, Row, Values } from './database.js';
import type { HandlerLevel } from './handler-level.js';
import { withoutGuard } from './pg-guard.js';
import { realConnection } from './pg-lease.js';
import { markOwn } from './sql-text.js';

type Results = { rows: Row[] }[];

/** What `pg` gives to a query's submit(), the interface that pg-cursor uses too. */
interface Protocol {
  stream: { cork?(): void; uncork?(): void };
  parse(message: { text: string }): void;
  bind(message: object): void;
  execute(message: object): void;
}

interface Submittable {
  submit(protocol: Protocol): unknown;
}

interface PgClient {
  constructor: {
    Query: new (sql: string, values: Values, done: (error: Error | null, results: Results) => void) => Submittable;
  };
  connection?: Partial<Protocol>;
  query(query: string | Submittable): unknown;
}

/**
 * Whether `query` is the method of `pg` itself, which uses this private name. A wrapper, such as a tracer's, may copy a
 * query object or pass on only its text and values. The statement would then run without BEGIN, and commit on its own.
 */
function isUnwrapped(query: PgClient['query']): boolean {
  return Function.prototype.toString.call(withoutGuard(query)).includes('this._pulseQueryQueue(');
}

/** The values stay parameters, because logs and traces record a statement's text. */
function queryAfter(client: PgClient, begin: string, sql: string, values: Values): Promise<Row[]> {
  return new Promise((resolve, reject) => {
    const query = new client.constructor.Query(sql, values, (error, results) =>
      error ? reject(error) : resolve(results[1].rows),
    );
    const submit = query.submit.bind(query);
    query.submit = (protocol) => {
      protocol.stream.cork?.();
      try {
        // No Sync lies between the two, so the server skips the statement if BEGIN fails.
        protocol.parse({ text: begin });
        protocol.bind({});
        protocol.execute({});
        return submit(protocol);
      } finally {
        protocol.stream.uncork?.();
      }
    };
    client.query(query);
  });
}

/** @internal For one transaction whose first statement is Trilha's and has parameters. */
export class PgPipeline {
  #state: 'unused' | 'deferred' | 'open' | 'written' | 'committed' = 'unused';
  #client!: PgClient;
  #begin = '';

  constructor(private readonly level?: HandlerLevel) {}

  /** False if the client is instrumented, or only resembles that of `pg`, as pg-native's does: the caller sends BEGIN itself. */
  deferBegin(client: object, begin: string): boolean {
    const { constructor, connection, query } = realConnection(client) as PgClient;
    if (typeof constructor?.Query !== 'function' || typeof connection?.parse !== 'function') return false;
    if (!isUnwrapped(query)) return false;
    this.#client = client as PgClient;
    this.#begin = this.level?.begin(begin) ?? begin;
    this.#state = 'deferred';
    return true;
  }

  /** Returns the connection for the next statement. */
  next(connection: Connection): Connection {
    if (this.#state !== 'deferred') return connection;
    this.#state = 'open';
    return { ...connection, query: (sql, values) => queryAfter(this.#client, this.#begin, markOwn(sql), values) };
  }

  /** Call it once the transaction has written outside any savepoint. Only such a commit waits for a standby unaided. */
  noteWrite(): void {
    if (this.#state === 'open') this.#state = 'written';
  }

  get canCommit(): boolean {
    return this.#state === 'written';
  }

  get committed(): boolean {
    return this.#state === 'committed';
  }

  /** Returns the row of `sql`. If that statement fails, the server skips the COMMIT. */
  async commitAfter(sql: string): Promise<Row> {
    const [{ rows }] = (await this.#client.query(`${markOwn(sql)}; COMMIT`)) as Results;
    this.#state = 'committed';
    return rows[0];
  }
}
