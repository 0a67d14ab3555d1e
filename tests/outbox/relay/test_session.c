/* relay: a worker's session on PostgreSQL: the hints that it hears, and the settings that it brings along. */
#include <stdatomic.h>

#include "relay/destination.h"
#include "store/outbox.h"
#include "store/postgres/postgres.h"
#include "support/wake_ups.h"

enum { HOUR_MS = 3600000 };

/* --- a relay that looks only when it is woken -------------------------------------------------------------------- */

static size_t count_look(void *looks, int64_t *ret_again_ms) {
  atomic_fetch_add((atomic_int *)looks, 1);
  *ret_again_ms = HOUR_MS;
  return 0;
}

static const char *holding(void *user) { /* so that a heartbeat is not taken for a look */
  (void)user;
  return "DESTINATION_HELD";
}

static void await_looks(atomic_int *looks, int wanted) {
  trilha_deadline patience = trilha_deadline_in_ms(PATIENCE_MS);
  while (atomic_load(looks) < wanted && !trilha_deadline_passed(patience)) trilha_clock_sleep_ms(1);
  assert_int_equal(atomic_load(looks), wanted);
}

static wake_ups *listener(const trilha_producer *p);

static void a_hint_from_c_or_sql_ends_a_sleep_of_an_hour(void **state) {
  static atomic_int looks;
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_outbox *outbox = trilha_producer_outbox(p.f);
  const trilha_transport transport = {TRILHA_TEXT("everything"),
                                      receive,
                                      &looks,
                                      .capacity = count_look,
                                      .holding = holding,
                                      .guarantee = TRILHA_GUARANTEE_DURABLE};
  trilha_relay_options options = fast(p.f, &transport, 1);
  options.once = false;
  options.scan_ms = HOUR_MS;
  trilha_relay *relay = NULL;
  pthread_t thread;
  CHECKED(trilha_relay_new(&options, &relay, error));
  wake_ups *listening = listener(&p);
  assert_int_equal(pthread_create(&thread, NULL, run_relay, relay), 0);
  await_looks(&looks, 1); /* when it begins */
  wake_ups_close(listening);
  CHECKED(trilha_outbox_wake(outbox, error));
  await_looks(&looks, 2);
  trilha_producer_run(&p, "NOTIFY trilha_outbox, 'billing'");
  await_looks(&looks, 3);
  trilha_relay_wake(relay);
  await_looks(&looks, 4);
  trilha_relay_stop(relay);
  pthread_join(thread, NULL);
  trilha_relay_free(relay);
  trilha_outbox_close(outbox);
  trilha_producer_close(&p);
}

/* --- what a store hears ------------------------------------------------------------------------------------------- */

/* Waits for the next one. */
static bool hears_hint(wake_ups *store) {
  return wake_ups_next(store, PATIENCE_MS);
}

static wake_ups *listener_on(const trilha_producer *p, const char *schema) {
  const trilha_store_options options = {.url = trilha_text_of(p->f->url)};
  trilha_outbox_store *store = NULL;
  CHECKED(trilha_postgres_outbox_open(&options, schema, &store, error));
  return wake_ups_of(store);
}

static wake_ups *listener(const trilha_producer *p) {
  wake_ups *store = listener_on(p, "billing");
  assert_true(hears_hint(store)); /* what was committed just before was announced to nobody */
  assert_false(wake_ups_next(store, 0));
  return store;
}

static void neither_an_enqueue_nor_another_outbox_gives_a_hint(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  wake_ups *store = listener(&p), *shipping = listener_on(&p, "shipping");
  trilha_producer_say(&p, "acme", "1");
  trilha_producer_run(&p, "NOTIFY trilha_outbox, 'shipping'");
  assert_true(hears_hint(shipping)); /* notifications keep their order */
  assert_false(wake_ups_next(store, 0));
  wake_ups_close(shipping);
  wake_ups_close(store);
  trilha_producer_close(&p);
}

static void a_store_hears_its_own_hint(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  wake_ups *store = listener(&p);
  CHECKED(store->store->op->hint(store->store, error));
  assert_true(hears_hint(store));
  wake_ups_close(store);
  trilha_producer_close(&p);
}

static void B19_a_session_that_was_ended_is_followed_by_one_that_listens(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  wake_ups *store = listener(&p);
  trilha_producer_run(&p,
                      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() "
                      "AND query LIKE '%LISTEN trilha_outbox%' AND pid <> pg_backend_pid()");
  assert_true(hears_hint(store)); /* once it listens again */
  trilha_producer_run(&p, "NOTIFY trilha_outbox, 'billing'");
  assert_true(hears_hint(store));
  wake_ups_close(store);
  trilha_producer_close(&p);
}

static void whatever_an_operator_does_to_let_a_lane_go_on_gives_a_hint(void **state) {
  static const char *const repairs[] = {
      "SELECT {p}outbox_operate(message_id, 'everything', false, 'ana', 'de novo', NULL, false, NULL) FROM "
      "{p}outbox_message",
      "SELECT {p}outbox_correct(message_id, 1, '{}', '[]', 'ana', 'valor') FROM {p}outbox_message",
      "SELECT {p}outbox_operate(message_id, 'everything', true, 'ana', 'fim', NULL, true, NULL) FROM {p}outbox_message",
      "SELECT {p}outbox_path_take('velho.*', false, 'ana', 'parado')"};
  trilha_producer p = trilha_producer_open(*state, true);
  wake_ups *store = listener(&p);
  trilha_producer_say(&p, "acme", "1");
  trilha_producer_run(&p,
                      "INSERT INTO {p}outbox_path (type_pattern, holder, user_name, reason) VALUES ('velho.*', 'cron', "
                      "'ana', 'ainda')");
  for (size_t i = 0; i < sizeof repairs / sizeof *repairs; i++) {
    trilha_producer_run(&p, "UPDATE {p}outbox_lane SET state = 'X', failed_at = now()");
    trilha_producer_run(&p, repairs[i]);
    assert_true(hears_hint(store));
  }
  wake_ups_close(store);
  trilha_producer_close(&p);
}

/* --- settings ---------------------------------------------------------------------------------------------------- */

/* A lease must be on disk before anything is sent, and a settlement must see what was committed while it waited. */
static void the_defaults_of_a_database_weaken_no_claim_and_no_settlement(void **state) {
  static destination d = DESTINATION;
  trilha_producer p = trilha_producer_open(*state, true);
  char seen_with[256];
  trilha_producer_say(&p, "acme", "1");
  trilha_producer_run(
      &p,
      "CREATE FUNCTION public.note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO public.effect VALUES "
      "(concat_ws(' ', TG_OP, current_setting('synchronous_commit'), current_setting('transaction_isolation'), "
      "current_setting('statement_timeout'), current_setting('lock_timeout'), "
      "current_setting('max_parallel_workers_per_gather'))); RETURN NULL; END $$");
  trilha_producer_run(
      &p, "CREATE TRIGGER noted AFTER UPDATE OR DELETE ON {p}outbox_lane FOR EACH ROW EXECUTE FUNCTION public.note()");
  trilha_producer_run(
      &p,
      "DO $$ DECLARE s text; BEGIN FOREACH s IN ARRAY ARRAY['synchronous_commit = off', 'statement_timeout = 600000', "
      "'default_transaction_isolation = serializable', 'default_transaction_read_only = on'] LOOP "
      "EXECUTE format('ALTER DATABASE %I SET %s', current_database(), s); END LOOP; END $$");
  assert_int_equal(drain(p.f, &d, 1).sent, 1);
  trilha_producer_run(&p, "DO $$ BEGIN EXECUTE format('ALTER DATABASE %I RESET ALL', current_database()); END $$");
  trilha_producer_text(&p, "SELECT string_agg(name, ', ' ORDER BY name) FROM effect", seen_with, sizeof seen_with);
  assert_string_equal(seen_with, "DELETE on read committed 0 30s 0, UPDATE on read committed 0 30s 0");
  trilha_producer_close(&p);
}

/* PostgreSQL refuses to update or delete in a published table that has no replica identity, at any wal_level. */
static void a_database_that_publishes_all_its_tables_is_relayed(void **state) {
  static destination d = DESTINATION;
  trilha_producer p = trilha_producer_open(*state, true);
  char without_identity[256];
  trilha_producer_run(&p, "SET client_min_messages = error; CREATE PUBLICATION everything FOR ALL TABLES");
  trilha_producer_say(&p, "acme", "1");
  assert_int_equal(drain(p.f, &d, 1).sent, 1);
  assert_status(&p, "1", 1, "Dispatched");
  trilha_producer_text(&p,
                       "SELECT coalesce(string_agg(relname, ', '), 'none') FROM pg_class c WHERE relkind = 'r' AND "
                       "relname ~ '^(in|out)box_' AND relreplident <> 'f' AND "
                       "NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary)",
                       without_identity, sizeof without_identity);
  assert_string_equal(without_identity, "none");
  trilha_producer_close(&p);
}

static void a_claim_whose_commit_is_refused_sends_nothing_and_says_why(void **state) {
  static destination d = DESTINATION;
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_producer_say(&p, "acme", "1");
  trilha_producer_run(&p,
                      "CREATE FUNCTION public.veto() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE "
                      "insufficient_privilege; END $$");
  trilha_producer_run(&p,
                      "CREATE CONSTRAINT TRIGGER vetoed AFTER UPDATE ON {p}outbox_lane INITIALLY DEFERRED FOR EACH ROW "
                      "EXECUTE FUNCTION public.veto()");
  const trilha_transport transport = {TRILHA_TEXT("everything"), receive, &d, .guarantee = TRILHA_GUARANTEE_DURABLE};
  const trilha_relay_options options = fast(p.f, &transport, 1);
  trilha_relay *relay = NULL;
  trilha_error err = {0};
  CHECKED(trilha_relay_new(&options, &relay, error));
  assert_int_equal(trilha_relay_run(relay, &err), TRILHA_DENIED);
  trilha_relay_free(relay);
  assert_int_equal(d.count, 0);
  assert_status(&p, "1", 1, "Pending");
  trilha_producer_close(&p);
}

/* --- what happens while a message is sent ------------------------------------------------------------------------- */

static trilha_status break_claims(void *producer, const trilha_envelope *e, trilha_error *error) {
  trilha_producer_run(
      producer,
      "DO $$ DECLARE f regprocedure; BEGIN FOR f IN SELECT oid FROM pg_proc WHERE proname = 'outbox_claim' "
      "LOOP EXECUTE format('ALTER FUNCTION %s RENAME TO gone', f); END LOOP; END $$");
  return TRILHA_OK;
}

static void what_was_delivered_is_settled_although_the_next_claim_fails(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  const trilha_transport transport = {TRILHA_TEXT("everything"), break_claims, &p, .at_once = 1,
                                      .guarantee = TRILHA_GUARANTEE_DURABLE};
  trilha_relay_options options = fast(p.f, &transport, 1);
  options.run = 1; /* so that the second message needs another claim */
  trilha_relay *relay = NULL;
  for (int i = 0; i < 2; i++) trilha_producer_say(&p, "acme", "1");
  CHECKED(trilha_relay_new(&options, &relay, error));
  assert_int_equal(trilha_relay_run(relay, NULL), TRILHA_NOT_FOUND);
  assert_status(&p, "1", 2, "Pending");
  assert_status(&p, "1", 1, "Dispatched");
  trilha_relay_free(relay);
  trilha_producer_close(&p);
}

enum { CHAIN = 10 };

static trilha_status say_the_next(void *producer, const trilha_envelope *e, trilha_error *error) {
  if (e->aggregate_sequence < CHAIN) trilha_producer_say(producer, "acme", "1");
  return TRILHA_OK;
}

static void a_message_committed_behind_a_lease_is_due_as_soon_as_that_ends(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  const trilha_transport transport = {TRILHA_TEXT("everything"), say_the_next, &p, .at_once = 1,
                                      .guarantee = TRILHA_GUARANTEE_DURABLE};
  trilha_producer_say(&p, "acme", "1");
  assert_int_equal(drain_with(fast(p.f, &transport, 1), 1).sent, CHAIN); /* it ends when nothing is due */
  trilha_producer_close(&p);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(a_hint_from_c_or_sql_ends_a_sleep_of_an_hour),
      TEST(neither_an_enqueue_nor_another_outbox_gives_a_hint),
      TEST(a_store_hears_its_own_hint),
      TEST(B19_a_session_that_was_ended_is_followed_by_one_that_listens),
      TEST(whatever_an_operator_does_to_let_a_lane_go_on_gives_a_hint),
      TEST(the_defaults_of_a_database_weaken_no_claim_and_no_settlement),
      TEST(a_database_that_publishes_all_its_tables_is_relayed),
      TEST(a_claim_whose_commit_is_refused_sends_nothing_and_says_why),
      TEST(what_was_delivered_is_settled_although_the_next_claim_fails),
      TEST(a_message_committed_behind_a_lease_is_due_as_soon_as_that_ends),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
