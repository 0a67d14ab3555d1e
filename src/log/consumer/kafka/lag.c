/* consumer/kafka/lag: lists the partitions beside the cursors, each compared with what the brokers last reported. */
#include "base/position_name.h"
#include "consumer/kafka/operate.h"
#include "store/operator.h"

/* clang-format off */
enum { COLONIA, GRUPO, TOPIC, PART, NEXT, END, BEHIND_SINCE_US, UPDATED_US, HOLDER, RUNNING_SEQUENCE, RUNNING_MS, PROBLEM, LOST,
       FIRST_ASKED, END_ASKED, EXPIRING, ASKED_S, MOVED_SINCE, FAILURE, FAILURE_TEXT, FAILED_S, WAITING, LOWEST_WAITING, VERSION,
       MOVED_US, UNREAD_SINCE_US, MEMBERS };
/* clang-format on */

typedef struct listing {
  trilha_kafka_listed_visit visit;
  void *user;
} listing;

static int64_t larger(int64_t a, int64_t b) {
  return a > b ? a : b;
}

static trilha_kafka_health health_of(const trilha_cell *c) {
  trilha_kafka_health h = {.size = sizeof h,
                           .problem = c[PROBLEM].text.data,
                           .lost_records = c[LOST].number,
                           .waiting_records = c[WAITING].number,
                           .waiting_for = c[VERSION].text.data,
                           .checked_seconds = c[ASKED_S].is_null ? -1 : larger(c[ASKED_S].number, 0)};
  const int64_t next = c[NEXT].number, first = c[FIRST_ASKED].number;
  /* A position that has moved since the brokers were asked may count in a recreated topic. */
  const bool comparable = c[MOVED_SINCE].number == 0;
  if (comparable && first > next && (h.problem == NULL || strcmp(h.problem, "KAFKA_OFFSET_LOST") == 0)) {
    h.problem = "KAFKA_OFFSET_LOST";
    h.lost_records = first - next;
  }
  if (comparable || h.checked_seconds < TRILHA_KAFKA_CHECK_VALID_S) {
    const bool waiting_expires = !c[LOWEST_WAITING].is_null && c[LOWEST_WAITING].number < c[EXPIRING].number;
    h.expiring_records = larger(c[EXPIRING].number - larger(next, first), waiting_expires);
  }
  if (h.problem == NULL && c[NEXT].is_null && c[END_ASKED].number > 0) h.problem = "KAFKA_PARTITION_UNREAD";
  if (!c[FAILURE].is_null && c[FAILED_S].number < TRILHA_KAFKA_CHECK_VALID_S) {
    h.check_code = c[FAILURE].text.data;
    h.check_error = c[FAILURE_TEXT].text.data;
    h.checked_seconds = larger(c[FAILED_S].number, 0);
  }
  return h;
}

/* behind_since can be the time of the last handled record, so without a survey only the last write dates the wait. */
static void add_progress(const trilha_cell *c, trilha_kafka_listed *listed) {
  const int64_t now_us = trilha_clock_wall_us(), moved_us = c[MOVED_US].number;
  const bool was_caught_up = !c[END_ASKED].is_null && c[END_ASKED].number <= c[NEXT].number;
  listed->is_dated = !c[UNREAD_SINCE_US].is_null;
  listed->due_after_us = larger(moved_us, was_caught_up ? now_us - c[ASKED_S].number * 1000000 : 0);
  listed->health.moved_seconds = larger(now_us - moved_us, 0) / 1000000;
  listed->health.members = c[MEMBERS].number;
  if (listed->row.lag_events == 0 || (!listed->is_dated && c[BEHIND_SINCE_US].is_null)) return;
  const int64_t since_us =
      listed->is_dated ? c[UNREAD_SINCE_US].number : larger(c[BEHIND_SINCE_US].number, c[UPDATED_US].number);
  listed->health.due_seconds = larger(now_us - larger(since_us, moved_us), 0) / 1000000;
  if (c[BEHIND_SINCE_US].is_null || since_us < listed->row.oldest_lag_us) listed->row.oldest_lag_us = since_us;
}

static const char *state_of(const trilha_kafka_health *h, bool held) {
  if (h->problem == NULL) return h->check_code != NULL && held ? "unknown" : NULL;
  if (strcmp(h->problem, "KAFKA_OFFSET_LOST") == 0) return "records-lost";
  return strcmp(h->problem, "KAFKA_PARTITION_UNREAD") == 0 ? "unread" : "blocked";
}

static trilha_status visit_row(void *user, const trilha_cell *c, trilha_error *err) {
  const listing *l = user;
  char name[TRILHA_POSITION_NAME_SIZE];
  const int64_t end = larger(c[END].number, c[MOVED_SINCE].number == 0 ? c[END_ASKED].number : 0);
  trilha_kafka_listed listed = {
      .row = {.colonia = c[COLONIA].text,
              .grupo = c[GRUPO].text,
              .holder = c[HOLDER].text,
              .live = !c[HOLDER].is_null,
              .running = {c[RUNNING_SEQUENCE].number, c[RUNNING_MS].number},
              .tipo = trilha_position_name_format(c[TOPIC].text.data, c[PART].number, name),
              .last_sequence = c[NEXT].number,
              .updated_at_us = c[UPDATED_US].number,
              .lag_events = larger(end - c[NEXT].number, 0),
              .oldest_lag_us = c[BEHIND_SINCE_US].is_null ? INT64_MIN : c[BEHIND_SINCE_US].number},
      .health = health_of(c),
      .topic = c[TOPIC].text,
      .partition = c[PART].number};
  add_progress(c, &listed);
  listed.state = state_of(&listed.health, listed.row.live);
  return l->visit(l->user, &listed, err);
}

trilha_status trilha_kafka_list_positions(trilha_store *store, trilha_text colonia, trilha_text survey,
                                          trilha_kafka_listed_visit visit, void *user, trilha_error *err) {
  listing l = {visit, user};
  const trilha_value values[] = {trilha_value_text(colonia), trilha_value_text(survey)};
  const trilha_statement_call call = {TRILHA_STATEMENT_kafka_partitions, values, 2, visit_row, &l};
  return trilha_statement_on_log(store, &call, err);
}
