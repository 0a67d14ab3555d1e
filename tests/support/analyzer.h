/* tests/support/analyzer: tells clang's analyzer that cmocka's fail() and skip() do not return. tools/lint includes it
 * in front of every test source; no program does. */
#ifndef TRILHA_TESTS_SUPPORT_ANALYZER_H
#define TRILHA_TESTS_SUPPORT_ANALYZER_H

#ifndef __cplusplus
/* NOLINTBEGIN(bugprone-reserved-identifier): the names are cmocka's. */
void _fail(const char *file, int line) __attribute__((analyzer_noreturn));
void _skip(const char *file, int line) __attribute__((analyzer_noreturn));
/* NOLINTEND(bugprone-reserved-identifier) */
#endif

#endif
