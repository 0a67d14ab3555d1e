/* view/outbox: JSON members of the records of an outbox and its inbox; never a payload. */
#include "view/outbox.h"

static void quota_holder(trilha_buffer *out, const trilha_outbox_quota *holder) {
  trilha_json_put_text(out, "tenant_id", holder->tenant_id);
  trilha_json_put_number(out, "leased", holder->leases);
  trilha_json_put_number(out, "quota", holder->quota);
}

void trilha_view_standing(trilha_buffer *out, const trilha_outbox_standing *standing,
                          const trilha_quota_holders *holders) {
  trilha_json_put_text(out, "destination", standing->destination);
  trilha_json_put_number(out, "ready", standing->ready);
  trilha_json_put_number(out, "waiting", standing->waiting);
  trilha_json_put_number(out, "held", standing->held);
  trilha_json_put_number(out, "leased", standing->leased);
  trilha_json_put_number(out, "dead", standing->dead);
  trilha_json_put_text(out, "held_because", standing->held_because);
  trilha_json_put_text(out, "head_at", standing->head_at);
  trilha_json_open_array(out, "at_quota");
  for (size_t i = 0; i < holders->count; i++)
    if (trilha_text_equal(holders->all[i].destination, standing->destination))
      TRILHA_JSON_PUT_OBJECT(out, quota_holder, &holders->all[i]);
  trilha_json_close_array(out);
}

void trilha_view_lane(trilha_buffer *out, const trilha_outbox_lane *lane) {
  trilha_json_put_text(out, "destination", lane->destination);
  trilha_json_put_text(out, "tenant_id", lane->tenant_id);
  trilha_json_put_text(out, "aggregate_type", lane->aggregate_type);
  trilha_json_put_text(out, "aggregate_key", lane->aggregate_key);
  trilha_json_put_text(out, "status", lane->status);
  trilha_json_put_sequence(out, "head_sequence", lane->head_sequence);
  trilha_json_put_text(out, "message_id", lane->message_id);
  trilha_json_put_text(out, "message_type", lane->message_type);
  trilha_json_put_number(out, "attempts", lane->attempts);
  trilha_json_put_text(out, "due_at", lane->due_at);
  trilha_json_put_text(out, "owner", lane->owner);
  trilha_json_put_text(out, "error_code", lane->error_code);
  trilha_json_put_text(out, "error_text", lane->error_text);
  trilha_json_put_number(out, "behind", lane->behind);
  trilha_json_put_text(out, "head_at", lane->head_at);
  trilha_json_put_text(out, "failed_at", lane->failed_at);
  trilha_json_put_text(out, "held", lane->held);
  trilha_json_put_sequence(out, "place", lane->place);
  if (lane->wait_reason != TRILHA_WAIT_NONE)
    trilha_json_put_string(out, "wait_reason", trilha_wait_reason_name(lane->wait_reason));
}

void trilha_view_message(trilha_buffer *out, const trilha_outbox_entry *entry) {
  trilha_json_put_text(out, "tenant_id", entry->tenant_id);
  trilha_json_put_text(out, "company_id", entry->company_id);
  trilha_json_put_text(out, "aggregate_type", entry->aggregate_type);
  trilha_json_put_text(out, "aggregate_key", entry->aggregate_key);
  trilha_json_put_text(out, "message_type", entry->message_type);
  trilha_json_put_text(out, "version", entry->version);
  trilha_json_put_text(out, "origin", entry->origin);
  trilha_json_put_text(out, "correlation_id", entry->correlation_id);
  trilha_json_put_text(out, "causation_id", entry->causation_id);
  trilha_json_put_text(out, "traceparent", entry->traceparent);
  trilha_json_put_text(out, "occurred_at", entry->occurred_at);
  trilha_json_put_text(out, "created_at", entry->created_at);
  trilha_json_put_text(out, "payload_sha256", entry->payload_sha256);
  trilha_json_put_sequence(out, "aggregate_sequence", entry->aggregate_sequence);
  trilha_json_put_number(out, "payload_bytes", entry->payload_bytes);
  trilha_json_put_number(out, "revision", entry->revision);
}

void trilha_view_delivery(trilha_buffer *out, const trilha_outbox_entry *entry) {
  trilha_json_put_text(out, "destination", entry->destination);
  trilha_json_put_text(out, "status", entry->status);
  trilha_json_put_text(out, "held", entry->held);
  trilha_json_put_text(out, "next_attempt_at", entry->next_attempt_at);
  trilha_json_put_text(out, "lease_until", entry->lease_until);
  trilha_json_put_text(out, "dispatched_at", entry->dispatched_at);
  trilha_json_put_text(out, "received_at", entry->received_at);
  trilha_json_put_text(out, "applied_at", entry->applied_at);
  trilha_json_put_text(out, "said", entry->said);
  trilha_json_put_text(out, "said_at", entry->said_at);
  trilha_json_put_number(out, "attempts", entry->attempts);
  trilha_json_put_number(out, "dispatched_revision", entry->dispatched_revision);
}

void trilha_view_revision(trilha_buffer *out, const trilha_outbox_revision *revision) {
  trilha_json_put_number(out, "revision", revision->revision);
  trilha_json_put_number(out, "payload_bytes", revision->payload_bytes);
  trilha_json_put_text(out, "at", revision->at);
  trilha_json_put_text(out, "user", revision->user);
  trilha_json_put_text(out, "reason", revision->reason);
  trilha_json_put_text(out, "payload_sha256", revision->payload_sha256);
  trilha_json_put_text(out, "accepted", revision->accepted);
  trilha_json_put_raw(out, "diff", revision->diff);
}

void trilha_view_receipt(trilha_buffer *out, const trilha_outbox_receipt *receipt) {
  trilha_json_put_text(out, "destination", receipt->destination);
  trilha_json_put_number(out, "revision", receipt->revision);
  trilha_json_put_text(out, "fact", receipt->fact);
  trilha_json_put_text(out, "operation_id", receipt->operation_id);
  trilha_json_put_text(out, "stated_at", receipt->stated_at);
  trilha_json_put_text(out, "recorded_at", receipt->recorded_at);
  trilha_json_put_text(out, "source", receipt->source);
  trilha_json_put_text(out, "user", receipt->user);
  trilha_json_put_text(out, "note", receipt->note);
}

void trilha_view_worker(trilha_buffer *out, const trilha_outbox_worker *worker) {
  trilha_json_put_text(out, "worker", worker->worker);
  trilha_json_put_text(out, "status", worker->status);
  trilha_json_put_text(out, "destinations", worker->destinations);
  trilha_json_put_number(out, "threads", worker->threads);
  trilha_json_put_number(out, "leases", worker->leases);
  trilha_json_put_text(out, "started_at", worker->started_at);
  trilha_json_put_text(out, "seen_at", worker->seen_at);
  trilha_json_put_text(out, "expected_by", worker->expected_by);
  trilha_json_put_text(out, "drain_at", worker->drain_at);
  trilha_json_put_text(out, "drain_user", worker->drain_user);
  trilha_json_put_text(out, "drain_reason", worker->drain_reason);
}

void trilha_view_declared_handler(trilha_buffer *out, const trilha_declared_handler *handler) {
  trilha_json_put_text(out, "name", handler->name);
  trilha_json_put_text(out, "type_pattern", handler->type_pattern);
  trilha_json_put_text(out, "place", handler->place);
  trilha_json_put_bool(out, "retired", handler->is_retired);
  trilha_json_put_text(out, "destination", handler->destination);
  trilha_json_put_text(out, "workers", handler->workers);
}

void trilha_view_tally(trilha_buffer *out, const trilha_outbox_tally *tally, bool dry_run) {
  trilha_json_put_number(out, "selected", tally->selected);
  trilha_json_put_number(out, "done", tally->done);
  trilha_json_put_number(out, "passed", tally->passed);
  trilha_json_put_number(out, "failed", tally->failed);
  trilha_json_put_number(out, "untried", tally->untried);
  trilha_json_put_bool(out, "dry_run", dry_run);
  trilha_json_put_string(out, "first_failed", tally->first_failed[0] == '\0' ? NULL : tally->first_failed);
  trilha_json_put_number(out, "count", tally->done);
}

void trilha_view_corrected(trilha_buffer *out, const trilha_outbox_corrected *corrected, bool dry_run) {
  trilha_json_put_number(out, "revision", corrected->revision);
  trilha_json_put_number(out, "revived", corrected->revived);
  trilha_json_put_bool(out, "dry_run", dry_run);
  trilha_json_put_string(out, "accepted", corrected->accepted);
  trilha_json_put_raw(out, "diff", trilha_text_of(corrected->diff));
}

void trilha_view_inbox_entry(trilha_buffer *out, const trilha_inbox_entry *entry) {
  trilha_json_put_text(out, "tenant_id", entry->tenant_id);
  trilha_json_put_text(out, "consumer", entry->consumer);
  trilha_json_put_text(out, "message_id", entry->message_id);
  trilha_json_put_text(out, "payload_sha256", entry->payload_sha256);
  trilha_json_put_text(out, "accepted_at", entry->accepted_at);
  trilha_json_put_optional(out, "result_bytes", entry->result_bytes, 0);
  trilha_json_put_number(out, "duplicates", entry->duplicates);
  trilha_json_put_number(out, "conflicts", entry->conflicts);
  trilha_json_put_text(out, "place", entry->place);
}

void trilha_view_inbox_conflict(trilha_buffer *out, const trilha_inbox_conflict *conflict) {
  trilha_json_put_text(out, "tenant_id", conflict->tenant_id);
  trilha_json_put_text(out, "consumer", conflict->consumer);
  trilha_json_put_text(out, "message_id", conflict->message_id);
  trilha_json_put_text(out, "accepted_sha256", conflict->accepted_sha256);
  trilha_json_put_text(out, "accepted_at", conflict->accepted_at);
  trilha_json_put_text(out, "received_sha256", conflict->received_sha256);
  trilha_json_put_text(out, "received_at", conflict->received_at);
  trilha_json_put_text(out, "place", conflict->place);
}
