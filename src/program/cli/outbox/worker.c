/* cli/outbox/worker: `trilha worker run`: a relay whose transport is the event log, standard output, a webhook or a
 * program.
 */
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "cli/core/messages.h"
#include "cli/core/stop.h"
#include "cli/kafka/settings.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "cli/outbox/relays.h"
#include "cli/outbox/webhook_settings.h"
#include "cli/serve/serve_internal.h"
#include "sources/source_check.h"
#include "transport/exec/exec.h"

enum { SECONDS_MAX = 86400, COUNT_MAX = 1000000 };

typedef struct worker {
  trilha_cli *cli;
  trilha_exec_transport exec;
  pthread_mutex_t lines; /* standard output: one message at a time, whichever source it is of */
  trilha_cli_relays relays;
} worker;

/* --- transports: each returns as trilha_send says
 * ------------------------------------------------------------------------ */

static bool put_line(worker *w, trilha_text json) {
  pthread_mutex_lock(&w->lines);
  trilha_cli_put(&w->cli->out, json);
  trilha_cli_puts(&w->cli->out, "\n");
  bool written = trilha_cli_flush(&w->cli->out);
  pthread_mutex_unlock(&w->lines);
  return written;
}

static trilha_status send_to_stdout(void *user, const trilha_envelope *envelope, trilha_error *error) {
  worker *w = user;
  char *json = NULL;
  size_t size = 0;
  trilha_status status = trilha_envelope_to_json(envelope, &json, &size, error);
  if (status != TRILHA_OK) return status;
  bool written = put_line(w, (trilha_text){json, size});
  trilha_free(json);
  if (written) return TRILHA_OK;
  trilha_cli_relays_stop(&w->relays); /* nobody reads any more: the message stays for the next worker */
  return trilha_error_set_errno(error, TRILHA_UNAVAILABLE, "OUTPUT_FAILED", w->cli->out.os_errno,
                                "standard output cannot be written");
}

/* --- options
 * ---------------------------------------------------------------------------------------------------------------- */

static int take_number(trilha_cli *cli, const trilha_cli_args *args, const char *name, int max, unsigned scale,
                       unsigned *value) {
  if (!trilha_cli_has(args, name)) return TRILHA_EXIT_OK;
  int64_t given = trilha_cli_number(args, name, 0);
  if (given > max) return trilha_cli_usage(cli, SAY_NUMBER_TOO_LARGE, name, max);
  *value = (unsigned)given * scale;
  return TRILHA_EXIT_OK;
}

/* What the command line says goes before what the source says. */
static int take_windows(trilha_cli *cli, const trilha_cli_args *args, trilha_relay_options *o) {
  const struct {
    const char *name;
    int max;
    unsigned scale;
    unsigned *value;
  } numbers[] = {
      {"timeout", SECONDS_MAX, 1000, &o->timeout_ms},     {"lease", SECONDS_MAX, 1000, &o->lease_ms},
      {"backoff", SECONDS_MAX, 1000, &o->backoff_max_ms}, {"attempts", COUNT_MAX, 1, &o->attempts_max},
      {"quota", COUNT_MAX, 1, &o->tenant_quota},          {"weight", TRILHA_RELAY_WORKERS_MAX, 1, &o->workers},
      {"batch", TRILHA_RELAY_LANES_MAX, 1, &o->lanes}};
  int status = TRILHA_EXIT_OK;
  for (size_t i = 0; status == TRILHA_EXIT_OK && i < sizeof numbers / sizeof numbers[0]; i++)
    status = take_number(cli, args, numbers[i].name, numbers[i].max, numbers[i].scale, numbers[i].value);
  return status;
}

/* --- running
 * ------------------------------------------------------------------------------------------------------------------ */

static int add_relay(worker *w, const trilha_cli_args *args, const trilha_transport *transport,
                     const trilha_config_source *source) {
  trilha_relay_options o = {.outbox = trilha_cli_outbox_options(w->cli, args),
                            .transports = transport,
                            .transport_count = 1,
                            .once = trilha_cli_has(args, "once"),
                            .credential = trilha_cli_value(args, "service")};
  trilha_error error = {0};
  trilha_status status = TRILHA_OK;
  if (source != NULL) {
    o.outbox.url = source->store.data;
    o.outbox.schema = source->schema.data;
    trilha_source_relay(source, &o);
    status = trilha_source_check_retention(source, &error);
    if (status != TRILHA_OK) trilha_error_while(&error, "reading the source %s", source->name.data);
  }
  if (status != TRILHA_OK) return trilha_cli_fail(w->cli, &error);
  int taken = take_windows(w->cli, args, &o);
  if (taken != TRILHA_EXIT_OK) return taken;
  status = trilha_cli_relays_add(&w->relays, &o, source == NULL ? NULL : source->name.data, &error);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(w->cli, &error);
}

/* The command line's outbox, or each of the sources that has the destination. */
static int add_relays(worker *w, const trilha_cli_args *args, const trilha_transport *transport,
                      const trilha_cli_sources *sources) {
  int status = sources->count == 0 ? add_relay(w, args, transport, NULL) : TRILHA_EXIT_OK;
  for (size_t i = 0; status == TRILHA_EXIT_OK && i < sources->count; i++)
    if (trilha_cli_source_serves(sources->list[i], transport->destination))
      status = add_relay(w, args, transport, sources->list[i]);
  if (status == TRILHA_EXIT_OK && w->relays.count == 0)
    return trilha_cli_usage(w->cli, SAY_NO_SOURCE_SERVES, transport->destination.data);
  return status;
}

static int run_relays(worker *w) {
  trilha_cli_stop stop = {.signals = -1, .wake = -1};
  trilha_relay_counts counts = {0};
  trilha_error error = {0};
  trilha_status status = trilha_cli_stop_watch(&stop, trilha_cli_relays_stop, &w->relays, &error);
  if (status == TRILHA_OK) status = trilha_cli_relays_run(&w->relays, &error);
  trilha_cli_stop_done(&stop);
  trilha_cli_relays_count(&w->relays, &counts);
  if (status != TRILHA_OK) return trilha_cli_fail(w->cli, &error);
  trilha_cli_say(w->cli, SAY_WORKER_DONE, (long long)counts.sent, (long long)counts.failed, (long long)counts.dead);
  bool held = false;
  for (size_t i = 0; i < w->relays.count; i++) held |= w->relays.each[i].breaker_open;
  if (held)
    trilha_cli_say(w->cli, SAY_WORKER_HELD);
  else if (counts.failed > 0 || counts.dead > 0)
    trilha_cli_hint(w->cli, SAY_WORKER_WHY);
  else if (counts.sent == 0 && !trilha_cli_relays_held_by_restore(&w->relays))
    trilha_cli_hint(w->cli, SAY_WORKER_IDLE);
  if (w->cli->out.os_errno != EPIPE) return TRILHA_EXIT_OK; /* other failures of the output are told for every verb */
  /* The reader of a listing may have seen enough; this one is a destination, and a message did not reach it. */
  trilha_cli_say(w->cli, SAY_OUTPUT_FAILED, strerror(EPIPE));
  return TRILHA_EXIT_FAILED;
}

/* The program's words with the NULL that ends them; the caller frees the array. */
static char **words_of(const trilha_cli_args *args) {
  char **argv = calloc(args->command_count + 1, sizeof *argv);
  for (size_t i = 0; argv != NULL && i < args->command_count; i++) argv[i] = args->command[i];
  return argv;
}

/* Of registered sources the log is the configuration's own store. */
static int open_log(trilha_cli *cli, const trilha_cli_args *args, trilha **ret_handle) {
  const char *producer = cli->store_url, *log = trilha_cli_value(args, "log");
  if (log != NULL) cli->store_url = log;
  int status = trilha_cli_open(cli, ret_handle);
  cli->store_url = producer;
  return status;
}

/* What the transport needs: each may be there or not. */
typedef struct way {
  trilha *handle;
  trilha_webhook *webhook;
  trilha_kafka_producer *kafka;
  trilha_transport transport;
} way;

static int open_stdout(worker *w, const trilha_cli_args *args, const trilha_cli_sources *sources, way *out) {
  out->transport.send = send_to_stdout;
  out->transport.user = w;
  out->transport.at_once = 1;
  out->transport.guarantee = TRILHA_GUARANTEE_BEST_EFFORT;
  out->transport.because = "the reader of standard output does not acknowledge lines";
  return TRILHA_EXIT_OK;
}

static int open_exec(worker *w, const trilha_cli_args *args, const trilha_cli_sources *sources, way *out) {
  w->exec = (trilha_exec_transport){words_of(args), w->cli->err.fd, trilha_cli_escape};
  out->transport.send = trilha_exec_transport_send;
  out->transport.user = &w->exec;
  out->transport.guarantee = TRILHA_GUARANTEE_DURABLE;
  return w->exec.argv == NULL ? trilha_cli_usage(w->cli, SAY_NO_MEMORY) : TRILHA_EXIT_OK;
}

static int open_bus(worker *w, const trilha_cli_args *args, const trilha_cli_sources *sources, way *out) {
  int status = open_log(w->cli, args, &out->handle);
  out->transport.send = trilha_send_to_bus;
  out->transport.user = out->handle;
  out->transport.guarantee = TRILHA_GUARANTEE_DURABLE;
  return status;
}

static int open_webhook(worker *w, const trilha_cli_args *args, const trilha_cli_sources *sources, way *out) {
  int status = trilha_cli_webhook_open(w->cli, args, &out->webhook);
  if (status == TRILHA_EXIT_OK) out->transport = trilha_webhook_transport(out->webhook, out->transport.destination);
  return status;
}

static int open_kafka(worker *w, const trilha_cli_args *args, const trilha_cli_sources *sources, way *out) {
  const trilha_diagnostics diagnostics = trilha_cli_options(w->cli).diagnostics;
  TRILHA_BUFFER_SCOPED settings = {0};
  trilha_error error = {0};
  const int status = trilha_cli_kafka_settings(w->cli, true, &settings);
  if (status != TRILHA_EXIT_OK) return status;
  if (trilha_kafka_producer_new(trilha_buffer_text(&settings), &diagnostics, &out->kafka, &error) != TRILHA_OK)
    return trilha_cli_fail(w->cli, &error);
  out->transport = trilha_kafka_transport(out->kafka, out->transport.destination);
  return TRILHA_EXIT_OK;
}

/* Each transport with the option that selects it. */
static const struct {
  const char *option;
  int (*open)(worker *w, const trilha_cli_args *args, const trilha_cli_sources *sources, way *out);
} transports[] = {
    {"bus", open_bus}, {"stdout", open_stdout}, {"exec", open_exec}, {"webhook", open_webhook}, {"kafka", open_kafka}};

static int pick_transport(trilha_cli *cli, const trilha_cli_args *args, size_t *ret_index) {
  int ways = 0;
  for (size_t i = 0; i < sizeof transports / sizeof transports[0]; i++) {
    if (!trilha_cli_has(args, transports[i].option)) continue;
    ways++;
    *ret_index = i;
  }
  if (trilha_cli_text(args, "destination").size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "destination");
  return ways == 1 ? TRILHA_EXIT_OK : trilha_cli_usage(cli, SAY_WORKER_TRANSPORT);
}

static int trilha_cli_run_worker(trilha_cli *cli, const trilha_cli_args *args) {
  worker w = {.cli = cli, .lines = PTHREAD_MUTEX_INITIALIZER};
  trilha_cli_sources sources = {.count = 0};
  way out = {.transport.destination = trilha_cli_text(args, "destination")};
  size_t picked = 0;
  int status = pick_transport(cli, args, &picked);
  if (status == TRILHA_EXIT_OK) status = trilha_cli_sources_take(cli, args, &sources);
  trilha_cli_stop_hold();
  if (status == TRILHA_EXIT_OK) status = transports[picked].open(&w, args, &sources, &out);
  if (status == TRILHA_EXIT_OK) status = add_relays(&w, args, &out.transport, &sources);
  trilha_cli_come_to_rest();
  if (status == TRILHA_EXIT_OK) status = run_relays(&w);
  trilha_cli_relays_done(&w.relays);
  trilha_webhook_free(out.webhook);
  trilha_kafka_producer_free(out.kafka);
  trilha_close(out.handle);
  trilha_cli_sources_done(&sources);
  free(w.exec.argv);
  return status;
}

/* clang-format off */
static const trilha_cli_option worker_options[] = {
    SCHEMA_ALONE,
    SOURCES,
    DESTINATION("the destination to deliver to (required)", "o destino das entregas (obrigatório)"),
    {"bus", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"publish them into the event log", "publicá-las no log de eventos"}},
    {"log", 0, TRILHA_CLI_TEXT, false, 0, "URL",
     {"with --bus: the log's store; default: --store, or with sources the configuration's store",
      "com --bus: o banco do log; padrão: --store ou, com fontes, o store da configuração"}},
    {"stdout", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"write each as a JSON line", "escrever cada uma como uma linha JSON"}},
    {"kafka", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"write each to its topic, by the configuration's section kafka", "gravar cada uma no seu tópico, pela seção kafka da configuração"}},
    {"webhook", 0, TRILHA_CLI_TEXT, false, 0, "URL",
     {"POST each as a CloudEvent; only 2xx accepts it", "enviar cada uma por POST como CloudEvent; só 2xx a aceita"}},
    {"secret-file", 0, TRILHA_CLI_TEXT, false, 0, "FILE",
     {"with --webhook: a private file of whsec_ signing secrets, newest first; or "
      "TRILHA_WEBHOOK_SECRETS; default: unsigned",
      "com --webhook: arquivo privado com os segredos whsec_ de assinatura, o mais novo primeiro; "
      "ou TRILHA_WEBHOOK_SECRETS; padrão: sem assinatura"}},
    {"structured", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"with --webhook: use CloudEvents structured mode (one JSON object)", "com --webhook: usar o modo estruturado do CloudEvents (um objeto JSON)"}},
    {"allow-network", 0, TRILHA_CLI_TEXT, true, 0, "CIDR",
     {"with --webhook: allow this private or special network; may be repeated",
      "com --webhook: permitir esta rede privada ou especial; pode ser repetida"}},
    {"ca-file", 0, TRILHA_CLI_TEXT, false, 0, "FILE",
     {"with --webhook: certificates to trust instead of the system's", "com --webhook: certificados confiáveis em vez dos do sistema"}},
    TRILHA_CLI_WEBHOOK_OPTIONS,
    {"exec", 'x', TRILHA_CLI_COMMAND, false, 0, "CMD ARG…",
     {"run a program for each message, which it reads as a JSON line; takes all arguments up to "
      "the end or to --",
      "executar um programa por mensagem, que ele lê como linha JSON; recebe todos os argumentos "
      "até o fim ou até --"}},
    {"timeout", 0, TRILHA_CLI_NUMBER, false, 1, "SECONDS", {"timeout of one send; default 10", "tempo limite de um envio; padrão 10"}},
    {"lease", 0, TRILHA_CLI_NUMBER, false, 1, "SECONDS",
     {"lease duration; default 30; must exceed --timeout by more than 5", "duração do lease; padrão 30; deve superar --timeout em mais de 5"}},
    {"attempts", 0, TRILHA_CLI_NUMBER, false, 1, "N", {"attempts before a message becomes a dead letter; default 10", "tentativas antes de a mensagem virar dead letter; padrão 10"}},
    {"backoff", 0, TRILHA_CLI_NUMBER, false, 1, "SECONDS",
     {"maximum backoff between attempts; default 300", "backoff máximo entre tentativas; padrão 300"}},
    {"quota", 0, TRILHA_CLI_NUMBER, false, 1, "N",
     {"maximum lanes in flight for one tenant; default 8, and more while a backlog lasts",
      "máximo de faixas em curso por tenant; padrão 8, e mais enquanto houver backlog"}},
    {"batch", 0, TRILHA_CLI_NUMBER, false, 1, "N",
     {"lanes that one thread has in flight, at most 256; default 16, and more while a backlog lasts",
      "faixas que uma thread tem em curso, no máximo 256; padrão 16, e mais enquanto houver backlog"}},
    {"weight", 0, TRILHA_CLI_NUMBER, false, 1, "N",
     {"worker threads, each with its own connection; default 1", "threads do worker, cada uma com sua conexão; padrão 1"}},
    {"service", 0, TRILHA_CLI_TEXT, false, 0, "CREDENTIAL",
     {"the credential for service grants; default on PostgreSQL: the login", "a credencial para as concessões de serviço; padrão no PostgreSQL: o login"}},
    {"once", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"exit when nothing is due; failed messages wait for the next run", "sair quando nada estiver pronto para envio; as mensagens que falharam esperam a próxima execução"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_worker_run =
  {.noun = "worker",
   .name = "run",
   .summary = {"deliver an outbox's messages to a destination", "entregar as mensagens de um outbox a um destino"},
   .explains = {"Sends each message at least once, in order within its aggregate. Any number of workers may "
                "share an outbox. The first SIGTERM waits for the sends in progress.\n\nWith --exec, exit "
                "status 0 accepts a message and 65 makes it a dead letter. 69 or 75 means that the "
                "destination is down: after five failures in a row, its lanes are held and use no more "
                "attempts. With --attempts below 5, a message can become a dead letter before that. A "
                "timeout counts the same. Any other status is retried with backoff. The last line of "
                "standard error is kept as the reason, with the payload's words masked.\n\nWith --webhook, 2xx accepts a message, and 400, 413, "
                "415 or 422 makes it a dead letter. The URL must resolve to a public address or one in "
                "--allow-network. Secrets come from a file or the environment; TRILHA_WEBHOOK_AUTHORIZATION "
                "sets the Authorization header.",
                "Envia cada mensagem ao menos uma vez, em ordem dentro do seu agregado. Vários workers podem "
                "dividir um outbox. O primeiro SIGTERM espera os envios em andamento.\n\nCom --exec, o "
                "código de saída 0 aceita a mensagem e 65 a torna dead letter. 69 ou 75 indica que o destino "
                "caiu: após cinco falhas seguidas, as faixas ficam retidas e não gastam mais tentativas. Com "
                "--attempts abaixo de 5, uma mensagem pode virar dead letter antes disso. Um timeout conta do "
                "mesmo modo. Outro código gera nova tentativa com backoff. A última linha da saída de erros "
                "fica como motivo, com as "
                "palavras do payload mascaradas.\n\nCom --webhook, 2xx aceita a mensagem, e 400, 413, 415 ou "
                "422 a torna dead letter. A URL deve resolver para um endereço público ou de "
                "--allow-network. Os segredos vêm de um arquivo ou do ambiente; TRILHA_WEBHOOK_AUTHORIZATION "
                "define o cabeçalho Authorization."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING,
   .options = worker_options,
   .examples = {{"trilha worker run --schema billing --destination log --bus", {"into the event log", "para o log de eventos"}},
                {"trilha worker run --schema billing --destination shop --webhook https://shop.example/hook --secret-file hook.secret",
                 {"to somebody's server, signed", "para um webhook, com assinatura"}},
                {"trilha worker run --schema billing --destination erp --exec ./send-to-erp",
                 {"by a program of yours", "por um programa seu"}}},
   .run = trilha_cli_run_worker};
/* clang-format on */
