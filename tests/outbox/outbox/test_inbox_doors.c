/* outbox: the inbox answers and keeps the same through C and through plain SQL, on both stores (requirement O5). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/text.h"
#include "outbox/producer.h"
#include "support/expect.h"

#define ID     "01a22b42-62b6-70d6-925b-e4ab243a1dc" /* and one digit more */
#define DIGEST "'44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a'"

enum { TEXT_SIZE = 2048 };

typedef struct step {
  enum { ACCEPT, FINISH, PURGE } what;
  const char *answer, *id, *text; /* text: the payload, or the result */
  const char *key;                /* NULL: not ordered */
  int sequence, previous;
} step;

static const step STEPS[] = {
    {FINISH, "refused", ID "a", "early"},
    {ACCEPT, "new:", ID "A", "{}"},
    {ACCEPT, "duplicate:", ID "a", "{}"},
    {FINISH, "", ID "A", "booked"},
    {FINISH, "refused", ID "a", "twice"},
    {ACCEPT, "conflict:", ID "A", "{ }"},
    {ACCEPT, "duplicate:booked", ID "a", "{}"},
    {ACCEPT, "refused", ID "g", "{}"},
    {ACCEPT, "refused", ID "-", "{}"},
    {ACCEPT, "held:", ID "3", "{}", "k", 3, 1},
    {ACCEPT, "new:", ID "1", "{}", "k", 1, 0},
    {ACCEPT, "held:", ID "4", "{}", "k", 4, 3},
    {ACCEPT, "held:", ID "3", "{}", "other", 3, 1},
    {ACCEPT, "new:", ID "3", "{}", "k", 3, 1},
    {FINISH, "", ID "1", "first"},
    {ACCEPT, "duplicate:first", ID "1", "{}", "k", 1, 0},
    {ACCEPT, "conflict:", ID "3", "{ }", "k", 9, 8},
    {ACCEPT, "refused", ID "4", "{}", "k", 0, 0},
    {ACCEPT, "refused", ID "4", "{}", "k", 4, -1},
    {ACCEPT, "refused", ID "4", "{}", "", 4, 3},
    {PURGE, ""},
    {ACCEPT, "duplicate:", ID "3", "{}", "k", 3, 1},
    {ACCEPT, "new:", ID "4", "{}", "k", 4, 3},
    /* Under a new number, only a duplicate that is next in order moves the aggregate on. */
    {ACCEPT, "duplicate:", ID "4", "{}", "k", 7, 6},
    {ACCEPT, "conflict:", ID "4", "{ }", "k", 7, 4},
    {ACCEPT, "held:", ID "5", "{}", "k", 8, 7},
    {ACCEPT, "duplicate:", ID "4", "{}", "k", 7, 4},
    {ACCEPT, "duplicate:", ID "4", "{}", "k", 4, 3},
    {ACCEPT, "new:", ID "5", "{}", "k", 8, 7},
};

/* How a statement on SQLite begins; NULL: the door is the library. */
static const char *const DOORS[] = {
    NULL, "INSERT", "INSERT OR IGNORE", "INSERT OR REPLACE", "INSERT OR FAIL", "INSERT OR ROLLBACK"};
enum { DOOR_COUNT = sizeof DOORS / sizeof DOORS[0] };

static bool by_c(const trilha_producer *p, const char *consumer, const step *s, char out[TEXT_SIZE]) {
  static const char *const outcomes[] = {"", "new", "duplicate", "conflict", "held"};
  trilha_inbox_message m = {.tenant_id = TRILHA_TEXT("acme"),
                            .consumer = trilha_text_of(consumer),
                            .message_id = trilha_text_of(s->id),
                            .payload = trilha_text_of(s->text),
                            .aggregate_sequence = s->sequence,
                            .previous_sequence = s->previous};
  trilha_inbox_answer answer = {0};
  trilha_error error = {0};
  if (s->key != NULL) m.aggregate_type = m.aggregate_key = trilha_text_of(s->key);
  if (s->what == FINISH) return trilha_producer_finish(p, &m, s->text, &error) == TRILHA_OK;
  if (trilha_producer_accept(p, &m, &answer, &error) != TRILHA_OK) return false;
  snprintf(out, TEXT_SIZE, "%s:%s", outcomes[answer.outcome], answer.result == NULL ? "" : answer.result);
  trilha_free(answer.result);
  return true;
}

/* On PostgreSQL the answer is put where SQLite has it, so that it is taken alike. */
static bool call(const trilha_producer *p, const char *door, const char *name, const char *values,
                 char ret_why[TEXT_SIZE]) {
  char sql[2 * TEXT_SIZE];
  if (p->pg == NULL)
    snprintf(sql, sizeof sql, "%s INTO {p}inbox_%s VALUES (%s)", door, name, values);
  else
    snprintf(sql, sizeof sql, "%s SELECT * FROM {p}inbox_%s(%s)",
             strcmp(name, "finish") == 0 ? "" : "INSERT INTO {p}inbox_answer", name, values);
  return trilha_producer_try(p, sql, ret_why, TEXT_SIZE);
}

static bool by_sql(const trilha_producer *p, const char *door, const char *consumer, const step *s,
                   char out[TEXT_SIZE]) {
  unsigned char bytes[TRILHA_SHA256_SIZE];
  char digest[2 * TRILHA_SHA256_SIZE + 1], order[100] = "", values[TEXT_SIZE], why[TEXT_SIZE];
  trilha_sha256(trilha_text_of(s->text), bytes);
  trilha_hex(bytes, sizeof bytes, digest);
  if (s->key != NULL) snprintf(order, sizeof order, ", '%s', '%s', %d, %d", s->key, s->key, s->sequence, s->previous);
  snprintf(values, sizeof values, "'acme', '%s', '%s', '%s'%s", consumer, s->id, s->what == FINISH ? s->text : digest,
           order);
  if (!call(p, door, s->what == FINISH ? "finish" : s->key == NULL ? "accept" : "accept_ordered", values, why))
    return false;
  trilha_producer_text(p, "DELETE FROM {p}inbox_answer RETURNING outcome || ':' || coalesce(result, '')", out,
                       TEXT_SIZE);
  return true;
}

static trilha_producer open_inbox(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  if (p.pg != NULL) trilha_producer_run(&p, "CREATE TABLE {p}inbox_answer (outcome text, result text)");
  return p;
}

static void take_step(const trilha_producer *p, size_t i, size_t door, size_t consumer) {
  const step *s = &STEPS[i];
  const char name[] = {(char)('a' + consumer), '\0'};
  char answer[TEXT_SIZE] = "";
  trilha_producer_run(p, "BEGIN");
  bool taken = DOORS[door] == NULL ? by_c(p, name, s, answer) : by_sql(p, DOORS[door], name, s, answer);
  trilha_producer_run(p, "COMMIT");
  if (strcmp(taken ? answer : "refused", s->answer) != 0)
    fail_msg("step %zu, door %zu: %s instead of %s", i, door, taken ? answer : "refused", s->answer);
}

static void assert_all_consumers_keep(const trilha_producer *p, const char *table, const char *columns) {
  char sql[TEXT_SIZE];
  snprintf(sql, sizeof sql,
           "SELECT count(*) FROM (SELECT 1 FROM {p}inbox_%s GROUP BY tenant_id, %s HAVING count(DISTINCT consumer) <> "
           "%d) odd",
           table, columns, DOOR_COUNT + 1);
  assert_int_equal(trilha_producer_count(p, sql), 0);
}

/* A consumer for each door, and one that changes between C and SQL with every step. */
static void one_sequence_is_answered_and_kept_alike_through_every_door(void **state) {
  trilha_producer p = open_inbox(state);
  for (size_t i = 0; i < sizeof STEPS / sizeof STEPS[0]; i++) {
    if (STEPS[i].what == PURGE) {
      trilha_producer_run(&p, "DELETE FROM {p}inbox_message");
      continue;
    }
    for (size_t door = 0; door < DOOR_COUNT; door++) take_step(&p, i, door, door);
    take_step(&p, i, i % 2, DOOR_COUNT);
    assert_all_consumers_keep(&p, "message", "message_id, payload_sha256, result");
    assert_all_consumers_keep(&p, "repeat", "message_id, payload_sha256, outcome");
    assert_all_consumers_keep(&p, "order", "aggregate_type, aggregate_key, last_sequence");
  }
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM {p}inbox_repeat"), 10 * (DOOR_COUNT + 1));
  trilha_producer_close(&p);
}

static void what_only_sql_can_say_wrong_is_refused_and_leaves_no_answer(void **state) {
  static const struct {
    const char *values, *why;
    bool sqlite_only;
  } wrong[] = {
      {"NULL, 'c', '" ID "1', " DIGEST ", 't', 'k', 1, 0", "tenant_id must"},
      {"'a', '', '" ID "1', " DIGEST ", 't', 'k', 1, 0", "consumer must"},
      {"'a', 'c', NULL, " DIGEST ", 't', 'k', 1, 0", "message_id"},
      {"'a', 'c', '" ID "1', NULL, 't', 'k', 1, 0", "payload_sha256 must"},
      {"'a', 'c', '" ID "1', upper(" DIGEST "), 't', 'k', 2, 1", "payload_sha256 must"},
      {"'a', 'c', '" ID "1', " DIGEST ", NULL, 'k', 1, 0", "aggregate_type must"},
      {"'a', 'c', '" ID "1', " DIGEST ", 't', 'k', 1, NULL", "previous_sequence"},
      {"'a', 'c', '" ID "1', " DIGEST ", 't', 'k', '1', '0'", "integers", true},
      {"'a', 'c', '" ID "1' || char(0), " DIGEST ", 't', 'k', 1, 0", "message_id must", true},
      {"'a', 'c', '" ID "1', " DIGEST ", 't', hex(zeroblob(128)), 1, 0", "aggregate_key must", true},
  };
  trilha_producer p = open_inbox(state);
  char why[TEXT_SIZE];
  for (size_t door = 1; door < DOOR_COUNT; door++)
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
      if (wrong[i].sqlite_only && p.pg != NULL) continue;
      assert_false(call(&p, DOORS[door], "accept_ordered", wrong[i].values, why));
      if (strstr(why, wrong[i].why) == NULL) fail_msg("%s: %s", wrong[i].values, why);
    }
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM {p}inbox_message"), 0);
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM {p}inbox_answer"), 0);
  trilha_producer_close(&p);
}

static void an_answer_that_nobody_took_is_not_the_next_one_s(void **state) {
  trilha_producer p = open_inbox(state);
  char text[TEXT_SIZE];
  assert_true(call(&p, "INSERT", "accept", "'acme', 'a', '" ID "a', " DIGEST, text));
  assert_true(by_sql(&p, "INSERT OR IGNORE", "a", &(step){ACCEPT, "", ID "b", "{}", "k", 2, 1}, text));
  assert_string_equal(text, "held:");
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM {p}inbox_message"), 1);
  trilha_producer_close(&p);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(one_sequence_is_answered_and_kept_alike_through_every_door),
      TEST(what_only_sql_can_say_wrong_is_refused_and_leaves_no_answer),
      TEST(an_answer_that_nobody_took_is_not_the_next_one_s),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
