/* serve/archive: see archive.h. */
#include "serve/archive.h"

#include "serve/serve_internal.h"

trilha_status trilha_serve_storage_read(trilha *handle, trilha_serve_storage *ret_storage, trilha_error *err) {
  *ret_storage = (trilha_serve_storage){.is_read = true};
  const trilha_status status = trilha_log_get_status(handle, &ret_storage->log, err);
  return status == TRILHA_OK ? trilha_log_get_partition_state(handle, &ret_storage->partitions, err) : status;
}

static void write_gauge(trilha_buffer *out, const char *name, const char *help, int64_t value) {
  trilha_metrics_head(out, name, "gauge", help);
  trilha_buffer_add_format(out, "%s %lld\n", name, (long long)value);
}

static void write_partition_metrics(const trilha_partition_state *state, trilha_buffer *out) {
  if (state->layout != TRILHA_LOG_PARTITIONED) return;
  write_gauge(out, "trilha_event_log_partitions", "Partitions of the log, the spare included.", state->partitions);
  write_gauge(out, "trilha_event_log_partition_room", "Events that can still be published without maintenance.",
              state->room);
  write_gauge(out, "trilha_event_log_maintenance_overdue", "Whether the maintenance of the partitions is overdue.",
              state->overdue ? 1 : 0);
}

void trilha_serve_archive_write_metrics(const trilha_serve_storage *storage, trilha_buffer *out) {
  const trilha_log_status *status = &storage->log;
  int64_t oldest_us = 0;
  if (!storage->is_read) return;
  write_gauge(out, "trilha_event_log_bytes", "Size of the log with its indexes.", status->database_bytes);
  if (trilha_timestamp_parse(trilha_text_of(status->oldest_at), &oldest_us))
    write_gauge(out, "trilha_event_log_oldest_timestamp_seconds",
                "When the oldest event that is not archived was stored.", oldest_us / 1000000);
  write_gauge(out, "trilha_archive_events", "Events in the archive.", status->archive_events);
  write_gauge(out, "trilha_archive_bytes", "Size of the archive's files.", status->archive_bytes);
  write_gauge(out, "trilha_archive_files", "Files in the archive.", status->archive_parts);
  write_gauge(out, "trilha_archive_unfinished_parts", "Parts that are being archived or restored.",
              status->unfinished_parts);
  write_partition_metrics(&storage->partitions, out);
}
