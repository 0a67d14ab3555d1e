/* cli/attempts: prints a message's failed attempts. */
#ifndef TRILHA_CLI_OUTBOX_ATTEMPTS_H
#define TRILHA_CLI_OUTBOX_ATTEMPTS_H

#include "cli/core/cli_internal.h"
#include "trilha/outbox.h"

/* Prints a table, or a line of JSON for each attempt. As an `appendix` to other output it prints nothing where there
 * are none, or where the outbox is too old to keep them. */
trilha_status trilha_cli_put_attempts(trilha_cli *cli, trilha_outbox *outbox, trilha_text message_id, bool appendix,
                                      trilha_error *error) TRILHA_MUST_USE;
/* Prints them with their whole error texts, and the destinations' last answers. Returns the exit status. */
int trilha_cli_reveal_attempts(trilha_cli *cli, const trilha_cli_args *args);

#endif
