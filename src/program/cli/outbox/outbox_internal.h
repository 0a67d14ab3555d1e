/* cli/outbox_internal: the verbs of outbox and worker. Room: cli. */
#ifndef TRILHA_CLI_OUTBOX_OUTBOX_INTERNAL_H
#define TRILHA_CLI_OUTBOX_OUTBOX_INTERNAL_H

#include "cli/core/outbox.h"
#include "trilha/webhook.h"

/* outbox_ask.c: the command of --exec says what the destination knows of the messages. */
trilha_status trilha_cli_outbox_ask(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox,
                                    trilha_error *error);
/* Asks it about one message, and only returns the fact, which is a constant text. */
trilha_status trilha_cli_outbox_ask_fact(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox,
                                         trilha_text id, const char **ret_fact, trilha_error *error);

/* outbox_operate.c: retries one message in the store of `cli`, or without an id the destination's dead heads that the
 * options select. `schema` may be NULL. Returns the exit status. */
int trilha_cli_retry_messages(trilha_cli *cli, const trilha_cli_args *args, const char *schema, const char *destination,
                              const char *id);

/* backfill.c: `outbox route --from`, and a hint for each backfill that has not ended. */
trilha_status trilha_cli_route_from(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox,
                                    trilha_error *error);
void trilha_cli_hint_backfills(trilha_cli *cli, trilha_outbox *outbox);

/* Prints a hint for each breaker that a receiver's 4xx answers keep open. Prints nothing if it cannot read them. */
void trilha_cli_hint_refusals(trilha_cli *cli, trilha_outbox *outbox);

/* losses.c: hints at what a destination has lost, and on a receiver that went back in time (exactly one of `log` and
 * `inbox`). They print nothing if they cannot read it. */
void trilha_cli_hint_losses(trilha_cli *cli, trilha_outbox *outbox);
void trilha_cli_hint_receiver(trilha_cli *cli, trilha *log, trilha_outbox *inbox);

#endif
