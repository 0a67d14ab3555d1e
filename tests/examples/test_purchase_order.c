/* examples: versions of one order made effective by two sessions at once (requirement O12). */
int example_main(int argc, char **argv);
#define main example_main
#include "purchase_order.c" /* NOLINT(bugprone-suspicious-include): its own functions are what is tested */
#undef main

#include "examples/turns.h"

static bool take_effect(database *db, void *version) {
  char delta[VALUE_SIZE];
  return make_effective_in(db, version, delta, NULL);
}

static void of_two_versions_at_once_the_later_is_effective_and_its_total_is_owed(void **state) {
  const trilha_fixture *f = *state;
  const trilha_outbox_options options = {.url = f->url, .schema = f->is_postgres ? "example" : NULL};
  database db = {0};
  trilha_outbox *outbox = NULL;
  char first[] = "2", second[] = "3";
  CHECKED(trilha_outbox_open(&options, &outbox, error));
  assert_true(install(outbox, NULL) && database_open(&db, f->url, options.schema) && prepare(&db));
  overlap(&db, f->url, take_effect, first, second);
  expect_answer(&db, "SELECT sum(delta) FROM obligation", "90");
  expect_answer(&db, "SELECT sum(total) FROM purchase_order WHERE state = 'Effective'", "90");
  trilha_outbox_close(outbox);
  database_close(&db);
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(of_two_versions_at_once_the_later_is_effective_and_its_total_is_owed,
                                      trilha_fixture_setup, trilha_fixture_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
