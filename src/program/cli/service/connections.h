/* cli/connections: how many PostgreSQL connections one instance of the service may open. */
#ifndef TRILHA_CLI_SERVICE_CONNECTIONS_H
#define TRILHA_CLI_SERVICE_CONNECTIONS_H

#include "cli/core/cli_internal.h"
#include "config/config.h"
#include "doctor/doctor.h"

typedef struct trilha_connection_budget {
  trilha_doctor_pool pools[TRILHA_CONFIG_SOURCES_MAX + 3]; /* and the log, the key database and the erasure ledger */
  size_t count;
  int64_t total;
  bool serves; /* the file declares parts or the API */
} trilha_connection_budget;

/* Lists one pool for each PostgreSQL connection string; none if the parts cannot be planned. The result borrows from
 * `config`. Connects to nothing. */
void trilha_count_connections(const trilha_cli *cli, const trilha_config *config, trilha_connection_budget *ret_budget);

#endif
