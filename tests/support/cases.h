/* tests/support/cases: leaves a case that cannot apply out of a cmocka list, so that it is not reported as skipped.
 *
 *   const struct CMUnitTest tests[] = {TEST(on_both_stores), ON_POSTGRES(TEST(needs_roles))};
 *
 * Use skip() only when a tool or data is missing on this machine. */
#ifndef TRILHA_TESTS_SUPPORT_CASES_H
#define TRILHA_TESTS_SUPPORT_CASES_H

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

/* Whether TRILHA_TEST_STORE selects PostgreSQL. */
static inline bool trilha_test_store_is_postgres(void) {
  const char *store = getenv("TRILHA_TEST_STORE");
  return store != NULL && strcmp(store, "postgresql") == 0;
}

/* Whether TRILHA_TEST_PART selects the case with this index: "2/3" selects every third, starting with the second. */
static inline bool trilha_test_part_has(unsigned index) {
  const char *chosen = getenv("TRILHA_TEST_PART");
  if (chosen == NULL) return true;
  char *slash = NULL;
  const unsigned long part = strtoul(chosen, &slash, 10);
  return index % strtoul(slash + 1, NULL, 10) == part - 1;
}

/* The entry is a braced initialiser, hence the variable arguments. cmocka ignores an entry that has no name. */
#define CASE_IF(condition, ...) ((condition) ? (struct CMUnitTest)__VA_ARGS__ : (struct CMUnitTest){0})
#define ON_POSTGRES(...)        CASE_IF(trilha_test_store_is_postgres(), __VA_ARGS__)
#define ON_SQLITE(...)          CASE_IF(!trilha_test_store_is_postgres(), __VA_ARGS__)

#endif
