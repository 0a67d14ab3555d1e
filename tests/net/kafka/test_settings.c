/* tests/net/kafka/test_settings: the settings' parser and the record's key. Needs no broker. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka needs the four above */
#include <cmocka.h>

#include "kafka/record.h"
#include "kafka/settings.h"

#define WITH(more) "{\"brokers\":\"b:1\",\"topics\":[{\"name\":\"t\",\"types\":[\"a.*\"]}]" more "}"
#define LOGIN      ",\"sasl\":{\"username\":\"u\",\"password\":\"p\"}"

static void a_faulty_setting_is_named(void **state) {
  static const char *const cases[][2] = {
      {"", "must be a JSON object"},
      {"[]", "kafka must be an object"},
      {"{}", "brokers is required"},
      {"{\"brokers\":[\"b:1\"]}", "topics must list"},
      {"{\"brokers\":\"b:1\",\"topics\":[{\"name\":\"a b\",\"types\":\"*\"}]}", "topics.name"},
      {"{\"brokers\":\"b:1\",\"topics\":[7]}", "topics must be an object"},
      {"{\"brokers\":\"b:1\",\"topics\":[{\"name\":\"t\",\"types\":\"*\",\"partitions\":-1}]}", "partitions"},
      {WITH(",\"broker\":1"), "has no setting \"broker\""},
      {WITH(",\"properties\":[\"acks=1\"]"), "acks cannot be set"},
      {WITH(",\"properties\":[\"topic.acks=1\"]"), "acks cannot be set"},
      {WITH(",\"properties\":[\"linger.ms\"]"), "name=value"},
      {WITH(",\"tls\":{\"key_file\":\"k\"}"), "both certificate_file and key_file"},
      {WITH(",\"sasl\":{\"username\":\"u\"}"), "username and password"},
      {WITH(",\"sasl\":{\"token_file\":\"f\",\"token_command\":[\"c\"]}"), "either token_file or token_command"},
      {WITH(",\"sasl\":{\"mechanism\":\"PLAIN\",\"token_file\":\"f\"}"), "must be OAUTHBEARER"},
      {WITH(",\"sasl\":{\"token_file\":\"f\",\"extensions\":[\"auth=x\"]}"), "sasl.extensions"},
      {WITH(LOGIN), "tls: false"},
      {WITH(",\"sasl\":{\"token_file\":\"f\"}"), "tls: false"},
      {WITH(LOGIN ",\"tls\":{},\"properties\":[\"security.protocol=SASL_PLAINTEXT\"]"), "tls: false"},
      {WITH(",\"tls\":\"no\""), "tls must be an object"},
      {WITH(",\"forward\":{\"types\":[\"a.*\"]}"), "exact names"},
      {WITH(",\"forward\":{\"types\":[\"b.c\"]}"), "no topic takes the type b.c"},
      {WITH(",\"consume\":{}"), "consume.colonies"},
      {WITH(",\"consume\":{\"colonies\":\"*\",\"from\":\"0\"}"), "start, end or a sequence"}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    trilha_kafka_settings *settings = NULL;
    trilha_error error = {0};
    assert_int_equal(trilha_kafka_settings_parse(trilha_text_of(cases[i][0]), &settings, &error), TRILHA_USAGE);
    if (strstr(error.text, cases[i][1]) == NULL) fail_msg("%s: %s", cases[i][0], error.text);
  }
}

static void a_login_needs_tls_unless_that_is_declined_or_the_password_is_not_sent(void **state) {
  static const struct {
    const char *json;
    bool tls;
  } cases[] = {{WITH(LOGIN ",\"tls\":false"), false},
               {WITH(LOGIN ",\"tls\":\"false\""), false},
               {WITH(LOGIN ",\"tls\":true"), true},
               {WITH(LOGIN ",\"tls\":{}"), true},
               {WITH(LOGIN ",\"properties\":[\"security.protocol=sasl_ssl\"]"), false},
               {WITH(",\"sasl\":{\"mechanism\":\"SCRAM-SHA-256\",\"username\":\"u\",\"password\":\"p\"}"), false}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    trilha_kafka_settings *settings = NULL;
    assert_int_equal(trilha_kafka_settings_parse(trilha_text_of(cases[i].json), &settings, NULL), TRILHA_OK);
    assert_int_equal(settings->tls, cases[i].tls);
    trilha_kafka_settings_free(settings);
  }
}

static void a_type_belongs_to_the_first_topic_that_lists_it(void **state) {
  const char *json =
      "{\"brokers\":[\"a:1\",\"b:2\"],\"topics\":[{\"name\":\"one\",\"types\":[\"a.b\"]},"
      "{\"name\":\"two\",\"types\":[\"c\",\"a.*\"]}]}";
  trilha_kafka_settings *settings = NULL;
  assert_int_equal(trilha_kafka_settings_parse(trilha_text_of(json), &settings, NULL), TRILHA_OK);
  assert_string_equal(settings->brokers, "a:1,b:2");
  assert_int_equal(trilha_kafka_topic_of(settings, TRILHA_TEXT("a.b")), 0);
  assert_int_equal(trilha_kafka_topic_of(settings, TRILHA_TEXT("a.bc")), 1);
  assert_int_equal(trilha_kafka_topic_of(settings, TRILHA_TEXT("a")), -1);
  assert_int_equal(trilha_kafka_topic_of(settings, TRILHA_TEXT("cd")), -1);
  trilha_kafka_settings_free(settings);
}

static void a_key_is_the_aggregate_or_else_the_correlation(void **state) {
  trilha_kafka_record record = {
      .fields = {[TRILHA_CE_ID] = TRILHA_TEXT("id"), [TRILHA_CE_CORRELATION] = TRILHA_TEXT("c")}};
  TRILHA_BUFFER_SCOPED key = {0};
  trilha_kafka_write_key(&key, &record);
  assert_string_equal(key.data, "c");
  trilha_buffer_clear(&key);
  record.fields[TRILHA_CE_TENANT] = TRILHA_TEXT("a/b");
  record.fields[TRILHA_CE_SUBJECT] = TRILHA_TEXT("42");
  trilha_kafka_write_key(&key, &record);
  assert_string_equal(key.data, "a%2Fb//42");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_faulty_setting_is_named),
      cmocka_unit_test(a_login_needs_tls_unless_that_is_declined_or_the_password_is_not_sent),
      cmocka_unit_test(a_type_belongs_to_the_first_topic_that_lists_it),
      cmocka_unit_test(a_key_is_the_aggregate_or_else_the_correlation)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
