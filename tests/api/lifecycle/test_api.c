/* lifecycle: the C API of restores, and what the library's inbox and enqueue answer after one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka.h needs the headers above. */
#include <cmocka.h>

#include <stdatomic.h>
#include <time.h>

#include "outbox/producer.h"
#include "support/cases.h"
#include "trilha/restore.h"

/* The wall clock of this process alone is set off by --wrap=clock_gettime. */
static _Atomic int64_t offset_s;
/* NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names */
int __real_clock_gettime(clockid_t clock, struct timespec *ret);
int __wrap_clock_gettime(clockid_t clock, struct timespec *ret);
int __wrap_clock_gettime(clockid_t clock, struct timespec *ret) {
  int failed = __real_clock_gettime(clock, ret);
  if (failed == 0 && clock == CLOCK_REALTIME) ret->tv_sec += (time_t)atomic_load(&offset_s);
  return failed;
}
/* NOLINTEND(bugprone-reserved-identifier) */

static trilha_inbox_outcome accept_at(const trilha_producer *p, const char *id, int64_t sequence) {
  const trilha_inbox_message message = {.tenant_id = trilha_text_of("acme"),
                                        .consumer = trilha_text_of("erp"),
                                        .message_id = trilha_text_of(id),
                                        .payload = trilha_text_of("{}"),
                                        .aggregate_type = trilha_text_of("order"),
                                        .aggregate_key = trilha_text_of("42"),
                                        .aggregate_sequence = sequence,
                                        .previous_sequence = sequence - 1};
  trilha_inbox_answer answer = {0};
  trilha_producer_run(p, "BEGIN");
  assert_int_equal(trilha_producer_accept(p, &message, &answer, NULL), TRILHA_OK);
  trilha_producer_run(p, "COMMIT");
  trilha_free(answer.result);
  return answer.outcome;
}

static void an_unseen_id_below_the_last_sequence_is_a_conflict_unless_purged(void **state) {
  static const char first[] = "00000000-0000-4000-8000-000000000001", second[] = "00000000-0000-4000-8000-000000000002",
                    unseen[] = "00000000-0000-4000-8000-000000000003";
  trilha_producer p = trilha_producer_open(*state, true);
  assert_int_equal(accept_at(&p, first, 1), TRILHA_INBOX_NEW);
  assert_int_equal(accept_at(&p, second, 2), TRILHA_INBOX_NEW);
  assert_int_equal(accept_at(&p, unseen, 1), TRILHA_INBOX_CONFLICT);
  trilha_producer_run(&p, "DELETE FROM {p}inbox_message WHERE aggregate_sequence = 1");
  assert_int_equal(accept_at(&p, first, 1), TRILHA_INBOX_DUPLICATE);
  assert_int_equal(accept_at(&p, unseen, 2), TRILHA_INBOX_CONFLICT);
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM {p}inbox_repeat WHERE outcome = 'conflict'"), 2);
  trilha_producer_close(&p);
}

static trilha_status count_message(void *user, trilha_text message_id, trilha_error *error) {
  ++*(int *)user;
  return TRILHA_OK;
}

/* Copies of the only message, with the sequences 2 to 5003. */
#define COPIES(created, id, occurred)                                                                              \
  "WITH RECURSIVE n (i) AS (SELECT 2 UNION ALL SELECT i + 1 FROM n WHERE i < 5003) INSERT INTO {p}outbox_message " \
  "SELECT aggregate_id, i, destinations, " created ", " id                                                         \
  ", tenant_id, NULL, aggregate_type, aggregate_key, "                                                             \
  "message_type, version, origin, correlation_id, NULL, NULL, " occurred ", payload, NULL FROM {p}outbox_message, n"

static void steps_check_their_options_and_every_unsettled_message_is_listed(void **state) {
  enum { MESSAGES = 5003 }; /* more than one page */
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_outbox *outbox = trilha_producer_outbox(*state);
  trilha_restore *restore = NULL;
  trilha_restore_options options = {.user = trilha_text_of("ana")};
  trilha_restore_state found = {0};
  int count = 0;
  trilha_producer_say(&p, "acme", "1");
  trilha_producer_run(&p, p.pg != NULL ? COPIES("created_at", "gen_random_uuid()", "occurred_at")
                                       : COPIES("created_us", "printf('%036d', i)", "occurred_us"));
  assert_int_equal(trilha_restore_of_outbox(outbox, &restore, NULL), TRILHA_OK);
  assert_int_equal(trilha_restore_begin(restore, NULL, NULL), TRILHA_USAGE);
  assert_int_equal(trilha_restore_begin(restore, &options, NULL), TRILHA_USAGE);
  options.reason = trilha_text_of("disk failure");
  options.next_sequence = TRILHA_RESTORE_SEQUENCE_MAX + 1;
  assert_int_equal(trilha_restore_begin(restore, &options, NULL), TRILHA_USAGE);
  options.next_sequence = 9000;
  assert_int_equal(trilha_restore_finish(restore, &options, NULL), TRILHA_CONFLICT);
  assert_int_equal(trilha_restore_begin(restore, &options, NULL), TRILHA_OK);
  assert_int_equal(trilha_restore_status(restore, &found, NULL), TRILHA_OK);
  assert_true(found.in_progress);
  assert_string_equal(found.started_by, "ana");
  assert_int_equal(trilha_restore_unsettled(restore, trilha_text_of("everything"), count_message, &count, NULL),
                   TRILHA_OK);
  assert_int_equal(count, MESSAGES);
  options.next_sequence = 10; /* numbers never go down */
  assert_int_equal(trilha_restore_finish(restore, &options, NULL), TRILHA_OK);
  assert_int_equal(trilha_producer_say(&p, "acme", "2").aggregate_sequence, 9000);
  trilha_restore_free(restore);
  trilha_outbox_close(outbox);
  trilha_producer_close(&p);
}

static void begin_refuses_a_wrong_clock_unless_it_is_given_a_number(void **state) {
  const int64_t offsets_s[] = {-3600, 60 - (int64_t)time(NULL), INT64_C(300) * 365 * 86400};
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_outbox *outbox = trilha_producer_outbox(*state);
  trilha_restore *restore = NULL;
  trilha_restore_options options = {trilha_text_of("ana"), trilha_text_of("disk failure")};
  trilha_producer_say(&p, "acme", "1");
  assert_int_equal(trilha_restore_of_outbox(outbox, &restore, NULL), TRILHA_OK);
  for (size_t i = 0; i < sizeof offsets_s / sizeof offsets_s[0]; i++) {
    trilha_error error = {0};
    atomic_store(&offset_s, offsets_s[i]);
    trilha_status status = trilha_restore_begin(restore, &options, &error);
    atomic_store(&offset_s, 0);
    assert_int_equal(status, TRILHA_CONFLICT);
    assert_string_equal(error.code, "RESTORE_CLOCK");
  }
  options.next_sequence = 50;
  atomic_store(&offset_s, offsets_s[0]);
  trilha_status status = trilha_restore_begin(restore, &options, NULL);
  atomic_store(&offset_s, 0);
  assert_int_equal(status, TRILHA_OK);
  assert_int_equal(trilha_producer_say(&p, "acme", "1").aggregate_sequence, 50);
  trilha_restore_free(restore);
  trilha_outbox_close(outbox);
  trilha_producer_close(&p);
}

static void an_enqueue_names_the_sequence_that_is_behind(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  const trilha_message message = trilha_producer_message("beta", "1");
  trilha_enqueued enqueued;
  trilha_error error = {0};
  trilha_producer_say(&p, "acme", "1");
  trilha_producer_run(&p, "ALTER TABLE {p}outbox_aggregate ALTER aggregate_id RESTART");
  trilha_producer_run(&p, "BEGIN");
  assert_int_equal(trilha_producer_enqueue(&p, &message, &enqueued, &error), TRILHA_UNAVAILABLE);
  assert_string_equal(error.code, "SEQUENCE_BEHIND");
  trilha_producer_run(&p, "ROLLBACK");
  trilha_producer_close(&p);
}

static trilha_status publish_one(trilha *handle, int64_t *ret_sequence, trilha_error *error) {
  const trilha_publication publication = {
      .tipo = trilha_text_of("nota.emitida"), .origem = trilha_text_of("billing"), .payload = trilha_text_of("{}")};
  trilha_publish_result result = {0};
  trilha_status status = trilha_publish(handle, &publication, &result, error);
  if (status == TRILHA_OK) *ret_sequence = result.event->sequence_number;
  trilha_publish_result_done(&result);
  return status;
}

static void a_running_publisher_recovers_from_a_sequence_that_was_restarted(void **state) {
  const trilha_fixture *f = *state;
  trilha_error error = {0};
  int64_t sequence = 0;
  trilha_fixture_register(f->handle, "nota.emitida", "1.0.0", "{\"type\":\"object\",\"x-redacao\":\"manter\"}");
  assert_int_equal(publish_one(f->handle, &sequence, NULL), TRILHA_OK);
  trilha_fixture_change(f, "ALTER SEQUENCE core.event_log_sequence_number_seq RESTART 100", NULL);
  assert_int_equal(publish_one(f->handle, &sequence, NULL), TRILHA_OK);
  trilha_fixture_change(f, "ALTER SEQUENCE core.event_log_sequence_number_seq RESTART", NULL);
  assert_int_equal(publish_one(f->handle, &sequence, &error), TRILHA_UNAVAILABLE);
  assert_string_equal(error.code, "SEQUENCE_BEHIND");
  assert_int_equal(publish_one(f->handle, &sequence, NULL), TRILHA_OK);
  assert_int_equal(sequence, 101);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(an_unseen_id_below_the_last_sequence_is_a_conflict_unless_purged),
      TEST(steps_check_their_options_and_every_unsettled_message_is_listed),
      TEST(begin_refuses_a_wrong_clock_unless_it_is_given_a_number),
      ON_POSTGRES(TEST(a_running_publisher_recovers_from_a_sequence_that_was_restarted)),
      ON_POSTGRES(TEST(an_enqueue_names_the_sequence_that_is_behind)),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
