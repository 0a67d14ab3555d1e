/* archive/expiry: events whose ids have expired, so that only their files know them. Private.
 *
 * Up to the horizon the database keeps, for each file, the number of events of each type and a fingerprint of every id,
 * correlation and aggregate. Those choose the files to read; only a file decides what is there. */
#ifndef TRILHA_ARCHIVE_EXPIRY_H
#define TRILHA_ARCHIVE_EXPIRY_H

#include "archive/archive_internal.h"

/* --- fingerprint.c. Both hashes and the layout are stored, and must not change. ----------------------------------- */

uint64_t trilha_archive_id_hash(const unsigned char id[16]);
uint64_t trilha_archive_aggregate_hash(const trilha_event_row *row);
/* Adds a value to the JSON array that the statement expired_files takes; the caller closes it. */
void trilha_archive_add_probe(trilha_buffer *probes, uint64_t hash);
/* Reads the part's whole file and stores its fingerprints. Returns their rows, and the latest time of storage. */
trilha_status trilha_archive_store_fingerprints(trilha_archive *a, const trilha_archive_record *part, int64_t *ret_rows,
                                                int64_t *ret_newest_us, trilha_error *err) TRILHA_MUST_USE;

/* --- expired.c: reading. All fill r->error. ----------------------------------------------------------------------- */

/* The parameters of the statement expired_files. The buffers hold unclosed JSON, and may be NULL. */
typedef struct trilha_archive_expired_query {
  int64_t first, last, limit, from_us, to_us;
  trilha_buffer *positions, *probes;
} trilha_archive_expired_query;
#define TRILHA_ARCHIVE_ANY_EXPIRED                            \
  (trilha_archive_expired_query) {                            \
    0, INT64_MAX, INT64_MAX, INT64_MIN, INT64_MAX, NULL, NULL \
  }
trilha_status trilha_archive_expired_files(trilha_archive_reader *r, trilha_archive_expired_query query,
                                           trilha_sql_archive_expired_files_visit visit, void *user) TRILHA_MUST_USE;
/* Adds a member to the JSON object {"type": after, ...}, which the caller closes. */
void trilha_archive_add_position(trilha_buffer *positions, trilha_text type, int64_t after);

/* Appends the next expired events of these cursors to `rows`, an array of trilha_event_row that borrows from r->group:
 * up to `limit`, from one row group. None: the cursors have passed all expired events of their types. */
trilha_status trilha_archive_next_expired(trilha_archive_reader *r, const trilha_cursor *cursors, size_t count,
                                          int64_t limit, trilha_buffer *rows) TRILHA_MUST_USE;
/* For each of these events, sets sequences[i] to the number of the newest expired event with its id, or to 0. With
 * `same_time` only files are read that have events of their timestamps. */
trilha_status trilha_archive_locate_expired(trilha_archive_reader *r, const trilha_event_row *rows, size_t count,
                                            bool same_time, int64_t *sequences) TRILHA_MUST_USE;
/* Whether an expired event has this event's origin, aggregate and aggregate sequence. */
trilha_status trilha_archive_expired_has_number(trilha_archive_reader *r, const trilha_event_row *event,
                                                bool *ret_has) TRILHA_MUST_USE;
/* Makes a read, so that a reader that begins afterwards has the current boundary and horizon. */
trilha_status trilha_archive_refresh(trilha_archive *a, trilha_deadline deadline, trilha_error *err) TRILHA_MUST_USE;

/* --- expire.c: writing -------------------------------------------------------------------------------------------- */

/* Lets the ids expire that the job's `ids_ms` names, and deletes their keys. Also applies `sequences_ms`. */
trilha_status trilha_archive_expire(trilha_archive *a, const trilha_archive_job *job, const char *user,
                                    trilha_error *err) TRILHA_MUST_USE;
/* Puts back the keys of events of one expired part, given in order. Fails with ARCHIVE_ID_REUSED at the first whose id
 * the log has given to another event; *ret_count is the number of events before it. */
trilha_status trilha_archive_return_keys(trilha_archive *a, const trilha_event_row *rows, size_t count,
                                         size_t *ret_count, trilha_error *err) TRILHA_MUST_USE;
/* The store's dead_letter_fail, also for an event whose id has expired. */
trilha_status trilha_archive_dead_letter_fail(trilha_store *store, const trilha_failure *failure, int64_t max_attempts,
                                              trilha_deadline deadline, int64_t *ret_attempts,
                                              trilha_error *err) TRILHA_MUST_USE;
/* Puts back all keys of the newest part, if its ids have expired. */
trilha_status trilha_archive_end_expiry(trilha_archive *a, const trilha_archive_record *part,
                                        const trilha_archive_job *job, trilha_error *err) TRILHA_MUST_USE;

#endif
