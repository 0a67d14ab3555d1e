/* store/postgres/losses: notices that events which this store acknowledged are gone. The log loses only its end, so
 * the last acknowledged event stands for all before it. */
#include <string.h>

#include "base/error.h"
#include "postgres_internal.h"

enum {
  TRUSTED_MS = 250, /* shorter than any failover */
  JUMP_MIN = 100000 /* a gap in the numbers that suggests one */
};

static trilha_pg_acknowledged last_acknowledged(trilha_pg_store *s) {
  pthread_mutex_lock(&s->lock);
  const trilha_pg_acknowledged last = s->acknowledged;
  pthread_mutex_unlock(&s->lock);
  return last;
}

static bool is_same(const trilha_pg_acknowledged *a, const trilha_pg_acknowledged *b) {
  return a->sequence == b->sequence && memcmp(a->event_id, b->event_id, sizeof a->event_id) == 0;
}

static void report(const trilha_pg_store *s, trilha_sequence_range lost) {
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "store", s->display_url);
  trilha_fields_i64(&fields, "first_sequence", lost.first);
  trilha_fields_i64(&fields, "last_sequence", lost.last);
  trilha_emit(&s->diagnostics, TRILHA_ERROR, "postgres.events_lost",
              "the database no longer has events that this process acknowledged: publish them again with the same "
              "event_id, and run `trilha doctor`",
              &fields);
}

/* `survivor` is the newest event that the log still has of that time. It is the one to check from now on. */
static void record_loss(trilha_pg_store *s, const trilha_pg_acknowledged *checked, const PGresult *survivor) {
  trilha_pg_acknowledged next = {.first_sequence = checked->first_sequence};
  if (PQntuples(survivor) > 0 && trilha_pg_get_uuid(survivor, 0, 1, next.event_id)) {
    next.sequence = trilha_pg_get_i64(survivor, 0, 0);
    next.stored_us = trilha_pg_get_time(survivor, 0, 2);
  }
  if (next.sequence < next.first_sequence) next = (trilha_pg_acknowledged){0};
  const trilha_sequence_range lost = {next.sequence > 0 ? next.sequence + 1 : checked->first_sequence,
                                      checked->sequence};
  pthread_mutex_lock(&s->lock);
  const bool is_first = is_same(&s->acknowledged, checked); /* several connections may find it at once */
  if (is_first) {
    s->acknowledged = next;
    if (s->lost.first == 0 || lost.first < s->lost.first) s->lost.first = lost.first;
    if (lost.last > s->lost.last) s->lost.last = lost.last;
  }
  pthread_mutex_unlock(&s->lock);
  if (is_first) report(s, lost);
}

/* `reused`: a number that is known to have been given again; else the last acknowledged one. */
static trilha_status check(trilha_pg_store *s, trilha_pg_connection *c, const trilha_pg_acknowledged *last,
                           int64_t reused, trilha_deadline deadline, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *gone = NULL;
  trilha_pg_reach reach;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_i64(&p, last->sequence);
  trilha_pg_add_uuid(&p, last->event_id);
  trilha_pg_add_time(&p, last->stored_us);
  trilha_pg_add_i64(&p, reused);
  const trilha_pg_step step = {.sql = trilha_sql_postgres_event_is_lost, .parameters = &p, .once = true};
  trilha_status status = trilha_pg_run(c, &step, 1, deadline, &gone, &reach, err);
  if (status == TRILHA_OK && PQntuples(gone) > 0) record_loss(s, last, gone);
  return status;
}

/* A pooler changes servers, and a standby is promoted, while the connection stays open. */
static bool may_change_unseen(const trilha_pg_connection *c) {
  return c->pooled || c->server.in_recovery;
}

trilha_status trilha_pg_check_losses(trilha_pg_store *s, trilha_pg_connection *c, bool is_new, trilha_deadline deadline,
                                     trilha_error *err) {
  if (!is_new && !may_change_unseen(c)) return TRILHA_OK;
  const trilha_pg_acknowledged last = last_acknowledged(s);
  const bool is_due = trilha_deadline_passed(last.trusted_until) && trilha_deadline_passed(last.next_check);
  if (last.sequence == 0 || (!is_new && !is_due)) return TRILHA_OK;
  trilha_status status = check(s, c, &last, last.sequence, deadline, err);
  if (status != TRILHA_OK) return status;
  pthread_mutex_lock(&s->lock);
  s->acknowledged.next_check = trilha_deadline_in_ms(TRUSTED_MS);
  pthread_mutex_unlock(&s->lock);
  return TRILHA_OK;
}

/* The append may have reached another primary than the one before it. That shows as a pause, or as a
 * number that was given before. False: the earlier event could not be checked, and stays the one to check. */
static bool check_after_append(trilha_pg_store *s, trilha_pg_connection *c, int64_t first_stored,
                               trilha_deadline deadline) {
  const trilha_pg_acknowledged last = last_acknowledged(s);
  const bool went_back = first_stored != 0 && first_stored <= last.sequence;
  if (last.sequence == 0 || (!went_back && !trilha_deadline_passed(last.trusted_until))) return true;
  return check(s, c, &last, went_back ? first_stored : last.sequence, deadline, NULL) == TRILHA_OK;
}

/* Numbers jump on a new primary and go back on a former one. Only then is the timeline worth reading behind a pooler.
 */
static trilha_status check_timeline(trilha_pg_store *s, trilha_pg_connection *c, int64_t first_stored,
                                    trilha_deadline deadline, trilha_error *err) {
  const int64_t last = last_acknowledged(s).sequence;
  if (first_stored == 0 || (last != 0 && first_stored > last && first_stored - last < JUMP_MIN)) return TRILHA_OK;
  trilha_error cause = {0};
  c->server.in_recovery = false; /* it has just written */
  if (trilha_pg_read_timeline(c, deadline, &cause) == TRILHA_OK &&
      trilha_pg_follow_timeline(s->target, &c->server, deadline, &cause) == TRILHA_OK)
    return TRILHA_OK;
  trilha_pg_disconnect(c);
  return trilha_error_set(err, TRILHA_OUTCOME_UNKNOWN, "STORE_COMMIT_UNKNOWN",
                          "the pooler may have changed servers, so publish again with the same event_id: %s",
                          cause.text);
}

trilha_status trilha_pg_remember_append(trilha_pg_store *s, trilha_pg_connection *c,
                                        const trilha_append_result *results, size_t count, trilha_deadline deadline,
                                        trilha_error *err) {
  const trilha_event_row *newest = &results[0].row;
  int64_t lowest = INT64_MAX, first_stored = 0;
  for (size_t i = 0; i < count; i++) {
    const int64_t sequence = results[i].row.sequence_number;
    if (sequence > newest->sequence_number) newest = &results[i].row;
    if (sequence > 0 && sequence < lowest) lowest = sequence;
    if (first_stored == 0 && results[i].stored) first_stored = sequence;
  }
  if (newest->sequence_number == 0) return TRILHA_OK; /* all are in the archive */
  trilha_status status = c->pooled ? check_timeline(s, c, first_stored, deadline, err) : TRILHA_OK;
  if (status != TRILHA_OK) return status;
  if (may_change_unseen(c) && !check_after_append(s, c, first_stored, deadline)) return TRILHA_OK;
  pthread_mutex_lock(&s->lock);
  trilha_pg_acknowledged *last = &s->acknowledged;
  if (last->first_sequence == 0 || lowest < last->first_sequence) last->first_sequence = lowest;
  if (newest->sequence_number > last->sequence) {
    last->sequence = newest->sequence_number;
    last->stored_us = newest->criado_em_us;
    memcpy(last->event_id, newest->event_id, sizeof last->event_id);
  }
  if (c->pooled) last->trusted_until = trilha_deadline_in_ms(TRUSTED_MS);
  pthread_mutex_unlock(&s->lock);
  return TRILHA_OK;
}

trilha_sequence_range trilha_pg_lost_events(trilha_store *store) {
  trilha_pg_store *s = trilha_pg_of(store);
  pthread_mutex_lock(&s->lock);
  const trilha_sequence_range lost = s->lost;
  pthread_mutex_unlock(&s->lock);
  return lost;
}
