/* store/sqlite/outbox/workers: the workers' heartbeats, their list, and drain requests. */
#include "store/sqlite/outbox/outbox.h"

static const int64_t WORKER_FORGOTTEN_US = INT64_C(86400000000); /* after a day of silence */
enum { TELL_WAIT_MS = 1000 };

static trilha_status forget_silent(trilha_sqlite_connection *c, const char *prefix, int64_t now_us, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *gone = NULL;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_worker_forget, &gone, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(gone, 1, now_us - WORKER_FORGOTTEN_US);
  return trilha_sqlite_outbox_run(c, gone, NULL, err);
}

static trilha_status begin_worker(trilha_sqlite_connection *c, const char *prefix, const trilha_worker_beat *beat,
                                  int64_t now_us, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *insert = NULL;
  trilha_status status = forget_silent(c, prefix, now_us, err);
  if (status == TRILHA_OK)
    status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_worker_begin, &insert, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(insert, 1, beat->worker);
  trilha_sqlite_bind(insert, 2, beat->destinations);
  sqlite3_bind_int64(insert, 3, beat->threads);
  sqlite3_bind_int64(insert, 4, now_us);
  sqlite3_bind_int64(insert, 5, now_us + beat->expected_ms * 1000);
  trilha_sqlite_bind(insert, 6, beat->holds);
  return trilha_sqlite_outbox_run(c, insert, NULL, err);
}

static trilha_status add_counts(trilha_sqlite_connection *c, const char *prefix, const trilha_relay_counts *counts,
                                trilha_error *err) {
  TRILHA_SQLITE_SCOPED *add = NULL;
  if (counts->sent + counts->failed + counts->dead + counts->leases_lost == 0) return TRILHA_OK;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_total, &add, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(add, 1, counts->sent);
  sqlite3_bind_int64(add, 2, counts->failed);
  sqlite3_bind_int64(add, 3, counts->dead);
  sqlite3_bind_int64(add, 4, counts->leases_lost);
  return trilha_sqlite_outbox_run(c, add, NULL, err);
}

static trilha_status say_quota(trilha_sqlite_connection *c, const char *prefix, const trilha_worker_beat *beat,
                               trilha_error *err) {
  TRILHA_SQLITE_SCOPED *quota = NULL;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_worker_quota, &quota, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(quota, 1, beat->worker);
  sqlite3_bind_int64(quota, 2, beat->tenant_quota);
  sqlite3_bind_int(quota, 3, beat->quota_per_thread);
  return trilha_sqlite_outbox_run(c, quota, NULL, err);
}

static trilha_status record_build(trilha_sqlite_connection *c, const char *prefix, const char *sql,
                                  const trilha_worker_beat *beat, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *update = NULL;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, sql, &update, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(update, 1, beat->worker);
  trilha_sqlite_bind(update, 2, beat->build);
  return trilha_sqlite_outbox_run(c, update, NULL, err);
}

static trilha_status find_builds_work(trilha_sqlite_connection *c, const char *prefix, const trilha_worker_beat *beat,
                                      int64_t now_us, trilha_beat_answer *ret_answer, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *query = NULL;
  bool has_row = false;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_builds_work, &query, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(query, 1, beat->build);
  sqlite3_bind_int(query, 2, beat->steady);
  sqlite3_bind_int64(query, 3, now_us);
  status = trilha_sqlite_step(c, query, &has_row, err);
  if (status != TRILHA_OK) return status;
  ret_answer->builds = (trilha_builds_work)sqlite3_column_int(query, 0);
  ret_answer->has_backfill = sqlite3_column_int(query, 1) != 0;
  return TRILHA_OK;
}

static trilha_status beat_in(trilha_sqlite_connection *c, const char *prefix, const trilha_worker_beat *beat,
                             trilha_beat_answer *ret_answer, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *seen = NULL;
  bool known = false;
  int64_t now_us = trilha_clock_wall_us();
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_worker_seen, &seen, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(seen, 1, beat->worker);
  sqlite3_bind_int64(seen, 2, now_us);
  sqlite3_bind_int64(seen, 3, now_us + beat->expected_ms * 1000);
  trilha_sqlite_bind(seen, 4, beat->holds);
  status = trilha_sqlite_step(c, seen, &known, err);
  if (status != TRILHA_OK) return status;
  ret_answer->drain = known && sqlite3_column_type(seen, 0) != SQLITE_NULL;
  status = known ? trilha_sqlite_execute(c, seen, err) /* to its end: an UPDATE with RETURNING is done then */
                 : begin_worker(c, prefix, beat, now_us, err);
  if (status == TRILHA_OK) status = say_quota(c, prefix, beat, err);
  if (status == TRILHA_OK && !known) status = record_build(c, prefix, trilha_sql_sqlite_outbox_worker_build, beat, err);
  if (status == TRILHA_OK && !known)
    status = record_build(c, prefix, trilha_sql_sqlite_outbox_build_started, beat, err);
  if (status == TRILHA_OK) status = find_builds_work(c, prefix, beat, now_us, ret_answer, err);
  return status == TRILHA_OK ? add_counts(c, prefix, &beat->since, err) : status;
}

/* What a worker tells of itself must not hold up what it delivers: it does not wait long for a long transaction of the
 * producer, and tells it with the next beat. */
static trilha_status begin_telling(trilha_sqlite_outbox *o, trilha_sqlite_connection **ret, trilha_error *err) {
  return trilha_sqlite_write_begin(o->s, trilha_deadline_in_ms(TELL_WAIT_MS), ret, err);
}

trilha_status trilha_sqlite_outbox_worker_beat(trilha_outbox_store *store, const trilha_worker_beat *beat,
                                               trilha_beat_answer *ret_answer, trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  trilha_sqlite_connection *c = NULL;
  trilha_status status = begin_telling(o, &c, err);
  if (status != TRILHA_OK) return status;
  return trilha_sqlite_outbox_end(o, beat_in(c, o->prefix, beat, ret_answer, err), err);
}

static trilha_status end_in(trilha_sqlite_connection *c, const char *prefix, const trilha_worker_beat *beat,
                            trilha_error *err) {
  TRILHA_SQLITE_SCOPED *gone = NULL;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_worker_end, &gone, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(gone, 1, beat->worker);
  status = trilha_sqlite_outbox_run(c, gone, NULL, err);
  return status == TRILHA_OK ? add_counts(c, prefix, &beat->since, err) : status;
}

trilha_status trilha_sqlite_outbox_worker_end(trilha_outbox_store *store, const trilha_worker_beat *beat,
                                              trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  trilha_sqlite_connection *c = NULL;
  trilha_status status = begin_telling(o, &c, err);
  if (status != TRILHA_OK) return status;
  return trilha_sqlite_outbox_end(o, end_in(c, o->prefix, beat, err), err);
}

typedef struct worker_listener {
  trilha_outbox_worker_visit visit;
  void *user;
} worker_listener;

void trilha_sqlite_bind_now(sqlite3_stmt *statement, const void *values) {
  const int64_t *now_us = values;
  sqlite3_bind_int64(statement, 1, *now_us);
}

static trilha_status tell_worker(sqlite3_stmt *row, void *user) {
  const worker_listener *l = user;
  char times[4][TRILHA_TIMESTAMP_SIZE];
  const trilha_outbox_worker worker = {.worker = trilha_sqlite_borrow(row, 0),
                                       .status = trilha_sqlite_borrow(row, 1),
                                       .destinations = trilha_sqlite_borrow(row, 2),
                                       .threads = sqlite3_column_int64(row, 3),
                                       .leases = sqlite3_column_int64(row, 4),
                                       .started_at = trilha_sqlite_time_text(row, 5, times[0]),
                                       .seen_at = trilha_sqlite_time_text(row, 6, times[1]),
                                       .expected_by = trilha_sqlite_time_text(row, 7, times[2]),
                                       .drain_at = trilha_sqlite_time_text(row, 8, times[3]),
                                       .drain_user = trilha_sqlite_borrow(row, 9),
                                       .drain_reason = trilha_sqlite_borrow(row, 10),
                                       .has_route_obstacle = sqlite3_column_int64(row, 11) != 0};
  return l->visit(l->user, &worker);
}

trilha_status trilha_sqlite_outbox_workers(trilha_outbox_store *store, trilha_outbox_worker_visit visit, void *user,
                                           trilha_error *err) {
  worker_listener listener = {visit, user};
  int64_t now_us = trilha_clock_wall_us();
  trilha_sqlite_reading r = {.query = trilha_sql_sqlite_outbox_workers,
                             .bind = trilha_sqlite_bind_now,
                             .values = &now_us,
                             .tell = tell_worker,
                             .user = &listener};
  return trilha_sqlite_outbox_read(store, &r, err);
}

static trilha_status drain_in(trilha_sqlite_connection *c, const char *prefix, const trilha_sqlite_upkeep *u,
                              trilha_error *err) {
  TRILHA_SQLITE_SCOPED *drain = NULL;
  int changes = 0;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_worker_drain, &drain, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(drain, 1, trilha_text_of(u->subject));
  sqlite3_bind_int64(drain, 2, u->now_us);
  trilha_sqlite_bind(drain, 3, u->user);
  trilha_sqlite_bind(drain, 4, u->reason);
  status = trilha_sqlite_outbox_run(c, drain, &changes, err);
  if (status != TRILHA_OK) return status;
  if (changes == 0)
    return trilha_error_set(err, TRILHA_NOT_FOUND, "WORKER_NOT_FOUND",
                            "no worker of this name is registered; `trilha worker list` names them");
  return trilha_sqlite_outbox_note_upkeep(c, prefix, u, err);
}

trilha_status trilha_sqlite_outbox_worker_drain(trilha_outbox_store *store, trilha_text worker, trilha_text user,
                                                trilha_text reason, trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  trilha_sqlite_connection *c = NULL;
  TRILHA_ARENA_SCOPED arena = {0};
  const char *name = trilha_arena_copy(&arena, worker);
  if (name == NULL) return trilha_error_no_memory(err);
  const trilha_sqlite_upkeep u = {.action = "trilha.outbox-worker.drained",
                                  .subject = name,
                                  .now_us = trilha_clock_wall_us(),
                                  .rows = -1,
                                  .user = user,
                                  .reason = reason};
  trilha_status status = trilha_sqlite_outbox_begin(o, &c, err);
  if (status != TRILHA_OK) return status;
  return trilha_sqlite_outbox_end(o, drain_in(c, o->prefix, &u, err), err);
}
