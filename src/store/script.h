/* store/script: a store's migrations as SQL text for other tools. Constant data. */
#ifndef TRILHA_STORE_SCRIPT_H
#define TRILHA_STORE_SCRIPT_H

#include <stdbool.h>

#include "base/sql.h"
#include "base/text.h"

/* One migration within a script or a series of files. */
typedef struct trilha_script_part {
  const char *schema; /* of an outbox */
  const trilha_sql_migration *migration;
  bool adopted;     /* another tool made its objects: only record it */
  bool first, last; /* of the series: the first creates the table of migrations, the last sets the rights */
  bool own_file;    /* a commit may follow it */
} trilha_script_part;

/* The migrations of the log, or of an outbox, on one kind of store. */
typedef struct trilha_script_source {
  const trilha_sql_migration *migrations;
  size_t count;
  const char *begin, *commit; /* statements without their semicolon */
  const char *set_wal;        /* likewise; NULL: there is no such mode to set */
  /* Appends SQL that has no transaction control and leaves no session state. */
  void (*add_part)(trilha_buffer *out, const trilha_script_part *part);
} trilha_script_source;

#endif
