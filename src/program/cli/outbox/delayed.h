/* cli/delayed: what other subcommands print about delayed messages. */
#ifndef TRILHA_CLI_OUTBOX_DELAYED_H
#define TRILHA_CLI_OUTBOX_DELAYED_H

#include "cli/outbox/outbox_internal.h"

/* Prints a hint with the number of waiting and overdue messages, if any wait and they can be read. */
void trilha_cli_hint_delayed(trilha_cli *cli, trilha_outbox *outbox);
/* Prints the delayed message with this id. False: none waits, or they cannot be read. */
bool trilha_cli_show_delayed(trilha_cli *cli, trilha_outbox *outbox, trilha_text message_id);

#endif
