/* cli/serve/console: `trilha console`: the web console on loopback, for whoever runs the command. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/error.h"
#include "cli/kafka/settings.h"
#include "cli/serve/serve_internal.h"
#include "config/declared.h"
#include "console/console.h"
#include "doctor/doctor.h"
#include "os/os.h"
#include "serve/serve.h"
#include "sources/declaration.h"
#include "view/object.h"

enum { NAME_SIZE = 64, PORT_MOST = 65535, TYPED_SIZE = 256 };

/* --- a store without a configuration -------------------------------------------------------------------------- */

static void add_source(void *user, const trilha_doctor_outbox *outbox) {
  char name[NAME_SIZE] = "";
  for (size_t i = 0; i + 1 < sizeof name && outbox->name[i] != '\0'; i++)
    name[i] = (char)(outbox->name[i] == '_' ? '-' : outbox->name[i]);
  trilha_json_open(user);
  trilha_json_put_string(user, "name", name);
  trilha_json_put_string(user, "store", outbox->url);
  if (outbox->schema != NULL) trilha_json_put_string(user, "schema", outbox->schema);
  trilha_json_close(user);
}

/* If no source is configured and the store holds outboxes, adds these as sources. */
static trilha_status find_sources(trilha_config *config, trilha_error *error) {
  const trilha_doctor_options where = {.store_url = trilha_config_text(config, TRILHA_SETTING_STORE).data};
  size_t count = 0;
  trilha_config_outboxes(config, &count);
  if (count > 0) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED found;
  trilha_buffer_init(&found, 0);
  trilha_doctor_each_outbox(&where, add_source, &found);
  if (found.size == 0) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  trilha_buffer_add_format(&json, "{\"sources\":[%s]}", trilha_buffer_text(&found).data);
  const trilha_config_sources sources = {.yaml = trilha_buffer_text(&json), .path = "the store's outboxes"};
  trilha_config *discovered = NULL;
  trilha_status status = trilha_config_load(&sources, &discovered, error);
  if (status == TRILHA_OK) trilha_config_adopt_sources(config, discovered);
  return status;
}

/* --- running -------------------------------------------------------------------------------------------------- */

static bool print_link(trilha_cli *cli, trilha_serve *server) {
  char code[TRILHA_CONSOLE_SECRET_SIZE];
  if (!trilha_serve_new_login_code(server, code)) return false;
  trilha_cli_putf(&cli->out, "http://127.0.0.1:%u/console/login?code=%s\n", trilha_serve_api_port(server), code);
  return trilha_cli_flush(&cli->out);
}

/* Enter on the terminal, or SIGUSR1, prints another link. A background job must not read the terminal. */
static void wait_for_end(trilha_cli *cli, trilha_serve *server, trilha_os_signals *signals) {
  struct pollfd waits[] = {{.fd = signals->fd, .events = POLLIN}, {.fd = -1, .events = POLLIN}};
  if (tcgetpgrp(STDIN_FILENO) == getpgrp()) waits[1].fd = STDIN_FILENO;
  if (waits[1].fd < 0)
    trilha_cli_hint(cli, "The link works once. SIGUSR1 prints another; SIGTERM ends the console.",
                    "O link funciona uma vez. SIGUSR1 imprime outro; SIGTERM encerra o console.");
  else
    trilha_cli_hint(
        cli, "Open the link in a browser; it works once. Enter prints another; Ctrl-C ends the console.",
        "Abra o link em um navegador; ele funciona uma vez. Enter imprime outro; Ctrl-C encerra o console.");
  for (;;) {
    char typed[TYPED_SIZE];
    if (poll(waits, 2, -1) < 0) {
      if (errno == EINTR) continue;
      return;
    }
    if (waits[0].revents != 0 && trilha_os_signals_next(signals) != SIGUSR1) return;
    if (waits[0].revents == 0 && read(STDIN_FILENO, typed, sizeof typed) <= 0)
      waits[1].fd = -1;
    else
      print_link(cli, server);
  }
}

/* *ret_log stays NULL for an installation that has only outboxes. */
static trilha_status open_log(const trilha_config *config, const trilha_options *options, trilha **ret_log,
                              trilha_error *error) {
  trilha_declaration declaration;
  trilha_status status = trilha_declaration_init(&declaration, config, error);
  declaration.options.declared.without_log = false; /* serve.event_log is a setting of the service */
  const bool has_log = status == TRILHA_OK && trilha_doctor_expects_log(&declaration.options);
  trilha_declaration_done(&declaration);
  if (!has_log) return status;
  status = trilha_open(options, ret_log, error);
  return status == TRILHA_OK ? trilha_cli_use_kafka(*ret_log, config, error) : status;
}

static int serve_console(trilha_cli *cli, const trilha_cli_args *args, trilha_config *config,
                         trilha_os_signals *signals) {
  trilha_options options = trilha_cli_options(cli);
  const trilha_serve_local local = {cli->user, (unsigned)trilha_cli_number(args, "port", 0),
                                    trilha_cli_has(args, "read-only")};
  trilha_serve_options serving = {.diagnostics = options.diagnostics, .local = &local};
  trilha_serve *server = NULL;
  trilha_error error = {0};
  options.store_url = trilha_config_text(config, TRILHA_SETTING_STORE).data;
  if (options.keyring == NULL) options.keyring = trilha_config_text(config, TRILHA_SETTING_KEYRING).data;
  trilha_status status = open_log(config, &options, &serving.handle, &error);
  if (status == TRILHA_OK) status = find_sources(config, &error);
  serving.config = config;
  if (status == TRILHA_OK) status = trilha_serve_start(&serving, &server, &error);
  int code = status == TRILHA_OK ? TRILHA_EXIT_FAILED : trilha_cli_fail(cli, &error);
  if (status == TRILHA_OK && print_link(cli, server)) {
    wait_for_end(cli, server, signals);
    code = TRILHA_EXIT_OK;
  }
  trilha_serve_stop(server);
  trilha_close(serving.handle);
  return code;
}

static int run_console(trilha_cli *cli, const trilha_cli_args *args) {
  static const int wanted[] = {SIGINT, SIGTERM, SIGHUP, SIGUSR1};
  if (trilha_cli_number(args, "port", 0) > PORT_MOST)
    return trilha_cli_usage(cli, "--port is at most 65535", "--port é no máximo 65535");
  sigset_t set;
  sigemptyset(&set);
  for (size_t i = 0; i < sizeof wanted / sizeof wanted[0]; i++) sigaddset(&set, wanted[i]);
  pthread_sigmask(SIG_BLOCK, &set, NULL); /* before any thread starts */
  trilha_os_signals signals;
  trilha_config *config = NULL;
  trilha_error error = {0};
  if (!trilha_os_signals_open(&signals, &set)) {
    trilha_error_set_errno(&error, TRILHA_IO, "THREAD_FAILED", errno, "cannot wait for signals");
    return trilha_cli_fail(cli, &error);
  }
  int status = trilha_cli_load_config(cli, args, &config);
  if (status == TRILHA_EXIT_OK) status = serve_console(cli, args, config, &signals);
  trilha_config_free(config);
  trilha_os_signals_close(&signals);
  return status;
}

/* clang-format off */
static const trilha_cli_option console_options[] = {
    CONFIG_OPTION,
    {"port", 'p', TRILHA_CLI_NUMBER, false, 0, "PORT", {"listen on this port of 127.0.0.1; default: any free one", "escutar nesta porta de 127.0.0.1; padrão: qualquer uma livre"}},
    {"read-only", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"log in as a viewer, who cannot change anything", "entrar como leitor, que não pode alterar nada"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_console =
  {.name = "console",
   .summary = {"open the web console on this machine", "abrir o console web nesta máquina"},
   .explains = {"Serves the web console on 127.0.0.1 and prints a link that logs you in once. It shows the store and the "
                "configuration's sources, or without sources the outboxes in the store. It runs no workers or consumers. "
                "Actions are audited under your login name. For a team, configure `console` in trilha.yaml and run "
                "'trilha serve'.",
                "Serve o console web em 127.0.0.1 e imprime um link que dá acesso uma única vez. Ele mostra o banco e as "
                "fontes da configuração ou, sem fontes, os outboxes do banco. Não executa workers nem consumidores. As "
                "ações são auditadas com seu nome de login. Para uma equipe, configure `console` no trilha.yaml e execute "
                "'trilha serve'."},
   .manual = "Enter or SIGUSR1 prints another link.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_WHOLE_CONFIG,
   .options = console_options,
   .examples = {{"trilha console", {"for the local store", "para o banco local"}},
                {"trilha console --port 8900 --read-only", {"behind an SSH tunnel", "atrás de um túnel SSH"}}},
   .run = run_console};
/* clang-format on */
