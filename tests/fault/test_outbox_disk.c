/* fault: the disk under an embedded outbox is full, or fails a write or a sync (reliability 5). */
#include <sqlite3.h>

#include "base/text.h"
#include "outbox/producer.h"
#include "store/sqlite/faulty_vfs.h"
#include "support/expect.h"

typedef struct failure {
  faulty_call call;
  int result;
  const char *code;
} failure;

static const failure failures[] = {{FAULTY_WRITE, SQLITE_FULL, "STORE_FULL"},
                                   {FAULTY_WRITE, SQLITE_IOERR_WRITE, "STORE_COMMIT_UNKNOWN"},
                                   {FAULTY_SYNC, SQLITE_IOERR_FSYNC, "STORE_COMMIT_UNKNOWN"}};
enum { FAILURES = sizeof failures / sizeof failures[0] };

static void arm(const failure *f) {
  faulty_arm(FAULTY_WAL, f->call, f->result, 1);
}

typedef struct destination {
  const failure *then; /* befalls the disk once a message has arrived */
  int64_t last;        /* that came in order */
} destination;

static trilha_status receive(void *user, const trilha_envelope *envelope, trilha_error *error) {
  destination *d = user;
  (void)error;
  if (envelope->aggregate_sequence == d->last + 1) d->last++;
  if (d->then != NULL) arm(d->then);
  d->then = NULL;
  return TRILHA_OK;
}

static void a_commit_that_the_disk_fails_leaves_no_message_and_no_gap(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  const trilha_message message = trilha_producer_message("acme", "1");
  trilha_producer_run(&p, "PRAGMA synchronous = FULL");
  for (int i = 0; i < FAILURES; i++) {
    trilha_enqueued said;
    char why[256];
    trilha_producer_run(&p, "BEGIN IMMEDIATE");
    CHECKED(trilha_producer_enqueue(&p, &message, &said, error));
    arm(&failures[i]);
    assert_false(trilha_producer_try(&p, "COMMIT", why, sizeof why));
    trilha_producer_say(&p, "acme", "1");
  }
  destination d = {0};
  trilha_producer_deliver(*state, "everything", receive, &d);
  assert_int_equal(d.last, FAILURES);
  trilha_producer_close(&p);
}

static void content_is_not_revealed_when_the_disk_fails_its_trail(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_outbox *outbox = trilha_producer_outbox(*state);
  trilha_enqueued said = trilha_producer_say(&p, "acme", "1");
  const trilha_text id = trilha_text_of(said.message_id), ana = TRILHA_TEXT("ana"), why = TRILHA_TEXT("chamado 7");
  for (int i = 0; i < FAILURES; i++) {
    char *payload = NULL;
    int64_t revision = 0;
    arm(&failures[i]);
    REFUSED(trilha_outbox_reveal(outbox, id, 0, ana, why, &payload, &revision, error), failures[i].code);
    assert_null(payload);
    CHECKED(trilha_outbox_reveal(outbox, id, 0, ana, why, &payload, &revision, error));
    trilha_free(payload);
  }
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM {p}outbox_operation"), FAILURES);
  trilha_outbox_close(outbox);
  trilha_producer_close(&p);
}

static void a_disk_that_fails_between_send_and_settlement_loses_no_message_and_blocks_no_lane(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  destination d = {0};
  for (int i = 0; i < FAILURES; i++) {
    trilha_producer_say(&p, "acme", "1");
    d.then = &failures[i];
    trilha_producer_deliver(*state, "everything", receive, &d);
    assert_int_equal(faulty_given(), 1);
    trilha_producer_run(&p, "UPDATE {p}outbox_lane SET due_us = 1"); /* a lease that stayed is over */
    trilha_producer_deliver(*state, "everything", receive, &d);
    assert_int_equal(d.last, i + 1);
    assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM {p}producer_outbox WHERE status = 'Dispatched'"),
                     i + 1);
  }
  trilha_producer_close(&p);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup, trilha_fixture_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_commit_that_the_disk_fails_leaves_no_message_and_no_gap),
      TEST(content_is_not_revealed_when_the_disk_fails_its_trail),
      TEST(a_disk_that_fails_between_send_and_settlement_loses_no_message_and_blocks_no_lane),
  };
  faulty_register();
  return cmocka_run_group_tests(tests, NULL, NULL);
}
