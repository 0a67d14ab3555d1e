/* view/delayed: see delayed.h. */
#include "view/delayed.h"

const char *trilha_view_delayed_state(const trilha_delayed_message *message) {
  if (message->id_taken) return "id_taken";
  return message->overdue ? "overdue" : "waiting";
}

void trilha_view_delayed(trilha_buffer *out, const trilha_delayed_message *message) {
  trilha_json_put_text(out, "message_id", message->message_id);
  trilha_json_put_text(out, "tenant_id", message->tenant_id);
  trilha_json_put_text(out, "key", message->key);
  trilha_json_put_text(out, "aggregate_type", message->aggregate_type);
  trilha_json_put_text(out, "aggregate_key", message->aggregate_key);
  trilha_json_put_text(out, "message_type", message->message_type);
  trilha_json_put_text(out, "version", message->version);
  trilha_json_put_text(out, "correlation_id", message->correlation_id);
  trilha_json_put_text(out, "due_at", message->due_at);
  trilha_json_put_text(out, "written_at", message->written_at);
  trilha_json_put_string(out, "state", trilha_view_delayed_state(message));
}

void trilha_view_delayed_counts(trilha_buffer *out, const trilha_delayed_counts *counts) {
  trilha_json_put_number(out, "waiting", counts->waiting);
  trilha_json_put_number(out, "overdue", counts->overdue);
  trilha_json_put_string(out, "next_due_at", counts->next_due_at[0] == '\0' ? NULL : counts->next_due_at);
}

void trilha_view_delayed_cancelled(trilha_buffer *out, trilha_text message_id) {
  trilha_json_put_text(out, "message_id", message_id);
  trilha_json_put_bool(out, "cancelled", true);
}

const char *trilha_view_schedule_state(const trilha_outbox_schedule *schedule) {
  if (schedule->overdue) return "overdue";
  if (schedule->failing) return "failing";
  return schedule->waiting ? "waiting" : "scheduled";
}

void trilha_view_schedule(trilha_buffer *out, const trilha_outbox_schedule *schedule) {
  trilha_json_put_text(out, "name", schedule->name);
  trilha_json_put_text(out, "cron", schedule->cron);
  trilha_json_put_text(out, "time_zone", schedule->time_zone);
  trilha_json_put_text(out, "last_at", schedule->last_at);
  trilha_json_put_text(out, "last_message_id", schedule->last_message_id);
  trilha_json_put_text(out, "next_at", schedule->next_at);
  trilha_json_put_text(out, "succeeded_at", schedule->succeeded_at);
  trilha_json_put_text(out, "stuck_message_id", schedule->stuck_message_id);
  trilha_json_put_string(out, "state", trilha_view_schedule_state(schedule));
}
