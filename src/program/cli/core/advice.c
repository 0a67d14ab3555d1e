/* cli/core/advice: see advice.h. */
#include "cli/core/advice.h"

#include <stdlib.h>

#include "config/config.h"
#include "doctor/doctor.h"
#include "os/shell.h"

const char *trilha_cli_program(void) {
  const char *command = getenv("TRILHA_COMMAND");
  return command == NULL || command[0] == '\0' ? "trilha" : command;
}

trilha_advice_host trilha_cli_host(const trilha_cli *cli) {
  const trilha_text launcher = {cli->advice.program, strcspn(cli->advice.program, " ")};
  if (cli->config_path != NULL) return TRILHA_HOST_PROGRAM;
  if (trilha_text_is(launcher, "dotnet")) return TRILHA_HOST_DOTNET;
  return trilha_text_is(launcher, "npx") || trilha_text_is(launcher, "yarn") ? TRILHA_HOST_NODE : TRILHA_HOST_PROGRAM;
}

/* A URL that may hold a secret is never printed: commands then name the variable. */
static void note_store(trilha_cli *cli, const char *url) {
  TRILHA_BUFFER_SCOPED shown = {0};
  trilha_config_show_url(trilha_text_of(url), &shown);
  if (trilha_text_is(trilha_buffer_text(&shown), url)) {
    trilha_buffer_add_string(&cli->store_flag, " --store");
    trilha_doctor_add_word(&cli->store_flag, trilha_text_of(url));
    cli->advice.store_flag = trilha_buffer_text(&cli->store_flag).data;
  } else {
    cli->advice.store_flag = trilha_advice_hidden_store;
    cli->advice.needs_store_variable = !trilha_text_is(trilha_text_of(getenv("TRILHA_STORE")), url);
  }
}

static void note_config(trilha_cli *cli, const char *path) {
  TRILHA_BUFFER_SCOPED word = {0};
  trilha_doctor_add_word(&word, trilha_text_of(path));
  if (word.size == 0) return;
  const char *value = trilha_buffer_text(&word).data + 1, *quote = TRILHA_OS_QUOTE_VALUES && *value != '\'' ? "'" : "";
  trilha_buffer_add_format(&cli->config_variable, TRILHA_OS_SET_BEFORE("TRILHA_CONFIG", "%s%s%s"), quote, value, quote);
  cli->advice.config_variable = trilha_buffer_text(&cli->config_variable).data;
}

static bool names_second_database(const trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_has(args, "log") || (trilha_cli_has(args, "inbox") && strcmp(cli->verb->name, "reconcile") == 0);
}

static const char *only_source(const trilha_cli_args *args) {
  size_t count = 0;
  free(trilha_cli_values(args, "source", &count));
  return count == 1 ? trilha_cli_value(args, "source") : NULL;
}

void trilha_cli_locate_advice(trilha_cli *cli, const trilha_cli_args *args) {
  const char *store = trilha_cli_value(args, "store");
  if (trilha_cli_has(args, "config")) note_config(cli, trilha_cli_value(args, "config"));
  /* A text does not say which of two databases it means, and a guess could install or restore in the wrong one. */
  if (names_second_database(cli, args)) {
    cli->advice.store_flag = store == NULL ? NULL : " --store URL";
    return;
  }
  if (store != NULL) note_store(cli, store);
  cli->advice.source = only_source(args);
  cli->advice.schema = trilha_cli_value(args, "schema");
  cli->advice.outboxes_elsewhere = cli->config_path != NULL && trilha_cli_own_option(cli->verb, "schema") == NULL;
}

void trilha_cli_advise_on_operand(trilha_cli *cli, const trilha_cli_args *args) {
  if (args->operand_count > 0 && strstr(cli->verb->operands, "MESSAGE-ID") != NULL)
    cli->advice.message_id = trilha_text_of(args->operands[0]);
}

void trilha_cli_add_error_of(trilha_buffer *out, trilha_text message_id, trilha_text error) {
  trilha_advice_add_text(out, &(trilha_advice){.message_id = message_id}, error);
}

size_t trilha_cli_word_size(const char *text) {
  const size_t size = strcspn(text, " \n");
  const char *open = memchr(text, '`', size), *close = open == NULL ? NULL : strchr(open + 1, '`');
  if (close == NULL) return size;
  if (memmem(open, (size_t)(close - open), "trilha", strlen("trilha")) == NULL &&
      strncmp(open, "`dotnet ", strlen("`dotnet ")) != 0)
    return size;
  return (size_t)(close - text) + strcspn(close, " \n");
}
