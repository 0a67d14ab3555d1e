/* view/archive: the archive's parts and the log's status as JSON. */
#include "view/archive.h"

static void add_unless_empty(trilha_buffer *out, const char *name, const char *value) {
  trilha_json_put_string(out, name, value[0] == '\0' ? NULL : value);
}

void trilha_view_archive_part(trilha_buffer *out, const trilha_archive_part *part) {
  trilha_json_put_string(out, "month", part->month);
  trilha_json_put_string(out, "state", part->state);
  trilha_json_put_sequence(out, "first_sequence", part->first_sequence);
  trilha_json_put_sequence(out, "last_sequence", part->last_sequence);
  trilha_json_put_number(out, "events", part->events);
  trilha_json_put_number(out, "bytes", part->bytes);
  add_unless_empty(out, "min_timestamp", part->min_timestamp);
  add_unless_empty(out, "max_timestamp", part->max_timestamp);
  add_unless_empty(out, "location", part->location);
  add_unless_empty(out, "file", part->file);
  add_unless_empty(out, "sha256", part->sha256);
  add_unless_empty(out, "verified_at", part->verified_at);
  if (part->problem == NULL) return;
  trilha_json_put_name(out, "problem");
  trilha_json_open(out);
  trilha_json_put_string(out, "code", part->problem->code);
  trilha_json_put_string(out, "text", part->problem->text);
  trilha_json_close(out);
}

void trilha_view_log_partition_size(trilha_buffer *out, const trilha_log_partition_size *partition) {
  trilha_json_put_text(out, "name", partition->name);
  if (partition->month.size > 0) trilha_json_put_text(out, "month", partition->month);
  trilha_json_put_text(out, "bounds", partition->bounds);
  trilha_json_put_number(out, "bytes", partition->bytes);
  trilha_json_put_optional(out, "estimated_events", partition->estimated_events, 0);
}

void trilha_view_log_status(trilha_buffer *out, const trilha_log_status *status) {
  trilha_json_put_sequence(out, "first_sequence", status->first_sequence);
  trilha_json_put_sequence(out, "last_sequence", status->last_sequence);
  add_unless_empty(out, "oldest_at", status->oldest_at);
  trilha_json_put_number(out, "database_bytes", status->database_bytes);
  trilha_json_put_optional(out, "free_bytes", status->free_bytes, 0);
  trilha_json_put_name(out, "archive");
  trilha_json_open(out);
  trilha_json_put_sequence(out, "last_sequence", status->archived_to);
  trilha_json_put_number(out, "parts", status->archive_parts);
  trilha_json_put_number(out, "events", status->archive_events);
  trilha_json_put_number(out, "bytes", status->archive_bytes);
  trilha_json_put_optional(out, "index_bytes", status->archive_index_bytes, 0);
  trilha_json_put_number(out, "unfinished_parts", status->unfinished_parts);
  add_unless_empty(out, "archived_at", status->archived_at);
  if (status->ids_expired_to != 0) trilha_json_put_sequence(out, "ids_expired_to", status->ids_expired_to);
  add_unless_empty(out, "ids_expired_at", status->ids_expired_at);
  trilha_json_close(out);
}
