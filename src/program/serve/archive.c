/* serve/archive: see archive.h. */
#include "serve/archive.h"

#include <stdio.h>

#include "serve/serve_internal.h"
#include "view/archive.h"
#include "view/partition.h"

trilha_status trilha_serve_storage_read(trilha *handle, trilha_serve_storage *ret_storage, trilha_error *err) {
  *ret_storage =
      (trilha_serve_storage){.log.size = sizeof ret_storage->log, .partitions.size = sizeof ret_storage->partitions};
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
  if (status->size == 0) return;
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

/* The route sums the parts by month, and so names no path or bucket. */
typedef struct month {
  trilha_buffer *out;
  char name[8];
  int64_t files, events, bytes, first_sequence, last_sequence;
} month;

static void write_month(const month *m) {
  if (m->files == 0) return;
  trilha_view_open(m->out);
  trilha_view_string(m->out, "month", m->name);
  trilha_view_sequence(m->out, "first_sequence", m->first_sequence);
  trilha_view_sequence(m->out, "last_sequence", m->last_sequence);
  trilha_view_number(m->out, "parts", m->files);
  trilha_view_number(m->out, "events", m->events);
  trilha_view_number(m->out, "bytes", m->bytes);
  trilha_view_close(m->out);
}

static trilha_status add_part(void *user, const trilha_archive_part *part) {
  month *m = user;
  if (strcmp(part->state, "planned") == 0) return TRILHA_OK;
  if (strcmp(m->name, part->month) != 0) {
    write_month(m);
    *m = (month){.out = m->out, .first_sequence = part->first_sequence};
    snprintf(m->name, sizeof m->name, "%s", part->month);
  }
  m->files++;
  m->events += part->events;
  m->bytes += part->bytes;
  m->last_sequence = part->last_sequence;
  return TRILHA_OK;
}

static trilha_status add_partition(void *user, const trilha_log_partition_size *partition) {
  TRILHA_VIEW_OBJECT((trilha_buffer *)user, trilha_view_log_partition_size, partition);
  return TRILHA_OK;
}

void trilha_api_log(trilha_call *call) {
  trilha *handle = call->serve->handle;
  trilha_buffer *out = &call->answer->body;
  trilha_serve_storage storage;
  trilha_error error = {0};
  month m = {.out = out};
  if (!trilha_api_no_parameters(call)) return;
  trilha_status status = trilha_serve_storage_read(handle, &storage, &error);
  trilha_view_open(out);
  trilha_view_log_status(out, &storage.log);
  trilha_view_partition_state(out, &storage.partitions);
  trilha_view_open_array(out, "partitions");
  if (status == TRILHA_OK) status = trilha_log_partition_sizes(handle, add_partition, out, &error);
  trilha_view_close_array(out);
  trilha_view_open_array(out, "months");
  if (status == TRILHA_OK) status = trilha_archive_list(handle, add_part, &m, &error);
  write_month(&m);
  trilha_view_close_list(out);
  trilha_answer_result(call, status, &error);
}
