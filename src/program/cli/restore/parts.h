/* cli/parts: the log and the outboxes of one database, which `trilha restore` works on. */
#ifndef TRILHA_CLI_RESTORE_PARTS_H
#define TRILHA_CLI_RESTORE_PARTS_H

#include "cli/core/cli_internal.h"
#include "trilha/restore.h"

/* The options that choose the parts. */
/* clang-format off */
#define ONE_OUTBOX {"schema", 'S', TRILHA_CLI_TEXT, false, 0, "NAME", \
    {"only this outbox; default: the log and every outbox in the database", "só este outbox; padrão: o log e todos os outboxes do banco"}}, SOURCE, \
    {"log-only", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"only the log", "só o log"}}
/* clang-format on */

typedef struct trilha_cli_part {
  const char *name;   /* "log", "outbox" or "outbox SCHEMA" */
  const char *schema; /* may be NULL */
  trilha *log;        /* one of these two is set */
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
/* Like trilha_cli_each_part(), for the check before a change. After a refusal it says that nothing was changed. */
int trilha_cli_check_parts(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_part_work check, void *user);

#endif
