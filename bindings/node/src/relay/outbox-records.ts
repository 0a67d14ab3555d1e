// What OutboxOperator returns. The members are those of the command line's JSON; times are RFC 3339.

export type MessageStatus = 'Pending' | 'Dispatching' | 'Failed' | 'DeadLettered' | 'Dispatched' | 'Discarded';
export type ReceiptFact = 'Received' | 'Applied' | 'Refused' | 'Unknown' | 'Conflict';
/** Where two revisions differ, as JSON Pointers and without values. */
export type PayloadDiff = { op: 'add' | 'remove' | 'replace'; path: string }[];

/** It has the name, unit and labels that `trilha serve` exports, without the label `source`. */
export interface OutboxMetric {
  name: string;
  help: string;
  type: 'gauge' | 'counter';
  samples: { labels: Record<string, string>; value: number }[];
}

/** One aggregate's unfinished messages for one destination, described by the first of them. */
export interface OutboxLane {
  destination: string;
  tenant_id: string;
  aggregate_type: string;
  aggregate_key: string;
  head_sequence: string;
  message_id: string;
  message_type: string;
  attempts: number;
  due_at: string | null;
  owner: string | null;
  error_code: string | null;
  error_text: string | null;
  behind: number;
  head_at: string;
  failed_at: string | null;
  held: string | null;
  place: string;
  status: MessageStatus;
}

export interface MessageDelivery {
  destination: string;
  held: string | null;
  attempts: number;
  next_attempt_at: string | null;
  lease_until: string | null;
  dispatched_at: string | null;
  dispatched_revision: number;
  received_at: string | null;
  applied_at: string | null;
  said: string | null;
  said_at: string | null;
  status: MessageStatus;
}

export interface MessageAttempt {
  destination: string;
  attempt: number;
  at: string;
  worker: string | null;
  error_code: string | null;
  error_text: string | null;
  /** From inspect(), if a handler threw: the id that `--cause` takes, the error's class, and where it was thrown. */
  cause?: string;
  error_class?: string;
  error_location?: string;
}

export interface MessageRevision {
  revision: number;
  at: string;
  user: string | null;
  reason: string | null;
  payload_bytes: number;
  payload_sha256: string | null;
  accepted: string | null;
  diff: PayloadDiff | null;
}

export interface MessageReceipt {
  destination: string;
  revision: number;
  operation_id: string | null;
  stated_at: string | null;
  recorded_at: string;
  source: string;
  user: string;
  note: string | null;
  fact: ReceiptFact;
}

export interface InspectedMessage {
  tenant_id: string;
  company_id: string | null;
  aggregate_type: string;
  aggregate_key: string;
  aggregate_sequence: string;
  message_type: string;
  version: string;
  origin: string;
  correlation_id: string;
  causation_id: string | null;
  traceparent: string | null;
  occurred_at: string;
  created_at: string;
  revision: number;
  payload_bytes: number;
  payload_sha256: string;
  deliveries: MessageDelivery[];
  /** The failed ones. */
  attempts: MessageAttempt[];
  revisions: MessageRevision[];
  receipts: MessageReceipt[];
}

/** These texts can quote the payload. */
export interface RevealedErrors {
  /** The failed ones, oldest first, with their whole `error_text`. */
  attempts: MessageAttempt[];
  /** Each destination's last failed answer. `body` is the start of a webhook's response, or else the error text. */
  answers: {
    destination: string;
    at: string;
    error_code: string | null;
    status: number | null;
    duration_ms: number | null;
    body: string | null;
  }[];
}

/** `revived` counts the lanes that are due again, and `accepted` names the destinations that have an earlier revision. */
export interface CorrectedMessage {
  revision: number;
  revived: number;
  accepted: string | null;
  dry_run: boolean;
  diff: PayloadDiff;
}

/** `messages` includes the delivered ones after the `selected` ones in their lanes. */
export interface ResentMessages {
  destination: string;
  selected: number;
  messages: number;
  lanes: number;
  corrected: number;
  dead: number;
  leased: number;
  purged: number;
  dry_run: boolean;
}

export interface PurgedRows {
  messages: number;
  inbox_rows: number;
  receipts: number;
  aggregates: number;
  inbox_marks: number;
  dry_run: boolean;
}
