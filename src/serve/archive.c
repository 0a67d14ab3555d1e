/* serve/archive: see archive.h. */
#include "serve/archive.h"

#include <stdio.h>

#include "serve/serve_internal.h"
#include "view/archive.h"

static void write_gauge(trilha_buffer *out, const char *name, const char *help, int64_t value) {
  trilha_metrics_head(out, name, "gauge", help);
  trilha_buffer_add_format(out, "%s %lld\n", name, (long long)value);
}

void trilha_serve_archive_write_metrics(const trilha_log_status *status, trilha_buffer *out) {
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
  trilha_log_status log = {.size = sizeof log};
  trilha_error error = {0};
  month m = {.out = out};
  if (!trilha_api_no_parameters(call)) return;
  trilha_status status = trilha_log_get_status(handle, &log, &error);
  trilha_view_open(out);
  trilha_view_log_status(out, &log);
  trilha_buffer_add_string(out, ",\"partitions\":[");
  if (status == TRILHA_OK) status = trilha_log_partition_sizes(handle, add_partition, out, &error);
  trilha_buffer_add_string(out, "],\"months\":[");
  if (status == TRILHA_OK) status = trilha_archive_list(handle, add_part, &m, &error);
  write_month(&m);
  trilha_buffer_add_string(out, "]}");
  if (status == TRILHA_OK)
    trilha_answer_json(call);
  else
    trilha_answer_error(call, &error);
}
