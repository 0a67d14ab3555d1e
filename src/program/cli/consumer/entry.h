/* cli/entry: the consumer that `trilha consume` and `trilha dlq reprocess` run: flags laid over the declared entry. */
#ifndef TRILHA_CLI_CONSUMER_ENTRY_H
#define TRILHA_CLI_CONSUMER_ENTRY_H

#include "cli/core/cli_internal.h"
#include "config/declared.h"

typedef struct trilha_cli_consumer_entry {
  trilha_config_consumer consumer; /* without a command: neither a flag nor the file gives one */
  trilha_config *declared;         /* the colony's entries; may be NULL */
  const char **command, **types;
} trilha_cli_consumer_entry;

/* Without --exec or --shell, the whole entry of --colony and --group applies. With one, only its limits do, so that the
 * command line decides on protocol, order and start. Returns the exit status; call the next function in any case. */
int trilha_cli_consumer_entry_init(trilha_cli_consumer_entry *entry, trilha_cli *cli, const trilha_cli_args *args);
void trilha_cli_consumer_entry_done(trilha_cli_consumer_entry *entry);
/* Applies --require-full to the handle, and the require_full of each of the colony's entries to that entry's types. */
trilha_status trilha_cli_consumer_entry_guard(const trilha_cli_consumer_entry *entry, trilha *log,
                                              trilha_error *error) TRILHA_MUST_USE;

#endif
