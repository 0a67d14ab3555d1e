/* async: durable consumers, their effect's transaction, and outbox handlers. */
#include "async/loop.h"

#include <libpq-fe.h>
#include <pthread.h>

#include "trilha/postgres.h"
#include "trilha/sqlite.h"
#include "trilha/timeout.h"

static const trilha_text type_a[] = {{"teste.a", 7}}, colony = {"D-4", 3};

static const trilha_async_item *next_delivery(loop *l) {
  return loop_next(l, TRILHA_ASYNC_DELIVERY);
}

static loop *open_with_events(void **state, int count) {
  loop *l = loop_open(state, NULL);
  for (int n = 1; n <= count; n++) loop_publish(l, "teste.a", n, NULL);
  return l;
}

static int64_t consume(const loop *l, trilha_guarantee guarantee, bool batches) {
  const trilha_consumer_options options = {
      .colonia = colony, .types = type_a, .type_count = 1, .from = TRILHA_FROM_START, .guarantee = guarantee};
  int64_t id = 0;
  CHECKED(trilha_async_consume(l->async, &options, batches, 7, &id, error));
  return id;
}

static void stop(loop *l, int64_t id) {
  CHECKED(trilha_async_stop(l->async, id, error));
  assert_null(loop_next(l, TRILHA_ASYNC_ENDED)->error);
}

static void *reprocess(void *user) {
  const loop *l = user;
  trilha_reprocessed done = {0};
  const trilha_status status = trilha_reprocess(l->f->handle, colony, TRILHA_TEXT("ana"), PATIENCE_MS, &done, NULL);
  return status == TRILHA_OK && done.reprocessados == 1 ? user : NULL;
}

static void expect_reprocessed(pthread_t thread) {
  void *succeeded = NULL;
  pthread_join(thread, &succeeded);
  assert_non_null(succeeded);
}

static void a_consumer_stores_its_cursor_before_the_next_delivery(void **state) {
  loop *l = open_with_events(state, 3);
  pthread_t thread;
  const int64_t id = consume(l, TRILHA_GUARANTEE_DURABLE, false);
  const trilha_async_item *d = next_delivery(l);
  assert_true(d->token == 7 && d->queue == 0 && d->attempt == 1);
  assert_null(strstr(d->events->payload, "Mariana"));
  loop_ack(l, d);
  d = next_delivery(l);
  assert_int_equal(cursor_of(l->f, "teste.a"), 1);
  loop_fail(l, d, "broken");
  loop_ack(l, next_delivery(l));
  trilha_dead_letters *letters = loop_letter(l);
  assert_string_equal(letters->items->pilha_erro, "at handle (app.js:7:3)");
  trilha_dead_letters_free(letters);
  assert_int_equal(pthread_create(&thread, NULL, reprocess, l), 0);
  d = next_delivery(l);
  assert_true(d->events->sequence_number == 2 && d->attempt == 2);
  loop_ack(l, d);
  expect_reprocessed(thread);
  stop(l, id);
  assert_int_equal(cursor_of(l->f, "teste.a"), 3);
}

static void a_failed_batch_comes_again_one_by_one(void **state) {
  loop *l = open_with_events(state, 3);
  const int64_t id = consume(l, TRILHA_GUARANTEE_DURABLE, true);
  const trilha_async_item *d = next_delivery(l);
  assert_int_equal(d->event_count, 3);
  assert_int_equal(d->events[2].sequence_number, 3);
  loop_fail(l, d, "broken");
  for (int n = 1; n <= 3; n++) loop_ack(l, next_delivery(l));
  stop(l, id);
  assert_int_equal(cursor_of(l->f, "teste.a"), 3);
  assert_int_equal(count_letters_with(l->f->handle, NULL), 0);
}

static void a_delivery_cancelled_by_a_shutdown_is_repeated_without_a_dead_letter(void **state) {
  loop *l = open_with_events(state, 1);
  consume(l, TRILHA_GUARANTEE_DURABLE, false);
  next_delivery(l);
  trilha_async_shutdown(l->async, 0);
  assert_string_equal(loop_next(l, TRILHA_ASYNC_ABANDONED)->error->code, "ASYNC_CLOSED");
  assert_null(loop_next(l, TRILHA_ASYNC_ENDED)->error);
  loop_next(l, TRILHA_ASYNC_CLOSED);
  l = loop_open(state, NULL);
  consume(l, TRILHA_GUARANTEE_DURABLE, false);
  const trilha_async_item *d = next_delivery(l);
  assert_true(d->events->sequence_number == 1 && d->attempt == 1);
  assert_int_equal(count_letters_with(l->f->handle, NULL), 0);
}

static void a_consumer_goes_on_after_a_time_limit(void **state) {
  loop *l = open_with_events(state, 2);
  CHECKED(trilha_set_handler_timeout(trilha_async_handle(l->async), colony, 20, error));
  consume(l, TRILHA_GUARANTEE_DURABLE, false);
  for (int n = 1; n <= 2; n++) assert_int_equal(loop_next(l, TRILHA_ASYNC_ABANDONED)->token, 7);
  WAIT_UNTIL(count_letters_with(l->f->handle, "pendente") == 2);
}

static void the_effect_and_the_cursor_share_a_native_transaction(void **state) {
  loop *l = open_with_events(state, 2);
  char *receipt = NULL;
  const int64_t id = consume(l, TRILHA_GUARANTEE_ATOMIC, false);
  const trilha_async_item *d = next_delivery(l);
  if (!l->f->is_postgres) REFUSED(trilha_async_receipt(l->async, d->delivery, &receipt, error), "RECEIPT_UNSUPPORTED");
  loop_sql(l, "BEGIN");
  CHECKED(trilha_async_advance_in(l->async, d->delivery, l->connection, error));
  assert_int_equal(cursor_of(l->f, "teste.a"), 0);
  loop_sql(l, "COMMIT");
  assert_int_equal(cursor_of(l->f, "teste.a"), 1);
  loop_ack(l, d);
  loop_ack(l, next_delivery(l)); /* without the transaction that it declared */
  stop(l, id);
  assert_int_equal(count_letters_with(l->f->handle, "pendente"), 1);
}

/* --- receipts ---------------------------------------------------------------------------------------------------- */

static char *receipt_of(const loop *l, const trilha_async_item *d) {
  char *receipt = NULL;
  CHECKED(trilha_async_receipt(l->async, d->delivery, &receipt, error));
  return receipt;
}

/* An effect and the confirmation in one transaction, as a driver that knows only SQL runs them. */
static void commit_effect(loop *l, char *take_receipt, const char *expected_sqlstate) {
  const char *const values[] = {take_receipt};
  loop_sql(l, "BEGIN; INSERT INTO effect DEFAULT VALUES");
  PGresult *result = PQexecParams(l->connection, TRILHA_ASYNC_CONFIRM_SQL, 1, NULL, values, NULL, NULL, 0);
  const char *sqlstate = PQresultErrorField(result, PG_DIAG_SQLSTATE);
  assert_string_equal(sqlstate == NULL ? "" : sqlstate, expected_sqlstate);
  PQclear(result);
  trilha_free(take_receipt);
  loop_sql(l, "COMMIT");
}

static void a_receipt_commits_each_effect_once(void **state) {
  loop *l = open_with_events(state, 4);
  pthread_t thread;
  loop_sql(l, "CREATE TABLE effect ()");
  const int64_t id = consume(l, TRILHA_GUARANTEE_ATOMIC, false);
  const trilha_async_item *d = next_delivery(l);
  commit_effect(l, receipt_of(l, d), "");
  commit_effect(l, receipt_of(l, d), "55000");
  loop_ack(l, d);

  d = next_delivery(l); /* fails first, and tries to commit later */
  char *late = receipt_of(l, d);
  loop_fail(l, d, "broken");
  d = next_delivery(l);
  commit_effect(l, late, "55000");

  commit_effect(l, receipt_of(l, d), ""); /* commits first, and fails then */
  loop_fail(l, d, "broken");
  d = next_delivery(l);
  assert_int_equal(count_letters_with(l->f->handle, "pendente"), 1);
  commit_effect(l, receipt_of(l, d), "");
  loop_ack(l, d);

  assert_int_equal(pthread_create(&thread, NULL, reprocess, l), 0);
  d = next_delivery(l);
  assert_int_equal(d->events->sequence_number, 2);
  commit_effect(l, receipt_of(l, d), "");
  commit_effect(l, receipt_of(l, d), "55000");
  loop_ack(l, d);
  expect_reprocessed(thread);
  stop(l, id);
  assert_int_equal(trilha_fixture_count(l->f, "SELECT count(*) FROM effect"), 4);
  assert_int_equal(cursor_of(l->f, "teste.a"), 4);
}

static void a_receipt_of_a_lost_lease_aborts_the_transaction(void **state) {
  loop *l = open_with_events(state, 1);
  loop_sql(l, "CREATE TABLE effect ()");
  consume(l, TRILHA_GUARANTEE_ATOMIC, false);
  char *receipt = receipt_of(l, next_delivery(l));
  CHECKED(
      trilha_consumer_set_cursor(l->f->handle, colony, type_a[0], 0, TRILHA_TEXT("ana"), TRILHA_TEXT("test"), error));
  commit_effect(l, receipt, "55000");
  assert_int_equal(trilha_fixture_count(l->f, "SELECT count(*) FROM effect"), 0);
}

/* --- outbox handlers --------------------------------------------------------------------------------------------- */

static trilha_outbox_options outbox_options(const loop *l) {
  return (trilha_outbox_options){.url = l->f->url, .schema = "shop"};
}

/* Two messages of the aggregate "1", and one of "2". */
static trilha_outbox *outbox_with_messages(loop *l) {
  const trilha_outbox_options options = outbox_options(l);
  trilha_outbox *outbox = NULL;
  CHECKED(trilha_outbox_open(&options, &outbox, error));
  CHECKED(trilha_outbox_install(outbox, false, NULL, NULL, error));
  CHECKED(trilha_outbox_route_add(outbox, TRILHA_TEXT("*"), TRILHA_TEXT("mail"), error));
  loop_sql(l, "BEGIN");
  for (int i = 0; i < 3; i++) {
    const trilha_message m = {.tenant_id = TRILHA_TEXT("default"),
                              .aggregate_type = TRILHA_TEXT("order"),
                              .aggregate_key = trilha_text_of(i < 2 ? "1" : "2"),
                              .message_type = TRILHA_TEXT("order.placed"),
                              .version = TRILHA_TEXT("1.0.0"),
                              .payload = TRILHA_TEXT("{\"nome\":\"Mariana\"}"),
                              .origin = TRILHA_TEXT("shop"),
                              .correlation_id = TRILHA_TEXT("a8767a61-82e6-4978-b826-563ee88b6727")};
    trilha_enqueued enqueued;
    CHECKED(l->f->is_postgres ? trilha_outbox_enqueue_postgres(l->connection, "shop", &m, &enqueued, error)
                              : trilha_outbox_enqueue_sqlite(l->connection, "shop", &m, &enqueued, error));
  }
  loop_sql(l, "COMMIT");
  return outbox;
}

static void start_relay(const loop *l) {
  char options[1024];
  (void)snprintf(options, sizeof options,
                 "{\"url\":\"%s\",\"schema\":\"shop\",\"destinations\":[\"mail\"],\"timeoutMs\":%d,"
                 "\"initialBackoffMs\":1,\"maxBackoffMs\":1}",
                 l->f->url, 10 * PATIENCE_MS);
  CHECKED(trilha_async_start_relay(l->async, options, 8, NULL, error));
}

static void close_relay(loop *l) {
  trilha_async_shutdown(l->async, 0);
  assert_null(loop_next(l, TRILHA_ASYNC_ENDED)->error);
}

static trilha_status check_lane(void *user, const trilha_outbox_lane *lane) {
  const bool dead = trilha_text_is(lane->aggregate_key, "2");
  assert_true(trilha_text_is(lane->status, dead ? "DeadLettered" : "Pending"));
  assert_int_equal(lane->attempts, dead);
  assert_int_equal(lane->head_sequence, dead ? 1 : 2);
  if (dead)
    assert_true(trilha_text_is(lane->error_code, "NO_ADDRESS") &&
                strstr(lane->error_text.data, "the error text is hidden") != NULL);
  ++*(int *)user;
  return TRILHA_OK;
}

static void the_relay_drives_handlers_in_lane_order(void **state) {
  const trilha_async_failure permanent = {
      .message = TRILHA_TEXT("who is Mariana"), .code = TRILHA_TEXT("NO_ADDRESS"), .permanent = true};
  const trilha_outbox_lanes_filter all = {0};
  int lanes = 0;
  loop *l = loop_open(state, NULL);
  trilha_outbox *outbox = outbox_with_messages(l);
  start_relay(l);
  const trilha_async_item *both[] = {next_delivery(l), next_delivery(l)};
  const int first = trilha_text_is(both[1]->envelope->aggregate_key, "1");
  assert_true(both[first]->token == 8 && both[first]->envelope->aggregate_sequence == 1);
  CHECKED(trilha_async_ack(l->async, both[!first]->delivery, &permanent, error));
  loop_fail(l, both[first], "not now");
  const trilha_async_item *d = next_delivery(l);
  assert_true(d->attempt == 2 && d->envelope->aggregate_sequence == 1);
  loop_ack(l, d);
  assert_int_equal(next_delivery(l)->envelope->aggregate_sequence, 2);
  close_relay(l);
  CHECKED(trilha_outbox_lanes(outbox, &all, check_lane, &lanes, error));
  assert_int_equal(lanes, 2);
  trilha_outbox_close(outbox);
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      LOOP_TEST(a_consumer_stores_its_cursor_before_the_next_delivery),
      LOOP_TEST(a_failed_batch_comes_again_one_by_one),
      LOOP_TEST(a_delivery_cancelled_by_a_shutdown_is_repeated_without_a_dead_letter),
      LOOP_TEST(a_consumer_goes_on_after_a_time_limit),
      LOOP_TEST(the_effect_and_the_cursor_share_a_native_transaction),
      LOOP_TEST(the_relay_drives_handlers_in_lane_order),
      ON_POSTGRES(LOOP_TEST(a_receipt_commits_each_effect_once)),
      ON_POSTGRES(LOOP_TEST(a_receipt_of_a_lost_lease_aborts_the_transaction)),
  };
  return cmocka_run_group_tests_name("async-consume", tests, NULL, NULL);
}
