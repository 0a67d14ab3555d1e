/* cli/run: from argv to an exit status. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "cli/cli.h"
#include "cli/core/advice.h"
#include "cli/core/cli_internal.h"
#include "cli/core/config_file.h"
#include "cli/core/ids.h"
#include "cli/core/language.h"
#include "cli/core/messages.h"
#include "cli/core/outbox.h"
#include "cli/outbox/source_option.h"
#include "doctor/doctor.h"
#include "os/os.h"

enum { WIDTH_DEFAULT = 80, WIDTH_LEAST = 40, WIDTH_MOST = 1000 };

/* The locale's name alone decides the language; setlocale() is never called, so that no number changes its spelling. */
static const char *locale_name(void) {
  static const char *const names[] = {"LC_ALL", "LC_MESSAGES", "LANG"};
  for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
    const char *value = getenv(names[i]);
    if (value != NULL && value[0] != '\0') return value;
  }
  return trilha_os_default_locale();
}

static bool locale_is(const char *language) {
  const char *name = locale_name();
  return strncmp(name, language, strlen(language)) == 0 && strchr("_.@", name[strlen(language)]) != NULL;
}

static unsigned terminal_width(void) {
  int64_t columns = 0;
  if (!trilha_cli_whole_number(getenv("COLUMNS"), &columns)) columns = trilha_os_terminal_columns();
  if (columns <= 0) return WIDTH_DEFAULT;
  return columns < WIDTH_LEAST ? WIDTH_LEAST : columns > WIDTH_MOST ? WIDTH_MOST : (unsigned)columns;
}

void trilha_cli_init(trilha_cli *cli) {
  *cli = (trilha_cli){.portuguese = locale_is("pt"), .width = terminal_width()};
  cli->advice = (trilha_advice){.program = trilha_cli_program(), .portuguese = cli->portuguese};
  trilha_cli_output_init(&cli->out, STDOUT_FILENO);
  trilha_cli_output_init(&cli->err, STDERR_FILENO);
  cli->keeps_contract_messages = !cli->err.terminal && (locale_is("C") || locale_is("POSIX"));
}

int trilha_cli_done(trilha_cli *cli, int status) {
  trilha_cli_progress_hide(cli);
  if (!trilha_cli_flush(&cli->out) && cli->out.os_errno != EPIPE) {
    trilha_cli_say(cli, SAY_OUTPUT_FAILED, strerror(cli->out.os_errno));
    if (status == TRILHA_EXIT_OK) status = TRILHA_EXIT_FAILED;
  }
  trilha_cli_flush(&cli->err);
  trilha_cli_output_done(&cli->out);
  trilha_cli_output_done(&cli->err);
  trilha_buffer_done(&cli->store_flag);
  trilha_buffer_done(&cli->config_variable);
  trilha_buffer_done(&cli->source_name);
  free(cli->configured_store);
  free(cli->configured_keyring);
  return status;
}

/* Refuses a subcommand that this system cannot run, before it has read or changed anything. */
static int check_platform(trilha_cli *cli) {
  const char *word = cli->verb->noun != NULL ? cli->verb->noun : cli->verb->name;
  if (trilha_doctor_runs_here(word)) return TRILHA_EXIT_OK;
  char command[32];
  trilha_error error = {0};
  snprintf(command, sizeof command, "`trilha %s`", word);
  trilha_error_platform(&error, command);
  return trilha_cli_fail(cli, &error);
}

/* Completes the parsed arguments from the configuration and the store, and runs the subcommand. */
static int run_subcommand(trilha_cli *cli, trilha_cli_args *args) {
  trilha_cli_resolve_words(cli, args);
  int status = check_platform(cli);
  if (status == TRILHA_EXIT_OK) status = trilha_cli_apply_config(cli, args);
  trilha_cli_locate_advice(cli, args);
  if (!trilha_cli_has(args, "story")) { /* a story reads every outbox, and its operand need not be an id */
    if (status == TRILHA_EXIT_OK) status = trilha_cli_apply_source(cli, args);
    if (status == TRILHA_EXIT_OK) trilha_cli_apply_only_outbox(cli, args);
    if (status == TRILHA_EXIT_OK) status = trilha_cli_resolve_ids(cli, args);
  }
  trilha_cli_advise_on_operand(cli, args);
  if (status == TRILHA_EXIT_OK) status = cli->verb->run(cli, args);
  /* `outbox install` gives the hint itself, because it must not connect when it only writes SQL. */
  if (cli->outbox_not_found && trilha_cli_own_option(cli->verb, "schema") != NULL &&
      strcmp(cli->verb->name, "install") != 0)
    trilha_cli_hint_at_outboxes(cli, args);
  if (status != TRILHA_EXIT_OK && trilha_cli_has(args, "store") && trilha_cli_text(args, "store").size == 0)
    trilha_cli_hint(cli, "--store is empty: set TRILHA_STORE to the database's URL or connection string",
                    "--store está vazio: defina TRILHA_STORE como a URL ou a string de conexão do banco");
  return status;
}

int trilha_cli_main(int argc, char **argv) {
  trilha_cli cli;
  trilha_cli_args args;
  int status;
  if (!trilha_os_start_program(&argc, &argv)) return TRILHA_EXIT_FAILED;
  signal(SIGPIPE, SIG_IGN); /* a reader that went away is seen by write() */
  trilha_cli_hide_secrets(argc, argv);
  trilha_os_leave_process_one();
  trilha_os_raise_file_limit();
  signal(SIGXFSZ, SIG_IGN); /* a file that may not grow is an error of write(), not a silent end */
  trilha_cli_init(&cli);
  if (trilha_cli_parse(&cli, argc, argv, &args, &status)) status = run_subcommand(&cli, &args);
  trilha_cli_args_done(&args);
  return trilha_cli_done(&cli, status);
}
