/* cli/outbox: opens the outbox that the command line names. */
#ifndef TRILHA_CLI_CORE_OUTBOX_H
#define TRILHA_CLI_CORE_OUTBOX_H

#include "cli/core/cli_internal.h"
#include "trilha/outbox.h"

/* The outbox of --store and --schema. Without --store it is in the default store. */
trilha_outbox_options trilha_cli_outbox_options(trilha_cli *cli, const trilha_cli_args *args);

/* A subcommand's own work, on the open outbox. */
typedef trilha_status (*trilha_cli_outbox_work)(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox,
                                                trilha_error *error);
/* Opens the outbox, does the work, and gives the exit status. */
int trilha_cli_with_outbox(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_outbox_work work);

/* If the database lacks the outbox of --schema, names the ones that it has. */
void trilha_cli_hint_at_outboxes(trilha_cli *cli, const trilha_cli_args *args);

#endif
