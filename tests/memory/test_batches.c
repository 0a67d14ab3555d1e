/* memory: a relay and its reaction to batches, whichever allocation fails: each effect once, and nothing kept. */
#include "relay/destination.h"
#include "support/failing_heap.h"
#include "trilha/reaction.h"

enum { MESSAGES = 2 };

typedef struct scene {
  trilha_producer p;
  trilha_transport inner; /* the reaction's */
  long n;                 /* the allocation that fails, counted from the first claim; -1: none, or it is armed */
  int whole, single;      /* calls of the handler */
} scene;

static trilha_status write_effects(void *user, const trilha_envelope *envelopes, size_t count,
                                   trilha_reaction_call *call, trilha_error *error) {
  scene *s = user;
  const trilha_producer in = {.pg = trilha_reaction_postgres(call), .db = trilha_reaction_sqlite(call)};
  trilha_status status = TRILHA_OK;
  s->whole += count == MESSAGES;
  s->single += count == 1;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    char sql[96];
    snprintf(sql, sizeof sql, "INSERT INTO effect VALUES ('%.36s')", envelopes[i].message_id.data);
    trilha_producer_run(&in, sql);
    status = trilha_reaction_result_at(call, i, TRILHA_TEXT("{}"), error);
  }
  return status;
}

static size_t arm(void *user, int64_t *ret_again_ms) {
  scene *s = user;
  if (s->n >= 0) failing_heap_arm(s->n, true);
  s->n = -1;
  *ret_again_ms = 0;
  return SIZE_MAX;
}

static trilha_status pass_one(void *user, const trilha_envelope *envelope, trilha_error *error) {
  const scene *s = user;
  return s->inner.send(s->inner.user, envelope, error);
}

static trilha_status pass_batch(void *user, const trilha_envelope *envelopes, size_t count, trilha_error *error) {
  const scene *s = user;
  return s->inner.send_batch(s->inner.user, envelopes, count, error);
}

/* Whether a failure was met. With one call at once everything happens in this thread. */
static bool deliver(scene *s, long n) {
  const trilha_transport transport = {.destination = s->inner.destination,
                                      .send = pass_one,
                                      .send_batch = pass_batch,
                                      .capacity = arm,
                                      .user = s,
                                      .at_once = 1,
                                      .guarantee = TRILHA_GUARANTEE_ATOMIC};
  const trilha_relay_options options = fast(s->p.f, &transport, 1);
  trilha_relay *relay = NULL;
  trilha_error err = {0};
  s->n = n;
  CHECKED(trilha_relay_new(&options, &relay, error));
  trilha_status status = trilha_relay_run(relay, &err);
  bool met = failing_heap_disarm();
  trilha_relay_free(relay);
  if (status != TRILHA_OK && (!met || status != TRILHA_NO_MEMORY))
    fail_msg("allocation %ld: %s: %s", n, err.code, err.text);
  return met;
}

/* What a run left is the next one's, at once. Returns how many messages were added. */
static int make_due(const trilha_producer *p) {
  assert_int_equal(trilha_producer_count(p, "SELECT count(*) FROM {p}outbox_lane WHERE state = 'X'"), 0);
  trilha_producer_run(p, p->f->is_postgres ? "UPDATE {p}outbox_lane SET attempts = 0, due_at = now()"
                                           : "UPDATE {p}outbox_lane SET attempts = 0, due_us = 1");
  if (trilha_producer_count(p, "SELECT count(*) FROM {p}producer_outbox WHERE status <> 'Dispatched'") > 0) return 0;
  for (int i = 0; i < MESSAGES; i++) trilha_producer_say(p, "acme", "1");
  return MESSAGES;
}

static void each_effect_of_a_batch_happens_once_whichever_allocation_fails(void **state) {
  long held = failing_heap_held();
  scene s = {.p = trilha_producer_open(*state, true)};
  int messages = 0;
  const trilha_reaction_options handler = {
      .inbox = trilha_producer_options(s.p.f), .react_batch = write_effects, .user = &s, .ordered = true};
  trilha_reaction *reaction = NULL;
  long n = 0;
  CHECKED(trilha_reaction_new(&handler, &reaction, error));
  s.inner = trilha_reaction_transport(reaction, TRILHA_TEXT("everything"));
  do messages += make_due(&s.p);
  while (deliver(&s, n++));
  printf("# %ld allocations, %d whole batches, %d single messages\n", n - 1, s.whole, s.single);
  assert_true(s.whole > 0 && s.single > 0);
  assert_int_equal(trilha_producer_count(&s.p, "SELECT count(*) FROM effect"), messages);
  assert_int_equal(trilha_producer_count(&s.p, "SELECT count(DISTINCT name) FROM effect"), messages);
  trilha_reaction_free(reaction);
  trilha_producer_close(&s.p);
  assert_int_equal(failing_heap_held(), held);
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(
      each_effect_of_a_batch_happens_once_whichever_allocation_fails, trilha_fixture_setup, trilha_fixture_teardown)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
