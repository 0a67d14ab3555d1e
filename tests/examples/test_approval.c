/* examples: votes of two sessions at once (requirement O12). */
int example_main(int argc, char **argv);
#define main example_main
#include "approval.c" /* NOLINT(bugprone-suspicious-include): its own functions are what is tested */
#undef main

#include "examples/turns.h"

typedef struct cast {
  ballot ballot;
  outcome result;
} cast;

static bool cast_vote(database *db, void *user) {
  cast *c = user;
  c->result = count_vote(db, &c->ballot);
  return c->result != FAILED;
}

static void votes_at_once_use_neither_a_version_nor_a_budget_twice(void **state) {
  const trilha_fixture *f = *state;
  const trilha_outbox_options options = {.url = f->url, .schema = f->is_postgres ? "example" : NULL};
  database db = {0};
  assert_true(install(&options, NULL) && database_open(&db, f->url, options.schema) && prepare(&db));
  cast first = {{"R-1", "ana", "1", "1"}, FAILED}, second = {{"R-1", "bia", "1", "1"}, FAILED};
  overlap(&db, f->url, cast_vote, &first, &second);
  assert_int_equal(first.result, RECORDED);
  assert_int_equal(second.result, VERSION_CONFLICT);
  assert_true(run(&db, "UPDATE request SET votes_needed = 1 WHERE id = 'R-2'"));
  first.ballot = (ballot){"R-1", "bia", "2", "1"}; /* two last votes, each for 60 of the same 100 */
  second.ballot = (ballot){"R-2", "ana", "1", "1"};
  overlap(&db, f->url, cast_vote, &first, &second);
  assert_int_equal(first.result, APPROVED);
  assert_int_equal(second.result, RETURNED_FOR_BUDGET);
  expect_answer(&db, "SELECT sum(amount) FROM consumption", "60");
  database_close(&db);
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(votes_at_once_use_neither_a_version_nor_a_budget_twice, trilha_fixture_setup,
                                      trilha_fixture_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
