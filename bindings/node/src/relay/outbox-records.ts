// What OutboxOperator returns. The members are those of the command line's JSON; times are RFC 3339.

export type MessageStatus = 'Pending' | 'Dispatching' | 'Failed' | 'DeadLettered' | 'Dispatched' | 'Discarded';
export type ReceiptFact = 'Received' | 'Applied' | 'Refused' | 'Unknown' | 'Conflict';
/** Where two revisions differ, as JSON Pointers and without values. */
export type PayloadDiff = {
  /** How the value changed. */
  op: 'add' | 'remove' | 'replace';
  /** The value's JSON Pointer. */
  path: string;
}[];

/** It has the name, unit and labels that `trilha serve` exports, without the label `source`. */
export interface OutboxMetric {
  /** Such as 'trilha_outbox_lanes_ready'. */
  name: string;
  /** What it measures. */
  help: string;
  /** Its type in Prometheus. */
  type: 'gauge' | 'counter';
  /** One for each combination of labels. */
  samples: {
    /** Such as `{ destination: 'mail' }`. */
    labels: Record<string, string>;
    /** In the unit that the metric's name gives. */
    value: number;
  }[];
}

/** One aggregate's unfinished messages for one destination, described by the first of them. */
export interface OutboxLane {
  /** The lane's destination. */
  destination: string;
  /** The aggregate's tenant. */
  tenant_id: string;
  /** The kind of thing that the messages are about. */
  aggregate_type: string;
  /** The key of that thing. */
  aggregate_key: string;
  /** The first message's position among those of its aggregate. */
  head_sequence: string;
  /** The first message's UUID. */
  message_id: string;
  /** The first message's type. */
  message_type: string;
  /** Its failed attempts, including those whose lease ran out. */
  attempts: number;
  /** The time of its next attempt, or the end of its lease; null if it is never sent without an operator. */
  due_at: string | null;
  /** The worker that has the lease, if any. */
  owner: string | null;
  /** The code of its last failure. */
  error_code: string | null;
  /** The part of that failure's text that cannot quote the payload. revealErrors() returns all of it. */
  error_text: string | null;
  /** The messages that wait behind the first, counted up to 1,000. */
  behind: number;
  /** When the first message was enqueued. */
  head_at: string;
  /** When it failed last; null if it has not failed. */
  failed_at: string | null;
  /** Why nobody sends it although it is due, such as 'BREAKER_OPEN'; null if it is not held. */
  held: string | null;
  /** A pagination cursor, for the filter's `after`. */
  place: string;
  /** The first message's status. */
  status: MessageStatus;
}

export interface MessageDelivery {
  /** The destination that this state belongs to. */
  destination: string;
  /** Why nobody sends the message although it is due, such as 'BREAKER_OPEN'; null if it is not held. */
  held: string | null;
  /** Its attempts at this destination. */
  attempts: number;
  /** When it is tried again, if it waits for that. */
  next_attempt_at: string | null;
  /** When its lease ends, if a worker has one. */
  lease_until: string | null;
  /** When the destination acknowledged it; null if it has not, or if the time is unknown. */
  dispatched_at: string | null;
  /** The revision that the destination acknowledged; 0: none. */
  dispatched_revision: number;
  /** When the destination received it, according to a receipt. */
  received_at: string | null;
  /** When the destination applied it, according to a receipt. */
  applied_at: string | null;
  /** The fact of the last receipt, such as 'Applied'. */
  said: string | null;
  /** When that receipt was recorded. */
  said_at: string | null;
  /** The message's status at this destination. */
  status: MessageStatus;
}

export interface MessageAttempt {
  /** Where the attempt failed. */
  destination: string;
  /** The attempt's number, from 1. */
  attempt: number;
  /** When it failed. */
  at: string;
  /** The worker that made it, as 'host:pid:random'. */
  worker: string | null;
  /** The failure's code. */
  error_code: string | null;
  /** The failure's text. Only revealErrors() returns the part that can quote the payload. */
  error_text: string | null;
  /** From inspect(), if a handler threw: the id that `--cause` takes. */
  cause?: string;
  /** The class of the error that the handler threw. */
  error_class?: string;
  /** Where in the code it was thrown. */
  error_location?: string;
}

export interface MessageRevision {
  /** 1 is the enqueued payload, and each correction adds one. */
  revision: number;
  /** When this revision was stored. */
  at: string;
  /** Who corrected the message; null for revision 1. */
  user: string | null;
  /** Why; null for revision 1. */
  reason: string | null;
  /** The payload's size; 0 once the message is purged. */
  payload_bytes: number;
  /** The payload's hash, in hexadecimal; null once the message is purged. */
  payload_sha256: string | null;
  /** The names of the destinations that had acknowledged an earlier revision, if any. */
  accepted: string | null;
  /** What the correction changed; null for revision 1. */
  diff: PayloadDiff | null;
}

export interface MessageReceipt {
  /** The destination that reported. */
  destination: string;
  /** The revision that it speaks of. */
  revision: number;
  /** The destination's own name for what it did. */
  operation_id: string | null;
  /** Since when the fact holds, according to the destination. */
  stated_at: string | null;
  /** When the outbox stored the receipt. */
  recorded_at: string;
  /** How it became known: 'operator', 'query', 'callback' or 'correction'. */
  source: string;
  /** Who recorded it. */
  user: string;
  /** A remark for other operators. */
  note: string | null;
  /**
   * What the destination says. 'Unknown': it does not know the message. 'Conflict': it has other content under this
   * id.
   */
  fact: ReceiptFact;
}

export interface InspectedMessage {
  /** The message's tenant. */
  tenant_id: string;
  /** A subdivision of the tenant. */
  company_id: string | null;
  /** The kind of thing that the message is about. */
  aggregate_type: string;
  /** The key of that thing. */
  aggregate_key: string;
  /** The message's position among those of its aggregate. */
  aggregate_sequence: string;
  /** The message's type. */
  message_type: string;
  /** The semantic version of its payload. */
  version: string;
  /** The producer's name. */
  origin: string;
  /** The UUID that links the messages of one flow. */
  correlation_id: string;
  /** The id of the message or event whose handler enqueued this one. */
  causation_id: string | null;
  /** The W3C Trace Context of the enqueue. */
  traceparent: string | null;
  /** When it happened, according to the producer. */
  occurred_at: string;
  /** When the outbox stored it. */
  created_at: string;
  /** The payload's current revision; 1 until somebody corrects it. */
  revision: number;
  /** The size of that revision. */
  payload_bytes: number;
  /** The hash of that revision, in hexadecimal. */
  payload_sha256: string;
  /** The message's state at each of its destinations. */
  deliveries: MessageDelivery[];
  /** Its failed attempts. */
  attempts: MessageAttempt[];
  /** The versions of its payload, without their values. */
  revisions: MessageRevision[];
  /** What its destinations have reported about it. */
  receipts: MessageReceipt[];
}

/** These texts can quote the payload. */
export interface RevealedErrors {
  /** The failed ones, oldest first, with their whole `error_text`. */
  attempts: MessageAttempt[];
  /** Each destination's last failed answer. `body` is the start of a webhook's response, or else the error text. */
  answers: {
    /** The destination that answered. */
    destination: string;
    /** When it answered. */
    at: string;
    /** The failure's code. */
    error_code: string | null;
    /** A webhook's HTTP status, if it sent one. */
    status: number | null;
    /** How long the attempt took, in milliseconds. */
    duration_ms: number | null;
    /** The start of a webhook's response, or else the error text. */
    body: string | null;
  }[];
}

/** `revived` counts the lanes that are due again, and `accepted` names the destinations that have an earlier revision. */
export interface CorrectedMessage {
  /** The new revision. */
  revision: number;
  /** The number of lanes that are due again. */
  revived: number;
  /** The names of the destinations that have an earlier revision, if any. */
  accepted: string | null;
  /** True if nothing was changed. */
  dry_run: boolean;
  /** What differs from the previous revision. */
  diff: PayloadDiff;
}

/** `messages` includes the delivered ones after the `selected` ones in their lanes. */
export interface ResentMessages {
  /** The destination that gets them again. */
  destination: string;
  /** The messages that the options select. */
  selected: number;
  /** All that are sent again: the selected ones, and the delivered ones after them in their lanes. */
  messages: number;
  /** The lanes that go back to an earlier message. */
  lanes: number;
  /** Those of `messages` that were corrected since their delivery. Their newest payload is sent. */
  corrected: number;
  /** The lanes whose dead letter gets new attempts. */
  dead: number;
  /** The lanes that a worker holds. They start when its lease has run out. */
  leased: number;
  /** The aggregates with selected messages that were purged, and so cannot be sent. */
  purged: number;
  /** True if the call only counted. */
  dry_run: boolean;
}

export interface PurgedRows {
  /** The deleted messages. */
  messages: number;
  /** The deleted rows of the inbox. */
  inbox_rows: number;
  /** The deleted receipts. */
  receipts: number;
  /** The deleted counters of idle aggregates. */
  aggregates: number;
  /** The idle aggregates that an ordered inbox has forgotten. */
  inbox_marks: number;
  /** True if the call only counted. */
  dry_run: boolean;
}
