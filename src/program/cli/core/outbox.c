/* cli/core/outbox: see outbox.h. */
#include "cli/core/outbox.h"

trilha_outbox_options trilha_cli_outbox_options(trilha_cli *cli, const trilha_cli_args *args) {
  trilha_options shared = trilha_cli_options(cli);
  cli->of_outbox = true;
  return (trilha_outbox_options){.url = cli->store_url == NULL ? "sqlite:trilha.db" : cli->store_url,
                                 .schema = trilha_cli_value(args, "schema"),
                                 .diagnostics = shared.diagnostics};
}

int trilha_cli_with_outbox(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_outbox_work work) {
  trilha_outbox_options options = trilha_cli_outbox_options(cli, args);
  trilha_outbox *outbox = NULL;
  trilha_error error = {0};
  trilha_status status = trilha_outbox_open(&options, &outbox, &error);
  if (status == TRILHA_OK) status = work(cli, args, outbox, &error);
  trilha_outbox_close(outbox);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}
