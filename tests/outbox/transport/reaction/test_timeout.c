/* reaction: time limits of reactions and of an application's own send functions, through a relay. */
#include <libpq-fe.h>
#include <sqlite3.h>
#include <stdatomic.h>

#include "relay/destination.h"
#include "trilha/reaction.h"

enum { LIMIT_MS = 1500 };

#define WAIT_UNTIL(condition)                                                                             \
  for (trilha_deadline end = trilha_deadline_in_ms(PATIENCE_MS); !(condition); trilha_clock_sleep_ms(10)) \
  assert_false(trilha_deadline_passed(end))

typedef struct scene {
  atomic_int stuck, intact, late_writes, returned;
  atomic_bool released;
} scene;

/* The first call for the aggregate "slow" hangs. */
static bool hangs(scene *s, const trilha_envelope *e) {
  if (!trilha_text_is(e->aggregate_key, "slow") || s->stuck++ != 0) return false;
  while (!s->released) trilha_clock_sleep_ms(10);
  s->intact += trilha_text_is(e->aggregate_key, "slow") && trilha_text_is(e->tenant_id, "acme");
  return true;
}

static bool execute(trilha_reaction_call *call, const char *sql) {
  sqlite3 *db = trilha_reaction_sqlite(call);
  if (db != NULL) return sqlite3_exec(db, sql, NULL, NULL, NULL) == SQLITE_OK;
  PGresult *result = PQexec(trilha_reaction_postgres(call), sql);
  bool ok = PQresultStatus(result) == PGRES_COMMAND_OK;
  PQclear(result);
  return ok;
}

static trilha_status write_and_hang(void *user, const trilha_envelope *e, trilha_reaction_call *call,
                                    trilha_error *error) {
  scene *s = user;
  if (!execute(call, "INSERT INTO effect (name) VALUES ('x')")) return TRILHA_UNAVAILABLE;
  if (!hangs(s, e)) return trilha_reaction_result(call, TRILHA_TEXT("done"), error);
  s->late_writes += execute(call, "INSERT INTO effect (name) VALUES ('late')") + execute(call, "COMMIT") +
                    (trilha_reaction_result(call, TRILHA_TEXT("late"), error) == TRILHA_OK);
  s->returned++;
  return TRILHA_OK;
}

static trilha_status send_or_hang(void *user, const trilha_envelope *e, trilha_error *error) {
  (void)error;
  return hangs(user, e) ? TRILHA_INVALID : TRILHA_OK;
}

/* Delivers two lanes while the first call of one of them hangs. */
static void deliver(const trilha_fixture *f, trilha_producer *p, const trilha_transport *transport) {
  int64_t sent = 0, failed = 0;
  trilha_producer_say(p, "acme", "slow");
  trilha_producer_say(p, "acme", "quick");
  for (trilha_deadline end = trilha_deadline_in_ms(PATIENCE_MS); sent < 2 && !trilha_deadline_passed(end);) {
    const trilha_relay_counts counts = drain_with(fast(f, transport, 1), 1);
    sent += counts.sent;
    failed += counts.failed;
  }
  assert_int_equal(sent, 2);
  assert_int_not_equal(failed, 0);
}

static trilha_timeout_counts counts_of(const trilha_reaction *reaction, const trilha_timed_transport *timed) {
  trilha_reaction_counts counts = {0};
  if (reaction != NULL)
    trilha_reaction_counted(reaction, &counts);
  else
    CHECKED(trilha_timed_transport_timeouts(timed, &counts.timeouts, error));
  return counts.timeouts;
}

static void a_reaction_past_its_limit_is_rolled_back_and_its_message_has_one_effect(void **state) {
  const trilha_fixture *f = *state;
  trilha_producer p = trilha_producer_open(f, true);
  scene s = {0};
  trilha_reaction *reaction = NULL;
  const trilha_reaction_options options = {.inbox = trilha_producer_options(f),
                                           .consumer = "estoque",
                                           .react = write_and_hang,
                                           .user = &s,
                                           .timeout_ms = LIMIT_MS};
  CHECKED(trilha_reaction_new(&options, &reaction, error));
  const trilha_transport transport = trilha_reaction_transport(reaction, TRILHA_TEXT("everything"));
  deliver(f, &p, &transport);
  assert_int_not_equal(counts_of(reaction, NULL).abandoned, 0);
  s.released = true;
  WAIT_UNTIL(counts_of(reaction, NULL).abandoned == 0);
  assert_true(s.returned == 1 && s.intact == 1 && s.late_writes == 0);
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM effect"), 2);
  trilha_reaction_free(reaction);
  trilha_producer_close(&p);
}

static void a_send_past_its_limit_has_failed_and_its_late_result_is_discarded(void **state) {
  const trilha_fixture *f = *state;
  trilha_producer p = trilha_producer_open(f, true);
  scene s = {0};
  trilha_timed_transport *timed = NULL;
  trilha_transport transport = {
      .destination = TRILHA_TEXT("everything"), .user = &s, .at_once = 1, .guarantee = TRILHA_GUARANTEE_DURABLE};
  REFUSED(trilha_timed_transport_new(&transport, LIMIT_MS, &timed, error), "ARGUMENT_MISSING");
  transport.send = send_or_hang;
  CHECKED(trilha_timed_transport_new(&transport, LIMIT_MS, &timed, error));
  deliver(f, &p, &transport);
  assert_int_equal(counts_of(NULL, timed).abandoned, 1);
  s.released = true;
  WAIT_UNTIL(counts_of(NULL, timed).late_results == 1);
  assert_int_equal(s.intact, 1);
  trilha_timed_transport_free(timed);
  trilha_producer_close(&p);
}

#define ON_A_FRESH_STORE(test) \
  cmocka_unit_test_setup_teardown(test, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      ON_A_FRESH_STORE(a_reaction_past_its_limit_is_rolled_back_and_its_message_has_one_effect),
      ON_A_FRESH_STORE(a_send_past_its_limit_has_failed_and_its_late_result_is_discarded),
  };
  return cmocka_run_group_tests_name("reaction-timeout", tests, NULL, NULL);
}
