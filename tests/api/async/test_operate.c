/* tests/api/async/operate: retention, metrics and repairs of an outbox that no service looks after. */
#include <stdio.h>

#include "async/application.h"
#include "trilha/outbox_browse.h"

#define WHO      ",'user':'ana','reason':'ticket 7'"
#define ERP      ",'destination':'erp'"
#define MESSAGES "SELECT count(*) FROM {p}outbox_message"

/* Leaves a message that was delivered 400 days ago, a recent one, and a relay without retention. */
static void deliver_old_and_new(application *a) {
  app_install(a, "erp");
  app_start(a, 1, "");
  app_deliver(a, "old");
  assert_false(app_health_has(a, "never_purged"));
  app_sql(a, "UPDATE {p}outbox_delivery SET %s",
          a->l->f->is_postgres ? "delivered_at = delivered_at - interval '400 days'"
                               : "delivered_us = delivered_us - 400 * 86400000000");
  app_deliver(a, "new");
}

static void nothing_is_purged_unasked_and_health_names_the_option(void **state) {
  application *a = *state;
  deliver_old_and_new(a);
  if (a->l->f->is_postgres) app_use_login(a, "reader");
  app_expect(a, "checkHealth", "", "the option `retention`");
  app_expect(a, "checkHealth", ",'retentionOption':'.Purge()'", "the option `.Purge()`");
  if (a->l->f->is_postgres) app_use_login(a, "operator");
  app_expect(a, "purgeOutbox", ",'retention':true,'dryRun':true", "'messages':1");
  app_expect(a, "purgeOutbox", ",'retention':{'inboxMs':9000000000}" WHO, "'messages':0");
  REFUSED(app_try_job(a, "purgeOutbox", WHO, error), "ARGUMENT_INVALID");
  assert_int_equal(app_count(a, MESSAGES), 2);
  app_expect(a, "purgeOutbox", ",'retention':true" WHO, "'messages':1");
  assert_false(app_health_has(a, "never_purged"));
}

static void one_replica_purges_in_each_interval(void **state) {
  application *a = *state;
  deliver_old_and_new(a);
  for (uint64_t token = 2; token < 5; token++) app_start(a, token, ",'retention':true");
  app_await_log(a, "relay.purged", "'messages':'1'");
  assert_int_equal(app_count(a, MESSAGES), 1);
  assert_int_equal(app_count(a, "SELECT count(*) FROM {p}outbox_upkeep WHERE reason = 'scheduled purge'"), 1);
  assert_false(app_health_has(a, "purge"));
}

static void the_purge_repeats_and_needs_no_destination(void **state) {
  application *a = *state;
  const int64_t id = app_start(a, 2, ",'destinations':[],'retention':{'messagesMs':0,'restoreMs':0,'intervalMs':50}");
  app_await_log(a, "relay.purge_failed", "OUTBOX_NOT_INSTALLED");
  app_install(a, "erp");
  app_start(a, 1, "");
  for (int i = 0; i < 2; i++) {
    app_deliver(a, "1");
    WAIT_UNTIL(app_count(a, MESSAGES) == 0);
  }
  trilha_async_wake_relay(a->l->async, id);
  CHECKED(trilha_async_stop(a->l->async, id, error));
  assert_null(loop_next(a->l, TRILHA_ASYNC_ENDED)->error);
}

static void a_purge_and_a_repair_need_the_duty_operator(void **state) {
  application *a = *state;
  char more[1024];
  deliver_old_and_new(a);
  app_use_login(a, "relay");
  app_use_login(a, "reader");
  REFUSED(app_try_job(a, "pauseDelivery", ERP WHO, error), "STORE_DENIED");
  app_expect(a, "outboxMetrics", "", "trilha_outbox_workers");
  app_start(a, 2, ",'retention':true");
  app_await_log(a, "relay.purge_failed", "STORE_DENIED");
  app_expect(a, "checkHealth", "", "needs the duty operator");
  (void)snprintf(more, sizeof more, ",'once':true,'retention':{'messagesMs':9000000000,'url':'%s'}", a->l->f->url);
  app_start(a, 3, more);
  assert_null(loop_next(a->l, TRILHA_ASYNC_ENDED)->error);
  assert_int_equal(app_count(a, MESSAGES), 1);
  app_use_login(a, "operator");
  WAIT_UNTIL(!app_health_has(a, "purge_failing"));
}

static void metrics_name_tenants_only_on_request(void **state) {
  application *a = *state;
  REFUSED(app_try_job(a, "outboxMetrics", "", error), "OUTBOX_NOT_INSTALLED");
  app_install(a, "erp");
  app_enqueue(a, "1");
  app_enqueue(a, "2");
  app_expect(a, "outboxMetrics", "",
             "{'name':'trilha_outbox_lanes_ready','type':'gauge','help':'Lanes that wait for a worker.',"
             "'samples':[{'labels':{'destination':'erp'},'value':2}]}");
  assert_false(app_result_has(a, "acme"));
  app_expect(a, "outboxMetrics", ",'tenants':true", "{'labels':{'tenant':'acme'},'value':2}");
}

static void expect_of(application *a, const trilha_enqueued *message, const char *job, const char *more,
                      const char *part) {
  char all[512];
  (void)snprintf(all, sizeof all, ",'message_id':'%s'%s", message->message_id, more);
  app_expect(a, job, all, part);
}

static const trilha_envelope *refuse_next(application *a) {
  const trilha_async_item *d = loop_next(a->l, TRILHA_ASYNC_DELIVERY);
  app_fail(a, d, (trilha_async_failure){.permanent = true, .code = TRILHA_TEXT("NO_BUDGET")});
  WAIT_UNTIL(app_health_has(a, "lanes_dead"));
  return d->envelope;
}

static trilha_status add_action(void *out, const trilha_outbox_trail_entry *entry) {
  if (trilha_text_is(entry->user, "ana")) trilha_buffer_add_text(out, entry->action);
  return TRILHA_OK;
}

static void expect_audited(const application *a, const char *const *actions) {
  TRILHA_BUFFER_SCOPED trail = {0};
  trilha_outbox *outbox = trilha_producer_outbox(a->l->f);
  char next[TRILHA_OUTBOX_CURSOR_SIZE];
  CHECKED(trilha_outbox_trail(outbox, (trilha_text){0}, (trilha_text){0}, 0, add_action, &trail, next, error));
  trilha_outbox_close(outbox);
  for (const char *text = trilha_buffer_text(&trail).data; *actions != NULL; actions++)
    if (strstr(text, *actions) == NULL) assert_string_equal(text, *actions);
}

static void a_dead_message_is_inspected_corrected_retried_and_discarded(void **state) {
  application *a = *state;
  app_install(a, "erp");
  app_start(a, 1, "");
  const trilha_enqueued m = app_enqueue(a, "1");
  refuse_next(a);
  app_expect(a, "listLanes", ",'status':'DeadLettered'", m.message_id);
  expect_of(a, &m, "inspectMessage", "", "NO_BUDGET");
  expect_of(a, &m, "correctMessage", ",'payload':'{\\'total\\':5}'" WHO, "'revision':2");
  assert_string_equal(refuse_next(a)->payload.data, "{\"total\":5}");
  expect_of(a, &m, "revealMessage", WHO, "total");
  expect_of(a, &m, "retryDeadMessage", ERP WHO, "'done':'retried'");
  refuse_next(a);
  expect_of(a, &m, "recordReceipt", ERP ",'fact':'Unknown','user':'ana'", "'recorded':true");
  expect_of(a, &m, "discardMessage", ERP WHO, m.message_id);
  expect_of(a, &m, "inspectMessage", "", "Discarded");
  assert_true(app_result_has(a, "'fact':'Unknown'"));
  expect_audited(a, (const char *[]){"corrected", "revealed", "retried", "discarded", NULL});
}

static void delivery_is_paused_resumed_probed_and_repeated(void **state) {
  application *a = *state;
  app_install(a, "erp");
  app_expect(a, "pauseDelivery", ERP WHO, "'changed':true");
  app_expect(a, "pauseDelivery", ",'tenant_id':'acme'" WHO, "'changed':true");
  const trilha_enqueued m = app_enqueue(a, "1");
  app_start(a, 1, "");
  app_expect(a, "listLanes", "", "DESTINATION_PAUSED");
  app_expect(a, "resumeDelivery", ERP WHO, "'changed':true");
  app_expect(a, "listLanes", "", "TENANT_PAUSED");
  app_expect(a, "resumeDelivery", ",'tenant_id':'acme'" WHO, "'changed':true");
  app_fail(a, loop_next(a->l, TRILHA_ASYNC_DELIVERY),
           (trilha_async_failure){.outcome = TRILHA_ASYNC_DESTINATION_DOWN, .retry_after_ms = 3600000});
  WAIT_UNTIL(app_health_has(a, "DESTINATION_DOWN"));
  app_expect(a, "probeDestination", ERP WHO, "true");
  loop_ack(a->l, loop_next(a->l, TRILHA_ASYNC_DELIVERY));
  app_await_idle(a);
  expect_of(a, &m, "resendMessages", ERP WHO, "'messages':1");
  assert_string_equal(loop_next(a->l, TRILHA_ASYNC_DELIVERY)->envelope->message_id.data, m.message_id);
  expect_audited(a, (const char *[]){"paused", "resumed", "probe", NULL});
}

static void a_wrong_argument_is_refused_by_name(void **state) {
  application *a = *state;
  static const char *const wrong[][3] = {
      {"inspectMessage", "", "message_id is required"},
      {"inspectMessage", ",'id':1", "'id'"},
      {"pauseDelivery", WHO, "destination or tenant_id"},
      {"resumeDelivery", ERP ",'user':'ana'", "reason is required"},
      {"probeDestination", ERP, "user is required"},
      {"correctMessage", ",'payload':{}", "payload must be"},
      {"discardMessage", ",'message_id':'x','override':'yes'" ERP WHO, "override must be"},
      {"recordReceipt", ",'message_id':'x','user':'ana'" ERP, "fact is required"}};
  for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
    trilha_error refusal = {0};
    assert_int_equal(app_try_job(a, wrong[i][0], wrong[i][1], &refusal), TRILHA_USAGE);
    if (strstr(refusal.text, wrong[i][2]) == NULL) assert_string_equal(refusal.text, wrong[i][2]);
  }
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      APP_TEST(nothing_is_purged_unasked_and_health_names_the_option),
      APP_TEST(one_replica_purges_in_each_interval),
      APP_TEST(the_purge_repeats_and_needs_no_destination),
      ON_POSTGRES(APP_TEST(a_purge_and_a_repair_need_the_duty_operator)),
      APP_TEST(metrics_name_tenants_only_on_request),
      APP_TEST(a_dead_message_is_inspected_corrected_retried_and_discarded),
      APP_TEST(delivery_is_paused_resumed_probed_and_repeated),
      APP_TEST(a_wrong_argument_is_refused_by_name),
  };
  return cmocka_run_group_tests_name("async-operate", tests, NULL, NULL);
}
