/* Transports of a program's own that call trilha_send_to_bus(), for two outboxes that share an origin. */
#include <ctype.h>
#include <stdatomic.h>
#include <sys/wait.h>
#include <unistd.h>

#include "relay/destination.h"
#include "relay/relay.h"

static trilha_status send_copy(void *user, const trilha_envelope *envelope, trilha_error *error) {
  char id[40];
  trilha_envelope copy = *envelope;
  snprintf(id, sizeof id, "%.*s", (int)envelope->message_id.size, envelope->message_id.data);
  for (char *c = id; *c != '\0'; c++) *c = (char)toupper((unsigned char)*c);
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

static void enqueue_one(const trilha_producer *p, const char *schema, const trilha_message *message) {
  trilha_enqueued enqueued;
  CHECKED(p->pg != NULL ? trilha_outbox_enqueue_postgres(p->pg, schema, message, &enqueued, error)
                        : trilha_outbox_enqueue_sqlite(p->db, schema, message, &enqueued, error));
}

enum { KEYS = 3, EACH = 2, MESSAGES = KEYS * EACH };

static void enqueue(const trilha_producer *p, const char *schema) {
  trilha_producer_run(p, "BEGIN");
  for (int i = 0; i < MESSAGES; i++) {
    const char key[] = {(char)('a' + i % KEYS), '\0'};
    const trilha_message message = trilha_producer_message("acme", key);
    enqueue_one(p, schema, &message);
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

static trilha_status send_without_scope(void *user, const trilha_envelope *envelope, trilha_error *error) {
  trilha_envelope copy = *envelope;
  if (envelope->aggregate_key.data[0] == 'a') copy.tenant_id = (trilha_text){0};
  if (envelope->aggregate_key.data[0] == 'b') {
    copy.aggregate_type = copy.aggregate_key = (trilha_text){0};
    copy.aggregate_sequence = 0;
  }
  return trilha_send_to_bus(user, &copy, error);
}

static void a_transport_may_leave_out_the_tenant_or_the_aggregate(void **state) {
  trilha_producer p = open_producer(*state);
  enqueue(&p, "billing");
  assert_int_equal(deliver(*state, "billing", (trilha_transport){.send = send_without_scope}).sent, MESSAGES);
  trilha_producer_close(&p);
}

/* One id in flight from two outboxes: the second is delivered from within the first one's transport. */
static struct {
  const trilha_fixture *f;
  trilha_text outer_id;
  int64_t outer_alone, outer, inner, copied;
} twins;

static trilha_status look_up_twins(void *user, const trilha_envelope *envelope, trilha_error *error) {
  char id[40];
  snprintf(id, sizeof id, "%.*s", (int)envelope->message_id.size, envelope->message_id.data);
  twins.outer = trilha_relay_outbox_of(twins.outer_id);
  twins.inner = trilha_relay_outbox_of(envelope->message_id);
  twins.copied = trilha_relay_outbox_of(trilha_text_of(id));
  return TRILHA_OK;
}

static trilha_status deliver_twin(void *user, const trilha_envelope *envelope, trilha_error *error) {
  twins.outer_id = envelope->message_id;
  twins.outer_alone = trilha_relay_outbox_of(envelope->message_id);
  deliver(twins.f, "stock", (trilha_transport){.send = look_up_twins, .at_once = 1});
  return TRILHA_OK;
}

static void an_id_of_two_outboxes_is_never_taken_for_the_wrong_one(void **state) {
  trilha_producer p = open_producer(*state);
  trilha_message message = trilha_producer_message("acme", "a");
  message.message_id = TRILHA_TEXT("0193a1b2-0000-7000-8000-00000000000a");
  twins.f = *state;
  install(*state, "stock");
  trilha_producer_run(&p, "BEGIN");
  enqueue_one(&p, "billing", &message);
  enqueue_one(&p, "stock", &message);
  trilha_producer_run(&p, "COMMIT");
  deliver(*state, "billing", (trilha_transport){.send = deliver_twin, .at_once = 1});
  assert_true(twins.outer != 0 && twins.inner != 0 && twins.outer != twins.inner);
  assert_int_equal(twins.outer, twins.outer_alone);
  assert_int_equal(twins.copied, 0);
  trilha_producer_close(&p);
}

static void *keep_looking_up(void *user) {
  while (!atomic_load((atomic_bool *)user)) trilha_relay_outbox_of(TRILHA_TEXT("none"));
  return NULL;
}

static void a_forked_child_does_not_inherit_the_lock(void **state) {
  atomic_bool stop = false;
  pthread_t thread;
  int status = 0;
  trilha_relay_outbox_of(TRILHA_TEXT("none"));
  assert_int_equal(pthread_create(&thread, NULL, keep_looking_up, &stop), 0);
  for (int i = 0; status == 0 && i < 30; i++) {
    const pid_t child = fork();
    if (child == 0) {
      alarm(PATIENCE_MS / 1000);
      _exit(trilha_relay_outbox_of(TRILHA_TEXT("none")) != 0);
    }
    if (child < 0 || waitpid(child, &status, 0) != child) status = -1;
  }
  atomic_store(&stop, true);
  pthread_join(thread, NULL);
  assert_int_equal(status, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(both_outboxes_arrive_through_copied_envelopes),
      TEST(both_outboxes_arrive_from_another_thread),
      TEST(both_outboxes_arrive_in_batches),
      TEST(a_sequence_that_the_same_outbox_reuses_is_refused),
      TEST(a_transport_may_leave_out_the_tenant_or_the_aggregate),
      TEST(an_id_of_two_outboxes_is_never_taken_for_the_wrong_one),
      cmocka_unit_test(a_forked_child_does_not_inherit_the_lock),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
