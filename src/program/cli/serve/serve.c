/* cli/serve/serve: `trilha serve`: its log, its signals and its main loop. */
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "cli/serve/notify.h"
#include "cli/serve/serve_internal.h"
#include "cli/serve/serve_messages.h"
#include "cli/service/handlers.h"
#include "cli/service/service.h"
#include "os/os.h"
#include "view/object.h"

/* --- diagnostics: one JSON object a line ------------------------------------------------------------------------ */

static void add_field(trilha_buffer *line, const trilha_field *field) {
  if (field->is_number)
    trilha_json_put_raw(line, field->name, field->text);
  else
    trilha_json_put_text(line, field->name, field->text.data == NULL ? TRILHA_TEXT("") : field->text);
}

enum { LINE_BYTES_MAX = 4096 }; /* Linux's PIPE_BUF; that of macOS would drop ordinary lines */

typedef struct json_log {
  int fd;
  bool verbose;
  pthread_mutex_t mutex; /* what follows, and one writer at a time */
  int64_t lost;          /* lines since the last one that was written */
} json_log;

/* A reader that has stopped reading must not stop the service: what does not fit into its pipe is dropped and counted.
 */
static void write_line(json_log *log, const trilha_buffer *line) {
  struct pollfd p = {.fd = log->fd, .events = POLLOUT};
  bool fits = line->size <= LINE_BYTES_MAX && poll(&p, 1, 0) == 1 && (p.revents & POLLOUT) != 0;
  if (!fits || write(log->fd, line->data, line->size) != (ssize_t)line->size) log->lost++;
}

static void begin_line(trilha_buffer *line, const char *level, const char *name, const char *message) {
  char now[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(trilha_clock_wall_us(), now);
  trilha_json_open(line);
  trilha_json_put_string(line, "time", now);
  trilha_json_put_string(line, "level", level);
  trilha_json_put_string(line, "name", name);
  trilha_json_put_string(line, "message", message);
}

static void tell_lost(json_log *log) {
  TRILHA_BUFFER_SCOPED line;
  trilha_buffer_init(&line, 0);
  begin_line(&line, "warning", "serve.log_lost", "earlier log lines were dropped because the log queue was full");
  trilha_json_put_number(&line, "lines", log->lost);
  trilha_buffer_add_string(&line, "}\n");
  int64_t lost = log->lost;
  log->lost = 0;
  write_line(log, &line);
  if (log->lost != 0) log->lost = lost;
}

/* From any thread; each line is one write. */
static void emit_json(void *user, const trilha_diagnostic *d) {
  static const char *const levels[] = {"debug", "info", "warning", "error"};
  json_log *log = user;
  if (!log->verbose && d->level < TRILHA_INFO) return;
  TRILHA_BUFFER_SCOPED line;
  trilha_buffer_init(&line, 0);
  begin_line(&line, levels[d->level], d->name, d->message);
  for (size_t i = 0; i < d->field_count; i++) add_field(&line, &d->fields[i]);
  trilha_buffer_add_string(&line, "}\n");
  pthread_mutex_lock(&log->mutex);
  if (log->lost != 0) tell_lost(log);
  write_line(log, &line);
  pthread_mutex_unlock(&log->mutex);
}

/* --- signals -------------------------------------------------------------------------------------------------------
 */

/* Before any thread is made, so that all of them leave the signals to the one loop below. */
static bool signals_open(trilha_os_signals *signals) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGINT);
  sigaddset(&set, SIGTERM);
  sigaddset(&set, SIGHUP);
  pthread_sigmask(SIG_BLOCK, &set, NULL);
  return trilha_os_signals_open(signals, &set);
}

static void reload(trilha_cli *cli, const trilha_cli_args *args, trilha_service *service) {
  trilha_config *config = NULL;
  trilha_cli_notify("RELOADING=1");
  const trilha_file_digest file = trilha_file_digest_of(cli->config_path);
  trilha_error error = {0};
  (void)trilha_cli_reload_config(cli, args, &config, &error); /* a failure leaves NULL */
  trilha_service_reload(service, config, file, &error);
  trilha_config_free(config);
  trilha_cli_come_to_rest();
  trilha_cli_notify("READY=1");
}

static int listen_and_announce(trilha_cli *cli, const trilha_cli_args *args, trilha_service *service) {
  trilha_error error = {0};
  if (trilha_service_listen(service, &error) != TRILHA_OK) return trilha_cli_fail(cli, &error);
  if (service->server == NULL) return TRILHA_EXIT_OK;
  const char *status_address = trilha_config_text(service->config, TRILHA_SETTING_STATUS_ADDRESS).data;
  if (service->runs_api)
    trilha_cli_tell(cli, SAY_SERVING, trilha_config_text(service->config, TRILHA_SETTING_API_ADDRESS).data,
                    trilha_serve_api_port(service->server), status_address, trilha_serve_status_port(service->server));
  else
    trilha_cli_tell(cli, SAY_SERVING_WITHOUT_API, status_address, trilha_serve_status_port(service->server));
  trilha_cli_puts(&cli->out, "\n");
  if (trilha_cli_has(args, "dev")) (void)trilha_cli_show_error_codes(cli); /* it told what stopped it */
  trilha_cli_come_to_rest();
  trilha_cli_flush(&cli->out);
  return TRILHA_EXIT_OK;
}

static int run_until_stopped(trilha_cli *cli, const trilha_cli_args *args, trilha_service *service,
                             trilha_os_signals *signals) {
  int watchdog_ms = trilha_cli_watchdog_ms(), status = TRILHA_EXIT_OK;
  while (status == TRILHA_EXIT_OK) {
    struct pollfd p = {.fd = signals->fd, .events = POLLIN};
    bool retries = service->server == NULL && (watchdog_ms < 0 || watchdog_ms > TRILHA_PART_RESTART_MS_MIN);
    int ready = poll(&p, 1, retries ? TRILHA_PART_RESTART_MS_MIN : watchdog_ms);
    if (ready < 0 && errno != EINTR) break;
    if (watchdog_ms > 0) trilha_cli_notify("WATCHDOG=1");
    if (ready == 0 && service->server == NULL) status = listen_and_announce(cli, args, service);
    const int number = ready <= 0 ? 0 : trilha_os_signals_next(signals);
    if (number == 0) continue;
    if (number != SIGHUP) break;
    reload(cli, args, service);
  }
  return status;
}

/* --- the subcommand ---------------------------------------------------------------------------------------------- */

static int run_service(trilha_cli *cli, const trilha_cli_args *args, trilha_service *service,
                       trilha_os_signals *signals) {
  trilha_config *config = NULL;
  trilha_error error = {0};
  service->file = trilha_file_digest_of(cli->config_path);
  int status = trilha_cli_load_config(cli, args, &config);
  if (status != TRILHA_EXIT_OK) return status;
  if (trilha_service_start(service, config, &error) != TRILHA_OK) {
    status = trilha_cli_fail(cli, &error);
    const bool is_of_file = error.status == TRILHA_USAGE || trilha_handlers_is_refusal(&error);
    return is_of_file || service->supervisor == NULL ? status : TRILHA_EXIT_UNAVAILABLE;
  }
  status = listen_and_announce(cli, args, service);
  if (status != TRILHA_EXIT_OK) return status;
  trilha_cli_notify("READY=1");
  status = run_until_stopped(cli, args, service, signals);
  trilha_cli_notify("STOPPING=1");
  trilha_cli_say(cli, SAY_SERVE_STOPPING);
  trilha_cli_flush(&cli->err);
  return status;
}

static int trilha_cli_run_serve(trilha_cli *cli, const trilha_cli_args *args) {
  trilha_cli_user(cli->user, sizeof cli->user);
  if (trilha_cli_has(args, "reload")) return trilha_cli_reload_service(cli, args);
  trilha_os_signals signals;
  if (!signals_open(&signals)) {
    trilha_error error = {0};
    trilha_error_set_errno(&error, TRILHA_IO, "THREAD_FAILED", errno, "cannot wait for signals");
    return trilha_cli_fail(cli, &error);
  }
  json_log log = {.fd = cli->err.fd, .verbose = cli->verbose};
  pthread_mutex_init(&log.mutex, NULL);
  trilha_service service = {.cli = cli, .diagnostics = {.emit = emit_json, .user = &log}};
  int status = run_service(cli, args, &service, &signals);
  trilha_service_done(&service, status);
  trilha_os_signals_close(&signals);
  return status;
}

/* clang-format off */
static const trilha_cli_option serve_options[] = {
    CONFIG_OPTION,
    {"only", 0, TRILHA_CLI_TEXT, false, 0, "PARTS",
     {"run only these parts, separated by commas, such as api,worker/billing", "executar só estas partes, separadas por vírgulas, como api,worker/billing"}},
    {"skip", 0, TRILHA_CLI_TEXT, false, 0, "PARTS",
     {"do not run these parts, such as purge,consumer", "não executar estas partes, como purge,consumer"}},
    {"reload", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"start nothing: ask every running instance to reload, as SIGHUP does, and show the results", "não iniciar nada: pedir a cada instância em execução que recarregue, como o SIGHUP, e mostrar os resultados"}},
    {"dev",
     0,
     TRILHA_CLI_FLAG,
     false,
     0,
     NULL,
     {"for development: lists the error codes and their HTTP statuses at the start",
      "para desenvolver: lista no início os códigos de erro e seus status HTTP"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_serve =
  {.name = "serve",
   .summary = {"run everything that trilha.yaml declares", "executar tudo o que o trilha.yaml declara"},
   .explains = {"Runs the parts that the configuration declares: setup/SOURCE (outbox and routes), worker/SOURCE/DESTINATION, consumer/COLONY, purge/SOURCE and api. A part that fails is restarted with backoff, and the others go on. Several instances share the work. A second listener answers /livez, /readyz, /metrics and /statusz. Both listen on loopback by default.\n\nAn API request needs an allowed address and a bearer token (JWT); the API does not start without keys. No route publishes.\n\nSIGHUP applies a changed file, or refuses it and keeps the old one. SIGTERM waits for running requests, sends and handlers. Diagnostics are JSON lines on standard error. serve.alerts.command runs when an alert begins or ends; 'trilha config show' lists the settings.",
                "Executa as partes que a configuração declara: setup/FONTE (outbox e rotas), "
                "worker/FONTE/DESTINO, consumer/COLÔNIA, purge/FONTE e api. Uma parte que falha é reiniciada "
                "após uma pausa crescente, e as outras continuam. Várias instâncias dividem o trabalho. Um "
                "segundo endereço responde /livez, /readyz, /metrics e /statusz. Ambos escutam no loopback "
                "por padrão.\n\nUm pedido à API precisa de um endereço permitido e de um token (JWT); sem "
                "chaves a API não inicia. Nenhuma rota publica.\n\nSIGHUP aplica um arquivo alterado, ou o "
                "recusa e mantém o antigo. SIGTERM espera pedidos, envios e handlers em andamento. Os "
                "diagnósticos são linhas JSON na saída de erros. serve.alerts.command roda quando um alerta "
                "começa ou termina; 'trilha config show' lista as configurações."},
   .manual = "With serve.migrate it first creates or upgrades the event log and the outboxes. A reload restarts only "
             "the parts that changed. --only and --skip take kinds, names or shell patterns. Under systemd it reports "
             "readiness and pings the watchdog.\n"
             "With serve.api.certificate and serve.api.certificate_key, the API accepts only TLS 1.2 and 1.3. The key "
             "must have mode 0600, or 0640 if root owns it. serve.access.jwks_url is the https address of an identity "
             "provider's keys, which are fetched in the background; serve.access.jwks_ca replaces the system's trusted "
             "certificates for it.",
   .operands = "",
   .shared = TRILHA_CLI_WHOLE_CONFIG | TRILHA_CLI_STORE,
   .options = serve_options,
   .examples = {{"trilha serve --config /etc/trilha/trilha.yaml", {"as a service", "como serviço"}},
                {"trilha serve --only worker", {"an instance that only delivers", "uma instância que só entrega"}},
                {"trilha serve --reload", {"after a change of the file", "após alterar o arquivo"}}},
   .run = trilha_cli_run_serve};
/* clang-format on */
