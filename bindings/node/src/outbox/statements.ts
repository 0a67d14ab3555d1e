// The SQL of the outbox and the inbox. Both forms of a statement take the same values, each once and in order, because
// a query function may replace placeholders by position. Results are text, in columns of one word, which no plugin renames.
//
// SQLite evaluates RETURNING after a view's trigger, so one statement makes the call and reads its result.
import { invalidArgument } from '../foundation/errors.js';
import { catalogColumns } from '../races/catalog.js';
import type { Statement } from '../transaction/dialects.js';
import { endsWithMark } from '../transaction/sql-text.js';

/** @internal */
export const UUIDS = ['correlation_id', 'message_id', 'causation_id'];

const ENQUEUE = 'SELECT e.message_id::text AS id, e.aggregate_sequence::text AS sequence';

function checkSchema(schema: unknown): void {
  if (typeof schema !== 'string' || !/^[a-z_][a-z0-9_]{0,62}$/.test(schema))
    throw invalidArgument('schema must be the name of the outbox: lower-case letters, digits and underscores');
}

/** @internal `names` are the parameters of outbox_enqueue. A delayed message adds its due time, delay and key. */
export function outboxStatements(
  schema: string,
  names: string[],
): Record<'enqueue' | 'enqueueDelayed' | 'cancelDelayed', Statement> {
  checkSchema(schema);
  const casts = names.map(
    (name, i) => `$${i + 1}::text${UUIDS.includes(name) ? '::uuid' : name === 'occurred_at' ? '::timestamptz' : ''}`,
  );
  const due = "coalesce($14::text::timestamptz, pg_catalog.clock_timestamp() + $15::text::int8 * interval '1 ms')";
  const delayed = [...casts.map((cast, i) => `${names[i]} => ${cast}`), `due_at => ${due}`, 'delay_key => $16::text'];
  const view = `${schema}_outbox_enqueue`;
  const marks = names.map(() => '?').join(', ');
  const enqueued = (column: string): string =>
    `(SELECT CAST(m.${column} AS TEXT) FROM ${schema}_outbox_aggregate a CROSS JOIN ${schema}_outbox_message m
      WHERE a.tenant_id = ${view}.tenant_id AND a.aggregate_type = ${view}.aggregate_type AND a.aggregate_key = ${view}.aggregate_key
        AND m.aggregate_id = a.aggregate_id AND m.aggregate_sequence = a.last_sequence)`;
  const newest = (value: string): string =>
    `(SELECT CAST(${value} AS TEXT) FROM ${schema}_outbox_delayed d ORDER BY d.id DESC LIMIT 1)`;
  return {
    enqueue: {
      alwaysWrites: true,
      postgres: `${ENQUEUE} FROM "${schema}".outbox_enqueue(${casts.join(', ')}) e`,
      sqlite: `INSERT INTO ${view} (${names.join(', ')}) VALUES (${marks})
        RETURNING ${enqueued('message_id')} AS id, ${enqueued('aggregate_sequence')} AS sequence`,
    },
    enqueueDelayed: {
      alwaysWrites: true,
      postgres: `SELECT e.message_id::text AS id, (extract(epoch FROM e.due_at) * 1000)::text AS due, e.replaced::text AS replaced FROM "${schema}".outbox_enqueue_delayed(${delayed.join(', ')}) e`,
      sqlite: `INSERT INTO ${view}_delayed (${names.join(', ')}, due_at, delay_ms, delay_key) VALUES (${marks}, ?, CAST(? AS INTEGER), ?)
        RETURNING ${newest('d.message_id')} AS id, ${newest('d.due_us / 1000')} AS due, ${newest("iif(d.replacements > 0, 'true', 'false')")} AS replaced`,
    },
    cancelDelayed: {
      postgres: `SELECT "${schema}".outbox_cancel_delayed($1::text, $2::text)::text AS cancelled`,
      sqlite: `DELETE FROM ${schema}_outbox_delayed WHERE tenant_id = ? AND delay_key = ? RETURNING 'true' AS cancelled`,
    },
  };
}

/** @internal The enqueue whose message id has further lines, which ask for leases. Its row has the answer in `lease`. */
export function leasingEnqueue(enqueue: Statement): Statement {
  const id = "pg_catalog.left(pg_catalog.set_config('trilha.lease', $9::text, true), 36)";
  const columns = "$&, pg_catalog.current_setting('trilha.lease') AS lease";
  return { ...enqueue, postgres: enqueue.postgres.replace('$9::text', () => id).replace(ENQUEUE, columns) };
}

const INBOX_KEY = '$1::text, $2::text, $3::text::uuid, $4::text';
const ACCEPT = 'SELECT a.outcome, a.result, ';

/** @internal Whether it is an accept or an enqueue, to which no library has added values or comments that differ between calls. */
export const isRepeated = (text: string): boolean =>
  (text.startsWith(ACCEPT) || text.startsWith(ENQUEUE)) && text.includes('$4') && endsWithMark(text);

/** @internal The accept that also reads what a Catalog notes. */
export function catalogAccept(schema: string, accept: Statement): Statement {
  const columns = catalogColumns(`"${schema}".inbox_lock_pattern`);
  return { ...accept, postgres: `${ACCEPT}${columns}, ${accept.postgres.slice(ACCEPT.length)}` };
}

/**
 * @internal Makes an accept or a take with `count` values fail if a failover has lost its message. Four more values follow:
 * the tenant, the consumer and the id again, and the source. Inside the last argument, the check precedes the call.
 */
export function checkingSource(schema: string, plain: Statement, count: number): Statement {
  const [tenant, consumer, id, source] = [1, 2, 3, 4].map((offset) => `$${count + offset}::text`);
  const check = `"${schema}".inbox_check_source(${tenant}, ${consumer}, ${id}::uuid, ${source})`;
  return {
    ...plain,
    postgres: plain.postgres.replace(`$${count}::text`, (last) => `(${last} || pg_catalog.left(${check}::text, 0))`),
    sqlite: `${plain.sqlite}, coalesce(?, ?, ?, ?) AS unused`,
  };
}

/**
 * @internal The accept that also asks which of some other messages the inbox lacks. Its values are the tenants, the
 * consumer and the ids of those, and then the accept's own.
 */
export function askingAccept(schema: string, accept: Statement): Statement {
  const lacking = `"${schema}".inbox_lacks($1::text::text[], $2::text, $3::text::uuid[])::text AS lacking, `;
  const rest = accept.postgres.slice(ACCEPT.length).replace(/\$(\d)/g, (_, number) => `$${Number(number) + 3}`);
  return { ...accept, postgres: ACCEPT + lacking + rest };
}

/**
 * @internal Columns for a transaction's last statement. `take` writes the inbox's row. `probe` tells whether that would
 * work, with the role that the handler has left. At SERIALIZABLE, the question's predicate locks would fail other handlers.
 */
export function lateRowColumns(schema: string): Record<'take' | 'probe', string> {
  const mayCall = (routine: string): string =>
    `pg_catalog.has_function_privilege(pg_catalog.to_regprocedure('"${schema}".${routine}'), 'EXECUTE')`;
  return {
    take: `"${schema}".inbox_take(${INBOX_KEY})`,
    probe: `CASE WHEN pg_catalog.has_schema_privilege('${schema}', 'USAGE')
      THEN ${mayCall('inbox_take(text, text, uuid, text)')} AND ${mayCall('inbox_lacks(text[], text, uuid[])')}
        AND pg_catalog.current_setting('transaction_isolation') <> 'serializable' END`,
  };
}

/** @internal */
export function inboxStatements(
  schema: string,
  ordered: boolean,
): Record<'accept' | 'acceptKeepingLanes' | 'finish', Statement> {
  checkSchema(schema);
  const [postgres, sqlite] = ordered
    ? [
        `inbox_accept_ordered(${INBOX_KEY}, $5::text, $6::text, $7::text::bigint, $8::text::bigint)`,
        // Unlike a CAST, json_extract() does not turn other text into a number.
        "inbox_accept_ordered VALUES (?, ?, ?, ?, ?, ?, json_extract(?, '$'), json_extract(?, '$'))",
      ]
    : [`inbox_accept(${INBOX_KEY})`, 'inbox_accept VALUES (?, ?, ?, ?)'];
  const answer = `${schema}_inbox_answer`;
  const accept = (call: string): Statement => ({
    postgres: `${ACCEPT}pg_catalog.pg_current_xact_id_if_assigned()::text AS xid FROM "${schema}".${call} a`,
    sqlite: `INSERT INTO ${schema}_${sqlite} RETURNING (SELECT outcome FROM ${answer}) AS outcome, (SELECT result FROM ${answer}) AS result`,
    sqliteCleanup: `DELETE FROM ${answer} RETURNING outcome`,
  });
  // Inside an argument, the setting is made before the call.
  const keepingLanes = "CASE WHEN pg_catalog.set_config('trilha.keep_lanes', 'on', true) = 'on' THEN $& END";
  return {
    accept: accept(postgres),
    acceptKeepingLanes: accept(postgres.replace('$1::text', keepingLanes)),
    finish: {
      // Prisma cannot read a column of type void.
      postgres: `SELECT 'done' AS done FROM "${schema}".inbox_finish(${INBOX_KEY})`,
      sqlite: `INSERT INTO ${schema}_inbox_finish VALUES (?, ?, ?, ?) RETURNING 'done' AS done`,
    },
  };
}

/**
 * @internal The forms for a key without a tenant. Their rows have `elsewhere: 'true'` if only another tenant had that key.
 * The enqueue takes the key twice.
 */
export function withOtherTenants(
  schema: string,
  { enqueueDelayed: enqueue, cancelDelayed: cancel }: ReturnType<typeof outboxStatements>,
): Record<'enqueueDelayed' | 'cancelDelayed', Statement> {
  const outcome = `"${schema}".outbox_cancel_delayed_outcome`;
  const cancelling = `SELECT (o = 'cancelled')::text AS cancelled, (o = 'other_tenant')::text AS elsewhere FROM ${outcome}($1::text, $2::text) o`;
  // No tenant has this name, so the call cancels nothing. Inside an argument, it comes before the enqueue.
  const asking = `CASE WHEN pg_catalog.set_config('trilha.key', ${outcome}(pg_catalog.gen_random_uuid()::text, $16::text), true) <> '' THEN $17::text END`;
  const first = `SELECT min(tenant_id) FROM ${schema}_outbox_delayed WHERE delay_key IS NOT NULL`;
  const sqlite = `WITH RECURSIVE tenant(id) AS (${first} UNION ALL SELECT (${first} AND tenant_id > tenant.id) FROM tenant WHERE tenant.id IS NOT NULL)
    SELECT 'true' AS elsewhere FROM tenant CROSS JOIN ${schema}_outbox_delayed d ON d.tenant_id = tenant.id AND d.tenant_id <> ? AND d.delay_key = ? LIMIT 1`;
  return {
    cancelDelayed: {
      ...cancel,
      postgres: cancelling,
      complete: async (row, { query }, values) =>
        'elsewhere' in row || row.cancelled === 'true' ? row : { ...row, ...(await query(sqlite, values))[0] },
    },
    enqueueDelayed: {
      ...enqueue,
      postgres: enqueue.postgres
        .replace('$16::text', () => asking)
        .replace('SELECT ', "SELECT pg_catalog.current_setting('trilha.key') AS earlier, "),
      sqlite: enqueue.sqlite?.replace('INTEGER), ?)', 'INTEGER), coalesce(?, ?))'),
      async complete(row, { query }, values) {
        const key = [values[0], values[15]];
        if (row.replaced === 'true' || row.earlier === 'not_waiting') return row;
        if (!('earlier' in row)) return { ...row, ...(await query(sqlite, key))[0] };
        // It may have been this tenant's message, which has just left. Only a cancel that misses can tell.
        await query(cancelling, key);
        const [{ elsewhere }] = await query(cancelling, key);
        return elsewhere === 'true' ? { elsewhere } : (await query(enqueue.postgres, values.slice(0, 16)))[0];
      },
    },
  };
}
