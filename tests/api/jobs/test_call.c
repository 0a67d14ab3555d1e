/* tests/api/jobs/call: jobs by name, with JSON in and out. The npm package's tests run every job. */
#include "async/loop.h"

static const char CONSUMER[] = "{\"colonia\":\"d1\",\"tipos\":[\"teste.a\"]}";

static bool answers(const loop *l, const char *job, const char *arguments, const char *expected) {
  char *json = NULL;
  CHECKED(trilha_async_call(l->async, job, arguments, NULL, NULL, &json, error));
  const bool found = strstr(json, expected) != NULL;
  trilha_free(json);
  return found;
}

static void a_job_takes_numbers_as_numbers_or_strings_and_null_as_absent(void **state) {
  loop *l = loop_open(state, NULL);
  for (int n = 1; n <= 3; n++) loop_publish(l, "teste.a", n, NULL);
  assert_true(answers(l, "lastSequence", NULL, "\"3\""));
  assert_true(
      answers(l, "queryEvents", "{\"sequence_inicio\":\"2\",\"limite\":1,\"tipo\":null}", "\"total\":2,\"limite\":1"));
  assert_true(answers(l, "checkHealth", "{}", "\"state\":\"fine\""));
}

static void mistaken_arguments_are_refused(void **state) {
  static const char *const cases[][3] = {
      {"health", "{}", "JOB_UNKNOWN"},
      {"queryEvents", "{", "JSON_SYNTAX"},
      {"queryEvents", "[]", "ARGUMENT_INVALID"},
      {"queryEvents", "{\"limit\":1}", "ARGUMENT_INVALID"},
      {"queryEvents", "{\"limite\":-1}", "ARGUMENT_INVALID"},
      {"queryEvents", "{\"tipo\":[\"a\",\"b\"]}", "ARGUMENT_INVALID"},
      {"replay", "{\"tipos\":[{}]}", "ARGUMENT_INVALID"},
      {"subject", "{\"subject\":\"1\",\"erases\":true,\"dryRun\":\"yes\"}", "ARGUMENT_INVALID"},
      {"setCursor", "{\"colonia\":\"d1\",\"tipo\":\"teste.a\"}", "ARGUMENT_INVALID"},
      {"installOutbox", "{\"routes\":[\"*\"]}", "ARGUMENT_INVALID"},
      {"installOutbox", "{\"routes\":[[\"a\",\"x\",\"y\"],[\"b\",\"x\",\"y\"]]}", "ARGUMENT_INVALID"},
      {"installOutbox", "{\"routes\":[[\"a\"],[\"b\",\"x\",\"y\"]]}", "ARGUMENT_INVALID"},
      {"checkHealth", "{\"url\":\"sqlite:a\\u0000b\"}", "ARGUMENT_INVALID"},
      {"checkHealth", "{\"schema\":\"shop\"}", "ARGUMENT_INVALID"},
      {"consumerStarted", "{\"colonia\":\"d1\",\"tipos\":[]}", "ARGUMENT_INVALID"},
  };
  const loop *l = loop_open(state, NULL);
  char *json = NULL;
  for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
    REFUSED(trilha_async_call(l->async, cases[i][0], cases[i][1], NULL, NULL, &json, error), cases[i][2]);
  assert_null(json);
}

static void every_job_answers_a_call_without_arguments(void **state) {
  const loop *l = loop_open(state, NULL);
  trilha_error listing = {0};
  char *json = NULL, *rest = NULL;
  size_t count = 0;
  assert_int_equal(trilha_async_call(l->async, "", NULL, NULL, NULL, &json, &listing), TRILHA_USAGE);
  for (char *job = strtok_r(strchr(listing.text, ':') + 1, " ", &rest); job != NULL; job = strtok_r(NULL, " ", &rest)) {
    trilha_error error = {0};
    json = NULL;
    const trilha_status status = trilha_async_call(l->async, job, NULL, NULL, NULL, &json, &error);
    assert_int_equal(status, error.status);
    assert_int_equal(status == TRILHA_OK, json != NULL);
    trilha_free(json);
    count++;
  }
  assert_true(count >= 29);
}

static bool refuse_part(void *user, const char *json, size_t size) {
  *(bool *)user = json[0] == '[' && json[size - 1] == ']';
  return false;
}

static void a_long_replay_comes_whole_or_in_parts(void **state) {
  loop *l = loop_open(state, NULL);
  bool was_array = false;
  char *json = NULL;
  for (int n = 1; n <= 500; n++) CHECKED(loop_try(l, "teste.a", n, NULL, error));
  for (int n = 1; n <= 500; n++) loop_next(l, TRILHA_ASYNC_PUBLISHED);
  assert_true(answers(l, "replay", NULL, "\"sequence_number\":\"1\""));
  assert_true(answers(l, "replay", NULL, "\"sequence_number\":\"500\""));
  REFUSED(trilha_async_call(l->async, "replay", NULL, refuse_part, &was_array, &json, error), "JOB_CANCELLED");
  assert_true(was_array);
}

static void a_consumer_has_caught_up_when_only_dead_letters_follow_its_cursor(void **state) {
  loop *l = loop_open(state, NULL);
  const trilha_text tipo = TRILHA_TEXT("teste.a");
  const trilha_consumer_options options = {
      .colonia = TRILHA_TEXT("d1"), .types = &tipo, .type_count = 1, .guarantee = TRILHA_GUARANTEE_DURABLE};
  assert_true(answers(l, "consumerStarted", CONSUMER, "false") && answers(l, "consumerCaughtUp", CONSUMER, "false"));
  CHECKED(trilha_async_consume(l->async, &options, false, 1, NULL, error));
  WAIT_UNTIL(answers(l, "consumerStarted", CONSUMER, "true"));
  for (int n = 1; n <= 3; n++) {
    loop_publish(l, "teste.a", n, NULL);
    const trilha_async_item *delivery = loop_next(l, TRILHA_ASYNC_DELIVERY);
    assert_true(answers(l, "consumerCaughtUp", CONSUMER, "false"));
    loop_fail(l, delivery, "no");
    WAIT_UNTIL(answers(l, "consumerCaughtUp", CONSUMER, "true"));
  }
}

static void an_event_between_two_dead_letters_is_due_after_the_cursor_moved_back(void **state) {
  loop *l = loop_open(state, NULL);
  const trilha_text tipo = TRILHA_TEXT("teste.a");
  const trilha_consumer_options options = {
      .colonia = TRILHA_TEXT("d1"), .types = &tipo, .type_count = 1, .guarantee = TRILHA_GUARANTEE_DURABLE};
  CHECKED(trilha_async_consume(l->async, &options, false, 1, NULL, error));
  WAIT_UNTIL(answers(l, "consumerStarted", CONSUMER, "true"));
  for (int n = 1; n <= 3; n++) {
    loop_publish(l, "teste.a", n, NULL);
    const trilha_async_item *delivery = loop_next(l, TRILHA_ASYNC_DELIVERY);
    if (n == 2) loop_ack(l, delivery);
    if (n != 2) loop_fail(l, delivery, "no");
    WAIT_UNTIL(answers(l, "consumerCaughtUp", CONSUMER, "true"));
  }
  assert_true(answers(l, "setCursor",
                      "{\"colonia\":\"d1\",\"tipo\":\"teste.a\",\"after\":0,\"user\":\"ana\",\"reason\":\"again\"}",
                      ""));
  (void)loop_next(l, TRILHA_ASYNC_DELIVERY);
  assert_true(answers(l, "consumerCaughtUp", CONSUMER, "false"));
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      LOOP_TEST(a_job_takes_numbers_as_numbers_or_strings_and_null_as_absent),
      LOOP_TEST(mistaken_arguments_are_refused),
      LOOP_TEST(every_job_answers_a_call_without_arguments),
      LOOP_TEST(a_long_replay_comes_whole_or_in_parts),
      LOOP_TEST(a_consumer_has_caught_up_when_only_dead_letters_follow_its_cursor),
      LOOP_TEST(an_event_between_two_dead_letters_is_due_after_the_cursor_moved_back),
  };
  return cmocka_run_group_tests_name("jobs", tests, NULL, NULL);
}
