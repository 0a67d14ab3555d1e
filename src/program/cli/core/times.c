/* cli/core/times: options that take a point in time. */
#include "base/clock.h"
#include "base/moment.h"
#include "cli/core/cli_internal.h"
#include "cli/core/input_messages.h"

/* A bad bound of a search is a usage error; any other bad time is refused input. */
static int refuse(trilha_cli *cli, const trilha_cli_given *given) {
  const char *name = given->option->name;
  bool is_filter = strcmp(name, "from") == 0 || strcmp(name, "to") == 0 || strcmp(name, "since") == 0;
  const char *code = is_filter ? "FILTER_INVALID" : "TIMESTAMP_INVALID";
  if (trilha_timestamp_lacks_offset(trilha_text_of(given->value)))
    trilha_cli_say(cli, SAY_TIME_WITHOUT_OFFSET, name, given->value, code);
  else
    trilha_cli_say(cli, SAY_TIME_INVALID, name, given->value, code);
  if (is_filter) return TRILHA_EXIT_USAGE;
  /* With --json the subcommand runs, because its own refusal is the result that a program reads. */
  return cli->json ? TRILHA_EXIT_OK : TRILHA_EXIT_REFUSED;
}

int trilha_cli_resolve_times(trilha_cli *cli, trilha_cli_args *args) {
  int64_t now_us = trilha_clock_wall_us(), us = 0;
  int status = TRILHA_EXIT_OK;
  for (size_t i = 0; status == TRILHA_EXIT_OK && i < args->given_count; i++) {
    trilha_cli_given *given = &args->given[i];
    const char *argument = given->option->argument != NULL ? given->option->argument : "";
    const bool takes_start = strcmp(argument, "start|TIME") == 0;
    if (takes_start ? strcmp(given->value, "start") == 0 : strcmp(argument, "TIME") != 0) continue;
    if (trilha_timestamp_parse(trilha_text_of(given->value), &us)) continue;
    if (trilha_moment_parse(trilha_text_of(given->value), now_us, &us)) {
      trilha_timestamp_format(us, given->time);
      given->value = given->time;
    } else {
      status = refuse(cli, given);
      if (takes_start)
        trilha_cli_hint(cli, "`start` selects every stored message",
                        "`start` seleciona todas as mensagens armazenadas");
    }
  }
  return status;
}
