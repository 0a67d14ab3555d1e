/* consumer/kafka/lag: lists the partitions beside the cursors, each compared with what the brokers last reported. */
#include "base/position_name.h"
#include "consumer/kafka/operate.h"
#include "store/operator.h"

typedef struct listing {
  trilha_kafka_listed_visit visit;
  void *user;
} listing;

static int64_t larger(int64_t a, int64_t b) {
  return a > b ? a : b;
}

/* Its leader was missing when the group began. Until a member has looked up its start, the lag counts all its records.
 */
static bool is_unplaced(const trilha_sql_kafka_partitions_row *row) {
  return row->next_offset < 0;
}

static int64_t next_offset_of(const trilha_sql_kafka_partitions_row *row) {
  return is_unplaced(row) ? row->asked_first : row->next_offset;
}

static bool stands_by(const trilha_sql_kafka_partitions_row *row) {
  return trilha_text_is(row->problem, TRILHA_KAFKA_STANDING_BY) ||
         trilha_text_is(row->problem, TRILHA_KAFKA_TYPE_TAKEN);
}

static trilha_kafka_health health_of(const trilha_sql_kafka_partitions_row *row) {
  trilha_kafka_health h = {.problem = stands_by(row) ? NULL : row->problem.data,
                           .lost_records = row->lost_records,
                           .waiting_records = row->waiting,
                           .waiting_for = row->waiting_for.data,
                           .checked_seconds = !row->has_asked_s ? -1 : larger(row->asked_s, 0)};
  /* The position stays behind while another group handles the records, so their deletion loses nothing. */
  if (trilha_text_is(row->problem, TRILHA_KAFKA_STANDING_BY)) return h;
  const int64_t next = next_offset_of(row), first = row->asked_first;
  /* A position that has moved since the brokers were asked may count in a recreated topic. */
  const bool comparable = !row->moved_since;
  if (comparable && first > next && (h.problem == NULL || strcmp(h.problem, "KAFKA_OFFSET_LOST") == 0)) {
    h.problem = "KAFKA_OFFSET_LOST";
    h.lost_records = first - next;
  }
  if (comparable || h.checked_seconds < TRILHA_KAFKA_CHECK_VALID_S) {
    const bool waiting_expires = row->has_lowest_waiting && row->lowest_waiting < row->expiring_offset;
    h.expiring_records = larger(row->expiring_offset - larger(next, first), waiting_expires);
  }
  if (h.problem == NULL && (!row->has_next_offset || is_unplaced(row)) && row->asked_end > next)
    h.problem = "KAFKA_PARTITION_UNREAD";
  if (h.problem == NULL && stands_by(row)) h.problem = TRILHA_KAFKA_TYPE_TAKEN;
  if (row->failure_code.data != NULL && row->failed_s < TRILHA_KAFKA_CHECK_VALID_S) {
    h.check_code = row->failure_code.data;
    h.check_error = row->failure_text.data;
    h.checked_seconds = larger(row->failed_s, 0);
  }
  return h;
}

/* behind_since can be the time of the last handled record, so without a survey only the last write dates the wait. */
static void add_progress(const trilha_sql_kafka_partitions_row *row, trilha_kafka_listed *listed) {
  const int64_t now_us = trilha_clock_wall_us(), moved_us = row->moved_us;
  const bool was_caught_up = row->has_asked_end && row->asked_end <= next_offset_of(row);
  listed->is_dated = row->has_unread_since_us;
  listed->due_after_us = larger(moved_us, was_caught_up ? now_us - row->asked_s * 1000000 : 0);
  listed->health.moved_seconds = larger(now_us - moved_us, 0) / 1000000;
  listed->health.members = row->members;
  if (listed->row.lag_events == 0 || (!listed->is_dated && !row->has_behind_since_us)) return;
  const int64_t since_us = listed->is_dated ? row->unread_since_us : larger(row->behind_since_us, row->updated_us);
  listed->health.due_seconds = larger(now_us - larger(since_us, moved_us), 0) / 1000000;
  if (!row->has_behind_since_us || since_us < listed->row.oldest_lag_us) listed->row.oldest_lag_us = since_us;
}

static const char *state_of(const trilha_sql_kafka_partitions_row *row, const trilha_kafka_health *h) {
  const bool held = row->holder.data != NULL;
  if (stands_by(row) && (h->problem == NULL || strcmp(h->problem, TRILHA_KAFKA_TYPE_TAKEN) == 0)) return "standby";
  if (h->problem == NULL) return h->check_code != NULL && held ? "unknown" : NULL;
  if (strcmp(h->problem, "KAFKA_OFFSET_LOST") == 0) return "records-lost";
  return strcmp(h->problem, "KAFKA_PARTITION_UNREAD") == 0 ? "unread" : "blocked";
}

static trilha_status visit_row(void *user, const trilha_sql_kafka_partitions_row *row, trilha_error *err) {
  const listing *l = user;
  char name[TRILHA_POSITION_NAME_SIZE];
  const int64_t end = larger(row->known_end, !row->moved_since ? row->asked_end : 0);
  trilha_kafka_listed listed = {.row = {.colonia = row->colonia,
                                        .grupo = row->grupo,
                                        .holder = row->holder,
                                        .live = row->holder.data != NULL,
                                        .running = {row->running_sequence, row->running_ms},
                                        .tipo = trilha_position_name_format(row->topic.data, row->part, name),
                                        .last_sequence = next_offset_of(row),
                                        .updated_at_us = row->updated_us,
                                        .lag_events = larger(end - next_offset_of(row), 0),
                                        .oldest_lag_us = !row->has_behind_since_us ? INT64_MIN : row->behind_since_us},
                                .health = health_of(row),
                                .topic = row->topic,
                                .partition = row->part};
  add_progress(row, &listed);
  listed.state = state_of(row, &listed.health);
  return l->visit(l->user, &listed, err);
}

trilha_status trilha_kafka_list_positions(trilha_store *store, trilha_text colonia, trilha_text survey,
                                          trilha_kafka_listed_visit visit, void *user, trilha_error *err) {
  listing l = {visit, user};
  const trilha_sql_kafka_partitions_params params = {.colonia = colonia, .survey = survey};
  const trilha_statement_call call = trilha_sql_kafka_partitions(&params, visit_row, &l);
  return trilha_statement_on_log(store, call, err);
}
