/* typefile: the reader works without the program, as the Node addon uses it. tests/program/cli and
 * tests/foundation/input try the formats.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "typefile/typefile.h"

static void a_folder_is_read_in_the_order_of_its_names(void **state) {
  trilha_type_files files = {0};
  trilha_error error = {0};
  assert_int_equal(trilha_type_files_read("examples/types", &files, &error), TRILHA_OK);
  assert_true(files.count > 1);
  for (size_t i = 1; i < files.count; i++) assert_true(strcmp(files.paths[i - 1], files.paths[i]) <= 0);
  trilha_type_files_done(&files);
}

static void a_folder_without_type_files_is_refused(void **state) {
  trilha_type_files files = {0};
  trilha_error error = {0};
  assert_int_equal(trilha_type_files_read("tests/api/typefile", &files, &error), TRILHA_NOT_FOUND);
  assert_string_equal(error.code, "TYPE_FILES");
  trilha_type_files_done(&files);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_folder_is_read_in_the_order_of_its_names),
                                     cmocka_unit_test(a_folder_without_type_files_is_refused)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
