/* relay: the log judges a version's status as of the enqueue (ruling R33). */
#include "relay/destination.h"

#define TYPE    "nota.emitida"
#define VERSION "1.0.0"

static void apply(const trilha_fixture *f, const char *status, const char *descricao) {
  const trilha_type_version version = {
      .tipo = TRILHA_TEXT(TYPE),
      .versao = TRILHA_TEXT(VERSION),
      .descricao = trilha_text_of(descricao),
      .status = trilha_text_of(status),
      .schema = TRILHA_TEXT(
          "{\"type\":\"object\",\"properties\":{\"valor\":{\"type\":\"number\",\"x-redacao\":\"manter\"}}}")};
  CHECKED(trilha_registry_apply(f->handle, &version, 1, false, TRILHA_TEXT("ana"), NULL, error));
}

static void deprecate(const trilha_fixture *f) {
  CHECKED(
      trilha_registry_deprecate(f->handle, TRILHA_TEXT(TYPE), TRILHA_TEXT(VERSION), false, TRILHA_TEXT("ana"), error));
}

static void deprecated_in_2020(const trilha_fixture *f) {
  apply(f, "ativo", "");
  deprecate(f);
  trilha_fixture_change(f, "UPDATE core.event_type_version SET deprecated_at = '2020-01-01T00:00:00.00Z'",
                        "UPDATE core_event_type_version SET deprecated_at = '2020-01-01T00:00:00.00Z'");
}

static void say(const trilha_producer *p, const char *key, const char *payload, const char *occurred_at) {
  trilha_message message = trilha_producer_message("acme", key);
  trilha_enqueued said;
  message.payload = trilha_text_of(payload);
  message.occurred_at = trilha_text_of(occurred_at);
  trilha_producer_run(p, "BEGIN");
  CHECKED(trilha_producer_enqueue(p, &message, &said, error));
  trilha_producer_run(p, "COMMIT");
}

static void expect_relayed(const trilha_fixture *f, unsigned sent, unsigned dead) {
  const trilha_transport transport = {TRILHA_TEXT("everything"), trilha_send_to_bus, f->handle,
                                      .guarantee = TRILHA_GUARANTEE_DURABLE};
  trilha_relay_counts counts = drain_with(fast(f, &transport, 1), 1);
  assert_int_equal(counts.sent, sent);
  assert_int_equal(counts.dead, dead);
}

static void what_was_enqueued_before_a_deprecation_is_published_and_a_plain_publish_is_not(void **state) {
  const trilha_fixture *f = *state;
  trilha_producer p = trilha_producer_open(f, true);
  apply(f, "ativo", "");
  say(&p, "1", "{}", NULL);
  say(&p, "1", "{}", NULL);
  say(&p, "1", "{}", "2099-01-01T00:00:00Z");
  deprecate(f);
  expect_relayed(f, 3, 0);
  const trilha_publication plain = {.tipo = TRILHA_TEXT(TYPE),
                                    .origem = TRILHA_TEXT("tests"),
                                    .payload = TRILHA_TEXT("{}"),
                                    .timestamp = TRILHA_TEXT("2019-01-01T00:00:00Z")};
  trilha_publish_result result;
  assert_int_equal(trilha_publish(f->handle, &plain, &result, NULL), TRILHA_INVALID);
  assert_string_equal(result.error.code, "EVENT_TYPE_DEPRECATED");
  trilha_publish_result_done(&result);
  trilha_producer_close(&p);
}

static void schema_and_redaction_of_a_deprecated_version_still_apply(void **state) {
  const trilha_fixture *f = *state;
  trilha_producer p = trilha_producer_open(f, true);
  apply(f, "ativo", "");
  say(&p, "1", "{\"valor\":1,\"cpf\":\"segredo\"}", NULL);
  say(&p, "2", "{\"valor\":\"um\"}", NULL);
  deprecate(f);
  expect_relayed(f, 1, 1);
  assert_int_equal(
      trilha_fixture_count(f, "SELECT count(*) FROM {log} WHERE CAST(payload AS text) NOT LIKE '%segredo%'"), 1);
  trilha_producer_close(&p);
}

static void what_is_enqueued_after_it_is_dead_though_backdated_and_deprecated_again(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  deprecated_in_2020(p.f);
  say(&p, "1", "{}", NULL);
  say(&p, "2", "{}", "2019-01-01T00:00:00Z");
  apply(p.f, "deprecated", "described anew, so that the row is written");
  deprecate(p.f);
  expect_relayed(p.f, 0, 2);
  trilha_producer_close(&p);
}

static void a_reactivation_forgets_the_deprecation(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  deprecated_in_2020(p.f);
  apply(p.f, "ativo", "");
  const char *dated = p.f->is_postgres ? "SELECT count(deprecated_at) FROM core.event_type_version"
                                       : "SELECT count(deprecated_at) FROM core_event_type_version";
  assert_int_equal(trilha_fixture_count(p.f, dated), 0);
  say(&p, "1", "{}", NULL);
  apply(p.f, "deprecated", "");
  expect_relayed(p.f, 1, 0);
  trilha_producer_close(&p);
}

static void a_version_that_was_never_active_is_never_published(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  say(&p, "1", "{}", NULL);
  apply(p.f, "deprecated", "");
  expect_relayed(p.f, 0, 1);
  trilha_producer_close(&p);
}

static void a_deprecation_without_a_time_counts_from_the_migration(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  deprecated_in_2020(p.f);
  say(&p, "1", "{}", NULL);
  trilha_fixture_change(p.f, "DROP FUNCTION core.date_deprecation CASCADE",
                        "DROP TRIGGER core_event_type_version_date_deprecation");
  trilha_fixture_change(p.f, "ALTER TABLE core.event_type_version DROP deprecated_at",
                        "ALTER TABLE core_event_type_version DROP deprecated_at");
  trilha_fixture_change(p.f, "DELETE FROM core.trilha_migration WHERE name = '20261130028000_deprecated_at'",
                        "DELETE FROM core_trilha_migration WHERE name = '20261130028000_deprecated_at'");
  const trilha_options options = {.store_url = p.f->url};
  CHECKED(trilha_migrate(&options, false, NULL, NULL, error));
  expect_relayed(p.f, 1, 0);
  trilha_producer_close(&p);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(what_was_enqueued_before_a_deprecation_is_published_and_a_plain_publish_is_not),
      TEST(schema_and_redaction_of_a_deprecated_version_still_apply),
      TEST(what_is_enqueued_after_it_is_dead_though_backdated_and_deprecated_again),
      TEST(a_reactivation_forgets_the_deprecation),
      TEST(a_version_that_was_never_active_is_never_published),
      TEST(a_deprecation_without_a_time_counts_from_the_migration),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
