/* cli/worker_entry: the source and the destination that `trilha worker run` gives to a worker part. */
#ifndef TRILHA_CLI_OUTBOX_WORKER_ENTRY_H
#define TRILHA_CLI_OUTBOX_WORKER_ENTRY_H

#include "cli/outbox/webhook_settings.h"
#include "config/declared.h"

/* It points into itself, so it must not be moved. */
typedef struct trilha_cli_worker_entry {
  trilha_config_source source;
  trilha_config_destination destination; /* without a transport: neither a flag nor the file gives one */
  trilha_config_node transport, command;
  const char **words;
  trilha_cli_webhook_settings *webhook;
} trilha_cli_worker_entry;

/* Returns how many transport flags are given, and sets *ret_kind to the last one's kind. */
int trilha_cli_transport_flags(const trilha_cli_args *args, const char **ret_kind);
/* Lays the flags over the source and its entry in `declared`, which may be NULL. A source without a name is that of
 * --store and --schema. Returns the exit status; call trilha_cli_worker_entry_done() in any case. */
int trilha_cli_worker_entry_init(trilha_cli_worker_entry *entry, trilha_cli *cli, const trilha_cli_args *args,
                                 const trilha_config_source *source, const trilha_config *declared);
void trilha_cli_worker_entry_done(trilha_cli_worker_entry *entry);

#endif
