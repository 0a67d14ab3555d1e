/* Transports of a program's own that call trilha_send_to_bus(), for two outboxes that share an origin. */
#include "relay/destination.h"

static trilha_status send_copy(void *user, const trilha_envelope *envelope, trilha_error *error) {
  char id[40];
  trilha_envelope copy = *envelope;
  snprintf(id, sizeof id, "%.*s", (int)envelope->message_id.size, envelope->message_id.data);
  copy.message_id = trilha_text_of(id);
  return trilha_send_to_bus(user, &copy, error);
}

static trilha_status send_each(void *user, const trilha_envelope *envelopes, size_t count, trilha_error *error) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) status = trilha_send_to_bus(user, &envelopes[i], error);
  return status;
}

/* Only a batch can arrive through this transport. */
static trilha_status refuse_single(void *user, const trilha_envelope *envelope, trilha_error *error) {
  return TRILHA_INVALID;
}

typedef struct job {
  void *handle;
  const trilha_envelope *envelope;
  trilha_send_result result;
} job;

static void *run_job(void *user) {
  job *j = user;
  j->result.status = send_copy(j->handle, j->envelope, &j->result.error);
  return NULL;
}

static void begin_on_thread(void *user, const trilha_envelope *envelope, trilha_sending *sending) {
  job j = {.handle = user, .envelope = envelope};
  pthread_t thread;
  if (pthread_create(&thread, NULL, run_job, &j) != 0) abort();
  pthread_join(thread, NULL);
  trilha_sending_done(sending, &j.result);
}

static void install(const trilha_fixture *f, const char *schema) {
  const trilha_outbox_options options = {.url = f->url, .schema = schema};
  trilha_outbox *outbox = NULL;
  CHECKED(trilha_outbox_open(&options, &outbox, error));
  CHECKED(trilha_outbox_install(outbox, false, NULL, NULL, error));
  CHECKED(trilha_outbox_route_add(outbox, TRILHA_TEXT("*"), TRILHA_TEXT("everything"), error));
  trilha_outbox_close(outbox);
}

enum { KEYS = 3, EACH = 2, MESSAGES = KEYS * EACH };

static void enqueue(const trilha_producer *p, const char *schema) {
  trilha_producer_run(p, "BEGIN");
  for (int i = 0; i < MESSAGES; i++) {
    const char key[] = {(char)('a' + i % KEYS), '\0'};
    const trilha_message message = trilha_producer_message("acme", key);
    trilha_enqueued enqueued;
    CHECKED(p->pg != NULL ? trilha_outbox_enqueue_postgres(p->pg, schema, &message, &enqueued, error)
                          : trilha_outbox_enqueue_sqlite(p->db, schema, &message, &enqueued, error));
  }
  trilha_producer_run(p, "COMMIT");
}

static trilha_relay_counts deliver(const trilha_fixture *f, const char *schema, trilha_transport transport) {
  transport.destination = TRILHA_TEXT("everything");
  transport.user = f->handle;
  transport.guarantee = TRILHA_GUARANTEE_DURABLE;
  trilha_relay_options options = fast(f, &transport, 1);
  options.outbox.schema = schema;
  return drain_with(options, 1);
}

static trilha_producer open_producer(const trilha_fixture *f) {
  trilha_fixture_register(f->handle, "nota.emitida", "1.0.0", "{\"type\":\"object\",\"x-redacao\":\"manter\"}");
  return trilha_producer_open(f, true);
}

static void both_outboxes_arrive(const trilha_fixture *f, trilha_transport transport) {
  trilha_producer p = open_producer(f);
  install(f, "stock");
  enqueue(&p, "billing");
  enqueue(&p, "stock");
  assert_int_equal(deliver(f, "billing", transport).sent, MESSAGES);
  assert_int_equal(deliver(f, "stock", transport).sent, MESSAGES);
  assert_int_equal(trilha_fixture_count(f, "SELECT count(*) FROM {log}"), 2 * MESSAGES);
  trilha_producer_close(&p);
}

static void both_outboxes_arrive_through_copied_envelopes(void **state) {
  both_outboxes_arrive(*state, (trilha_transport){.send = send_copy});
}

static void both_outboxes_arrive_from_another_thread(void **state) {
  both_outboxes_arrive(*state, (trilha_transport){.begin = begin_on_thread});
}

static void both_outboxes_arrive_in_batches(void **state) {
  both_outboxes_arrive(*state, (trilha_transport){.send = refuse_single, .send_batch = send_each});
}

static void a_sequence_that_the_same_outbox_reuses_is_refused(void **state) {
  const trilha_fixture *f = *state;
  const trilha_transport transport = {.send = send_copy};
  trilha_producer p = open_producer(f);
  trilha_producer_say(&p, "acme", "a");
  assert_int_equal(deliver(f, "billing", transport).sent, 1);
  /* As after a restore from before that message. */
  trilha_producer_run(&p, "DELETE FROM {p}outbox_lane");
  trilha_producer_run(&p, "DELETE FROM {p}outbox_message");
  trilha_producer_run(&p, "DELETE FROM {p}outbox_aggregate");
  trilha_producer_say(&p, "acme", "a");
  assert_int_equal(deliver(f, "billing", transport).dead, 1);
  assert_int_equal(
      trilha_producer_count(&p, "SELECT count(*) FROM {p}outbox_lane WHERE error_code = 'AGGREGATE_SEQUENCE_REUSED'"),
      1);
  trilha_producer_close(&p);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(both_outboxes_arrive_through_copied_envelopes),
      TEST(both_outboxes_arrive_from_another_thread),
      TEST(both_outboxes_arrive_in_batches),
      TEST(a_sequence_that_the_same_outbox_reuses_is_refused),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
