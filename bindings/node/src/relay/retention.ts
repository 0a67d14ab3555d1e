// How long an outbox and its inbox keep their rows.
import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';

/** What has no period is kept for ever. */
export interface RetentionPeriods {
  /** Messages that are settled for every destination. At least `restoreDays`. */
  messagesDays?: number;
  /** At least `retryDays` plus `restoreDays`, or a late duplicate would pass as new. */
  inboxDays?: number;
  /** Receipts of purged messages. */
  receiptsDays?: number;
  /** The counters of idle aggregates. */
  aggregatesDays?: number;
  /** An ordered inbox's last sequence of an idle aggregate. */
  inboxMarksDays?: number;
  /** How long after its enqueue a message may be sent again. Default: 30. */
  retryDays?: number;
  /** The age of the oldest backup that may be restored. Default: 14. */
  restoreDays?: number;
}

export interface RetentionOptions extends RetentionPeriods {
  /** Between two purges. Default: one hour. */
  intervalMs?: number;
  /** The same database with another login. On PostgreSQL a purge needs the operator duty. Default: the relay's url. */
  url?: string;
}

const DAY_MS = 86_400_000;
const DAYS_MAX = 36_500;
const OPTIONS: OptionNames<RetentionOptions> = {
  messagesDays: true,
  inboxDays: true,
  receiptsDays: true,
  aggregatesDays: true,
  inboxMarksDays: true,
  retryDays: true,
  restoreDays: true,
  intervalMs: true,
  url: true,
};

/** @internal */
export function daysToMs(name: string, days: unknown): number | undefined {
  if (days === undefined || days === null) return undefined;
  if (typeof days === 'number' && days >= 0 && days <= DAYS_MAX) return Math.round(days * DAY_MS);
  throw invalidArgument(`${name} must be a number from 0 to ${DAYS_MAX}`);
}

/** @internal As the library reads it. */
export function retentionArgument(retention: boolean | RetentionOptions | undefined): boolean | object {
  if (retention === undefined || retention === null || typeof retention === 'boolean') return retention === true;
  refuseUnknownOptions('retention', retention, OPTIONS);
  const { intervalMs, url, ...periods } = retention;
  const inMs = Object.entries(periods).map(
    ([name, days]) => [name.replace(/Days$/, 'Ms'), daysToMs(`retention.${name}`, days)] as const,
  );
  // As a text, because JSON would turn NaN into an absent value.
  return { ...Object.fromEntries(inMs), intervalMs: intervalMs?.toString(), url };
}
