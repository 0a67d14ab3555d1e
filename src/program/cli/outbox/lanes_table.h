/* cli/lanes_table: `trilha outbox lanes` for people, within 100 columns. */
#ifndef TRILHA_CLI_OUTBOX_LANES_TABLE_H
#define TRILHA_CLI_OUTBOX_LANES_TABLE_H

#include "base/cause.h"
#include "cli/core/cli_internal.h"
#include "trilha/outbox.h"

void trilha_cli_lanes_table_init(trilha_cli_table *table);
void trilha_cli_lanes_table_add(const trilha_cli *cli, trilha_cli_table *table, const trilha_outbox_lane *lane);
/* Shortens each message id that stays unambiguous in the outbox, and puts a lane's error on a line below it. */
void trilha_cli_lanes_table_print(trilha_cli *cli, trilha_outbox *outbox, const trilha_cli_table *table);

#endif
