import { type EventoConsultado, reviveEvent } from '../foundation/dto.js';
import { type ErrorDetails, TrilhaError, invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';
import type { Session } from '../session/session.js';

/** An outbox and its inbox. Those in the log's own database are found without being named. */
export interface SubjectSource {
  /** Your name for it, which appears as the `source` of its records. */
  name: string;
  /** Its database: 'sqlite:PATH' or 'postgresql://…'. */
  store: string;
  /** Its PostgreSQL schema; on SQLite its tables' prefix. */
  schema?: string;
}

export interface SubjectOptions {
  /** The value at the rule's `titular`. */
  subject: string | number | bigint;
  /** The tenant of the person's events. It is never inherited from a handler. Default: events without a tenant. */
  tenantId?: string;
  /** The `categoria` of the subject's rules. Default: rules without one. */
  kind?: string;
  /** The same id in another tenant or of another kind is another person, and so leaves the request complete. */
  exact?: boolean;
  /** Outboxes in other databases, or that need another role. */
  sources?: readonly SubjectSource[];
  /** The `origem` of each outbox that no longer exists. Events from them leave the request complete. */
  retiredOrigins?: readonly string[];
  /** For the audit trail. Default: the bus's `user`. */
  user?: string;
  /** For the audit trail. Do not name the person in it. */
  reason?: string;
}

export interface ExportSubjectOptions extends SubjectOptions {
  reason: string;
}

export interface EraseSubjectOptions extends ExportSubjectOptions {
  /** Only count what would be erased. */
  dryRun?: boolean;
  /** Also empty the payloads of the messages in the state 'mentioned'. */
  mentions?: boolean;
  /** Erase although nothing about the subject is found, so that messages in other outboxes reach the log erased. */
  force?: boolean;
}

export type SubjectRecordKind =
  | 'event'
  | 'dead_letter'
  | 'message'
  | 'revision'
  | 'attempt'
  | 'receipt'
  | 'inbox'
  | 'copy'
  | 'log'
  | 'outbox'
  | 'origin'
  | 'set_aside'
  | 'categoria'
  | 'tenants'
  | 'tenant'
  | 'file';

export type SubjectRecordState =
  'readable' | 'sealed' | 'expired' | 'erased' | 'unreadable' | 'tombstone' | 'mentioned' | 'not_covered' | 'unreached';

export interface SubjectDeadLetter {
  /** The dead letter's id. */
  id: string;
  /** The colony whose handler failed. */
  colonia: string;
  /** Its status, such as 'pendente' or 'resolved'. */
  status: string;
  /** Of its error text. */
  state: 'readable' | 'sealed' | 'erased';
  /** The error's message. It is present in an export, unless it may quote another person's values. */
  mensagem_erro?: string;
  /** The error's stack, under the same condition. */
  pilha_erro?: string;
}

/** One thing that is held about a person; of an erasure, a count of such things. Its kind decides which members it has. */
export interface SubjectRecord {
  /** What is held, such as an 'event' or a 'message'; or what was not searched, such as an 'outbox'. */
  kind: SubjectRecordKind;
  /**
   * Whether it can be read. 'mentioned': a payload has the subject's value, but no rule says whose data it is.
   * 'not_covered': it is outside this request. 'unreached': the request failed there.
   */
  state: SubjectRecordState;
  /** The name of the outbox, tenant or categoria. */
  source?: string;
  /** The type of the event or message. */
  tipo?: string;
  /** The pointers of the person's values. */
  fields?: string[];
  /** The event itself, in a record of the kind 'event'. */
  event?: EventoConsultado;
  /** Of an event that has some. */
  dead_letters?: SubjectDeadLetter[];
  /** The id of the outbox message that the record belongs to. */
  message_id?: string;
  /** When that message was enqueued, in ISO 8601. */
  enqueued_at?: string;
  /** The revision of its payload; 1 is the enqueued one. */
  revision?: number;
  /** A message's status at each destination. */
  destinations?: Record<string, string>;
  /** The destination of an attempt or a receipt, or the one that holds a copy. */
  destination?: string;
  /** The consumer of an inbox's row. */
  consumer?: string;
  /** In an export: the payload of a message that is only about this person; else `values` has theirs, by pointer. */
  payload?: unknown;
  /** In an export: this person's values, by JSON Pointer. */
  values?: Record<string, unknown>;
  /** In an export: the text of an attempt or a receipt, unless it may quote another person's values. */
  text?: string;
  /** In an export: the result that an inbox stored, under the same condition. */
  result?: string;
  /** Of an erasure. */
  count?: number;
  /** The tenant that the record belongs to. */
  tenant_id?: string;
  /** Why something is 'unreached' or 'not_covered'. */
  code?: string;
  /** A short description, such as what is left to do. */
  detail?: string;
}

export interface SubjectReport {
  /** False only on a SubjectIncompleteError. The `detail` of a record says what is left. */
  complete: boolean;
  /** Everything that was found, and everything that could not be searched. */
  records: SubjectRecord[];
}

export interface SubjectErasure extends SubjectReport {
  /** The id by which a tombstone names this person. */
  titular_id: string;
  /** Nothing was left to do. */
  already_erased: boolean;
  /** True if the call only counted. */
  dry_run: boolean;
}

/** Something was not reached, or an outbox, tenant or kind is not covered. Everything else was done: fix the cause and call again. */
export class SubjectIncompleteError extends TrilhaError {
  /** The report of everything that was done. It is not enumerable, so logging the error does not print it. */
  declare readonly result: SubjectReport | SubjectErasure;

  constructor(details: ErrorDetails, result: SubjectReport) {
    super(details);
    // Not enumerable, so that logging the error does not print the person's data.
    Object.defineProperty(this, 'result', { value: result });
  }
}
SubjectIncompleteError.prototype.name = 'SubjectIncompleteError';

const OPTIONS: OptionNames<SubjectOptions> = {
  subject: true,
  tenantId: true,
  kind: true,
  exact: true,
  sources: true,
  retiredOrigins: true,
  user: true,
  reason: true,
};
const ERASE_OPTIONS: OptionNames<EraseSubjectOptions> = { ...OPTIONS, dryRun: true, mentions: true, force: true };
const SOURCE_OPTIONS: OptionNames<SubjectSource> = { name: true, store: true, schema: true };

function sourceTexts(source: SubjectSource): string[] {
  refuseUnknownOptions('sources', source, SOURCE_OPTIONS);
  if (!source.name || !source.store) throw invalidArgument('each source needs a name and a store');
  return [source.name, source.store, source.schema ?? ''];
}

async function run(session: Session, options: SubjectOptions, mode: object): Promise<SubjectReport> {
  const { subject, sources = [] } = options;
  if (typeof subject !== 'string' && typeof subject !== 'bigint' && !Number.isSafeInteger(subject))
    throw invalidArgument('subject must be a string, a safe integer or a bigint');
  if (!Array.isArray(sources)) throw invalidArgument('sources must be an array');
  const request = { ...options, ...mode, subject: String(subject), sources: sources.flatMap(sourceTexts) };
  const [result, error] = (await session.job('subject', request)) as [SubjectReport, ErrorDetails?];
  for (const record of result.records) if (record.event !== undefined) reviveEvent(record.event);
  if (error !== undefined) throw new SubjectIncompleteError(error, result);
  return result;
}

/** @internal */
export async function searchSubject(
  session: Session,
  options: SubjectOptions,
  withValues: boolean,
): Promise<SubjectReport> {
  refuseUnknownOptions(withValues ? 'exportSubject' : 'reportSubject', options, OPTIONS);
  return run(session, options, { withValues });
}

/** @internal */
export async function eraseSubject(session: Session, options: EraseSubjectOptions): Promise<SubjectErasure> {
  refuseUnknownOptions('eraseSubject', options, ERASE_OPTIONS);
  // An erasure cannot be undone, so a value such as 'yes' must not be taken for false.
  for (const name of ['dryRun', 'mentions', 'force'] as const)
    if (typeof (options[name] ?? false) !== 'boolean') throw invalidArgument(`${name} must be a boolean`);
  return (await run(session, options, { erases: true })) as SubjectErasure;
}
