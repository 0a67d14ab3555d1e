/* cli/consumer_part: what a consumer part runs, from an entry of the file or from the flags of `trilha consume`. */
#ifndef TRILHA_CLI_SERVICE_CONSUMER_PART_H
#define TRILHA_CLI_SERVICE_CONSUMER_PART_H

#include "cli/consumer/exec.h"
#include "trilha/retry.h"

/* The part fills in the handler. In the foreground this is the part's item, and stays the subcommand's. */
typedef struct trilha_consumer_job {
  trilha_consumer_options options;
  trilha_handler_options more;
  trilha_cli_exec *exec;
  bool require_full;
} trilha_consumer_job;

#endif
