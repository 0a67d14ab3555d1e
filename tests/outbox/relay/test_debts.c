/* relay: the debts that release 0.8.0 has recorded, for a class whose build ended, are still paid. */
#include "outbox/outbox.h"
#include "relay/classes.h"
#include "store/operator.h"
#include "trilha/inspect.h"

/* The rows that release 0.8.0 wrote when the last build with Mail had ended. */
static void record_debt(world *w, const build *survivor) {
  const bool pg = trilha_test_store_is_postgres();
  await_next_millisecond();
  char now[64], sql[512];
  (void)snprintf(now, sizeof now, pg ? "to_timestamp(%lld / 1e6)" : "%lld", (long long)trilha_clock_wall_us());
  (void)snprintf(sql, sizeof sql,
                 "INSERT INTO {p}outbox_debt VALUES ('" PLACED "', '" OWN_NAME "', 'a', '" OWN_NAME
                 ">a', 'Shop.SendMail', 'Shop.SendMail', %s)",
                 now);
  trilha_producer_run(&w->producer, sql);
  (void)snprintf(sql, sizeof sql,
                 "INSERT INTO {p}outbox_move VALUES ('" PLACED "', '" OWN_NAME ">a', 0, '" OWN_NAME
                 "', '', false, %s), ('" PLACED "', '" OWN_NAME ">a', 1, 'a', 'Shop.SendMail\n', true, %s + %s)",
                 pg ? "'epoch'" : "0", now, pg ? "interval '1 microsecond'" : "1");
  trilha_producer_run(&w->producer, sql);
  (void)declare_items(w, survivor);
  keep_builds(w);
}

/* k1 and k2 waited when the build with Mail ended. */
static const build *roll_back_with_backlog(world *w) {
  const build *old = start_without_mail(w);
  build *b = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  enqueue(w, PLACED, "k");
  run_and_end(w, b, old);
  record_debt(w, old);
  return old;
}

static trilha_status keep_owed(void *user, const trilha_route_obstacle *obstacle) {
  if (obstacle->kind == TRILHA_ROUTE_OWED || obstacle->kind == TRILHA_ROUTE_OWED_UNPLACED)
    trilha_buffer_add_format(user, "%.*s at %.*s", (int)obstacle->former.size, obstacle->former.data,
                             (int)obstacle->destination.size, obstacle->destination.data);
  return TRILHA_OK;
}

static void await_owed_finding(world *w, const build *b, const char *expected) {
  const process p = start(w, b, "z");
  WAIT_UNTIL(count(w, "outbox_worker WHERE build <> ''") == 1);
  TRILHA_BUFFER_SCOPED found = {0};
  CHECKED(trilha_inspect_route_obstacles(w->outbox, keep_owed, &found, error));
  assert_string_equal(trilha_buffer_text(&found).data, expected);
  stop(p);
  keep_builds(w);
}

static void a_returning_handler_gets_what_waited_at_its_end_before_newer_messages(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[owed] a:k3 ");
  await_owed_finding(w, old, "Shop.SendMail at " OWN_NAME);

  const build *again = DECLARE(w, BILLING, MAIL);
  assert_true(count(w, "outbox_runs_at WHERE destination_name = '" OWN_NAME "'") > 0);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, again, "a"), "");
  assert_one_waits(w);
  assert_string_equal(deliver(w, again, "o"), "o:k1 o:k2 ");
  assert_string_equal(deliver(w, again, "a"), "a:k4 ");
  assert_int_equal(count(w, "outbox_debt"), 0);
}

static void a_handler_that_returns_before_its_messages_are_sent_gets_them_with_the_others(void **state) {
  world *w = *state;
  roll_back_with_backlog(w);
  assert_string_equal(deliver(w, DECLARE(w, BILLING, MAIL), "ao"), "a:k1 a:k2 ");
}

static void an_owed_message_waits_until_the_shared_destination_has_finished_it(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  w->refused = "a:k2";
  w->refusal = TRILHA_INVALID;
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] ");
  w->refused = NULL;
  const build *again = DECLARE(w, BILLING, MAIL);
  assert_string_equal(deliver(w, again, "o"), "o:k1 ");
  assert_one_waits(w);
  trilha_producer_run(&w->producer, trilha_test_store_is_postgres()
                                        ? "UPDATE {p}outbox_lane SET state = 'R', due_at = now() WHERE attempts > 0"
                                        : "UPDATE {p}outbox_lane SET state = 'R', due_us = 0 WHERE attempts > 0");
  assert_string_equal(deliver(w, again, "a"), "a:k2[owed] ");
  assert_string_equal(deliver(w, again, "o"), "o:k2 ");
}

static void a_debt_follows_a_renamed_class_with_its_line_and_never_another_class(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  const trilha_declared invoices = ITEM(LISTENER, PLACED, "a", "Invoices", WAS("Billing"));
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[owed] ");
  assert_needs_line(w, invoices, (trilha_declared)LISTENER("a", "Letters"), "renamedFrom: \"Shop.SendMail\"");
  assert_int_equal(count(w, "outbox_debt"), 1);
  DECLARE(w, invoices, ITEM(LISTENER, PLACED, "a", "Push", WAS("Push")));
  assert_int_equal(count(w, "outbox_declared WHERE move IS NOT NULL"), 0);
  const build *again = DECLARE(w, invoices, ITEM(LISTENER, PLACED, "a", "Letters", WAS("Shop.SendMail")));
  assert_string_equal(deliver(w, again, "o"), "o:k1 o:k2 ");
}

static void a_deleted_handler_that_returns_retired_finishes_what_it_is_owed(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[owed] ");
  const build *retiring = DECLARE(w, BILLING, RETIRED_MAIL);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, retiring, "o"), "o:k1 o:k2 ");
  assert_string_equal(deliver(w, retiring, "a"), "a:k3[Shop.SendMail>] ");
  await_owed_finding(w, retiring, "");
}

static void the_grants_of_the_shared_destination_cover_what_a_handler_is_owed(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[owed] ");
  trilha_outbox_store *store = w->outbox->store;
  trilha_service_answer answer;
  trilha_service_grant grant = {.credential = TRILHA_TEXT("pg_monitor"), /* any role of the tests' login */
                                .destination = TRILHA_TEXT("a"),
                                .tenant_id = TRILHA_TEXT("acme"),
                                .operation = TRILHA_TEXT(PLACED)};
  trilha_service_grant asked = grant;
  asked.destination = TRILHA_TEXT(OWN_NAME);
  for (int grants = 1; grants >= 0; grants--) {
    CHECKED(store->op->service_set(store, grants, &grant, TRILHA_TEXT("ana"), TRILHA_TEXT("why"), &(bool){0}, error));
    CHECKED(store->op->service_may(store, &asked, 1, &answer, error));
    assert_true(answer.proven);
    assert_int_equal(answer.granted, grants);
  }
}

static void a_returning_build_that_cannot_start_keeps_only_what_it_is_owed(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "m");
  pass_a_minute(w);
  assert_string_equal(deliver(w, old, "a"), "a:m1 ");
}

static void discarding_the_owed_messages_ends_the_debt(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  build *b = DECLARE(w, BILLING, MAIL);
  const trilha_enqueued owed = enqueue(w, PLACED, "k");
  run_and_end(w, b, old);
  record_debt(w, old);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] ");
  const trilha_outbox_operation discard = operation_on(&owed, OWN_NAME);
  CHECKED(trilha_outbox_discard(w->outbox, &discard, NULL, error));
  await_owed_finding(w, old, "");
  assert_string_equal(deliver(w, old, "a"), "");
  assert_int_equal(count(w, "outbox_debt") + count(w, "outbox_transition"), 0);
}

static void without_a_free_destination_the_owed_messages_wait_where_they_are(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  for (int64_t i = count(w, "outbox_destination"); i < TRILHA_OUTBOX_DESTINATIONS_MAX; i++) {
    char name[16];
    (void)snprintf(name, sizeof name, "other-%d", (int)i);
    CHECKED(trilha_outbox_route_add(w->outbox, TRILHA_TEXT("unused"), trilha_text_of(name), error));
  }
  CHECKED(trilha_outbox_route_add(w->outbox, TRILHA_TEXT("unused"), TRILHA_TEXT("everything"), error));
  build *b = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  run_and_end(w, b, old);
  record_debt(w, old);
  assert_string_equal(deliver(w, old, "a"), "");
  await_owed_finding(w, old, "Shop.SendMail at a");
  const process p = start(w, DECLARE(w, BILLING, MAIL), "a");
  WAIT_UNTIL(count(w, "outbox_lane") == 0);
  stop(p);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "a:k1 ");
}

static void a_producer_that_holds_the_aggregate_only_delays_an_owed_message(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  trilha_producer other = trilha_producer_open(w->fixture, false);
  trilha_producer_run(&other, "BEGIN");
  enqueue_in(&other, PLACED, "k");
  const process p = start(w, old, "a");
  WAIT_UNTIL(count(w, "outbox_lane WHERE error_code = 'HANDLER_MOVING'") == 1);
  trilha_producer_run(&other, "COMMIT");
  WAIT_UNTIL(count(w, "outbox_lane WHERE head_sequence = 1 AND lease_token = 0") == 1 && count(w, "outbox_lane") == 1);
  stop(p);
  trilha_producer_close(&other);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "a:k1[owed] a:k2[owed] a:k3 ");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_returning_handler_gets_what_waited_at_its_end_before_newer_messages),
      TEST(a_handler_that_returns_before_its_messages_are_sent_gets_them_with_the_others),
      TEST(an_owed_message_waits_until_the_shared_destination_has_finished_it),
      TEST(a_debt_follows_a_renamed_class_with_its_line_and_never_another_class),
      TEST(a_deleted_handler_that_returns_retired_finishes_what_it_is_owed),
      TEST(the_grants_of_the_shared_destination_cover_what_a_handler_is_owed),
      TEST(a_returning_build_that_cannot_start_keeps_only_what_it_is_owed),
      TEST(discarding_the_owed_messages_ends_the_debt),
      TEST(without_a_free_destination_the_owed_messages_wait_where_they_are),
      ON_POSTGRES(TEST(a_producer_that_holds_the_aggregate_only_delays_an_owed_message)),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
