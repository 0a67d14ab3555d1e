/* The relay's batches into the log: a message that fails stops its own aggregate, and no other. */
#include <stdatomic.h>

#include "relay/destination.h"

enum { GOOD_KEYS = 6, EACH = 3, GOOD = GOOD_KEYS * EACH };

static void count_duplicates(void *user, const trilha_diagnostic *diagnostic) {
  if (strcmp(diagnostic->name, "event.duplicate") == 0) atomic_fetch_add((atomic_int *)user, 1);
}

/* Returns how many duplicates the log has reported. */
static int deliver(const trilha_fixture *f) {
  atomic_int duplicates = 0;
  const trilha_options options = {
      .store_url = f->url, .keyring = f->keyring, .diagnostics = {count_duplicates, &duplicates}};
  trilha *log = NULL;
  CHECKED(trilha_open(&options, &log, error));
  const trilha_transport transport = {TRILHA_TEXT("everything"), trilha_send_to_bus, log,
                                      .guarantee = TRILHA_GUARANTEE_DURABLE};
  drain_with(fast(f, &transport, 1), 2);
  trilha_close(log);
  return atomic_load(&duplicates);
}

static trilha_producer open_producer(const trilha_fixture *f) {
  trilha_fixture_register(f->handle, "nota.emitida", "1.0.0", "{\"type\":\"object\",\"x-redacao\":\"manter\"}");
  return trilha_producer_open(f, true);
}

/* Enqueues `bad` and a successor in the middle of the good aggregates, whose keys sort against their order. */
static void enqueue_around(const trilha_producer *p, const trilha_message *bad) {
  const trilha_message successor = trilha_producer_message("acme", "bad");
  trilha_enqueued enqueued;
  trilha_producer_run(p, "BEGIN");
  for (int i = 0; i < GOOD; i++) {
    const char key[] = {(char)('z' - i % GOOD_KEYS), '\0'};
    const trilha_message good = trilha_producer_message(i % 2 == 0 ? "acme" : "globex", key);
    CHECKED(trilha_producer_enqueue(p, &good, &enqueued, error));
    if (i == GOOD_KEYS / 2) CHECKED(trilha_producer_enqueue(p, bad, &enqueued, error));
  }
  CHECKED(trilha_producer_enqueue(p, &successor, &enqueued, error));
  trilha_producer_run(p, "COMMIT");
}

static void assert_only_bad_is_stopped(const trilha_producer *p, int events_before, const char *code) {
  char found[64];
  assert_int_equal(trilha_fixture_count(p->f, "SELECT count(*) FROM {log}"), events_before + GOOD);
  assert_int_equal(trilha_fixture_count(p->f, "SELECT count(*) FROM {log} WHERE aggregate_key <> 'bad'"), GOOD);
  assert_int_equal(trilha_fixture_count(p->f,
                                        "WITH e AS (SELECT * FROM {log}) "
                                        "SELECT count(*) FROM e a JOIN e b ON a.aggregate_key = b.aggregate_key "
                                        "AND a.aggregate_sequence < b.aggregate_sequence "
                                        "AND a.sequence_number > b.sequence_number"),
                   0);
  assert_int_equal(trilha_producer_count(p, "SELECT count(*) FROM {p}outbox_lane"), 1);
  trilha_producer_text(p, "SELECT error_code FROM {p}outbox_lane", found, sizeof found);
  assert_string_equal(found, code);
}

static void a_refused_message_holds_its_successor_and_repeats_no_neighbour(void **state) {
  trilha_producer p = open_producer(*state);
  trilha_message bad = trilha_producer_message("acme", "bad");
  bad.message_type = TRILHA_TEXT("nota.desconhecida");
  enqueue_around(&p, &bad);
  assert_int_equal(deliver(p.f), 0);
  assert_only_bad_is_stopped(&p, 0, "EVENT_TYPE_NOT_FOUND");
  trilha_producer_close(&p);
}

/* Delivers one message, and leaves the outbox as after a restore from before it. */
static trilha_enqueued deliver_and_forget(const trilha_producer *p) {
  const trilha_enqueued enqueued = trilha_producer_say(p, "acme", "bad");
  deliver(p->f);
  trilha_producer_run(p, "DELETE FROM {p}outbox_lane");
  trilha_producer_run(p, "DELETE FROM {p}outbox_message");
  trilha_producer_run(p, "DELETE FROM {p}outbox_aggregate");
  return enqueued;
}

static void a_reused_sequence_is_found_among_good_ones(void **state) {
  trilha_producer p = open_producer(*state);
  const trilha_message bad = trilha_producer_message("acme", "bad");
  deliver_and_forget(&p);
  enqueue_around(&p, &bad);
  assert_int_equal(deliver(p.f), 0);
  assert_only_bad_is_stopped(&p, 1, "AGGREGATE_SEQUENCE_REUSED");
  trilha_producer_close(&p);
}

static void different_content_under_a_known_id_is_no_success(void **state) {
  trilha_producer p = open_producer(*state);
  const trilha_enqueued first = deliver_and_forget(&p);
  trilha_message bad = trilha_producer_message("acme", "bad");
  bad.message_id = trilha_text_of(first.message_id);
  bad.payload = TRILHA_TEXT("{\"other\":true}");
  enqueue_around(&p, &bad);
  assert_int_not_equal(deliver(p.f), 0);
  assert_only_bad_is_stopped(&p, 1, "EVENT_CONTENT_DIFFERS");
  trilha_producer_close(&p);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(a_refused_message_holds_its_successor_and_repeats_no_neighbour),
      TEST(a_reused_sequence_is_found_among_good_ones),
      TEST(different_content_under_a_known_id_is_no_success),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
