import { type EventoConsultado, reviveEvent } from '../foundation/dto.js';
import { type ErrorDetails, invalidArgument, TrilhaError } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../session/native.js';
import type { Session } from '../session/session.js';

/** An outbox and its inbox. Those in the log's own database are found without being named. */
export interface SubjectSource {
  name: string;
  store: string;
  schema?: string;
}

export interface SubjectOptions {
  /** The value at the rule's `titular`. */
  subject: string | number | bigint;
  /** The tenant of the person's events. It is never inherited from a handler. Default: events without a tenant. */
  tenantId?: string;
  /** The `categoria` of the subject's rules. Default: rules without one. */
  kind?: string;
  /** Outboxes in other databases, or that need another role. */
  sources?: readonly SubjectSource[];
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
  | 'set_aside'
  | 'categoria'
  | 'tenants'
  | 'tenant'
  | 'file';

export type SubjectRecordState =
  'readable' | 'sealed' | 'expired' | 'erased' | 'unreadable' | 'tombstone' | 'mentioned' | 'not_covered' | 'unreached';

export interface SubjectDeadLetter {
  id: string;
  colonia: string;
  status: string;
  /** Of its error text. */
  state: 'readable' | 'sealed' | 'erased';
  /** In an export, unless they may quote another person's values. */
  mensagem_erro?: string;
  pilha_erro?: string;
}

/** One thing that is held about a person; of an erasure, a count of such things. Its kind decides which members it has. */
export interface SubjectRecord {
  kind: SubjectRecordKind;
  state: SubjectRecordState;
  source?: string;
  tipo?: string;
  /** The pointers of the person's values. */
  fields?: string[];
  event?: EventoConsultado;
  /** Of an event that has some. */
  dead_letters?: SubjectDeadLetter[];
  message_id?: string;
  enqueued_at?: string;
  revision?: number;
  /** A message's status at each destination. */
  destinations?: Record<string, string>;
  destination?: string;
  consumer?: string;
  /** In an export: the payload of a message that is only about this person; else `values` has theirs, by pointer. */
  payload?: unknown;
  values?: Record<string, unknown>;
  /** In an export, unless they may quote another person's values. */
  text?: string;
  result?: string;
  /** Of an erasure. */
  count?: number;
  tenant_id?: string;
  /** Why something is 'unreached' or 'not_covered'. */
  code?: string;
  detail?: string;
}

export interface SubjectReport {
  /** False on a SubjectIncompleteError, and with a record of the kind 'outbox', 'tenant' or 'file'. Its `detail` says
   * what is left. */
  complete: boolean;
  records: SubjectRecord[];
}

export interface SubjectErasure extends SubjectReport {
  titular_id: string;
  /** Nothing was left to do. */
  already_erased: boolean;
  dry_run: boolean;
}

/** Some records are 'unreached'. Everything else was done: fix the cause and call again. */
export class SubjectIncompleteError extends TrilhaError {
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
  sources: true,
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
