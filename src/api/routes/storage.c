/* routes/storage: the log's size, partitions and archive. */
#include <stdio.h>

#include "routes/routes_internal.h"
#include "view/archive.h"
#include "view/partition.h"

/* The route sums the parts by month, and so names no path or bucket. */
typedef struct month {
  trilha_buffer *out;
  char name[8];
  int64_t files, events, bytes, first_sequence, last_sequence;
} month;

static void write_month(const month *m) {
  if (m->files == 0) return;
  trilha_json_open(m->out);
  trilha_json_put_string(m->out, "month", m->name);
  trilha_json_put_sequence(m->out, "first_sequence", m->first_sequence);
  trilha_json_put_sequence(m->out, "last_sequence", m->last_sequence);
  trilha_json_put_number(m->out, "parts", m->files);
  trilha_json_put_number(m->out, "events", m->events);
  trilha_json_put_number(m->out, "bytes", m->bytes);
  trilha_json_close(m->out);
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
  TRILHA_JSON_PUT_OBJECT((trilha_buffer *)user, trilha_view_log_partition_size, partition);
  return TRILHA_OK;
}

void trilha_api_log(trilha_call *call) {
  trilha *handle = call->log;
  trilha_buffer *out = &call->answer->body;
  trilha_log_status log = {0};
  trilha_partition_state partitions = {0};
  trilha_error error = {0};
  month m = {.out = out};
  if (!trilha_api_no_parameters(call)) return;
  trilha_status status = trilha_log_get_status(handle, &log, &error);
  if (status == TRILHA_OK) status = trilha_log_get_partition_state(handle, &partitions, &error);
  trilha_json_open(out);
  trilha_view_log_status(out, &log);
  trilha_view_partition_state(out, &partitions);
  trilha_json_open_array(out, "partitions");
  if (status == TRILHA_OK) status = trilha_log_partition_sizes(handle, add_partition, out, &error);
  trilha_json_close_array(out);
  trilha_json_open_array(out, "months");
  if (status == TRILHA_OK) status = trilha_archive_list(handle, add_part, &m, &error);
  write_month(&m);
  trilha_view_close_list(out);
  trilha_answer_result(call, status, &error);
}
