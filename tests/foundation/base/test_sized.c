/* base/sized: older and newer callers of a struct that grew. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/sized.h"

typedef struct older {
  size_t size;
  int64_t first;
} older;

typedef struct newer {
  size_t size;
  int64_t first, second;
} newer;

static void members_that_an_older_caller_lacks_are_zero(void **state) {
  const older given = {sizeof given, 7};
  newer own = {0, 1, 2};
  assert_int_equal(trilha_sized_read(&own, sizeof own, &given, "options", NULL), TRILHA_OK);
  assert_int_equal(own.size, sizeof own);
  assert_int_equal(own.first, 7);
  assert_int_equal(own.second, 0);
  assert_int_equal(trilha_sized_read(&own, sizeof own, NULL, "options", NULL), TRILHA_OK);
  assert_int_equal(own.first, 0);
}

static void a_newer_caller_is_refused_only_when_it_sets_an_unknown_member(void **state) {
  newer given = {sizeof given, 7, 0};
  older own;
  trilha_error error = {0};
  assert_int_equal(trilha_sized_read(&own, sizeof own, &given, "options", &error), TRILHA_OK);
  assert_int_equal(own.first, 7);
  given.second = 1;
  assert_int_equal(trilha_sized_read(&own, sizeof own, &given, "options", &error), TRILHA_UNSUPPORTED);
  assert_string_equal(error.code, "LIBRARY_TOO_OLD");
}

static void a_size_that_was_not_set_is_a_usage_error(void **state) {
  older given = {0, 7}, own = {0};
  trilha_error error = {0};
  assert_int_equal(trilha_sized_read(&own, sizeof own, &given, "options", &error), TRILHA_USAGE);
  assert_string_equal(error.code, "STRUCT_SIZE_INVALID");
  assert_int_equal(trilha_sized_write(&given, &own, sizeof own, "result", NULL), TRILHA_USAGE);
}

static void a_result_fills_exactly_the_callers_size(void **state) {
  const newer own = {sizeof own, 7, 8};
  newer given = {sizeof(older), 1, 2};
  assert_int_equal(trilha_sized_write(&given, &own, sizeof own, "result", NULL), TRILHA_OK);
  assert_int_equal(given.size, sizeof(older));
  assert_int_equal(given.first, 7);
  assert_int_equal(given.second, 2);
  given.size = sizeof given;
  assert_int_equal(trilha_sized_write(&given, &own, sizeof(older), "result", NULL), TRILHA_OK);
  assert_int_equal(given.second, 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(members_that_an_older_caller_lacks_are_zero),
      cmocka_unit_test(a_newer_caller_is_refused_only_when_it_sets_an_unknown_member),
      cmocka_unit_test(a_size_that_was_not_set_is_a_usage_error),
      cmocka_unit_test(a_result_fills_exactly_the_callers_size),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
