/* cli/main: the program `trilha`. */
#include <sqlite3.h>

#include "cli/cli.h"

int main(int argc, char **argv) {
  /* SQLite's statistics take one lock of the process for each allocation. Only a program may turn them off. */
#ifndef TRILHA_SHARED_CORE /* its SQLite is hidden, and built without them */
  (void)sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
#endif
  return trilha_cli_main(argc, argv);
}
