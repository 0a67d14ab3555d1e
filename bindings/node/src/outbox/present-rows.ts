// Queries a table's rows in the form that ReadRows compares with an earlier result.
import { ReadRows, type Result } from './read-rows.js';
import type { Targets } from './update-targets.js';

/** @internal */
export interface Sent {
  text: string;
  values: readonly unknown[];
}

/** @internal */
export interface Query extends Sent {
  /** Sends another text with the same parsers, and by default the same values. */
  send(text: string, values?: readonly unknown[]): Promise<unknown>;
}

/** @internal An expression for the 64 bits of a recent transaction id. */
export const fullId = (xid: string): string => `(pg_catalog.pg_current_xact_id()::text::int8 - pg_catalog.age(${xid}))`;

/**
 * @internal The only transaction in progress whose row a query can see is its own, with subtransactions that began soon after.
 * The id in a frozen row may seem to lie far ahead, for which pg_xact_status() fails.
 */
export const IS_OWN = `CASE WHEN ${fullId('xmin')} - pg_catalog.pg_current_xact_id()::text::int8 BETWEEN 0 AND 16777216
  THEN pg_catalog.pg_xact_status(${fullId('xmin')}::text::xid8) = 'in progress' ELSE false END`;

/** @internal Names one version of one row. */
export const VERSION = `pg_catalog.concat(tableoid, ctid, xmin)`;

/** @internal `mark` is the condition that gives the second field. */
export function queryOf({ table, from, values }: Targets, mark = 'false'): Sent {
  const key = `(SELECT pg_catalog.array_to_string(c.conkey, ',') FROM pg_catalog.pg_constraint c
    WHERE c.conrelid = $${values.length + 1}::text::regclass AND c.contype = 'p')`;
  return {
    text: `SELECT ${key} AS trilha_key, ${mark} AS trilha_mark, ${VERSION} AS trilha_version, * FROM ${from}`,
    values: [...values, table],
  };
}

/** @internal */
export async function presentRows(read: Query, targets: Targets, mark?: string): Promise<ReadRows> {
  const { text, values } = queryOf(targets, mark);
  return new ReadRows((await read.send(text, values)) as Result);
}
