// Lists and retries the outbox messages that have used up their attempts.
import type { Audited } from '../foundation/dto.js';
import { TrilhaError, invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';
import { refuseDeadlock, sqliteFileOf } from '../foundation/sqlite-lock.js';
import { completeAdvice } from '../session/native.js';
import { refuseIgnoredValues } from '../session/option-values.js';
import type { KnownOutbox, Session } from '../session/session.js';
import { outboxUrl } from './relay.js';

/** Needed only if this bus knows several outboxes, or none. */
export interface WhichOutbox {
  /** The outbox's schema. It is needed only if this bus knows several outboxes, or none. */
  schema?: string;
  /** The outbox's database. Default: that of the outbox which this bus knows, or the bus's store. */
  url?: string;
}

export interface DeadMessageFilter extends WhichOutbox {
  /** Only this destination's messages. */
  destination?: string;
  /** Only this tenant's messages. */
  tenant_id?: string;
  /** Only messages whose last failure has this code. */
  error_code?: string;
  /** For the next page: the `place` of this page's last message. */
  after?: string;
  /** The size of a page, from 1 to 1,000. Default: 100. */
  limit?: number;
}

export interface DeadMessageId extends WhichOutbox {
  /** The message's UUID. */
  message_id: string;
  /** The destination at which it failed. */
  destination: string;
}

/** It blocks the later messages of its aggregate for its destination. */
export interface DeadMessage extends Omit<DeadMessageId, 'url'> {
  /** The message's type. */
  message_type: string;
  /** Its tenant. */
  tenant_id: string;
  /** The kind of thing that it is about. */
  aggregate_type: string;
  /** The key of that thing. */
  aggregate_key: string;
  /** Its failed attempts, including those whose lease ran out. */
  attempts: number;
  /** The code of its last failure. */
  error_code: string | null;
  /** The part of that failure's text that cannot quote the payload. revealErrors() returns all of it. */
  error_text: string | null;
  /** When it failed last, in RFC 3339. */
  failed_at: string | null;
  /** The messages that wait behind it, counted up to 1,000. */
  behind: number;
  /** A pagination cursor. */
  place: string;
}

export interface RetryDeadMessageOptions extends Audited {
  /** Retry a message that is older than the retry window. Its receiver may have forgotten the id, and repeat the effect. */
  allowOld?: boolean;
  /** Can shorten the retry window that a purge has stored in the outbox. Default: that window, or 30. */
  retryDays?: number;
}

const DAY_MS = 86_400_000;
/** @internal */
export const RETRY_OPTIONS: OptionNames<RetryDeadMessageOptions> = {
  user: true,
  reason: true,
  allowOld: true,
  retryDays: true,
};
const LIMIT_MAX = 1000;
const FILTERS: OptionNames<DeadMessageFilter> = {
  schema: true,
  url: true,
  destination: true,
  tenant_id: true,
  error_code: true,
  after: true,
  limit: true,
};

/** @internal */
export function locate(session: Session, which: WhichOutbox): KnownOutbox {
  const fallback = { url: outboxUrl(session, which), schema: which.schema };
  const known = session.outboxes.filter(
    ({ url, schema }) => (which.url ?? url) === url && (which.schema ?? schema) === schema,
  );
  if (known.length > 1)
    throw invalidArgument('this bus has several outboxes: name one by its schema, or by url and schema');
  return known[0] ?? fallback;
}

/** @internal A hidden error then names the method that reveals it. */
export function withAdvice<T extends { error_text: string | null }>(row: T): T {
  return row.error_text ? { ...row, error_text: completeAdvice(row.error_text) } : row;
}

/** @internal */
export async function listDeadMessages(session: Session, filter: DeadMessageFilter): Promise<DeadMessage[]> {
  refuseUnknownOptions('listDeadMessages', filter, FILTERS);
  refuseIgnoredValues('listDeadMessages', filter);
  const limit = filter.limit ?? 1;
  if (limit < 1 || limit > LIMIT_MAX) throw invalidArgument(`limit must be from 1 to ${LIMIT_MAX}`);
  const outbox = locate(session, filter);
  const rows = (await session.job('listDeadMessages', { ...filter, ...outbox })) as DeadMessage[];
  return rows.map((row) => ({ ...withAdvice(row), schema: outbox.schema }));
}

/** @internal */
export async function retryDeadMessage(
  session: Session,
  message: DeadMessageId,
  by: RetryDeadMessageOptions,
): Promise<void> {
  refuseUnknownOptions('retryDeadMessage', by ?? {}, RETRY_OPTIONS);
  const { message_id, destination } = message ?? {};
  if (typeof message_id !== 'string' || typeof destination !== 'string')
    throw invalidArgument('retryDeadMessage takes a message of listDeadMessages(), or { message_id, destination }');
  const days = by?.retryDays ?? undefined;
  if (days !== undefined && (!Number.isFinite(days) || days <= 0))
    throw invalidArgument('retryDays must be a positive number');
  const age = { retryMs: days && Math.ceil(days * DAY_MS), allowOld: by?.allowOld };
  const audit = { user: by?.user ?? session.user, reason: by?.reason };
  const outbox = locate(session, message);
  refuseDeadlock(sqliteFileOf(outbox.url), 'retryDeadMessage()');
  await session
    .job('retryDeadMessage', { ...outbox, message_id, destination, ...audit, ...age })
    .catch((error: TrilhaError) => {
      if (error.code !== 'MESSAGE_TOO_OLD') throw error;
      const text = `the message is older than the retry window, so its receiver may have forgotten its id and repeat the effect: check the receiver, then pass allowOld: true`;
      throw new TrilhaError({ code: error.code, kind: error.kind, message: text });
    });
}
