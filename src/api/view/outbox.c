/* view/outbox: JSON members of the records of an outbox and its inbox; never a payload. */
#include "view/outbox.h"

static void quota_holder(trilha_buffer *out, const trilha_outbox_quota *holder) {
  trilha_view_text(out, "tenant_id", holder->tenant_id);
  trilha_view_number(out, "leased", holder->leases);
  trilha_view_number(out, "quota", holder->quota);
}

void trilha_view_standing(trilha_buffer *out, const trilha_outbox_standing *standing,
                          const trilha_quota_holders *holders) {
  trilha_view_text(out, "destination", standing->destination);
  trilha_view_number(out, "ready", standing->ready);
  trilha_view_number(out, "waiting", standing->waiting);
  trilha_view_number(out, "held", standing->held);
  trilha_view_number(out, "leased", standing->leased);
  trilha_view_number(out, "dead", standing->dead);
  trilha_view_text(out, "held_because", standing->held_because);
  trilha_view_text(out, "head_at", standing->head_at);
  trilha_view_open_array(out, "at_quota");
  for (size_t i = 0; i < holders->count; i++)
    if (trilha_text_equal(holders->all[i].destination, standing->destination))
      TRILHA_VIEW_OBJECT(out, quota_holder, &holders->all[i]);
  trilha_view_close_array(out);
}

void trilha_view_lane(trilha_buffer *out, const trilha_outbox_lane *lane) {
  trilha_view_text(out, "destination", lane->destination);
  trilha_view_text(out, "tenant_id", lane->tenant_id);
  trilha_view_text(out, "aggregate_type", lane->aggregate_type);
  trilha_view_text(out, "aggregate_key", lane->aggregate_key);
  trilha_view_text(out, "status", lane->status);
  trilha_view_sequence(out, "head_sequence", lane->head_sequence);
  trilha_view_text(out, "message_id", lane->message_id);
  trilha_view_text(out, "message_type", lane->message_type);
  trilha_view_number(out, "attempts", lane->attempts);
  trilha_view_text(out, "due_at", lane->due_at);
  trilha_view_text(out, "owner", lane->owner);
  trilha_view_text(out, "error_code", lane->error_code);
  trilha_view_text(out, "error_text", lane->error_text);
  trilha_view_number(out, "behind", lane->behind);
  trilha_view_text(out, "head_at", lane->head_at);
  trilha_view_text(out, "failed_at", lane->failed_at);
  trilha_view_text(out, "held", lane->held);
  trilha_view_sequence(out, "place", lane->place);
}

void trilha_view_message(trilha_buffer *out, const trilha_outbox_entry *entry) {
  trilha_view_text(out, "tenant_id", entry->tenant_id);
  trilha_view_text(out, "company_id", entry->company_id);
  trilha_view_text(out, "aggregate_type", entry->aggregate_type);
  trilha_view_text(out, "aggregate_key", entry->aggregate_key);
  trilha_view_text(out, "message_type", entry->message_type);
  trilha_view_text(out, "version", entry->version);
  trilha_view_text(out, "origin", entry->origin);
  trilha_view_text(out, "correlation_id", entry->correlation_id);
  trilha_view_text(out, "causation_id", entry->causation_id);
  trilha_view_text(out, "traceparent", entry->traceparent);
  trilha_view_text(out, "occurred_at", entry->occurred_at);
  trilha_view_text(out, "created_at", entry->created_at);
  trilha_view_text(out, "payload_sha256", entry->payload_sha256);
  trilha_view_sequence(out, "aggregate_sequence", entry->aggregate_sequence);
  trilha_view_number(out, "payload_bytes", entry->payload_bytes);
  trilha_view_number(out, "revision", entry->revision);
}

void trilha_view_delivery(trilha_buffer *out, const trilha_outbox_entry *entry) {
  trilha_view_text(out, "destination", entry->destination);
  trilha_view_text(out, "status", entry->status);
  trilha_view_text(out, "held", entry->held);
  trilha_view_text(out, "next_attempt_at", entry->next_attempt_at);
  trilha_view_text(out, "lease_until", entry->lease_until);
  trilha_view_text(out, "dispatched_at", entry->dispatched_at);
  trilha_view_text(out, "received_at", entry->received_at);
  trilha_view_text(out, "applied_at", entry->applied_at);
  trilha_view_text(out, "said", entry->said);
  trilha_view_text(out, "said_at", entry->said_at);
  trilha_view_number(out, "attempts", entry->attempts);
  trilha_view_number(out, "dispatched_revision", entry->dispatched_revision);
}

void trilha_view_revision(trilha_buffer *out, const trilha_outbox_revision *revision) {
  trilha_view_number(out, "revision", revision->revision);
  trilha_view_number(out, "payload_bytes", revision->payload_bytes);
  trilha_view_text(out, "at", revision->at);
  trilha_view_text(out, "user", revision->user);
  trilha_view_text(out, "reason", revision->reason);
  trilha_view_text(out, "payload_sha256", revision->payload_sha256);
  trilha_view_text(out, "accepted", revision->accepted);
  trilha_view_json(out, "diff", revision->diff);
}

void trilha_view_receipt(trilha_buffer *out, const trilha_outbox_receipt *receipt) {
  trilha_view_text(out, "destination", receipt->destination);
  trilha_view_number(out, "revision", receipt->revision);
  trilha_view_text(out, "fact", receipt->fact);
  trilha_view_text(out, "operation_id", receipt->operation_id);
  trilha_view_text(out, "stated_at", receipt->stated_at);
  trilha_view_text(out, "recorded_at", receipt->recorded_at);
  trilha_view_text(out, "source", receipt->source);
  trilha_view_text(out, "user", receipt->user);
  trilha_view_text(out, "note", receipt->note);
}

void trilha_view_worker(trilha_buffer *out, const trilha_outbox_worker *worker) {
  trilha_view_text(out, "worker", worker->worker);
  trilha_view_text(out, "status", worker->status);
  trilha_view_text(out, "destinations", worker->destinations);
  trilha_view_number(out, "threads", worker->threads);
  trilha_view_number(out, "leases", worker->leases);
  trilha_view_text(out, "started_at", worker->started_at);
  trilha_view_text(out, "seen_at", worker->seen_at);
  trilha_view_text(out, "expected_by", worker->expected_by);
  trilha_view_text(out, "drain_at", worker->drain_at);
  trilha_view_text(out, "drain_user", worker->drain_user);
  trilha_view_text(out, "drain_reason", worker->drain_reason);
}

void trilha_view_operated(trilha_buffer *out, const trilha_outbox_operation *operation, bool discarded) {
  trilha_view_text(out, "message_id", operation->message_id);
  trilha_view_text(out, "destination", operation->destination);
  trilha_view_string(out, "done", discarded ? "discarded" : "retried");
  trilha_view_bool(out, "dry_run", false);
}

void trilha_view_tally(trilha_buffer *out, const trilha_outbox_tally *tally, bool dry_run) {
  trilha_view_number(out, "selected", tally->selected);
  trilha_view_number(out, "done", tally->done);
  trilha_view_number(out, "passed", tally->passed);
  trilha_view_number(out, "failed", tally->failed);
  trilha_view_number(out, "untried", tally->untried);
  trilha_view_bool(out, "dry_run", dry_run);
  trilha_view_string(out, "first_failed", tally->first_failed[0] == '\0' ? NULL : tally->first_failed);
  trilha_view_number(out, "count", tally->done);
}

void trilha_view_corrected(trilha_buffer *out, const trilha_outbox_corrected *corrected, bool dry_run) {
  trilha_view_number(out, "revision", corrected->revision);
  trilha_view_number(out, "revived", corrected->revived);
  trilha_view_bool(out, "dry_run", dry_run);
  trilha_view_string(out, "accepted", corrected->accepted);
  trilha_view_json(out, "diff", trilha_text_of(corrected->diff));
}

void trilha_view_inbox_entry(trilha_buffer *out, const trilha_inbox_entry *entry) {
  trilha_view_text(out, "tenant_id", entry->tenant_id);
  trilha_view_text(out, "consumer", entry->consumer);
  trilha_view_text(out, "message_id", entry->message_id);
  trilha_view_text(out, "payload_sha256", entry->payload_sha256);
  trilha_view_text(out, "accepted_at", entry->accepted_at);
  trilha_view_optional(out, "result_bytes", entry->result_bytes, 0);
  trilha_view_number(out, "duplicates", entry->duplicates);
  trilha_view_number(out, "conflicts", entry->conflicts);
  trilha_view_text(out, "place", entry->place);
}

void trilha_view_inbox_conflict(trilha_buffer *out, const trilha_inbox_conflict *conflict) {
  trilha_view_text(out, "tenant_id", conflict->tenant_id);
  trilha_view_text(out, "consumer", conflict->consumer);
  trilha_view_text(out, "message_id", conflict->message_id);
  trilha_view_text(out, "accepted_sha256", conflict->accepted_sha256);
  trilha_view_text(out, "accepted_at", conflict->accepted_at);
  trilha_view_text(out, "received_sha256", conflict->received_sha256);
  trilha_view_text(out, "received_at", conflict->received_at);
  trilha_view_text(out, "place", conflict->place);
}
