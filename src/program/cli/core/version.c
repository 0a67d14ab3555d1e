/* cli/core/version: which Trilha this is. */
#include "cli/core/cli_internal.h"

static int trilha_cli_run_version(trilha_cli *cli, const trilha_cli_args *args) {
  (void)args;
  trilha_cli_putf(&cli->out, cli->json ? "{\"version\":\"%s\"}\n" : "trilha %s\n", TRILHA_VERSION);
  return TRILHA_EXIT_OK;
}

/* clang-format off */
const trilha_cli_verb trilha_cli_verb_version =
  {.name = "version",
   .summary = {"print the version", "mostrar a versão"},
   .explains = {"Prints the version of the program.", "Mostra a versão do programa."},
   .operands = "",
   .shared = TRILHA_CLI_JSON | TRILHA_CLI_TOP,
   .examples = {{"trilha version",
                 {"for a bug report", "para um relato de erro"}}},
   .run = trilha_cli_run_version};
/* clang-format on */
