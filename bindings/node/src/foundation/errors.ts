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
  instancePath: string;
  schemaPath: string;
  keyword: string;
  message: string;
}

export interface ErrorDetails {
  code: string;
  message: string;
  kind: ErrorKind;
  retriable?: boolean;
  sqlstate?: string;
  payloadErrors?: PayloadError[];
}

export class TrilhaError extends Error {
  /** A stable name, such as PAYLOAD_INVALID. */
  readonly code: string;
  readonly kind: ErrorKind;
  /** The same call may succeed later. */
  readonly retriable: boolean;
  declare readonly sqlstate?: string;
  declare readonly payloadErrors?: PayloadError[];
  /** Of a failed publish. After the kind 'outcome unknown', publish again with this `event_id`: it is stored once. */
  declare eventId?: string;

  constructor(details: ErrorDetails, options?: { cause?: unknown }) {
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
