/* cli/main: the program `trilha`. */
#include <sqlite3.h>

#include "cli/cli.h"

int main(int argc, char **argv) {
  /* SQLite's statistics take one lock of the process for each allocation. Only a program may turn them off. */
  (void)sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
  return trilha_cli_main(argc, argv);
}
