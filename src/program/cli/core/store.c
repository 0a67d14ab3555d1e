/* cli/core/store: opening the store that the command line names, and reading files. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/error.h"
#include "cli/core/archive_settings.h"
#include "cli/core/config_file.h"
#include "cli/core/language.h"
#include "cli/core/messages.h"
#include "cli/core/pem_files.h"
#include "cli/core/sealing.h"
#include "cli/core/telemetry.h"
#include "input/input.h"
#include "os/os.h"

static void add_styled(trilha_buffer *line, const trilha_cli *cli, const char *code) {
  if (cli->err.colour) trilha_buffer_add_string(line, code);
}

/* What a verb tells by itself, as the result of what it was asked to do. */
static bool is_told_by_verb(const trilha_cli *cli, const char *name) {
  return strcmp(name, "event.refused") == 0 ||
         (cli->results_told && (strcmp(name, "event.duplicate") == 0 || strcmp(name, "event.handler_failed") == 0));
}

/* These begin a wait, or end a condition that was reported. Without them, the log's last line would be out of date. */
static bool is_state_change(const char *name) {
  static const char *const names[] = {"relay.breaker_closed", "webhook.breaker_closed",     "relay.store_back",
                                      "stream.resumed",       "postgres.listener_restored", "otlp.export_restored",
                                      "kafka.connected",      "consumer.standing_by",       "consumer.took_over",
                                      "kafka.topic_resumed"};
  for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
    if (strcmp(name, names[i]) == 0) return true;
  return false;
}

/* Warnings, errors and recoveries always, the rest with --verbose. The error that a verb returns is said by the verb.
 * May be called from any thread of the library: it only reads what does not change and writes one whole line. */
static void on_diagnostic(void *user, const trilha_diagnostic *diagnostic) {
  const trilha_cli *cli = user;
  const bool is_audit = strcmp(diagnostic->name, "console.viewed") == 0; /* it stands in for an audit row */
  bool detail = diagnostic->level < TRILHA_WARNING && !is_audit && !is_state_change(diagnostic->name);
  if (!cli->verbose && (detail || is_told_by_verb(cli, diagnostic->name))) return;
  TRILHA_BUFFER_SCOPED line;
  trilha_buffer_init(&line, 0);
  if (cli->err.terminal) trilha_buffer_add_string(&line, "\r\033[K"); /* over a line of progress */
  add_styled(&line, cli, diagnostic->level < TRILHA_WARNING ? "\033[2m" : "\033[33m");
  TRILHA_BUFFER_SCOPED message = {0}, completed = {0};
  trilha_cli_add_message(cli, &message, diagnostic->message);
  trilha_advice_add_text(&completed, &cli->advice, trilha_buffer_text(&message));
  trilha_cli_escape(&line, trilha_buffer_text(&completed));
  add_styled(&line, cli, "\033[0m");
  trilha_buffer_add_format(&line, " (%s", diagnostic->name);
  bool fields = cli->verbose || is_audit || !cli->err.terminal; /* a person sees what it is, a log file with what */
  for (size_t i = 0; fields && i < diagnostic->field_count; i++) {
    trilha_buffer_add_format(&line, " %s=", diagnostic->fields[i].name);
    trilha_cli_escape(&line, diagnostic->fields[i].text);
  }
  trilha_buffer_add_string(&line, ")\n");
  ssize_t written = write(cli->err.fd, line.data, line.size);
  (void)written; /* nowhere left to say it */
}

trilha_options trilha_cli_options(trilha_cli *cli) {
  return (trilha_options){.store_url = cli->store_url,
                          .keyring = cli->keyring,
                          .user = trilha_cli_user(cli->user, sizeof cli->user).data,
                          .diagnostics = {.emit = on_diagnostic, .user = cli}};
}

int trilha_cli_open(trilha_cli *cli, trilha **ret_handle) {
  trilha_config *config = NULL;
  trilha_error error = {0};
  int code = trilha_cli_apply_store(cli);
  if (code == TRILHA_EXIT_OK) code = trilha_cli_load_telemetry(cli, &config);
  if (code != TRILHA_EXIT_OK) return code;
  if (config != NULL) /* only a warning: telemetry stops no command */
    trilha_cli_check_pem_file(cli, trilha_config_text(config, TRILHA_SETTING_OTLP_CERTIFICATE).data);
  trilha_options options = trilha_cli_options(cli);
  trilha_status status = trilha_cli_open_with_telemetry(&options, config, ret_handle, &error);
  trilha_config_free(config); /* opening copied what it keeps */
  if (status == TRILHA_OK && trilha_cli_load_sealing(cli, *ret_handle, &error) != TRILHA_OK) {
    trilha_close(*ret_handle);
    *ret_handle = NULL;
    return trilha_cli_fail(cli, &error);
  }
  if (status == TRILHA_OK) trilha_cli_archive_offer(cli, *ret_handle);
  if (status == TRILHA_OK) return TRILHA_EXIT_OK;
  code = trilha_cli_fail(cli, &error);
  return status == TRILHA_USAGE ? code : TRILHA_EXIT_UNAVAILABLE;
}

trilha_text trilha_cli_user(char *room, size_t room_size) {
  trilha_os_user_name(room, room_size);
  return trilha_text_of(room);
}

trilha_status trilha_cli_read_bytes(const char *path, size_t max, trilha_buffer *ret_bytes, trilha_error *error) {
  return trilha_input_read(path, max, NULL, trilha_cli_interrupted(), ret_bytes, error);
}

trilha_status trilha_cli_read_file(const char *path, size_t max, trilha_buffer *ret_text, trilha_error *error) {
  trilha_input_decoder decoder = {0};
  return trilha_input_read(path, max, &decoder, trilha_cli_interrupted(), ret_text, error);
}
