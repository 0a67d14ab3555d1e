// The guide's adapter for a further library.
import type { IDatabase, ITask } from 'pg-promise';
import { type ClientAdapter, adaptClient } from 'trilha/outbox';

const pgPromiseAdapter: ClientAdapter<IDatabase<object>, ITask<object>> = {
  pool: (db) => db.$pool,
  begin: (db, work) => db.tx(work),
  query: (tx, text, values) => tx.any({ text, values }),
};

export const adapt = (db: IDatabase<object>) => adaptClient(db, pgPromiseAdapter);
