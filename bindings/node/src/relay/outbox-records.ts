// Generated from docs/openapi.yaml by `make reference`. Do not edit.

export type MessageStatus = 'Pending' | 'Dispatching' | 'Failed' | 'DeadLettered' | 'Dispatched' | 'Discarded';

export type ReceiptFact = 'Received' | 'Applied' | 'Refused' | 'Unknown' | 'Conflict';

/**
 * Where two revisions differ, as JSON Pointers and without values. A long list ends with an entry that has only `more`.
 */
export type PayloadDiff = {
  /** How the value changed. */
  op?: 'add' | 'remove' | 'replace';
  /** The value's JSON Pointer. */
  path?: string;
  /** The number of changes that are not listed. */
  more?: number;
}[];

/**
 * A metric that the npm package reads. It has the name, unit and labels that `trilha serve` exports, without the label
 * `source`.
 */
export interface OutboxMetric {
  /** Such as 'trilha_outbox_lanes_ready'. */
  name: string;
  /** What it measures. */
  help: string;
  /** Its type in Prometheus. */
  type: 'gauge' | 'counter';
  /** One for each combination of labels. */
  samples: {
    /** Such as `{ destination: "mail" }`. */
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
  /** The first message's status. */
  status: 'Pending' | 'Dispatching' | 'Failed' | 'DeadLettered';
  /** The first message's position among those of its aggregate. */
  head_sequence: string;
  /** Its failed attempts, including those whose lease ran out. */
  attempts: number;
  /** The messages that wait behind the first, counted up to 1,000. */
  behind: number;
  /** The first message's UUID. */
  message_id: string;
  /** The first message's type. */
  message_type: string;
  /** The time of its next attempt, or the end of its lease; null if it is never sent without an operator. */
  due_at: string | null;
  /** The worker that has the lease, if any. */
  owner: string | null;
  /** The code of its last failure. */
  error_code: string | null;
  /**
   * The part of that failure's text that cannot quote the payload. Revealing the message's errors returns all of it.
   */
  error_text: string | null;
  /** When the first message was enqueued. */
  head_at: string;
  /** When it failed last; null if it has not failed. */
  failed_at: string | null;
  /** Why nobody sends it although it is due, such as 'BREAKER_OPEN'; null if it is not held. */
  held: string | null;
  /** A pagination cursor. Pass it as `apos`, or in Node as `after`, to get the lanes after this one. */
  place: string;
  /** If a handler threw: the id that selects the failures with this class and location. */
  cause?: string;
  /** The class of the error that the handler threw. */
  error_class?: string;
  /** Where in the code it was thrown. */
  error_location?: string;
  /** Why it waits, such as 'no_handler' or 'lanes_failing'; absent while it only takes its turn. */
  wait_reason?: string;
}

export interface MessageRecord {
  /** The message's tenant. */
  tenant_id: string;
  /** A subdivision of the tenant. */
  company_id: string | null;
  /** The kind of thing that the message is about. */
  aggregate_type: string;
  /** The key of that thing. */
  aggregate_key: string;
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
  /** The hash of the current revision, in hexadecimal. */
  payload_sha256: string;
  /** The message's position among those of its aggregate. */
  aggregate_sequence: string;
  /** The size of the current revision. */
  payload_bytes: number;
  /** The payload's current revision; 1 until somebody corrects it. */
  revision: number;
  /** The message's state at each of its destinations. */
  deliveries: MessageDelivery[];
}

export interface MessageDelivery {
  /** The destination that this state belongs to. */
  destination: string;
  /** The message's status at this destination. */
  status: MessageStatus;
  /** Why nobody sends the message although it is due, such as 'BREAKER_OPEN'; null if it is not held. */
  held: string | null;
  /** When it is tried again, if it waits for that. */
  next_attempt_at: string | null;
  /** When its lease ends, if a worker has one. */
  lease_until: string | null;
  /** When the destination acknowledged it; null if it has not, or if the time is unknown. */
  dispatched_at: string | null;
  /** When the destination received it, according to a receipt. */
  received_at: string | null;
  /** When the destination applied it, according to a receipt. */
  applied_at: string | null;
  /** The fact of the last receipt, such as 'Applied'. */
  said: string | null;
  /** When that receipt was recorded. */
  said_at: string | null;
  /** Its attempts at this destination. */
  attempts: number;
  /** The revision that the destination acknowledged; 0: none. */
  dispatched_revision: number;
}

export interface MessageAttempt {
  /** Where the attempt failed. */
  destination: string;
  /** The attempt's number, from 1. It counts on through retries and corrections. */
  attempt: number;
  /** When it failed. */
  at: string;
  /** The worker that made it, as 'host:pid:random'. */
  worker: string | null;
  /** The failure's code; LEASE_EXPIRED if the worker reported no result. */
  error_code: string | null;
  /** The failure's text. The part that can quote the payload is returned only when the errors are revealed. */
  error_text: string | null;
  /** If a handler threw: the id that selects the failures with this class and location. */
  cause?: string;
  /** The class of the error that the handler threw. */
  error_class?: string;
  /** Where in the code it was thrown. */
  error_location?: string;
}

export interface MessageRevision {
  /** 1 is the enqueued payload, and each correction adds one. */
  revision: number;
  /** The payload's size; 0 once the message is purged. */
  payload_bytes: number;
  /** When this revision was stored. */
  at: string;
  /** Who corrected the message; null for revision 1. */
  user: string | null;
  /** Why; null for revision 1. */
  reason: string | null;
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
  /**
   * What the destination says. 'Unknown': it does not know the message. 'Conflict': it has other content under this id.
   */
  fact: ReceiptFact;
  /** The destination's own name for what it did. */
  operation_id: string | null;
  /** Since when the fact holds, according to the destination. */
  stated_at: string;
  /** When the outbox stored the receipt. */
  recorded_at: string;
  /** How it became known. */
  source: 'operator' | 'query' | 'callback' | 'correction';
  /** Who recorded it. */
  user: string;
  /** A remark for other operators. */
  note: string | null;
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
    /** The first 1,024 bytes of a webhook's response, or else the error text. */
    body: string | null;
  }[];
}

export interface CorrectedMessage {
  /** The new revision. */
  revision: number;
  /** The number of lanes that are due again. */
  revived: number;
  /** True if nothing was changed. */
  dry_run: boolean;
  /** The names of the destinations that have an earlier revision, if any. */
  accepted: string | null;
  /** What differs from the previous revision. */
  diff: PayloadDiff;
}

export interface ResentMessages {
  /** The destination that gets them again. */
  destination: string;
  /** True if the call only counted. */
  dry_run: boolean;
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
  /** Present if `since` reaches back to deleted aggregates, which `purged` cannot count. */
  incomplete?: boolean;
  /** older than the retry window and not known to be lost; they need allow_old */
  old?: number;
  /** pass it as after; absent on the last page */
  next?: string;
  /** with next: the exact time, to pass instead of a relative one */
  since?: string;
  /** of the corrected ones: erased, so a conflict counts as a delivery */
  erased?: number;
}

/** The result of a purge by the npm package. No route returns it. */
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
