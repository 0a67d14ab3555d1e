/* cli/targets: searches the log and the outboxes for what an id names, for `trilha retry`. */
#ifndef TRILHA_CLI_RETRY_TARGETS_H
#define TRILHA_CLI_RETRY_TARGETS_H

#include "base/arena.h"
#include "cli/core/cli_internal.h"
#include "trilha/ids.h"

typedef struct trilha_cli_outbox_address {
  const char *name, *url;
  const char *schema; /* may be NULL */
  bool is_declared;   /* `name` is a source of the configuration */
} trilha_cli_outbox_address;

/* A message at one destination, or a dead letter of the log. */
typedef struct trilha_cli_target {
  struct trilha_cli_target *next;
  const trilha_cli_outbox_address *outbox; /* NULL: a dead letter */
  const char *id;                          /* of the message or the event */
  const char *receiver;                    /* the destination or the colony */
  const char *status;
  int64_t number;  /* of the dead letter */
  bool failed;     /* dead, or unresolved */
  bool in_backoff; /* a message that has failed, and waits for its next attempt */
  bool held;       /* a breaker, a pause or the like holds its lane */
} trilha_cli_target;

typedef struct trilha_cli_targets {
  trilha_cli *cli;
  const trilha_cli_args *args;
  bool all_outboxes;  /* --source and --schema do not narrow the list */
  trilha_arena arena; /* holds the outboxes and the targets */
  trilha_cli_outbox_address *outboxes;
  size_t outbox_count;
  trilha *log; /* NULL: it was not searched */
  trilha_cli_target *first;
  bool out_of_memory;
} trilha_cli_targets;

/* Each returns the exit status, and has reported its errors. */

/* Lists the outbox that --source or --schema names, or else the configured ones, or else those in the store. */
int trilha_cli_targets_list_outboxes(trilha_cli_targets *targets);
/* Finds all that `id` can stand for, within --colony or --destination. Fails if a store could not be searched. */
int trilha_cli_targets_find(trilha_cli_targets *targets, const char *id);
void trilha_cli_targets_done(trilha_cli_targets *targets);

#endif
