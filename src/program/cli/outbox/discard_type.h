/* cli/discard_type: `outbox discard --all-of-type`. */
#ifndef TRILHA_CLI_OUTBOX_DISCARD_TYPE_H
#define TRILHA_CLI_OUTBOX_DISCARD_TYPE_H

#include "cli/outbox/outbox_internal.h"

/* Discards the waiting messages of one type and cancels its delayed ones, or without --yes counts them. An absent
 * destination of `operation` means all. Prints the counts, also before it returns the first refusal. */
trilha_status trilha_cli_discard_type(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox,
                                      const trilha_outbox_operation *operation, trilha_error *error);

#endif
