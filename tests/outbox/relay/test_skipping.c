/* relay: beside so many tenants that cannot be served that its walks rest, a worker still serves all others. */
#include "relay/handlers.h"

enum { BARRED = 1000, BACKLOG = 1500, SQL_SIZE = 1024 };

typedef struct scene {
  trilha_producer producer;
  trilha_relay *relay;
  pthread_t thread;
  atomic_int received;
} scene;

static trilha_status count_message(void *user, const trilha_envelope *envelope, trilha_error *error) {
  ((scene *)user)->received++;
  return TRILHA_OK;
}

/* `tenant` is an SQL expression of i, which counts the aggregates. */
static void enqueue(const scene *s, const char *tenant, int count) {
  static const char rest[] =
      "'order', 'k' || i, 'order.placed', '1.0.0', '{}', 'shop', 'a8767a61-82e6-4978-b826-563ee88b6727'";
  char sql[SQL_SIZE];
  if (s->producer.pg != NULL)
    snprintf(sql, sizeof sql, "SELECT count({p}outbox_enqueue(%s, %s)) FROM generate_series(1, %d) i", tenant, rest,
             count);
  else
    snprintf(sql, sizeof sql,
             "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) INSERT INTO "
             "{p}outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, "
             "correlation_id) SELECT %s, %s FROM n",
             count, tenant, rest);
  trilha_producer_run(&s->producer, sql);
}

static void run(const scene *s, const char *on_postgres, const char *on_sqlite) {
  trilha_producer_run(&s->producer, s->producer.pg != NULL ? on_postgres : on_sqlite);
}

/* Tenants that end in 0 are paused, and the others were asked to wait. */
static void start(scene *s, const trilha_fixture *f) {
  *s = (scene){.producer = trilha_producer_open(f, true)};
  enqueue(s, "'t' || i", BARRED);
  run(s,
      "INSERT INTO {p}outbox_tenant_pause (destination, tenant_id, user_name, reason) "
      "SELECT destination, tenant_id, 'ana', 'unpaid' FROM {p}outbox_lane WHERE tenant_id LIKE '%0'",
      "INSERT INTO {p}outbox_tenant_pause (destination, tenant_id, paused_us, user_name, reason) "
      "SELECT destination, tenant_id, 1, 'ana', 'unpaid' FROM {p}outbox_lane WHERE tenant_id LIKE '%0'");
  run(s,
      "INSERT INTO {p}outbox_tenant_breaker (destination, tenant_id, failures, lanes, state, changed_at, served_at, "
      "failing_since, opened_at, throttled_until, retry_at, probe_at) SELECT destination, tenant_id, 1, 1, 'held', t, "
      "t, "
      "t, t, t + '2 days', t + '1 day', t + '1 day' FROM {p}outbox_lane, CAST(now() - interval '1 min' AS timestamptz) "
      "t "
      "WHERE tenant_id NOT LIKE '%0'",
      "INSERT INTO {p}outbox_tenant_breaker (destination, tenant_id, failures, lanes, state, changed_us, served_us, "
      "failing_since_us, opened_us, throttled_until_us, retry_us, probe_us) SELECT destination, tenant_id, 1, 1, "
      "'held', "
      "1, 1, 1, 1, t, t, t FROM {p}outbox_lane, (SELECT 253402214400000000 AS t) WHERE tenant_id NOT LIKE '%0'");
  const trilha_transport transport = {TRILHA_TEXT("everything"), count_message, s,
                                      .guarantee = TRILHA_GUARANTEE_DURABLE};
  const trilha_relay_options options = {
      .outbox = trilha_producer_options(f), .transports = &transport, .transport_count = 1, .lanes = 16};
  CHECKED(trilha_relay_new(&options, &s->relay, error));
  assert_int_equal(pthread_create(&s->thread, NULL, run_relay, s->relay), 0);
  trilha_producer_say(&s->producer, "t555-quiet", "k");
  WAIT_UNTIL(s->received == 1);
}

static void finish(scene *s, int messages) {
  WAIT_UNTIL(s->received >= messages);
  trilha_relay_stop(s->relay);
  pthread_join(s->thread, NULL);
  trilha_relay_free(s->relay);
  assert_int_equal(s->received, messages);
  trilha_producer_close(&s->producer);
}

/* With one share of 8 lanes for each walk, it would take three minutes. */
static void a_healthy_backlog_does_not_wait_for_the_walks(void **state) {
  scene s;
  start(&s, *state);
  enqueue(&s, "'t333-busy'", BACKLOG);
  finish(&s, 1 + BACKLOG);
}

static void a_tenant_is_served_when_its_pause_or_its_wait_has_ended(void **state) {
  scene s;
  start(&s, *state);
  trilha_producer_run(&s.producer, "DELETE FROM {p}outbox_tenant_pause WHERE tenant_id = 't770'");
  WAIT_UNTIL(s.received == 2);
  run(&s, "UPDATE {p}outbox_tenant_breaker SET retry_at = now(), probe_at = now() WHERE tenant_id = 't444'",
      "UPDATE {p}outbox_tenant_breaker SET retry_us = 2, probe_us = 2 WHERE tenant_id = 't444'");
  finish(&s, 3);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(a_healthy_backlog_does_not_wait_for_the_walks),
      TEST(a_tenant_is_served_when_its_pause_or_its_wait_has_ended),
  };
  return cmocka_run_group_tests_name("relay skipping", tests, NULL, NULL);
}
