/* view/restore: the records of a restore as JSON. */
#include "view/restore.h"

static void add_unless_empty(trilha_buffer *out, const char *name, const char *value) {
  trilha_json_put_string(out, name, value[0] == '\0' ? NULL : value);
}

void trilha_view_restore_state(trilha_buffer *out, const trilha_restore_state *state) {
  trilha_json_put_bool(out, "in_progress", state->in_progress);
  add_unless_empty(out, "started_at", state->started_at);
  add_unless_empty(out, "started_by", state->started_by);
  add_unless_empty(out, "newest_at", state->newest_at);
  if (state->next_sequence > 0)
    trilha_json_put_sequence(out, "next_sequence", state->next_sequence);
  else
    trilha_json_put_string(out, "next_sequence", NULL);
  trilha_json_put_number(out, "restored_grants", state->restored_grants);
  trilha_json_put_bool(out, "identity_changed", state->identity_changed);
  trilha_json_put_bool(out, "is_copy", state->is_copy);
  add_unless_empty(out, "recorded_identity", state->recorded_identity);
  add_unless_empty(out, "current_identity", state->current_identity);
  trilha_json_put_number(out, "sequences_behind", state->sequences_behind);
}

void trilha_view_restore_destination(trilha_buffer *out, const trilha_restore_destination *destination) {
  trilha_json_put_text(out, "destination", destination->name);
  trilha_json_put_number(out, "unsettled", destination->unsettled);
  trilha_json_put_text(out, "reconciled_at", destination->reconciled_at);
  trilha_json_put_optional(out, "missing", destination->missing, 0);
}

void trilha_view_detached(trilha_buffer *out, const char *address, const char *schema,
                          const trilha_copy_options *options, const trilha_copy_counts *counts) {
  trilha_json_put_string(out, "database", address);
  trilha_json_put_string(out, "part", options->log != NULL ? "log" : "outbox");
  trilha_json_put_string(out, "schema", schema);
  trilha_json_put_bool(out, "dry_run", options->dry_run);
  if (options->log == NULL) {
    trilha_json_put_number(out, "messages", counts->messages);
    trilha_json_put_number(out, "unsettled", counts->unsettled);
    return;
  }
  trilha_json_put_number(out, "cursors", counts->cursors);
  trilha_json_put_number(out, "dead_letters", counts->dead_letters);
  trilha_json_put_number(out, "requests", counts->requests);
  trilha_json_put_number(out, "kafka_colonies", counts->kafka_colonies);
}
