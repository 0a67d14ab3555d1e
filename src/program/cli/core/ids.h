/* cli/ids: a short id or an unambiguous prefix stands for an id. */
#ifndef TRILHA_CLI_CORE_IDS_H
#define TRILHA_CLI_CORE_IDS_H

#include "cli/core/cli_internal.h"
#include "trilha/outbox.h"

/* Replaces each abbreviation among the operands and options by the whole id. ids.c lists the names that mark an id.
 * Connects only for an abbreviation. Returns the exit status. */
int trilha_cli_resolve_ids(trilha_cli *cli, trilha_cli_args *args);
/* Whether exactly one message matches; false if that cannot be read. */
bool trilha_cli_names_one_message(trilha_outbox *outbox, trilha_text short_id);

#endif
