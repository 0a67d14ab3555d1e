/* view/operator: JSON members of searches, pauses and retries. */
#include "view/operator.h"

#include <stdio.h>

#include "view/cause.h"
#include "view/log.h"

void trilha_view_dead_letter_group(trilha_buffer *out, const trilha_dead_letter_group *group) {
  trilha_json_put_text(out, "colonia", group->colonia);
  trilha_json_put_text(out, "error", group->error);
  trilha_json_put_number(out, "count", group->count);
  trilha_json_put_number(out, "failed_permanent", group->failed_permanent);
  trilha_json_put_text(out, "first_at", group->first_at);
  trilha_json_put_text(out, "last_at", group->last_at);
  trilha_json_put_sequence(out, "newest_id", group->newest_id);
  trilha_view_cause(out, group->cause);
}

void trilha_view_retried(trilha_buffer *out, const trilha_dead_letters_retried *retried, bool dry_run) {
  trilha_json_put_number(out, "selected", retried->selected);
  trilha_json_put_bool(out, "more", retried->more);
  if (retried->more) trilha_json_put_sequence(out, "next", retried->last_id);
  trilha_json_put_number(out, "succeeded", retried->succeeded);
  trilha_json_put_number(out, "failed", retried->failed);
  trilha_json_put_string(out, "reason", retried->reason);
  trilha_json_put_bool(out, "dry_run", dry_run);
}

void trilha_view_handler(trilha_buffer *out, const trilha_handler_guarantee *handler) {
  trilha_json_put_text(out, "handler", handler->handler);
  trilha_json_put_text(out, "colonia", handler->colonia);
  trilha_json_put_text(out, "grupo", handler->grupo);
  trilha_json_put_text(out, "tipo", handler->tipo);
  trilha_json_put_text(out, "guarantee", handler->guarantee);
  trilha_json_put_text(out, "because", handler->because);
  trilha_json_put_text(out, "holder", handler->holder);
  trilha_json_put_bool(out, "running", handler->running);
  trilha_json_put_text(out, "declared_at", handler->declared_at);
}

void trilha_view_pause_change(trilha_buffer *out, trilha_text name, bool paused, bool changed) {
  trilha_json_put_text(out, "name", name);
  trilha_json_put_bool(out, "paused", paused);
  trilha_json_put_bool(out, "changed", changed);
}

static void view_dismissed(trilha_buffer *out, const trilha_cursor_preview *preview) {
  trilha_json_put_number(out, "dismissed", preview->dismissed);
  trilha_json_open_array(out, "dismissed_ids");
  for (size_t i = 0; i < preview->dismissed_count; i++) {
    char id[24];
    (void)snprintf(id, sizeof id, "%lld", (long long)preview->dismissed_ids[i]);
    trilha_json_put_item(out, trilha_text_of(id));
  }
  trilha_json_close_array(out);
}

void trilha_view_cursor_move(trilha_buffer *out, trilha_text colonia, trilha_text tipo, int64_t after,
                             const trilha_cursor_preview *preview, bool dry_run) {
  trilha_json_put_text(out, "colonia", colonia);
  trilha_json_put_text(out, "tipo", tipo);
  trilha_json_put_sequence(out, "previous_sequence", preview->previous_sequence);
  trilha_json_put_sequence(out, "last_sequence", after);
  trilha_json_put_number(out, "skipped", preview->skipped);
  trilha_json_put_number(out, "repeated", preview->repeated);
  if (preview->dismissed > 0) view_dismissed(out, preview);
  trilha_json_put_bool(out, "dry_run", dry_run);
}

void trilha_view_route(trilha_buffer *out, trilha_text type_pattern, trilha_text destination) {
  trilha_json_put_text(out, "type_pattern", type_pattern);
  trilha_json_put_text(out, "destination", destination);
}

void trilha_view_destination(trilha_buffer *out, const trilha_outbox_destination *destination) {
  trilha_json_put_text(out, "destination", destination->destination);
  trilha_json_put_bool(out, "paused", destination->paused_at.data != NULL);
  trilha_json_put_text(out, "paused_at", destination->paused_at);
  trilha_json_put_text(out, "paused_by", destination->paused_by);
  trilha_json_put_text(out, "pause_reason", destination->pause_reason);
}

void trilha_view_attempt(trilha_buffer *out, const trilha_outbox_attempt *attempt) {
  trilha_json_put_text(out, "destination", attempt->destination);
  trilha_json_put_number(out, "attempt", attempt->attempt);
  trilha_json_put_text(out, "at", attempt->at);
  trilha_json_put_text(out, "worker", attempt->worker);
  trilha_json_put_text(out, "error_code", attempt->error_code);
  trilha_json_put_text(out, "error_text", attempt->error_text);
  trilha_view_cause(out, attempt->cause);
}

void trilha_view_blocked_group(trilha_buffer *out, const trilha_outbox_blocked_group *group) {
  trilha_json_put_text(out, "destination", group->destination);
  trilha_json_put_text(out, "state", group->state);
  trilha_json_put_text(out, "code", group->code);
  trilha_json_put_number(out, "lanes", group->lanes);
  trilha_json_put_text(out, "since", group->since);
  trilha_json_put_text(out, "error_text", group->error_text);
  trilha_json_put_text(out, "next_at", group->next_at);
  trilha_json_put_string(out, "wait_reason", trilha_wait_reason_name(group->wait_reason));
  trilha_json_put_text(out, "error_code", group->error_code);
  if (group->wait_reason == TRILHA_WAIT_TENANT_PAUSED || group->wait_reason == TRILHA_WAIT_TENANT_OUTAGE)
    trilha_json_put_text(out, "tenant_id", group->tenant_id);
  if (trilha_text_is(group->code, "NO_HANDLER") && group->wait_reason == TRILHA_WAIT_NO_HANDLER)
    trilha_json_put_text(out, "message_type", group->message_type);
  trilha_view_cause(out, group->cause);
}

void trilha_view_tenant(trilha_buffer *out, const trilha_outbox_tenant *tenant, int64_t quota) {
  trilha_json_put_text(out, "tenant_id", tenant->tenant_id);
  trilha_json_put_text(out, "destination", tenant->destination);
  trilha_json_put_number(out, "lanes", tenant->lanes);
  trilha_json_put_number(out, "dead", tenant->dead);
  trilha_json_put_number(out, "leased", tenant->leased);
  trilha_json_put_number(out, "backlog", tenant->backlog);
  trilha_json_put_optional(out, "quota", quota, 0);
  trilha_json_put_number(out, "failing", tenant->failing);
  trilha_json_put_bool(out, "paused", tenant->paused);
}

void trilha_view_message_summary(trilha_buffer *out, const trilha_outbox_message_summary *message) {
  trilha_json_put_text(out, "message_id", message->message_id);
  trilha_json_put_text(out, "tenant_id", message->tenant_id);
  trilha_json_put_text(out, "aggregate_type", message->aggregate_type);
  trilha_json_put_text(out, "aggregate_key", message->aggregate_key);
  trilha_json_put_sequence(out, "aggregate_sequence", message->aggregate_sequence);
  trilha_json_put_text(out, "message_type", message->message_type);
  trilha_json_put_text(out, "correlation_id", message->correlation_id);
  trilha_json_put_text(out, "created_at", message->created_at);
  trilha_json_open_array(out, "deliveries");
  for (size_t i = 0; i < message->delivery_count; i++) {
    trilha_json_open(out);
    trilha_json_put_text(out, "destination", message->deliveries[i].destination);
    trilha_json_put_text(out, "status", message->deliveries[i].status);
    trilha_json_close(out);
  }
  trilha_json_close_array(out);
}

void trilha_view_trail_entry(trilha_buffer *out, const trilha_outbox_trail_entry *entry) {
  trilha_json_put_text(out, "at", entry->at);
  trilha_json_put_text(out, "action", entry->action);
  trilha_json_put_text(out, "user", entry->user);
  trilha_json_put_text(out, "reason", entry->reason);
  trilha_json_put_text(out, "message_id", entry->message_id);
  trilha_json_put_text(out, "destination", entry->destination);
  trilha_json_put_text(out, "reconciliation", entry->reconciliation);
  trilha_json_put_text(out, "subject", entry->subject);
  trilha_json_put_optional(out, "rows", entry->rows, 0);
}
