/* cli/destination: finds a mistyped destination before a worker registers for it. */
#ifndef TRILHA_CLI_OUTBOX_DESTINATION_H
#define TRILHA_CLI_OUTBOX_DESTINATION_H

#include "trilha/outbox.h"

/* NOT_FOUND (DESTINATION_UNKNOWN), with the nearest name, if the outbox never had a route to the destination. OK if it
 * had one, and also if that cannot be read: the relay then waits for the database or reports the cause. Thread-safe. */
trilha_status trilha_cli_check_destination(const trilha_outbox_options *where, trilha_text destination,
                                           trilha_error *error) TRILHA_MUST_USE;

#endif
