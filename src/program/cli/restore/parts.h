/* cli/parts: the log and the outboxes of one database, which `trilha restore` works on. */
#ifndef TRILHA_CLI_RESTORE_PARTS_H
#define TRILHA_CLI_RESTORE_PARTS_H

#include "cli/core/cli_internal.h"
#include "trilha/restore.h"

typedef struct trilha_cli_part {
  const char *name;   /* "log", "outbox" or "outbox SCHEMA" */
  const char *schema; /* may be NULL */
  trilha *log;        /* exactly one of these two is set */
  trilha_outbox *outbox;
  trilha_restore *restore;
  bool others_left_out; /* the database has parts that the command does not cover */
} trilha_cli_part;

typedef trilha_status (*trilha_cli_part_work)(trilha_cli *cli, const trilha_cli_part *part, void *user,
                                              trilha_error *error);

/* Runs `work` on the outbox that --schema names, on the log with --log-only, or else on the log and then every outbox.
 * A part that fails is reported and the others still run. Returns the exit status of the first failure. */
int trilha_cli_each_part(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_part_work work, void *user);
/* The same, but it stops at the first part that fails. */
int trilha_cli_each_part_until_failure(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_part_work work,
                                       void *user);

#endif
