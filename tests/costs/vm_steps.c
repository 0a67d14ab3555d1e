/* costs: preloaded into a program, counts the steps of SQLite's virtual machine and writes their sum to the file that
 * TRILHA_VM_STEPS names. */
#include <dlfcn.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static _Atomic long long steps;

__attribute__((visibility("default"))) int sqlite3_step(sqlite3_stmt *statement) {
  void *symbol = dlsym(RTLD_NEXT, "sqlite3_step");
  int (*real_step)(sqlite3_stmt *);
  if (symbol == NULL) abort();
  memcpy(&real_step, &symbol, sizeof symbol);
  const int rc = real_step(statement);
  steps += sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, 1);
  return rc;
}

__attribute__((destructor)) static void write_sum(void) {
  const char *path = getenv("TRILHA_VM_STEPS");
  FILE *file = path == NULL ? NULL : fopen(path, "we");
  if (file == NULL) return;
  fprintf(file, "%lld\n", steps);
  fclose(file);
}
