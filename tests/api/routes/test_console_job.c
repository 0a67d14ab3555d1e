/* tests/api/routes/console_job: the job answerConsole, as a binding calls it. JSON is written with ' for ". */
#include "async/application.h"
#include "base/text.h"

#define ANA "'user':'ana','role':'operator'"
#define ME  "'path':'/api/v1/me',"

/* Sends a GET to a console that lists the outbox `copies` times. */
static trilha_status ask(application *a, const char *members, size_t copies, trilha_error *error) {
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_buffer_add_format(&json, "{'method':'GET',%s,'outboxes':[", members);
  for (size_t i = 0; i < copies; i++)
    trilha_buffer_add_format(&json, "%s{'name':'billing','schema':'billing','url':'%s'}", i == 0 ? "" : ",", a->url);
  trilha_buffer_add_string(&json, "]}");
  for (size_t i = 0; i < json.size; i++)
    if (json.data[i] == '\'') json.data[i] = '"';
  trilha_free(a->result);
  a->result = NULL;
  return trilha_async_call(NULL, "answerConsole", trilha_buffer_text(&json).data, NULL, NULL, &a->result, error);
}

static void expect(application *a, const char *members, size_t copies, const char *part) {
  CHECKED(ask(a, members, copies, error));
  if (!app_result_has(a, part)) assert_string_equal(a->result, part);
}

static void without_a_caller_it_serves_only_files(void **state) {
  expect(*state, "'path':'/console/'", 0, "<title>Trilha</title>");
  expect(*state, "'path':'','mount':'/ops/trilha'", 0, "'Location':'./trilha/console/'");
  expect(*state, ME "'role':'operator','allTenants':true", 1, "'status':401");
}

static void an_unclear_caller_is_refused(void **state) {
  REFUSED(ask(*state, ME "'user':'ana','role':'admin','allTenants':true", 1, error), "ARGUMENT_INVALID");
  REFUSED(ask(*state, ME "'user':'','role':'viewer','allTenants':true", 1, error), "ARGUMENT_INVALID");
  REFUSED(ask(*state, ME ANA ",'allTenants':true,'tenantIds':['acme']", 1, error), "ARGUMENT_INVALID");
  expect(*state, ME ANA, 1, "'status':403");
  expect(*state, ME ANA ",'tenantIds':['','acme\\u0000globex']", 1, "'status':403");
  expect(*state, "'path':'/api/v1/outbox/billing/lanes','query':'tenant=acme'," ANA ",'tenantIds':['*']", 1,
         "'status':403");
}

static void the_overview_has_every_source_and_a_list_returns_its_view(void **state) {
  application *a = *state;
  app_install(a, "erp");
  app_enqueue(a, "1");
  expect(a, "'path':'/api/v1/overview'," ANA ",'allTenants':true", 10, "billing.10");
  assert_true(app_result_has(a, "\\'backlog\\':1,") && app_result_has(a, "'views':[]"));
  expect(a, "'path':'/api/v1/outbox/billing/lanes'," ANA ",'allTenants':true", 1,
         "'views':[{'source':'billing','action':'trilha.outbox-lane.viewed'}]");
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      APP_TEST(without_a_caller_it_serves_only_files),
      APP_TEST(an_unclear_caller_is_refused),
      APP_TEST(the_overview_has_every_source_and_a_list_returns_its_view),
  };
  return cmocka_run_group_tests_name("console-job", tests, NULL, NULL);
}
