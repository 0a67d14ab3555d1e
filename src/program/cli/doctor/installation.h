/* cli/installation: the installation that `trilha doctor` and `trilha status` look at. */
#ifndef TRILHA_CLI_DOCTOR_INSTALLATION_H
#define TRILHA_CLI_DOCTOR_INSTALLATION_H

#include "cli/core/cli_internal.h"
#include "doctor/instances.h"
#include "sources/declaration.h"

typedef struct trilha_cli_installation {
  trilha_config *config;
  trilha_declaration declaration;
  trilha_doctor_options options; /* all but `visit`, `user` and `quick` */
  trilha_buffer nearby_store;
  bool needs_store_variable; /* its commands name TRILHA_STORE, which does not hold this store */
} trilha_cli_installation;

/* Loads the whole configuration and reports its errors. Returns the exit status. Call _done() in either case. */
int trilha_cli_installation_init(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_installation *installation);
void trilha_cli_installation_done(trilha_cli_installation *installation);

/* Prints "level  subject: check" and the wrapped text and the cause; with `with_fix` also the command. */
void trilha_cli_put_finding(trilha_cli *cli, const trilha_finding *finding, bool with_fix);
/* Ends a report that has printed commands. */
void trilha_cli_hint_at_store_variable(trilha_cli *cli, const trilha_cli_installation *installation);
/* Ends a report on the default store, which could otherwise pass for one on the application's database. */
void trilha_cli_hint_at_checked_store(trilha_cli *cli);

#endif
