// The outboxes that a mounted console shows.
import { invalidArgument } from '../foundation/errors.js';
import { refuseUnknownOptions } from '../foundation/options.js';
import type { Session } from '../session/session.js';
import { type RetentionOptions, daysToMs } from './retention.js';

export interface ConsoleOutbox {
  /** Default: the bus's store. On PostgreSQL its login needs the duty reader, and operator for repairs. */
  url?: string;
  /** The outbox's PostgreSQL schema; on SQLite its tables' prefix. */
  schema?: string;
  /** The tenants whose users see it. Without it, one of several databases with the same schema is shown only to users of all tenants. */
  tenants?: readonly string[];
  /** How long after its enqueue a message may be sent again without a confirmation. It can only shorten the window that a purge has stored. Default: that of its relay's `retention`. */
  retryDays?: number;
}

const noted = new WeakMap<Session, Map<string, ConsoleOutbox>>();

const withoutLogin = (url: string): string => url.replace(/\/\/[^/]*@/, '//');

/** An outbox is often installed by one login and relayed by another. */
const keyOf = (url: string, schema: string | undefined): string => JSON.stringify([withoutLogin(String(url)), schema]);

/** The last part of a URL's path. Other connection strings get no name, because any part of them may be a password. */
function databaseOf(url: string): string | undefined {
  return /^(?:sqlite:|postgres(?:ql)?:\/\/[^/?]*\/)(?:[^?@]*[/\\])?([\w-]+)(?:\.\w+)*(?:\?|$)/.exec(url)?.[1];
}

/** @internal Remembers an outbox that this application uses. */
export function noteOutbox(
  session: Session,
  url: string,
  schema: string | undefined,
  retention?: boolean | RetentionOptions,
): void {
  const all = noted.get(session) ?? new Map<string, ConsoleOutbox>();
  const key = keyOf(url, schema);
  const retryDays = (typeof retention === 'object' ? retention?.retryDays : undefined) ?? all.get(key)?.retryDays;
  noted.set(session, all.set(key, { url, schema, retryDays }));
}

/** @internal */
export function checkOutbox(outbox: ConsoleOutbox): void {
  refuseUnknownOptions("the console's outbox", outbox, { url: true, schema: true, tenants: true, retryDays: true });
  if (Object.hasOwn(outbox, 'url') && !outbox.url)
    throw invalidArgument("the url of the console's outbox is undefined or empty: set the variable that it comes from");
  daysToMs('retryDays', outbox.retryDays);
}

/** A loop over tenants lists a shared database once for each of them. */
function mergeRepeats(listed: readonly ConsoleOutbox[]): ConsoleOutbox[] {
  const merged = new Map<string, ConsoleOutbox>();
  for (const outbox of listed) {
    const key = JSON.stringify([outbox.url, outbox.schema]);
    const earlier = merged.get(key);
    const tenants = earlier?.tenants ? [earlier.tenants, outbox.tenants ?? []].flat() : outbox.tenants;
    merged.set(key, { ...outbox, ...earlier, tenants });
  }
  return [...merged.values()];
}

/** @internal */
export interface NamedOutbox extends Pick<ConsoleOutbox, 'schema' | 'tenants'> {
  name: string;
  database: string | undefined;
  url: string;
  retryMs: number | undefined;
}

/** @internal As the library reads them. */
export function outboxArguments(session: Session, listed: readonly ConsoleOutbox[] | undefined): NamedOutbox[] {
  const used = [...(noted.get(session) ?? [])];
  // An installation may reach the same database by another address, such as past a pooler.
  const installed = session.outboxes
    .filter(({ schema }) => !used.some(([, outbox]) => outbox.schema === schema))
    .map((outbox) => [keyOf(outbox.url, outbox.schema), outbox] as const);
  const known = new Map<string, ConsoleOutbox>([...installed, ...used]);
  // Sorted, because replicas must give their sources the same names, whichever relay started first.
  const shown = listed ?? [...known].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, outbox]) => outbox);
  return mergeRepeats(shown).map(({ url = session.test.outboxUrl ?? session.store, schema, tenants, retryDays }) => ({
    name: schema || 'default',
    database: databaseOf(url),
    url,
    schema,
    tenants,
    retryMs: daysToMs('retryDays', retryDays ?? known.get(keyOf(url, schema))?.retryDays),
  }));
}
