/* archive/catalogue: the list of parts, the log's status, and what the jobs share. */
#include <stdio.h>
#include <stdlib.h>

#include "archive/archive_internal.h"

trilha_status trilha_archive_sql(trilha_archive *a, trilha_statement_call call, trilha_deadline deadline,
                                 trilha_error *err) {
  call.deadline = &deadline;
  return a->database->statements->on_log(a->store, &call, err);
}

static bool copy_text(char *out, size_t room, trilha_text text) {
  if (text.size >= room) return false;
  if (text.size > 0) memcpy(out, text.data, text.size);
  out[text.size] = '\0';
  return true;
}
#define COPY(member) copy_text(part->member, sizeof part->member, row->member)

static trilha_status add_record(void *user, const trilha_sql_archive_parts_row *row, trilha_error *err) {
  trilha_archive_records *all = user;
  if (all->count == all->capacity) {
    trilha_archive_record *more = realloc(all->parts, (all->capacity * 2 + 1) * sizeof *more);
    if (more == NULL) return trilha_error_no_memory(err);
    all->parts = more;
    all->capacity = all->capacity * 2 + 1;
  }
  trilha_archive_record *part = &all->parts[all->count++];
  *part = (trilha_archive_record){.first = row->first_sequence,
                                  .last = row->last_sequence,
                                  .events = row->events,
                                  .min_timestamp_us = row->min_timestamp_us,
                                  .max_timestamp_us = row->max_timestamp_us,
                                  .bytes = row->bytes,
                                  .footer_bytes = row->footer_bytes,
                                  .verified_at_us = row->verified_at_us};
  if (COPY(month) && COPY(state) && COPY(location) && COPY(file) && COPY(sha256) && COPY(footer_sha256) &&
      part->footer_bytes >= 0 && part->footer_bytes <= part->bytes)
    return TRILHA_OK;
  return trilha_error_set(err, TRILHA_CORRUPT, "STORE_ROW_MALFORMED",
                          "the archive's catalogue has a malformed row for event %lld", (long long)part->first);
}

trilha_status trilha_archive_read_parts(trilha_archive *a, int64_t from, int64_t limit, trilha_deadline deadline,
                                        trilha_archive_records *out, trilha_error *err) {
  const trilha_sql_archive_parts_params range = {.from = from, .limit = limit};
  const trilha_statement_call parts = trilha_sql_archive_parts(&range, add_record, out);
  out->count = 0;
  return trilha_archive_sql(a, parts, deadline, err);
}

trilha_status trilha_archive_read_tail(trilha_archive *a, trilha_archive_records *out, trilha_error *err) {
  const trilha_statement_call tail = trilha_sql_archive_tail(add_record, out);
  out->count = 0;
  return trilha_archive_sql(a, tail, trilha_archive_soon(), err);
}

trilha_status trilha_archive_report(const trilha_archive_job *job, const trilha_archive_record *part,
                                    const trilha_error *problem, trilha_error *err) {
  char min[TRILHA_TIMESTAMP_SIZE] = "", max[TRILHA_TIMESTAMP_SIZE] = "", verified[TRILHA_TIMESTAMP_SIZE] = "";
  if (job->visit == NULL) return TRILHA_OK;
  if (part->events > 0) {
    trilha_timestamp_format(trilha_timestamp_clamp(part->min_timestamp_us), min);
    trilha_timestamp_format(trilha_timestamp_clamp(part->max_timestamp_us), max);
  }
  if (part->verified_at_us != 0) trilha_timestamp_format(trilha_timestamp_clamp(part->verified_at_us), verified);
  const trilha_archive_part shown = {.first_sequence = part->first,
                                     .last_sequence = part->last,
                                     .events = part->events,
                                     .bytes = part->bytes,
                                     .month = part->month,
                                     .state = part->state,
                                     .location = part->location,
                                     .file = part->file,
                                     .sha256 = part->sha256,
                                     .min_timestamp = min,
                                     .max_timestamp = max,
                                     .verified_at = verified,
                                     .problem = problem};
  trilha_status status = job->visit(job->user, &shown);
  return status == TRILHA_OK ? status : trilha_error_set(err, status, "ARCHIVE_STOPPED", "the visitor ended the call");
}

trilha_status trilha_archive_list_parts(trilha_archive *a, const trilha_archive_job *job, trilha_error *err) {
  trilha_archive_records all = {0};
  trilha_status status = trilha_archive_read_parts(a, 0, INT64_MAX, trilha_archive_soon(), &all, err);
  for (size_t i = 0; status == TRILHA_OK && i < all.count; i++)
    status = trilha_archive_report(job, &all.parts[i], NULL, err);
  free(all.parts);
  return status;
}

/* --- jobs --------------------------------------------------------------------------------------------------------- */

trilha_status trilha_archive_go_on(const trilha_archive_job *job, trilha_error *err) {
  if (job->should_stop == NULL || !job->should_stop(job->user)) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_CANCELLED, "ARCHIVE_STOPPED", "stopped; run the same command again to continue");
}

trilha_status trilha_archive_check_month(const trilha_archive_job *job, trilha_error *err) {
  char start[TRILHA_TIMESTAMP_SIZE];
  int64_t us = 0;
  if (job->month == NULL) return TRILHA_OK;
  snprintf(start, sizeof start, "%.8s-01T00:00:00Z", job->month);
  if (trilha_timestamp_parse(trilha_text_of(start), &us)) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_USAGE, "ARCHIVE_SETTING_INVALID", "a month is written like 2026-06");
}

trilha_status trilha_archive_wait_turn(trilha_archive *a, trilha_archive_pace *pace, const trilha_archive_job *job,
                                       trilha_error *err) {
  enum { PAUSE_FACTOR = 9, PAUSE_MAX_US = 1000000, QUIET_AFTER_NS = 1000000000 };
  const int64_t now = trilha_clock_monotonic_ns();
  unsigned char id[16];
  int64_t log_end = 0;
  bool any = false;
  trilha_status status = trilha_archive_go_on(job, err);
  if (status == TRILHA_OK) status = a->database->last_event(a->store, trilha_archive_soon(), &log_end, id, &any, err);
  if (pace->log_end != 0 && log_end != pace->log_end) pace->quiet_from_ns = now + QUIET_AFTER_NS;
  if (status == TRILHA_OK && now < pace->quiet_from_ns) {
    int64_t pause_us = (now - pace->started_ns) / 1000 * PAUSE_FACTOR;
    trilha_clock_sleep_us(pause_us < PAUSE_MAX_US ? pause_us : PAUSE_MAX_US);
  }
  pace->log_end = log_end;
  pace->started_ns = trilha_clock_monotonic_ns();
  return status;
}

/* --- status ------------------------------------------------------------------------------------------------------- */

static trilha_status keep_sizes(void *user, const trilha_sql_archive_log_sizes_row *row, trilha_error *err) {
  trilha_log_status *out = user;
  (void)err;
  out->database_bytes = row->log_bytes;
  out->archive_index_bytes = row->index_bytes;
  out->free_bytes = row->free_bytes;
  return TRILHA_OK;
}

static trilha_status keep_totals(void *user, const trilha_sql_archive_totals_row *row, trilha_error *err) {
  trilha_log_status *out = user;
  out->unfinished_parts = row->unfinished_parts;
  out->archived_to = row->boundary;
  out->archive_parts = row->parts;
  out->archive_events = row->events;
  out->archive_bytes = row->bytes;
  if (row->has_verified_at_us) trilha_timestamp_format(trilha_timestamp_clamp(row->verified_at_us), out->archived_at);
  out->ids_expired_to = row->horizon;
  if (row->has_horizon_us) trilha_timestamp_format(trilha_timestamp_clamp(row->horizon_us), out->ids_expired_at);
  return TRILHA_OK;
}

static trilha_status keep_oldest(void *user, const trilha_event_row *row, trilha_error *err) {
  trilha_log_status *out = user;
  (void)err;
  out->first_sequence = row->sequence_number;
  trilha_timestamp_format(row->criado_em_us, out->oldest_at);
  return TRILHA_OK;
}

trilha_status trilha_archive_log_status(trilha_archive *a, trilha_log_status *out, trilha_error *err) {
  const trilha_statement_call sizes = trilha_sql_archive_log_sizes(keep_sizes, out);
  const trilha_deadline deadline = trilha_archive_soon();
  const trilha_statement_call totals = trilha_sql_archive_totals(keep_totals, out);
  trilha_status status = trilha_archive_sql(a, totals, deadline, err);
  unsigned char id[16];
  int64_t scanned_to = 0;
  bool any = false;
  if (status == TRILHA_OK) status = trilha_archive_sql(a, sizes, deadline, err);
  if (status == TRILHA_OK)
    status =
        a->database->events_after(a->store, out->archived_to, NULL, 0, 1, deadline, keep_oldest, out, &scanned_to, err);
  return status == TRILHA_OK ? a->database->last_event(a->store, deadline, &out->last_sequence, id, &any, err) : status;
}
