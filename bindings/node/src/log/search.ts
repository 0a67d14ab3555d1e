import { type ConsultarEventosDto, type EventoConsultado, reviveEvent, withToJson } from '../foundation/dto.js';
import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';
import { refuseIgnoredValues } from '../session/option-values.js';
import type { Session } from '../session/session.js';

/** A string matches only strings. Any other value also matches the string that spells it. */
export type SearchValue = string | number | bigint | boolean | null;

export interface SearchOptions extends Omit<ConsultarEventosDto, 'deslocamento'> {
  /** Fields and their values, which must all match. `'a.b'` is a nested field; in an array any item may match.
   * With `tenant_id` it may be empty, to list that tenant's events. */
  where: Record<string, SearchValue>;
  /** Only this tenant's events. */
  tenant_id?: string;
  /** Only events about this kind of aggregate. */
  aggregate_type?: string;
  /** Only events with this aggregate key. */
  aggregate_key?: string;
  /** For the next page: `proximo` of this one. */
  apos?: bigint | number | null;
  /** Searches from the end of the log. Default: false. */
  newestFirst?: boolean;
  /** The time limit of one page, in milliseconds. Default: 10,000. */
  timeoutMs?: number;
  /** Allows the clear value of a hashed field. Set it only for an operator; each call is audited and rate-limited. */
  allowHashed?: boolean;
  /** For the audit trail and the rate limit. Default: the bus's `user`. */
  user?: string;
  /** Why you search, for the audit trail. */
  reason?: string;
}

export interface SearchPage {
  /** The matching events of this page. */
  linhas: EventoConsultado[];
  /** null: there are no more matches. */
  proximo: bigint | null;
  /** The state of the payload index, which `trilha log index` builds on PostgreSQL. */
  index: 'unsupported' | 'missing' | 'unfinished' | 'ready';
  /** A field was searched by its tokens. */
  hashed: boolean;
  /** The time limit ended the page early, so it may be short or empty: continue from `proximo`. */
  timed_out: boolean;
  /** After a timeout: its cause and what to do. */
  notice: string | null;
}

/** @internal A query and a search both take these. */
export const EVENT_FILTERS: OptionNames<Omit<ConsultarEventosDto, 'deslocamento'>> = {
  tipo: true,
  origem: true,
  correlacao_id: true,
  timestamp_inicio: true,
  timestamp_fim: true,
  sequence_inicio: true,
  sequence_fim: true,
  limite: true,
};
const OPTIONS: OptionNames<SearchOptions> = {
  where: true,
  ...EVENT_FILTERS,
  tenant_id: true,
  aggregate_type: true,
  aggregate_key: true,
  apos: true,
  newestFirst: true,
  timeoutMs: true,
  allowHashed: true,
  user: true,
  reason: true,
};

function condition([field, value]: [string, unknown]): string {
  const name = field.replace(/\\.|[\\=]/gs, (found) => (found.length === 1 ? `\\${found}` : found));
  if (typeof value === 'string') return `${name}=${JSON.stringify(value)}`;
  if (value === null || typeof value === 'boolean' || typeof value === 'bigint' || Number.isFinite(value))
    return `${name}=${String(value)}`;
  throw invalidArgument(
    `where.${field} must be a string, a finite number, a boolean or null; write a nested field as 'a.b'`,
  );
}

/** @internal */
export async function searchEvents(session: Session, options: SearchOptions): Promise<SearchPage> {
  refuseUnknownOptions('searchEvents', options, OPTIONS);
  refuseIgnoredValues('searchEvents', options);
  if (typeof options.where !== 'object' || options.where === null || Array.isArray(options.where)) {
    throw invalidArgument('where must be an object of fields and values');
  }
  const page = (await session.job('searchEvents', {
    ...options,
    where: Object.entries(options.where).map(condition),
  })) as SearchPage;
  page.linhas.forEach(reviveEvent);
  if (page.proximo !== null) page.proximo = BigInt(page.proximo);
  if (page.notice !== null) session.log({ level: 'warn', name: 'search.timeout', message: page.notice, fields: {} });
  return withToJson(page);
}
