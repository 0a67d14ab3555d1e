/* cli/audit_outboxes: the part of `trilha audit list` that reads what operators did to outboxes. */
#ifndef TRILHA_CLI_LOG_AUDIT_OUTBOXES_H
#define TRILHA_CLI_LOG_AUDIT_OUTBOXES_H

#include "cli/core/cli_internal.h"
#include "trilha/audit.h"

/* Whether the installation has outboxes and no event log. */
bool trilha_cli_has_only_outboxes(trilha_cli *cli, const trilha_cli_args *args);
/* Prints the newest entries that match, from the configured sources or else the store's outboxes. Returns the exit
 * status. As an `appendix` to the log's entries, it only mentions an outbox that it cannot read. */
int trilha_cli_list_outbox_audit(trilha_cli *cli, const trilha_cli_args *args, const trilha_audit_filter *filter,
                                 bool appendix);

#endif
