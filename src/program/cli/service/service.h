/* cli/service: the HTTP server and the declared parts of `trilha serve` as one. One thread. */
#ifndef TRILHA_CLI_SERVICE_SERVICE_H
#define TRILHA_CLI_SERVICE_SERVICE_H

#include "cli/service/reporter.h"

/* Set `cli`, `diagnostics` and `file`, and zero the rest. */
typedef struct trilha_service {
  const trilha_cli *cli;
  trilha_diagnostics diagnostics;
  trilha_config *config;   /* the one that the process started with */
  trilha_file_digest file; /* of that configuration */
  trilha_supervisor *supervisor;
  trilha_reporter *reporter;
  trilha *handle;
  trilha_serve *server;    /* NULL until trilha_service_listen() has succeeded */
  int64_t longest_call_ms; /* the longest time limit of a send or a handler that it has run */
  int exit_status;         /* while it stops */
  bool runs_api, declares_parts;
  bool needs_log, without_log;           /* a part uses the event log; the service has none, and `handle` stays NULL */
  _Atomic int64_t lost_first, lost_last; /* events that parts had published and a failover lost; 0: none */
} trilha_service;

/* Plans the parts, opens the event log and starts the parts. If the log is unreachable and parts are declared, it
 * succeeds with a NULL handle, since the parts may not need the log. Call trilha_service_done() in any case. */
trilha_status trilha_service_start(trilha_service *service, trilha_config *take_config,
                                   trilha_error *error) TRILHA_MUST_USE;
/* Starts the listeners. Succeeds without a server while the event log is unreachable: call it again later. */
trilha_status trilha_service_listen(trilha_service *service, trilha_error *error) TRILHA_MUST_USE;
/* Applies all of a configuration or none of it, and logs which. Only new passwords may outlast a refusal. `config` is
 * NULL if the file could not be loaded, and `unloaded` is then the cause. */
void trilha_service_reload(trilha_service *service, trilha_config *config, trilha_file_digest file,
                           const trilha_error *unloaded);
/* Waits for the requests, sends and handlers that are under way. Ends the process if that outlasts their time limits.
 */
void trilha_service_done(trilha_service *service, int exit_status);

#endif
