/* cli/outbox/worker: `trilha worker run`: runs the service's worker parts of one destination in the foreground. */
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
#include "cli/outbox/sources.h"
#include "cli/outbox/worker_entry.h"
#include "cli/serve/serve_internal.h"
#include "cli/service/supervisor.h"

typedef struct worker {
  trilha_cli *cli;
  trilha_foreground foreground;
  trilha_cli_sources registered;
  trilha_config *declared, *proxy, *kafka; /* sections of the file; each may be NULL */
  trilha_cli_worker_entry entries[TRILHA_CONFIG_SOURCES_MAX];
  size_t count;
  trilha_diagnostics sink;
  _Atomic int64_t revived; /* dead letters that turned out to be part of an outage */
} worker;

/* --- the entries ------------------------------------------------------------------------------------------------ */

static bool sends_by(const trilha_cli_worker_entry *entry, const char *kind) {
  return strcmp(entry->destination.transport->name, kind) == 0;
}

/* With registered sources, the log is the configuration's own store. */
static int open_log(worker *w, const trilha_cli_args *args) {
  const char *producer = w->cli->store_url, *log = trilha_cli_value(args, "log");
  if (log != NULL) w->cli->store_url = log;
  w->cli->of_outbox = false;
  const int status = trilha_cli_open(w->cli, &w->foreground.log);
  w->cli->of_outbox = true;
  w->cli->store_url = producer;
  return status;
}

/* Also loads what the entry's transport needs. A source for which there is no transport is left out. */
static int add_entry(worker *w, const trilha_cli_args *args, const trilha_config_source *source) {
  trilha_cli_worker_entry *entry = &w->entries[w->count];
  const int status = trilha_cli_worker_entry_init(entry, w->cli, args, source, w->declared);
  if (status != TRILHA_EXIT_OK || entry->destination.transport == NULL) {
    trilha_cli_worker_entry_done(entry);
    return status != TRILHA_EXIT_OK || trilha_cli_has(args, "all-sources")
               ? status
               : trilha_cli_usage(w->cli, SAY_WORKER_TRANSPORT);
  }
  w->count++;
  if (sends_by(entry, "log") && w->foreground.log == NULL) return open_log(w, args);
  if (sends_by(entry, "webhook") && w->proxy == NULL) return trilha_cli_load_optional(w->cli, "proxy", &w->proxy);
  if (sends_by(entry, "kafka") && w->kafka == NULL) return trilha_cli_kafka_config(w->cli, true, &w->kafka);
  return TRILHA_EXIT_OK;
}

/* The command line's outbox, or each registered source that has the destination. */
static int add_entries(worker *w, const trilha_cli_args *args, bool has_transport) {
  const trilha_text name = trilha_cli_text(args, "destination");
  const trilha_outbox_options own = trilha_cli_outbox_options(w->cli, args);
  const trilha_config_source unnamed = {.store = trilha_text_of(own.url), .schema = trilha_text_of(own.schema)};
  int status = trilha_cli_load_entries(w->cli, "destinations", name.data, has_transport, &w->declared);
  if (status == TRILHA_EXIT_OK && w->registered.count == 0) status = add_entry(w, args, &unnamed);
  for (size_t i = 0; status == TRILHA_EXIT_OK && i < w->registered.count; i++)
    if (!has_transport || trilha_cli_source_serves(w->registered.list[i], name))
      status = add_entry(w, args, w->registered.list[i]);
  if (status != TRILHA_EXIT_OK || w->count > 0) return status;
  return has_transport ? trilha_cli_usage(w->cli, SAY_NO_SOURCE_SERVES, name.data)
                       : trilha_cli_usage(w->cli, SAY_WORKER_TRANSPORT);
}

/* --- running ---------------------------------------------------------------------------------------------------- */

static int print_summary(trilha_cli *cli, const trilha_foreground *result) {
  trilha_cli_say(cli, SAY_WORKER_DONE, (long long)result->sent, (long long)result->failed, (long long)result->dead);
  if (result->held_by_breaker)
    trilha_cli_say(cli, SAY_WORKER_HELD);
  else if (result->failed > 0 || result->dead > 0)
    trilha_cli_hint(cli, SAY_WORKER_WHY);
  else if (result->sent == 0 && !result->held_by_restore)
    trilha_cli_hint(cli, SAY_WORKER_IDLE);
  if (cli->out.os_errno != EPIPE) return TRILHA_EXIT_OK; /* every subcommand reports other failures of its output */
  /* The reader of a listing may have seen enough; this one is a destination, and a message did not reach it. */
  trilha_cli_say(cli, SAY_OUTPUT_FAILED, strerror(EPIPE));
  return TRILHA_EXIT_FAILED;
}

static void count_revived(void *user, const trilha_diagnostic *diagnostic) {
  worker *w = user;
  for (size_t i = 0; strcmp(diagnostic->name, "relay.revived") == 0 && i < diagnostic->field_count; i++) {
    const trilha_field *field = &diagnostic->fields[i];
    char digits[24];
    (void)snprintf(digits, sizeof digits, "%.*s", (int)field->text.size, field->text.data);
    if (strcmp(field->name, "messages") == 0) w->revived += strtoll(digits, NULL, 10);
  }
  if (w->sink.emit != NULL) w->sink.emit(w->sink.user, diagnostic);
}

static int run_parts(worker *w) {
  w->sink = trilha_cli_options(w->cli).diagnostics;
  trilha_plan plan = {
      .cli = w->cli, .sink = {count_revived, w}, .foreground = &w->foreground, .kind = &trilha_part_kind_worker};
  trilha_error error = {0};
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < w->count; i++) {
    const trilha_cli_worker_entry *entry = &w->entries[i];
    plan.config = sends_by(entry, "kafka") ? w->kafka : w->proxy;
    status = trilha_plan_add(&plan, &(trilha_part_spec){.source = &entry->source, .item = &entry->destination}, &error);
    /* Now, so that the memory which this needs once is released below. */
    if (status == TRILHA_OK) status = trilha_planned_open(plan.parts[i], &error);
  }
  trilha_cli_come_to_rest();
  if (status == TRILHA_OK) status = trilha_supervisor_run(&plan, &error);
  trilha_plan_done(&plan);
  w->foreground.dead -= w->revived < w->foreground.dead ? w->revived : w->foreground.dead;
  return status == TRILHA_OK ? print_summary(w->cli, &w->foreground) : trilha_cli_fail(w->cli, &error);
}

static int trilha_cli_run_worker(trilha_cli *cli, const trilha_cli_args *args) {
  worker w = {.cli = cli,
              .foreground = {.once = trilha_cli_has(args, "once"), .cli = cli, .cli_lock = PTHREAD_MUTEX_INITIALIZER}};
  const char *kind = NULL;
  if (trilha_cli_text(args, "destination").size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "destination");
  if (trilha_cli_transport_flags(args, &kind) > 1) return trilha_cli_usage(cli, SAY_WORKER_TRANSPORT);
  int status = trilha_cli_sources_take(cli, args, &w.registered);
  trilha_cli_stop_hold();
  if (status == TRILHA_EXIT_OK) status = add_entries(&w, args, kind != NULL);
  if (status == TRILHA_EXIT_OK) status = run_parts(&w);
  trilha_close(w.foreground.log);
  for (size_t i = 0; i < w.count; i++) trilha_cli_worker_entry_done(&w.entries[i]);
  trilha_config_free(w.declared);
  trilha_config_free(w.proxy);
  trilha_config_free(w.kafka);
  trilha_cli_sources_done(&w.registered);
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
    {"attempts", 0, TRILHA_CLI_NUMBER, false, 1, "N",
     {"attempts before a message becomes a dead letter; default: retry for a day, or 10 with --backoff",
      "tentativas antes de a mensagem virar dead letter; padrão: tentar por um dia, ou 10 com --backoff"}},
    {"backoff", 0, TRILHA_CLI_NUMBER, false, 1, "SECONDS",
     {"maximum backoff between attempts; default 300", "backoff máximo entre tentativas; padrão 300"}},
    {"quota", 0, TRILHA_CLI_NUMBER, false, 1, "N",
     {"maximum lanes in flight for one tenant, counting all workers; default: half of each thread's lanes",
      "máximo de faixas em curso por tenant, somando todos os workers; padrão: metade das faixas de cada thread"}},
    {"max-in-flight", 0, TRILHA_CLI_NUMBER, false, 1, "N",
     {"maximum requests in flight to the destination, counting all workers of the outbox; default: no limit",
      "máximo de requisições em curso ao destino, somando todos os workers do outbox; padrão: sem limite"}},
    {"batch", 0, TRILHA_CLI_NUMBER, false, 1, "N",
     {"lanes that one thread has in flight, at most 256; default 16, and more while a backlog lasts",
      "faixas que uma thread tem em curso, no máximo 256; padrão 16, e mais enquanto houver backlog"}},
    {"weight", 0, TRILHA_CLI_NUMBER, false, 1, "N",
     {"worker threads; default 1", "threads do worker; padrão 1"}},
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
                "destination is down: after five failures in a row, the tenant is retried slowly and uses no more "
                "attempts, while other tenants go on. With --attempts below 5, a message can become a dead letter before that. A "
                "timeout counts the same. Any other status is retried with backoff. The last line of "
                "standard error is kept as the reason, with the payload's words masked.\n\nWith --webhook, 2xx accepts a message, and 400, 413, "
                "415 or 422 makes it a dead letter. The URL must resolve to a public address or one in "
                "--allow-network. Secrets come from a file or the environment; TRILHA_WEBHOOK_AUTHORIZATION "
                "sets the Authorization header.",
                "Envia cada mensagem ao menos uma vez, em ordem dentro do seu agregado. Vários workers podem "
                "dividir um outbox. O primeiro SIGTERM espera os envios em andamento.\n\nCom --exec, o "
                "código de saída 0 aceita a mensagem e 65 a torna dead letter. 69 ou 75 indica que o destino "
                "caiu: após cinco falhas seguidas, o tenant é tentado devagar e sem gastar tentativas, e os outros seguem. Com "
                "--attempts abaixo de 5, uma mensagem pode virar dead letter antes disso. Um timeout conta do "
                "mesmo modo. Outro código gera nova tentativa com backoff. A última linha da saída de erros "
                "fica como motivo, com as "
                "palavras do payload mascaradas.\n\nCom --webhook, 2xx aceita a mensagem, e 400, 413, 415 ou "
                "422 a torna dead letter. A URL deve resolver para um endereço público ou de "
                "--allow-network. Os segredos vêm de um arquivo ou do ambiente; TRILHA_WEBHOOK_AUTHORIZATION "
                "define o cabeçalho Authorization."},
   .manual = "The first SIGTERM or SIGINT also releases the lanes that are not being sent. An idle worker on "
             "PostgreSQL polls once a second. NOTIFY trilha_outbox, 'SCHEMA' after a commit wakes it, unless it is "
             "behind a transaction-mode pooler.\n"
             "Flags override the configuration. Without a transport flag, the destination runs as trilha.yaml declares it. With "
             "one, it keeps the declared limits and service. With the declared URL, --webhook also keeps the "
             "webhook's settings, except structured, id_per_revision and the proxy.\n"
             "A webhook's Retry-After holds that tenant for the time that it names. Other failures are retried, and "
             "redirects are not followed.",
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
