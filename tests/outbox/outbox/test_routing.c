/* outbox: where a type goes, by the patterns as they are when it is enqueued. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/text.h"
#include "outbox/producer.h"
#include "support/cases.h"
#include "support/expect.h"

#define LAST     "\xf4\x8f\xbf\xbf" /* U+10FFFF */
#define SMALL_E  "\xc3\xa9"         /* é, and the character behind it */
#define SMALL_E2 "\xc3\xaa"

static bool say(const trilha_producer *p, const char *type, trilha_error *err) {
  trilha_message message = trilha_producer_message("acme", "1");
  trilha_enqueued said;
  message.message_type = trilha_text_of(type);
  return trilha_producer_enqueue(p, &message, &said, err) == TRILHA_OK;
}

/* The names of the destinations of the last message. */
static void assert_last_goes_to(const trilha_producer *p, const char *expected) {
  char names[256];
  trilha_producer_text(p,
                       p->pg != NULL ? "SELECT string_agg(d.name, ' ' ORDER BY d.name) FROM {p}outbox_destination d, "
                                       "(SELECT destinations FROM {p}outbox_message ORDER BY aggregate_sequence DESC "
                                       "LIMIT 1) m WHERE (m.destinations >> d.destination) & 1 = 1"
                                     : "SELECT group_concat(name, ' ') FROM (SELECT d.name FROM {p}outbox_destination "
                                       "d, (SELECT destinations FROM {p}outbox_message ORDER BY aggregate_sequence "
                                       "DESC LIMIT 1) m WHERE (m.destinations >> d.destination) & 1 = 1 ORDER BY 1)",
                       names, sizeof names);
  assert_string_equal(names, expected);
}

static void a_type_goes_to_every_destination_whose_pattern_takes_it(void **state) {
  static const char *const routes[][2] = {
      {"nota.*", "a"},    {"nota.emitida", "b"}, {"n*", "c"},          {"nota.emitida.x*", "d"}, {"notb", "e"},
      {SMALL_E "*", "f"}, {"z" LAST "*", "g"},   {LAST LAST "*", "h"}, {"nota.*", "aa"},         {"nota.emitida", "aa"},
  };
  static const char *const types[][2] = {{"nota.emitida", "a aa b c everything"},
                                         {"nota.emitida2", "a aa c everything"},
                                         {"nota.emitida\x01", "a aa c everything"},
                                         {"nota.emitida.x", "a aa c d everything"},
                                         {"nota.emitida.y", "a aa c everything"},
                                         {"nota.", "a aa c everything"},
                                         {"nota/", "c everything"},
                                         {"notb", "c e everything"},
                                         {"notb2", "c everything"},
                                         {"N", "everything"},
                                         {"o", "everything"},
                                         {"\x01", "everything"},
                                         {SMALL_E, "everything f"},
                                         {SMALL_E "z", "everything f"},
                                         {SMALL_E2, "everything"},
                                         {"z" LAST "2", "everything g"},
                                         {"z" LAST, "everything g"},
                                         {"z", "everything"},
                                         {"{", "everything"},
                                         {LAST, "everything"},
                                         {LAST LAST LAST, "everything h"}};
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_outbox *outbox = trilha_producer_outbox(*state);
  for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++)
    CHECKED(trilha_outbox_route_add(outbox, trilha_text_of(routes[i][0]), trilha_text_of(routes[i][1]), error));
  for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
    trilha_producer_run(&p, p.pg != NULL ? "BEGIN" : "BEGIN IMMEDIATE");
    CHECKED(say(&p, types[i][0], error) ? TRILHA_OK : TRILHA_INVALID);
    trilha_producer_run(&p, "COMMIT");
    assert_last_goes_to(&p, types[i][1]);
  }
  trilha_outbox_close(outbox);
  trilha_producer_close(&p);
}

/* SQLite has one writer: there nobody changes a route meanwhile. */
static void what_others_change_counts_from_their_commit_inside_a_producers_transaction(void **state) {
  const trilha_fixture *f = *state;
  trilha_producer p = trilha_producer_open(f, true), other = trilha_producer_open(f, false);
  trilha_error err = {0};
  trilha_producer_run(&p, "BEGIN");
  assert_true(say(&p, "nota.emitida", &err));
  trilha_producer_run(&other, "BEGIN; SELECT {p}outbox_route_add('nota.*', 'stock')");
  assert_true(say(&p, "nota.emitida", &err)); /* and waits for nobody */
  assert_last_goes_to(&p, "everything");
  trilha_producer_run(&other, "COMMIT");
  assert_true(say(&p, "nota.emitida", &err));
  assert_last_goes_to(&p, "everything stock");
  trilha_producer_run(&other, "SELECT {p}outbox_route_remove('*', 'everything')");
  assert_true(say(&p, "nota.emitida", &err));
  assert_last_goes_to(&p, "stock");
  trilha_producer_run(&other, "SELECT {p}outbox_path_hold('nota.emitida', 'old', 'ana', 'moving')");
  trilha_producer_run(&p, "SAVEPOINT s");
  assert_false(say(&p, "nota.emitida", &err));
  assert_string_equal(err.code, "PATH_HELD");
  err = (trilha_error){0};
  trilha_producer_run(&p, "ROLLBACK TO s");
  assert_true(say(&p, "nota.paga", &err));
  trilha_producer_run(&other, "SELECT {p}outbox_path_take('nota.emitida', true, 'ana', 'moved')");
  assert_true(say(&p, "nota.emitida", &err));
  trilha_producer_run(&other, "DELETE FROM {p}outbox_route"); /* by hand, as its owner may */
  trilha_producer_run(&p, "SAVEPOINT s");
  assert_false(say(&p, "nota.emitida", &err));
  assert_string_equal(err.code, "NO_ROUTE");
  trilha_producer_run(&p, "ROLLBACK TO s");
  trilha_producer_run(&p, "COMMIT");
  assert_int_equal(trilha_producer_count(&p, "SELECT max(aggregate_sequence) FROM {p}outbox_message"), 6);
  trilha_producer_close(&other);
  trilha_producer_close(&p);
}

static void those_who_change_routes_at_once_lose_none(void **state) {
  const trilha_fixture *f = *state;
  trilha_producer p = trilha_producer_open(f, true), other = trilha_producer_open(f, false);
  char why[512];
  trilha_error err = {0};
  trilha_producer_run(&p, "INSERT INTO {p}outbox_destination (destination, name) VALUES (1, 'a'), (2, 'b'), (3, 'c')");
  /* By hand, and so without the lock of outbox_route_add. */
  trilha_producer_run(&p, "BEGIN; INSERT INTO {p}outbox_route VALUES ('no*', 1)");
  trilha_producer_run(&other, "SET lock_timeout = '100ms'");
  assert_false(trilha_producer_try(&other, "INSERT INTO {p}outbox_route VALUES ('nota*', 2)", why, sizeof why));
  assert_non_null(strstr(why, "lock timeout"));
  trilha_producer_run(&other, "BEGIN ISOLATION LEVEL REPEATABLE READ");
  assert_int_equal(trilha_producer_count(&other, "SELECT count(*) FROM {p}outbox_route"), 1);
  trilha_producer_run(&p, "COMMIT");
  assert_false(trilha_producer_try(&other, "INSERT INTO {p}outbox_route VALUES ('nota*', 2)", why, sizeof why));
  assert_non_null(strstr(why, "could not serialize"));
  trilha_producer_run(&other, "ROLLBACK");
  trilha_producer_run(&other, "INSERT INTO {p}outbox_route VALUES ('nota*', 2)");
  trilha_producer_run(&other, "SET session_replication_role = replica; INSERT INTO {p}outbox_route VALUES ('*', 3)");
  trilha_producer_run(&p, "BEGIN");
  assert_true(say(&p, "nota.emitida", &err));
  trilha_producer_run(&p, "COMMIT");
  assert_last_goes_to(&p, "a b c everything");
  trilha_producer_close(&other);
  trilha_producer_close(&p);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(a_type_goes_to_every_destination_whose_pattern_takes_it),
      ON_POSTGRES(TEST(what_others_change_counts_from_their_commit_inside_a_producers_transaction)),
      ON_POSTGRES(TEST(those_who_change_routes_at_once_lose_none)),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
