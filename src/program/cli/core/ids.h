/* cli/ids: an unambiguous prefix stands for an id. Room: cli. */
#ifndef TRILHA_CLI_CORE_IDS_H
#define TRILHA_CLI_CORE_IDS_H

#include "cli/core/cli_internal.h"
#include "trilha/outbox.h"

/* Replaces a prefix by the whole id: in a first operand that is called MESSAGE-ID, EVENT_ID, CORRELATION_ID or WORKER,
 * and in the filters --event-id and --correlation-id. Connects only for a prefix. Returns the exit status. */
int trilha_cli_resolve_ids(trilha_cli *cli, trilha_cli_args *args);
/* Whether exactly one message's id begins like this; false if that cannot be read. */
bool trilha_cli_names_one_message(trilha_outbox *outbox, trilha_text prefix);

#endif
