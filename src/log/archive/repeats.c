/* archive/repeats: recognises a repeated id or aggregate sequence of an archived event. */
#include <stdlib.h>

#include "archive/expiry.h"

typedef struct duplicate {
  trilha_arena *arena;
  trilha_append_result *result;
} duplicate;

static trilha_status keep_duplicate(void *user, const trilha_event_row *row, trilha_error *err) {
  const duplicate *d = user;
  *d->result = (trilha_append_result){.row = *row};
  return trilha_parquet_row_keep(&d->result->row, d->arena) ? TRILHA_OK : trilha_error_no_memory(err);
}

/* Other publishers wait behind this read, so it keeps the append's deadline. */
static trilha_status read_duplicate(trilha_store *store, const unsigned char event_id[16], trilha_deadline deadline,
                                    duplicate *d, trilha_error *err) {
  const trilha_archive_reader r = {
      .archive = trilha_archive_of(store), .deadline = deadline, .strict = true, .visit = keep_duplicate, .user = d};
  return trilha_archive_read_by_id(r, event_id, err);
}

/* A duplicate is answered with the stored event and whether its content differs, and only the file has those. */
static trilha_status unreadable_duplicate(trilha_store *store, const unsigned char event_id[16],
                                          trilha_deadline deadline, const trilha_error *cause, trilha_error *err) {
  int64_t sequence = 0;
  if (trilha_archive_locate(trilha_archive_of(store), event_id, deadline, &sequence, NULL) != TRILHA_OK ||
      sequence == 0)
    return trilha_error_copy(err, cause);
  return trilha_error_set(
      err, cause->status, cause->code,
      "this id is already stored as event %lld, but comparing the two needs access to the archive: %s",
      (long long)sequence, cause->text);
}

/* The database skipped these ids, and their rows were archived before it could read them. */
static trilha_status complete(trilha_store *store, const trilha_event_row *rows, size_t count, trilha_deadline deadline,
                              trilha_arena *arena, trilha_append_result *results, trilha_error *err) {
  for (size_t i = 0; i < count; i++) {
    if (results[i].row.sequence_number != 0) continue;
    duplicate d = {arena, &results[i]};
    trilha_error cause = {0};
    trilha_status status = read_duplicate(store, rows[i].event_id, deadline, &d, &cause);
    if (status == TRILHA_NOT_FOUND)
      return trilha_error_set(err, TRILHA_CORRUPT, "STORE_CORRUPT",
                              "the log neither stored nor holds an event it was given");
    if (status != TRILHA_OK && count == 1) return unreadable_duplicate(store, rows[i].event_id, deadline, &cause, err);
    if (status != TRILHA_OK)
      return trilha_error_set(err, TRILHA_OUTCOME_UNKNOWN, "STORE_COMMIT_UNKNOWN",
                              "repeat with the same event_id: a duplicate in this batch could not be read: %s",
                              cause.text);
  }
  return TRILHA_OK;
}

/* --- expired ids -------------------------------------------------------------------------------------------------- */

/* The time in a version 7 UUID; of any other, the future. */
static int64_t time_in_id(const unsigned char id[16]) {
  int64_t ms = 0;
  for (size_t i = 0; i < 6; i++) ms = ms << 8 | id[i];
  return id[6] >> 4 == 7 ? ms * 1000 : INT64_MAX;
}

static trilha_status has_expired_id(trilha_archive_reader *r, const trilha_event_row *rows, size_t count,
                                    bool same_time, bool *ret_has) {
  int64_t *sequences = calloc(count, sizeof *sequences);
  if (sequences == NULL) return trilha_error_no_memory(&r->error);
  const trilha_status status = trilha_archive_locate_expired(r, rows, count, same_time, sequences);
  for (size_t i = 0; i < count; i++) *ret_has |= sequences[i] != 0;
  free(sequences);
  return status;
}

/* The database cannot refuse an expired id. A repetition of an event that is old enough for that normally shows its
 * age, in its timestamp or its id, so only such events pay for a look-up. Returns INVALID like the database. */
static trilha_status refuse_expired(trilha_archive *a, const trilha_event_row *rows, size_t count,
                                    trilha_deadline deadline, trilha_error *err) {
  const int64_t old_us = trilha_clock_wall_us() - (int64_t)TRILHA_ARCHIVE_IDS_MS_MIN * 1000;
  bool old_time = false, old_id = false, expired = false;
  for (size_t i = 0; i < count; i++) {
    old_time |= rows[i].timestamp_us < old_us;
    old_id |= time_in_id(rows[i].event_id) < old_us;
  }
  if (!old_time && !old_id) return TRILHA_OK;
  trilha_archive_reader r = {.archive = a, .deadline = deadline, .strict = true};
  trilha_status status = trilha_archive_refresh(a, deadline, err);
  if (status != TRILHA_OK) return status;
  do {
    trilha_archive_reader_begin(&r);
    status = has_expired_id(&r, rows, count, !old_id, &expired);
  } while (trilha_archive_reader_must_repeat(&r, status, err));
  const bool unreadable = status != TRILHA_OK && strncmp(r.error.code, "ARCHIVE_", strlen("ARCHIVE_")) == 0;
  if (unreadable && count == 1) trilha_error_while(err, "checking whether this id is that of an archived event");
  if (!expired && !(unreadable && count > 1)) return status;
  trilha_error_clear(err);
  return trilha_error_set(err, TRILHA_INVALID, "STORE_REFUSED", "an archived event has this event_id");
}

/* A trigger refuses an archived id. The caller halves a refused batch, so the row arrives here alone. */
trilha_status trilha_archive_append(trilha_store *store, const trilha_event_row *rows, size_t count,
                                    trilha_deadline deadline, trilha_arena *arena, trilha_append_result *results,
                                    int64_t *ret_registry_revision, trilha_error *err) {
  const trilha_store_operations *database = trilha_archive_of(store)->database;
  trilha_status status = refuse_expired(trilha_archive_of(store), rows, count, deadline, err);
  if (status == TRILHA_OK)
    status = database->append(store, rows, count, deadline, arena, results, ret_registry_revision, err);
  if (status == TRILHA_OK) return complete(store, rows, count, deadline, arena, results, err);
  if (status != TRILHA_INVALID || count > 1) return status;
  duplicate d = {arena, results};
  trilha_error cause = {0};
  trilha_status found = read_duplicate(store, rows->event_id, deadline, &d, &cause);
  if (found == TRILHA_NOT_FOUND) return status;
  trilha_error_clear(err);
  if (found != TRILHA_OK) return unreadable_duplicate(store, rows->event_id, deadline, &cause, err);
  return database->registry_revision(store, deadline, ret_registry_revision, err);
}

/* --- aggregate sequences ------------------------------------------------------------------------------------------ */

static trilha_status taken_in_files(trilha_archive *a, const trilha_event_row *event, bool *ret_taken,
                                    trilha_error *err) {
  trilha_archive_reader r = {.archive = a, .deadline = trilha_archive_soon()};
  trilha_status status = TRILHA_OK;
  do {
    trilha_archive_reader_begin(&r);
    status = trilha_archive_expired_has_number(&r, event, ret_taken);
  } while (trilha_archive_reader_must_repeat(&r, status, err));
  return status;
}

/* Corrects the database's answer in *ret_taken. For an outbox that has passed the number, the database answers true
 * also if only the files can decide. */
static trilha_status decide_taken(trilha_store *store, const trilha_event_row *event, bool *ret_taken,
                                  trilha_error *err) {
  if (event->outbox_id != 0 && !*ret_taken) return TRILHA_OK;
  trilha_archive *a = trilha_archive_of(store);
  trilha_event_row any_outbox = *event;
  any_outbox.outbox_id = 0;
  trilha_status status = TRILHA_OK;
  if (event->outbox_id != 0)
    status = a->database->restore->aggregate_sequence_taken(store, &any_outbox, 1, ret_taken, err);
  if (status == TRILHA_OK && !*ret_taken) status = trilha_archive_refresh(a, trilha_archive_soon(), err);
  if (status != TRILHA_OK || *ret_taken) return status;
  status = taken_in_files(a, event, ret_taken, err);
  if (status != TRILHA_OK || !*ret_taken) return status;
  trilha_error own = {0};
  status = store->op->event_by_id(store, event->event_id, trilha_archive_soon(), NULL, NULL, &own);
  *ret_taken = status == TRILHA_NOT_FOUND;
  return status == TRILHA_OK || *ret_taken ? TRILHA_OK : trilha_error_copy(err, &own);
}

trilha_status trilha_archive_sequence_taken(trilha_store *store, const trilha_event_row *events, size_t count,
                                            bool *ret_taken, trilha_error *err) {
  const trilha_restore_operations *database = trilha_archive_of(store)->database->restore;
  trilha_status status = database->aggregate_sequence_taken(store, events, count, ret_taken, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    status = decide_taken(store, &events[i], &ret_taken[i], err);
  return status;
}
