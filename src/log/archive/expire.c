/* archive/expire: lets the ids of old parts expire, and puts their keys back for a consumer, a dead letter or a
 * restore.
 *
 * A part's fingerprints are stored first, then the horizon moves, and only then are keys deleted. Every snapshot that
 * lacks a key therefore has a horizon that covers it. Each step may be repeated, also by several archivers. */
#include <stdio.h>
#include <stdlib.h>

#include "archive/expiry.h"
#include "base/fault.h"
#include "base/uuid.h"

enum { SWEEP_KEYS = 2000, KEYS_PER_EVENT_ROW = 8, RETURN_KEYS = 500, COLONY_SIZE = 404 };

typedef struct expiry {
  trilha_archive *archive;
  const trilha_archive_job *job;
  const char *user;
  int64_t before_us;
  bool prepared;
  trilha_archive_pace pace;
} expiry;

static trilha_status run(trilha_archive *a, trilha_statement_call call, trilha_error *err) {
  return trilha_archive_sql(a, call, trilha_archive_soon(), err);
}

static trilha_status add_text(void *user, const trilha_sql_archive_expiry_obstacles_row *row, trilha_error *err) {
  trilha_buffer *texts = user;
  trilha_buffer_add_format(texts, "%s%s", texts->size == 0 ? "" : "; ",
                           row->finding.data == NULL ? "" : row->finding.data);
  return trilha_buffer_check(texts, err);
}

static trilha_status prepare(expiry *e, trilha_error *err) {
  TRILHA_BUFFER_SCOPED obstacles = {0};
  const trilha_statement_call list = trilha_sql_archive_expiry_obstacles(add_text, &obstacles);
  if (e->prepared) return TRILHA_OK;
  e->prepared = true;
  const trilha_status status = trilha_archive_sql(e->archive, list, trilha_archive_soon(), err);
  if (status != TRILHA_OK) return status;
  if (obstacles.size > 0)
    return trilha_error_set(err, TRILHA_CONFLICT, "ARCHIVE_OBSTACLE",
                            "ids cannot expire until these obstacles are removed: %s",
                            trilha_buffer_text(&obstacles).data);
  return TRILHA_OK;
}

/* --- moving the horizon ------------------------------------------------------------------------------------------- */

typedef struct due {
  int64_t last; /* 0: no part is due */
  char awaited_by[COLONY_SIZE];
} due;

static trilha_status keep_due(void *user, const trilha_sql_archive_expiry_due_row *row, trilha_error *err) {
  due *d = user;
  d->last = row->last_sequence;
  snprintf(d->awaited_by, sizeof d->awaited_by, "%s", row->awaited_by.data == NULL ? "" : row->awaited_by.data);
  return TRILHA_OK;
}

static trilha_status find_due(expiry *e, int64_t after, due *out, trilha_error *err) {
  TRILHA_BUFFER_SCOPED text = {0};
  char before[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(trilha_timestamp_clamp(e->before_us), before);
  const trilha_sql_archive_expiry_due_params params = {.after = after, .before = trilha_text_of(before)};
  const trilha_statement_call ask = trilha_sql_archive_expiry_due(&params, keep_due, out);
  *out = (due){0};
  trilha_status status = trilha_archive_sql(e->archive, ask, trilha_archive_soon(), err);
  if (status != TRILHA_OK || *out->awaited_by == '\0') return status;
  trilha_buffer_add_format(&text,
                           "the ids of the file that ends at event %lld do not expire until the colony %s has handled "
                           "its events: run that consumer, or use `trilha consumers retire`",
                           (long long)out->last, out->awaited_by);
  out->last = 0;
  status = trilha_buffer_check(&text, err);
  return status == TRILHA_OK ? trilha_archive_notify(e->job, "awaited", trilha_buffer_text(&text), err) : status;
}

/* Marks nothing if another archiver was faster, or an event of the part is younger than its last one suggests. */
static trilha_status mark(expiry *e, const trilha_archive_record *part, int64_t *ret_marked, trilha_error *err) {
  TRILHA_BUFFER_SCOPED types = {0};
  int64_t rows = 0, newest_us = 0;
  const trilha_sql_archive_expiry_types_params range = {.first = part->first, .last = part->last};
  const trilha_statement_call count = trilha_sql_archive_expiry_types_into(&range, &types);
  *ret_marked = 0;
  trilha_status status = trilha_archive_store_fingerprints(e->archive, part, &rows, &newest_us, err);
  if (status == TRILHA_OK) status = trilha_archive_sql(e->archive, count, trilha_archive_soon(), err);
  if (status == TRILHA_OK && TRILHA_FAULT("archive.expire.fingerprinted"))
    status = trilha_error_set(err, TRILHA_IO, "FAULT", "fault point");
  if (status != TRILHA_OK || types.size == 0 || newest_us >= e->before_us) return status;
  const trilha_sql_archive_expiry_mark_params params = {.last = part->last,
                                                        .sha256 = trilha_text_of(part->sha256),
                                                        .fingerprint_rows = rows,
                                                        .types = trilha_buffer_text(&types),
                                                        .user = trilha_text_of(e->user)};
  const trilha_statement_call update = trilha_sql_archive_expiry_mark_into(&params, ret_marked);
  return run(e->archive, update, err);
}

/* Moves *after to the end of the part that has expired, or to 0 if none has. */
static trilha_status expire_next(expiry *e, int64_t *after, trilha_error *err) {
  trilha_archive_records found = {0};
  due next;
  int64_t marked = e->job->dry_run;
  trilha_status status = find_due(e, *after, &next, err);
  *after = 0;
  if (status != TRILHA_OK || next.last == 0) return status;
  status = trilha_archive_go_on(e->job, err);
  if (status == TRILHA_OK) status = prepare(e, err);
  if (status == TRILHA_OK)
    status = trilha_archive_read_parts(e->archive, next.last, 1, trilha_archive_soon(), &found, err);
  if (status == TRILHA_OK && found.count == 1 && !e->job->dry_run) status = mark(e, found.parts, &marked, err);
  if (status == TRILHA_OK && found.count == 1 && marked != 0) {
    *after = next.last;
    snprintf(found.parts->state, sizeof found.parts->state, "expired");
    status = trilha_archive_report(e->job, found.parts, NULL, err);
  }
  free(found.parts);
  return status;
}

static trilha_status sweep(expiry *e, trilha_error *err) {
  const int64_t few = e->archive->port->remove_rows_beside_publishers * KEYS_PER_EVENT_ROW;
  trilha_sql_archive_expiry_sweep_params params = {0};
  int64_t more = 0;
  const trilha_statement_call step = trilha_sql_archive_expiry_sweep_into(&params, &more);
  trilha_status status = run(e->archive, trilha_sql_archive_expiry_unswept_into(&more), err);
  if (status == TRILHA_OK && more != 0) status = prepare(e, err);
  while (status == TRILHA_OK && more != 0) {
    status = trilha_archive_wait_turn(e->archive, &e->pace, e->job, err);
    more = 0;
    params.limit = few > 0 && e->pace.started_ns < e->pace.quiet_from_ns ? few : SWEEP_KEYS;
    if (status == TRILHA_OK) status = run(e->archive, step, err);
    if (status == TRILHA_OK && TRILHA_FAULT("archive.expire.swept_some"))
      status = trilha_error_set(err, TRILHA_IO, "FAULT", "fault point");
  }
  return status;
}

/* Deletes the log's record of how far an outbox has got with aggregates that have long been idle. */
static trilha_status expire_progress(expiry *e, trilha_error *err) {
  const int64_t few = e->archive->port->remove_rows_beside_publishers * KEYS_PER_EVENT_ROW;
  int64_t deleted = 0;
  trilha_sql_archive_expiry_progress_params params = {.age_ms = e->job->sequences_ms, .limit = 0};
  const trilha_statement_call step = trilha_sql_archive_expiry_progress_into(&params, &deleted);
  trilha_status status = TRILHA_OK;
  while (status == TRILHA_OK && deleted == params.limit) {
    status = trilha_archive_wait_turn(e->archive, &e->pace, e->job, err);
    deleted = 0;
    params.limit = few > 0 && e->pace.started_ns < e->pace.quiet_from_ns ? few : SWEEP_KEYS;
    if (status == TRILHA_OK) status = run(e->archive, step, err);
  }
  return status;
}

trilha_status trilha_archive_expire(trilha_archive *a, const trilha_archive_job *job, const char *user,
                                    trilha_error *err) {
  expiry e = {.archive = a, .job = job, .user = user, .before_us = trilha_clock_wall_us() - job->ids_ms * 1000};
  trilha_status status = job->sequences_ms == 0 || job->dry_run ? TRILHA_OK : expire_progress(&e, err);
  int64_t after = 0;
  if (status != TRILHA_OK || job->ids_ms == 0) return status;
  do status = expire_next(&e, &after, err);
  while (status == TRILHA_OK && after != 0);
  return status == TRILHA_OK && !job->dry_run ? sweep(&e, err) : status;
}

/* --- putting keys back -------------------------------------------------------------------------------------------- */

static trilha_status return_keys(trilha_archive *a, const trilha_event_row *rows, size_t count, bool sweep_again,
                                 size_t *ret_count, trilha_error *err) {
  TRILHA_BUFFER_SCOPED json = {0};
  char id[TRILHA_UUID_TEXT_SIZE];
  int64_t reused = 0;
  *ret_count = 0;
  for (size_t i = 0; i < count; i++) {
    trilha_event_row key = rows[i];
    key.payload = key.sealed = (trilha_text){0};
    trilha_archive_add_row(&json, &key);
  }
  trilha_buffer_add_char(&json, ']');
  const trilha_sql_archive_expiry_return_keys_params params = {.rows = trilha_buffer_text(&json),
                                                               .sweep_again = sweep_again};
  const trilha_statement_call insert = trilha_sql_archive_expiry_return_keys_into(&params, &reused);
  trilha_status status = trilha_buffer_check(&json, err);
  if (status == TRILHA_OK) status = run(a, insert, err);
  if (status != TRILHA_OK) return status;
  while (*ret_count < count && rows[*ret_count].sequence_number != reused) ++*ret_count;
  if (*ret_count == count) return TRILHA_OK;
  trilha_uuid_format(rows[*ret_count].event_id, id);
  return trilha_error_set(err, TRILHA_CORRUPT, "ARCHIVE_ID_REUSED",
                          "the id %s of the archived event %lld has expired, and was published again. Replays and "
                          "queries return both events, but this one cannot be restored, and a consumer must skip it: "
                          "move its cursor to %lld with `trilha consumers move`",
                          id, (long long)reused, (long long)reused);
}

trilha_status trilha_archive_return_keys(trilha_archive *a, const trilha_event_row *rows, size_t count,
                                         size_t *ret_count, trilha_error *err) {
  return return_keys(a, rows, count, true, ret_count, err);
}

/* A running sweep must not come back for this key before the dead letter is stored. The dead letter's purge frees it.
 */
static trilha_status keep_key(void *user, const trilha_event_row *row, trilha_error *err) {
  size_t returned = 0;
  return return_keys(user, row, 1, false, &returned, err);
}

/* The database refuses the dead letter of an event without a key. A consumer of the log has put the key back before it
 * called its handler, but a consumer of Kafka and a redelivery have not. */
trilha_status trilha_archive_dead_letter_fail(trilha_store *store, const trilha_failure *failure, int64_t max_attempts,
                                              trilha_deadline deadline, int64_t *ret_attempts, trilha_error *err) {
  trilha_archive *a = trilha_archive_of(store);
  trilha_archive_reader r = {.archive = a, .deadline = deadline, .strict = true, .visit = keep_key, .user = a};
  trilha_event_row wanted = {0};
  trilha_error refusal = {0};
  int64_t sequence = 0;
  trilha_status status =
      a->database_delivery->dead_letter_fail(store, failure, max_attempts, deadline, ret_attempts, &refusal);
  if (status != TRILHA_INVALID) return status == TRILHA_OK ? status : trilha_error_copy(err, &refusal);
  status = trilha_archive_refresh(a, deadline, err);
  if (status != TRILHA_OK) return status;
  memcpy(wanted.event_id, failure->event_id, sizeof wanted.event_id);
  do {
    trilha_archive_reader_begin(&r);
    status = trilha_archive_locate_expired(&r, &wanted, 1, false, &sequence);
    if (status == TRILHA_OK && sequence != 0) status = trilha_archive_deliver_one(&r, sequence);
  } while (trilha_archive_reader_must_repeat(&r, status, err));
  if (status != TRILHA_OK) return status;
  if (sequence == 0) return trilha_error_copy(err, &refusal);
  return a->database_delivery->dead_letter_fail(store, failure, max_attempts, deadline, ret_attempts, err);
}

static trilha_status return_group(void *user, const trilha_event_row *rows, size_t count, trilha_error *err) {
  expiry *e = user;
  trilha_status status = TRILHA_OK;
  for (size_t at = 0, done = 0; status == TRILHA_OK && at < count; at += done) {
    status = trilha_archive_wait_turn(e->archive, &e->pace, e->job, err);
    if (status == TRILHA_OK)
      status = trilha_archive_return_keys(e->archive, rows + at, count - at < RETURN_KEYS ? count - at : RETURN_KEYS,
                                          &done, err);
  }
  return status;
}

trilha_status trilha_archive_end_expiry(trilha_archive *a, const trilha_archive_record *part,
                                        const trilha_archive_job *job, trilha_error *err) {
  expiry e = {.archive = a, .job = job};
  int64_t ended = 0;
  const trilha_sql_archive_expiry_end_params params = {.last = part->last};
  const trilha_statement_call end = trilha_sql_archive_expiry_end_into(&params, &ended);
  if (part->last > atomic_load(&a->watch.horizon)) return TRILHA_OK;
  trilha_status status = trilha_archive_read_whole(a, part, return_group, &e, err);
  if (status == TRILHA_OK) status = run(a, end, err);
  if (status != TRILHA_OK || ended != 0) return status;
  return trilha_error_set(err, TRILHA_CONFLICT, "ARCHIVE_RESTORING",
                          "an archiver deleted the keys of %s while they were being put back; set archive.ids_days to "
                          "0, and run the restore again",
                          part->file);
}
