// Enqueues with plain SQL in the outbox `shop`, on either store.
import { randomUUID } from 'node:crypto';
import Database from 'libsql';
import { onPostgres, sql } from './fixture.js';

export async function enqueue(store: string, key: string, tipo: string, n: number): Promise<void> {
  const columns = [
    'tenant_id',
    'aggregate_type',
    'aggregate_key',
    'message_type',
    'version',
    'payload',
    'origin',
    'correlation_id',
  ];
  const values = ['default', 'order', key, tipo, '1.0.0', JSON.stringify({ n }), 'D-1', randomUUID()].map(
    (value) => `'${value}'`,
  );
  if (onPostgres) return void (await sql(store, `SELECT shop.outbox_enqueue(${values.join()})`));
  const database = new Database(store.slice('sqlite:'.length));
  database.exec(
    `PRAGMA busy_timeout = 60000; INSERT INTO shop_outbox_enqueue (${columns.join()}) VALUES (${values.join()})`,
  );
  database.close();
}
