/** The class of an error; `code` names the exact cause. */
export type ErrorKind =
  | 'invalid'
  | 'not found'
  | 'conflict'
  | 'usage'
  | 'limit'
  | 'unavailable'
  | 'outcome unknown'
  | 'denied'
  | 'corrupt'
  | 'no memory'
  | 'input/output'
  | 'timeout'
  | 'cancelled'
  | 'unsupported'
  | 'internal';

/** One reason why a payload does not match its schema. It never contains a value of the payload. */
export interface PayloadError {
  /** The JSON Pointer of the value in the payload. */
  instancePath: string;
  /** The path of the schema's keyword that the value fails. */
  schemaPath: string;
  /** That keyword, such as 'required'. */
  keyword: string;
  /** What is wrong, in a sentence for people. */
  message: string;
}

export interface ErrorDetails {
  /** A stable name, such as PAYLOAD_INVALID. */
  code: string;
  /** The cause, in a sentence for people. */
  message: string;
  /** The class of the error. */
  kind: ErrorKind;
  /** The same call may succeed later. Default: false. */
  retriable?: boolean;
  /** The SQLSTATE, if the database reported the error. */
  sqlstate?: string;
  /** Why a payload does not match its schema. */
  payloadErrors?: PayloadError[];
}

/** A failure of Trilha. Decide by its `code`, `kind` or `retriable`, and not by its message. */
export class TrilhaError extends Error {
  /** A stable name, such as PAYLOAD_INVALID. */
  readonly code: string;
  /** The class of the error; `code` names the exact cause. */
  readonly kind: ErrorKind;
  /** The same call may succeed later. */
  readonly retriable: boolean;
  /** The SQLSTATE, if the database reported the error. */
  declare readonly sqlstate?: string;
  /** Why a payload does not match its schema. */
  declare readonly payloadErrors?: PayloadError[];
  /** Of a failed publish. After the kind 'outcome unknown', publish again with this `event_id`: it is stored once. */
  declare eventId?: string;

  constructor(
    details: ErrorDetails,
    options?: {
      /** The error that led to this one. */
      cause?: unknown;
    },
  ) {
    super(details.message, options);
    this.code = details.code;
    this.kind = details.kind;
    this.retriable = details.retriable ?? false;
    if (details.sqlstate !== undefined) this.sqlstate = details.sqlstate;
    if (details.payloadErrors?.length) this.payloadErrors = details.payloadErrors;
  }
}
TrilhaError.prototype.name = 'TrilhaError';

/** @internal */
export function invalidArgument(message: string): TrilhaError {
  return new TrilhaError({ code: 'ARGUMENT_INVALID', kind: 'usage', message });
}

/** @internal */
export function closedError(): TrilhaError {
  return new TrilhaError({ code: 'ASYNC_CLOSED', kind: 'cancelled', message: 'the bus is closed' });
}

/** @internal For a rejection that is reported elsewhere, or that nobody could act on. */
export const ignore = (): void => undefined;
