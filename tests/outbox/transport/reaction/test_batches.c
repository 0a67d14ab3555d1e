/* reaction: many messages in one transaction. A batch has one scope, keeps each lane's order, and shares nothing but
 * success (requirements O5, O6, O10, O11). Killed processes are in tests/fault/test_relay.c. */
#include <libpq-fe.h>
#include <sqlite3.h>

#include "relay/destination.h"
#include "support/cases.h"
#include "trilha/reaction.h"

typedef struct scene {
  const trilha_fixture *f;
  trilha_producer p;
  trilha_outbox *outbox;
  trilha_reaction *reaction;
  trilha_transport transport;
  trilha_relay_options options;
  char calls[512];    /* "a1 a2 b1|c1|": key and sequence of what each call was given */
  const char *poison; /* a call with this message answers `verdict`, after all its effects are written */
  trilha_status verdict;
  bool cut; /* a call with several loses its connection (on SQLite: its transaction), and reports success */
  trilha_service_grant *revoked; /* as a batch begins */
  char credential[64];
} scene;

static void write_effect(trilha_reaction_call *call, const trilha_envelope *e, const char *name) {
  char sql[200];
  const trilha_scope *scope = trilha_reaction_scope(call);
  assert_true(trilha_text_equal(scope->tenant_id, e->tenant_id) && trilha_text_equal(scope->company_id, e->company_id));
  assert_true(scope->correlation_id.data == NULL && e->correlation_id.data != NULL);
  snprintf(sql, sizeof sql, "INSERT INTO effect (name) VALUES ('%s')%s", name,
           trilha_reaction_sqlite(call) != NULL ? "" : " RETURNING current_setting('trilha.tenant_id')");
  if (trilha_reaction_sqlite(call) != NULL) {
    assert_int_equal(sqlite3_exec(trilha_reaction_sqlite(call), sql, NULL, NULL, NULL), SQLITE_OK);
    return;
  }
  PGresult *r = PQexec(trilha_reaction_postgres(call), sql);
  assert_true(PQntuples(r) == 1 && trilha_text_is(e->tenant_id, PQgetvalue(r, 0, 0)));
  PQclear(r);
}

static trilha_status react(void *user, const trilha_envelope *e, size_t count, trilha_reaction_call *call,
                           trilha_error *error) {
  scene *s = user;
  trilha_status status = TRILHA_OK;
  assert_int_equal(trilha_reaction_result(call, TRILHA_TEXT("whose?"), NULL), TRILHA_USAGE);
  assert_int_equal(trilha_reaction_result_at(call, count, TRILHA_TEXT("nobody's"), NULL), TRILHA_USAGE);
  for (size_t i = 0; i < count; i++) {
    char name[32];
    size_t at = strlen(s->calls);
    snprintf(name, sizeof name, "%c%lld", e[i].aggregate_key.data[0], (long long)e[i].aggregate_sequence);
    snprintf(s->calls + at, sizeof s->calls - at, "%s%c", name, i + 1 < count ? ' ' : '|');
    write_effect(call, &e[i], name);
    assert_int_equal(trilha_reaction_result_at(call, i, trilha_text_of(name), error), TRILHA_OK);
    if (s->poison != NULL && strcmp(name, s->poison) == 0) status = s->verdict;
  }
  if (s->cut && count > 1 && s->f->is_postgres)
    PQclear(PQexec(trilha_reaction_postgres(call), "SELECT pg_terminate_backend(pg_backend_pid())"));
  else if (s->cut && count > 1)
    assert_int_equal(sqlite3_exec(trilha_reaction_sqlite(call), "ROLLBACK", NULL, NULL, NULL), SQLITE_OK);
  return status;
}

static void open_scene(scene *s, void **state, bool ordered, unsigned batch_max) {
  *s = (scene){.f = *state, .p = trilha_producer_open(*state, true)};
  const trilha_reaction_options options = {.inbox = trilha_producer_options(s->f),
                                           .react_batch = react,
                                           .user = s,
                                           .ordered = ordered,
                                           .at_once = 1,
                                           .batch_max = batch_max};
  CHECKED(trilha_reaction_new(&options, &s->reaction, error));
  s->outbox = trilha_producer_outbox(s->f);
  s->transport = trilha_reaction_transport(s->reaction, TRILHA_TEXT("everything"));
  s->options = fast(s->f, &s->transport, 1);
}

/* Every effect is there once, and is the result of its own message. */
static void close_scene(scene *s, int64_t effects) {
  trilha_reaction_counts counts;
  trilha_reaction_counted(s->reaction, &counts);
  assert_int_equal(counts.effects, effects);
  assert_int_equal(trilha_producer_count(&s->p, "SELECT count(*) FROM effect"), effects);
  assert_int_equal(
      trilha_producer_count(&s->p,
                            "SELECT count(*) FROM {p}inbox_message i JOIN {p}outbox_message m ON m.message_id = "
                            "i.message_id WHERE coalesce(i.result, '') <> m.aggregate_key || m.aggregate_sequence"),
      0);
  trilha_reaction_free(s->reaction);
  trilha_outbox_close(s->outbox);
  trilha_producer_close(&s->p);
}

/* A message for each letter of `keys`. */
static void say_as(scene *s, const char *tenant, const char *company, const char *type, const char *keys) {
  for (; *keys != '\0'; keys++) {
    const char key[] = {*keys, '\0'};
    trilha_message m = trilha_producer_message(tenant, key);
    trilha_enqueued enqueued;
    if (company != NULL) m.company_id = trilha_text_of(company);
    if (type != NULL) m.message_type = trilha_text_of(type);
    trilha_producer_run(&s->p, "BEGIN");
    CHECKED(trilha_producer_enqueue(&s->p, &m, &enqueued, error));
    trilha_producer_run(&s->p, "COMMIT");
  }
}

static void say(scene *s, const char *keys) {
  say_as(s, "acme", NULL, NULL, keys);
}

static trilha_relay_counts expect_calls(scene *s, const char *calls) {
  s->calls[0] = '\0';
  trilha_relay_counts counts = drain_with(s->options, 1);
  assert_string_equal(s->calls, calls);
  return counts;
}

static void what_waits_together_is_one_call_up_to_the_most_and_one_alone_does_not_wait(void **state) {
  scene s;
  open_scene(&s, state, true, 4);
  say(&s, "ababab");
  assert_int_equal(expect_calls(&s, "a1 a2 a3 b1|b2 b3|").sent, 6);
  say(&s, "a");
  expect_calls(&s, "a4|");
  assert_int_equal(trilha_producer_count(&s.p, "SELECT sum(last_sequence) FROM {p}inbox_order"), 7);
  assert_int_equal(trilha_producer_count(&s.p, "SELECT count(*) FROM {p}outbox_lane"), 0);
  close_scene(&s, 7);
}

static void tenants_and_companies_never_share_a_call(void **state) {
  scene s;
  open_scene(&s, state, false, 0);
  say(&s, "a");
  say_as(&s, "acme", "matriz", NULL, "ab");
  say(&s, "ac");
  say_as(&s, "outra", NULL, NULL, "dd");
  expect_calls(&s, "a1 c1|b1 a2|d1 d2|a3|");
  close_scene(&s, 7);
}

static void a_message_that_is_refused_blocks_its_own_lane_and_costs_no_other_an_attempt(void **state) {
  scene s;
  open_scene(&s, state, false, 0);
  s.poison = "a2";
  s.verdict = TRILHA_INVALID;
  s.options.attempts_max = 1;
  say(&s, "aaabb");
  trilha_relay_counts counts = expect_calls(&s, "a1 a2 a3 b1 b2|a1|b1|a2|b2|");
  assert_true(counts.sent == 3 && counts.failed == 1 && counts.dead == 1);
  assert_status(&s.p, "a", 2, "DeadLettered");
  assert_status(&s.p, "a", 3, "Pending");
  close_scene(&s, 3);
}

static void a_batch_that_is_cut_off_before_its_commit_comes_again_and_costs_no_attempt(void **state) {
  scene s;
  open_scene(&s, state, true, 0);
  s.cut = true;
  say(&s, "aab");
  trilha_relay_counts counts = expect_calls(&s, "a1 a2 b1|a1|b1|a2|");
  assert_true(counts.sent == 3 && counts.failed == 0);
  close_scene(&s, 3);
}

static void the_run_of_a_lane_that_failed_before_goes_one_by_one(void **state) {
  scene s;
  open_scene(&s, state, false, 0);
  say(&s, "aaa");
  trilha_producer_run(&s.p, "UPDATE {p}outbox_lane SET attempts = 1");
  expect_calls(&s, "a1|a2|a3|");
  close_scene(&s, 3);
}

static void repeats_and_conflicts_in_a_batch_reach_no_handler_and_are_noted_once(void **state) {
  scene s;
  open_scene(&s, state, false, 0);
  say(&s, "aab");
  expect_calls(&s, "a1 a2 b1|");
  say(&s, "ab");
  trilha_producer_run(&s.p, "UPDATE {p}outbox_lane SET head_sequence = 1");
  trilha_producer_run(&s.p,
                      "UPDATE {p}inbox_message SET payload_sha256 = substr(payload_sha256, 33) || "
                      "substr(payload_sha256, 1, 32) WHERE result = 'b1'");
  expect_calls(&s, "a3|");
  assert_status(&s.p, "b", 1, "DeadLettered");
  assert_int_equal(trilha_producer_count(&s.p, "SELECT count(*) FROM {p}inbox_repeat"), 3);
  close_scene(&s, 4);
}

static void in_order_a_run_behind_a_gap_or_behind_the_last_reaches_no_handler(void **state) {
  scene s;
  open_scene(&s, state, true, 0);
  s.options.attempts_max = 1;
  say(&s, "aa");
  expect_calls(&s, "a1 a2|");
  say(&s, "a");
  trilha_producer_run(&s.p, "DELETE FROM {p}inbox_message"); /* purged, and the producer restored */
  trilha_producer_run(&s.p, "UPDATE {p}outbox_lane SET head_sequence = 2");
  expect_calls(&s, "a3|");
  for (int known = 0; known < 2; known++) {
    say(&s, known ? "aaa" : "bbb");
    trilha_producer_run(&s.p, "UPDATE {p}outbox_lane SET head_sequence = head_sequence + 1 WHERE state = 'R'");
    assert_int_equal(expect_calls(&s, "").dead, 1);
  }
  assert_int_equal(trilha_producer_count(&s.p, "SELECT count(*) FROM {p}outbox_lane WHERE error_code = 'INBOX_HELD'"),
                   2);
  close_scene(&s, 3);
}

static trilha_service_grant grant(scene *s) {
  trilha_producer_text(&s->p, s->f->is_postgres ? "SELECT session_user" : "SELECT 'relay'", s->credential,
                       sizeof s->credential);
  const trilha_service_grant key = {.credential = trilha_text_of(s->credential),
                                    .destination = TRILHA_TEXT("everything"),
                                    .tenant_id = TRILHA_TEXT("acme"),
                                    .operation = TRILHA_TEXT("nota.emitida")};
  CHECKED(trilha_outbox_service_grant(s->outbox, &key, TRILHA_TEXT("ana"), TRILHA_TEXT("contrato"), NULL, error));
  s->options.credential = s->credential;
  return key;
}

static void no_message_goes_on_the_grant_of_another(void **state) {
  scene s;
  open_scene(&s, state, false, 0);
  grant(&s);
  say_as(&s, "acme", NULL, "nota.cancelada", "z");
  say(&s, "aa");
  say_as(&s, "acme", NULL, "nota.cancelada", "ab");
  say(&s, "abc");
  assert_int_equal(expect_calls(&s, "a1 a2 c1|").dead, 3);
  close_scene(&s, 3);
}

static trilha_status send_and_revoke(void *user, const trilha_envelope *e, size_t count, trilha_error *err) {
  scene *s = user;
  CHECKED(trilha_outbox_service_revoke(s->outbox, s->revoked, TRILHA_TEXT("rui"), TRILHA_TEXT("fim"), NULL, error));
  return s->transport.send_batch(s->transport.user, e, count, err);
}

static trilha_status never(void *user, const trilha_envelope *e, trilha_error *err) {
  fail_msg("a message was sent without its grant");
  return TRILHA_INTERNAL;
}

static void a_revocation_binds_the_next_batch(void **state) {
  scene s;
  open_scene(&s, state, false, 2);
  trilha_service_grant key = grant(&s);
  trilha_transport revoking = s.transport;
  revoking.send = never;
  revoking.send_batch = send_and_revoke;
  revoking.user = &s;
  s.options.transports = &revoking;
  s.revoked = &key;
  say(&s, "aaaa");
  assert_int_equal(expect_calls(&s, "a1 a2|").dead, 1);
  close_scene(&s, 2);
}

static void a_batch_ends_before_a_type_that_another_path_delivers(void **state) {
  scene s;
  open_scene(&s, state, false, 0);
  say(&s, "aa");
  say_as(&s, "acme", NULL, "nota.cancelada", "ab");
  say(&s, "a");
  const trilha_outbox_path path = {.type_pattern = TRILHA_TEXT("nota.cancelada"),
                                   .holder = TRILHA_TEXT("legado"),
                                   .user = TRILHA_TEXT("ana"),
                                   .reason = TRILHA_TEXT("mudança")};
  CHECKED(trilha_outbox_path_hold(s.outbox, &path, NULL, error));
  expect_calls(&s, "a1 a2|");
  close_scene(&s, 2);
}

static trilha_status accept_one(void *user, const trilha_envelope *e, trilha_error *err) {
  return TRILHA_OK;
}

/* Longer than the time-out, the first time. */
static trilha_status send_slowly(void *user, const trilha_envelope *e, size_t count, trilha_error *err) {
  scene *s = user;
  size_t at = strlen(s->calls);
  if (at == 0) trilha_clock_sleep_ms(2 * (int64_t)e->timeout_ms);
  if (at < strlen("16 2")) snprintf(s->calls + at, sizeof s->calls - at, "%zu ", count);
  return TRILHA_OK;
}

static void after_a_slow_batch_the_next_is_smaller(void **state) {
  scene s;
  open_scene(&s, state, false, 0);
  s.transport.send = accept_one;
  s.transport.send_batch = send_slowly;
  s.transport.user = &s;
  s.options.timeout_ms = 20;
  say(&s, "aaaaaaaabbbbbbbbcccccccc");
  assert_int_equal(expect_calls(&s, "16 2 ").sent, 24);
  close_scene(&s, 0);
}

static void what_cannot_be_a_batch_is_refused(void **state) {
  scene s;
  trilha_relay *relay = NULL;
  trilha_reaction *reaction = NULL;
  open_scene(&s, state, false, 0);
  const trilha_envelope mixed[] = {{.tenant_id = TRILHA_TEXT("acme")}, {.tenant_id = TRILHA_TEXT("outra")}};
  assert_int_equal(s.transport.send_batch(s.transport.user, mixed, 2, NULL), TRILHA_USAGE);
  s.transport.batch_max = TRILHA_TRANSPORT_BATCH_MAX + 1;
  assert_int_equal(trilha_relay_new(&s.options, &relay, NULL), TRILHA_USAGE);
  const trilha_reaction_options many = {
      .inbox = s.options.outbox, .react_batch = react, .batch_max = s.transport.batch_max};
  assert_int_equal(trilha_reaction_new(&many, &reaction, NULL), TRILHA_USAGE);
  close_scene(&s, 0);
}

static void in_sql_all_are_accepted_or_none_is(void **state) {
#define ID(n) "01a22b42-62b6-70d6-925b-e4ab243a1dc" #n
#define ACCEPT(ids, second) \
  "SELECT {p}inbox_accept_all('acme', 'estoque', '{" ids "}', ARRAY[repeat('a', 64), " second "])::int"
  static const char *const refused[][2] = {{ACCEPT(ID(1), "repeat('b', 64)"), "same length"},
                                           {ACCEPT(ID(1) ",NULL", "repeat('b', 64)"), "message_id is needed"},
                                           {ACCEPT(ID(1) "," ID(2), "repeat('B', 64)"), "hexadecimal"},
                                           {ACCEPT(ID(1) "," ID(2), "'b'"), "hexadecimal"},
                                           {ACCEPT(ID(1) "," ID(2), "NULL"), "hexadecimal"}};
  char said[300];
  trilha_producer p = trilha_producer_open(*state, true);
  for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
    assert_false(trilha_producer_try(&p, refused[i][0], said, sizeof said));
    assert_non_null(strstr(said, refused[i][1]));
  }
  assert_int_equal(trilha_producer_count(&p, ACCEPT(ID(1) "," ID(1), "repeat('b', 64)")), 0);
  assert_int_equal(trilha_producer_count(&p, ACCEPT(ID(1) "," ID(2), "repeat('b', 64)")), 1);
  assert_int_equal(trilha_producer_count(&p, ACCEPT(ID(3) "," ID(2), "repeat('b', 64)")), 0);
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM {p}inbox_message"), 2);
  trilha_producer_close(&p);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(what_waits_together_is_one_call_up_to_the_most_and_one_alone_does_not_wait),
      TEST(tenants_and_companies_never_share_a_call),
      TEST(a_message_that_is_refused_blocks_its_own_lane_and_costs_no_other_an_attempt),
      TEST(a_batch_that_is_cut_off_before_its_commit_comes_again_and_costs_no_attempt),
      TEST(the_run_of_a_lane_that_failed_before_goes_one_by_one),
      TEST(repeats_and_conflicts_in_a_batch_reach_no_handler_and_are_noted_once),
      TEST(in_order_a_run_behind_a_gap_or_behind_the_last_reaches_no_handler),
      TEST(no_message_goes_on_the_grant_of_another),
      TEST(a_revocation_binds_the_next_batch),
      TEST(a_batch_ends_before_a_type_that_another_path_delivers),
      TEST(after_a_slow_batch_the_next_is_smaller),
      TEST(what_cannot_be_a_batch_is_refused),
      ON_POSTGRES(TEST(in_sql_all_are_accepted_or_none_is)),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
