/* cli/log/publish: `trilha publish`: one event, or with --ndjson a stream of them. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/error.h"
#include "cli/core/input_messages.h"
#include "cli/core/messages.h"
#include "cli/log/publish_internal.h"
#include "input/records.h"

/* clang-format off */
static const trilha_cli_option publish_options[] = {
    {"type",
     't',
     TRILHA_CLI_TEXT,
     false,
     0,
     "TYPE",
     {"event type, e.g. demanda.recebida (required)", "tipo do evento, p. ex. demanda.recebida (obrigatório)"}},
    {"origin",
     'o',
     TRILHA_CLI_TEXT,
     false,
     0,
     "ORIGIN",
     {"name of the publishing module or service, such as shop (required)", "nome do módulo ou serviço que publica, como shop (obrigatório)"}},
    {"event-id",
     0,
     TRILHA_CLI_TEXT,
     false,
     0,
     "UUID",
     {"the event's id; repeating it is safe; default: a new one", "id do evento; repeti-lo é seguro; padrão: um novo"}},
    {"schema-version",
     0,
     TRILHA_CLI_TEXT,
     false,
     0,
     "VERSION",
     {"version of the type's schema; default: 1.0.0", "versão do schema do tipo; padrão: 1.0.0"}},
    {"correlation-id",
     0,
     TRILHA_CLI_TEXT,
     false,
     0,
     "UUID",
     {"id shared by related events; default: the event's own id", "id comum a eventos relacionados; padrão: o id do próprio evento"}},
    {"timestamp",
     0,
     TRILHA_CLI_TEXT,
     false,
     0,
     "TIME",
     {"when it happened: ISO 8601 with Z or offset, a date, or a duration ago such as 1h; default: now",
      "quando aconteceu: ISO 8601 com Z ou deslocamento, data, ou duração atrás, como 1h; padrão: agora"}},
    {"tenant", 0, TRILHA_CLI_TEXT, false, 0, "ID", {"tenant it belongs to", "tenant a que pertence"}},
    {"company", 0, TRILHA_CLI_TEXT, false, 0, "ID", {"company it belongs to", "empresa a que pertence"}},
    {"aggregate-type",
     0,
     TRILHA_CLI_TEXT,
     false,
     0,
     "NAME",
     {"type of the entity that the event is about", "tipo da entidade de que o evento trata"}},
    {"aggregate-key",
     0,
     TRILHA_CLI_TEXT,
     false,
     0,
     "KEY",
     {"key of that entity", "chave dessa entidade"}},
    {"aggregate-sequence",
     0,
     TRILHA_CLI_NUMBER,
     false,
     1,
     "N",
     {"the event's sequence number within that entity", "número de sequência do evento nessa entidade"}},
    {"causation-id",
     0,
     TRILHA_CLI_TEXT,
     false,
     0,
     "UUID",
     {"id of the event that caused it", "id do evento que o causou"}},
    {"traceparent", 0, TRILHA_CLI_TEXT, false, 0, "TEXT", {"W3C trace context", "contexto de rastreamento W3C"}},
    {"tracestate", 0, TRILHA_CLI_TEXT, false, 0, "TEXT", {"W3C trace state", "estado de rastreamento W3C"}},
    {"file",
     'f',
     TRILHA_CLI_FILE,
     false,
     0,
     "FILE",
     {"read from FILE instead of standard input", "ler de ARQUIVO em vez da entrada padrão"}},
    {"ndjson",
     0,
     TRILHA_CLI_FLAG,
     false,
     0,
     NULL,
     {"read many whole requests: one JSON object a line, indented objects, or an array of them",
      "ler muitos pedidos inteiros: um objeto JSON por linha, objetos indentados ou um array deles"}},
    TRILHA_CLI_OPTIONS_END,
};

/* clang-format on */

/* Beyond the bus's own limit of 1 MiB, so that the bus is who refuses it. */
#define PAYLOAD_READ_MAX ((size_t)4 << 20)

static trilha_publication publication_of(const trilha_cli_args *args, trilha_text payload) {
  return (trilha_publication){
      .tipo = trilha_cli_text(args, "type"),
      .origem = trilha_cli_text(args, "origin"),
      .payload = payload,
      .event_id = trilha_cli_text(args, "event-id"),
      .versao_schema = trilha_cli_text(args, "schema-version"),
      .timestamp = trilha_cli_text(args, "timestamp"),
      .correlacao_id = trilha_cli_text(args, "correlation-id"),
      .tenant_id = trilha_cli_text(args, "tenant"),
      .company_id = trilha_cli_text(args, "company"),
      .aggregate_type = trilha_cli_text(args, "aggregate-type"),
      .aggregate_key = trilha_cli_text(args, "aggregate-key"),
      .aggregate_sequence = trilha_cli_number(args, "aggregate-sequence", 0),
      .causation_id = trilha_cli_text(args, "causation-id"),
      .traceparent = trilha_cli_text(args, "traceparent"),
      .tracestate = trilha_cli_text(args, "tracestate"),
  };
}

static void suggest_ndjson(trilha_cli *cli, const trilha_buffer *payload) {
  if (trilha_records_are_several(trilha_buffer_text(payload))) trilha_cli_hint(cli, SAY_USE_NDJSON);
}

static int publish_one(trilha_cli *cli, const trilha_cli_args *args, const char *path) {
  TRILHA_BUFFER_SCOPED payload;
  trilha *handle = NULL;
  trilha_error error = {0};
  trilha_publish_result result = {0};
  if (strcmp(path, "-") == 0 && isatty(STDIN_FILENO) == 1) trilha_cli_hint(cli, SAY_READING_TERMINAL);
  if (trilha_cli_read_file(path, PAYLOAD_READ_MAX, &payload, &error) != TRILHA_OK) {
    int failed = trilha_cli_fail(cli, &error);
    suggest_ndjson(cli, &payload);
    return failed;
  }
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  trilha_publication publication = publication_of(args, trilha_buffer_text(&payload));
  trilha_status outcome = cli->dry_run ? trilha_publish_check(handle, &publication, &result, &error)
                                       : trilha_publish(handle, &publication, &result, &error);
  if (outcome == TRILHA_OK) {
    trilha_cli_refuse_other_content(&result);
    outcome = trilha_error_copy(&error, &result.error);
  }
  if (outcome == TRILHA_OK) {
    trilha_cli_outcome_ok(cli, 0, &result);
  } else {
    trilha_cli_outcome_failed(cli, 0, &error, &result);
    suggest_ndjson(cli, &payload);
    status = trilha_cli_exit_of(&error);
  }
  trilha_publish_result_done(&result);
  trilha_close(handle);
  return status;
}

static int publish_many(trilha_cli *cli, const char *path) {
  trilha *handle = NULL;
  bool standard = strcmp(path, "-") == 0;
  int fd = standard ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) {
    trilha_cli_say(cli, SAY_OPEN_FAILED, path, strerror(errno));
    return TRILHA_EXIT_FAILED;
  }
  cli->results_told = true;
  trilha_error error = {0};
  int status = trilha_input_check_ahead(fd, standard ? "standard input" : path, &error) == TRILHA_OK
                   ? trilha_cli_open(cli, &handle)
                   : trilha_cli_fail(cli, &error);
  if (status == TRILHA_EXIT_OK) {
    status = trilha_cli_publish_stream(cli, handle, fd);
    trilha_close(handle);
  }
  if (!standard) close(fd);
  return status;
}

/* With --ndjson every request carries these itself. */
static const char *first_single_option(const trilha_cli_args *args) {
  for (size_t i = 0; i < args->given_count; i++) {
    const trilha_cli_option *o = args->given[i].option;
    bool of_the_verb =
        o >= publish_options && o < publish_options + (sizeof publish_options / sizeof publish_options[0] - 1);
    if (of_the_verb && strcmp(o->name, "ndjson") != 0 && strcmp(o->name, "file") != 0) return o->name;
  }
  return NULL;
}

static int trilha_cli_run_publish(trilha_cli *cli, const trilha_cli_args *args) {
  const char *path = trilha_cli_value(args, "file");
  if (path != NULL && args->operand_count > 0) return trilha_cli_usage(cli, SAY_FILE_TWICE);
  if (args->operand_count > 0) path = args->operands[0];
  if (path == NULL) path = "-";
  if (trilha_cli_has(args, "ndjson")) {
    const char *single = first_single_option(args);
    return single != NULL ? trilha_cli_usage(cli, SAY_NOT_TOGETHER, "ndjson", single) : publish_many(cli, path);
  }
  if (!trilha_cli_has(args, "type")) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "type");
  if (!trilha_cli_has(args, "origin")) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "origin");
  return publish_one(cli, args, path);
}

/* clang-format off */
const trilha_cli_verb trilha_cli_verb_publish =
  {.name = "publish",
   .summary = {"publish one event or a stream of them", "publicar um evento ou uma sequência deles"},
   .explains = {"Checks a payload against the schema of its type, redacts it as the type's rules say and appends it "
                "to the log. When the command ends with 0 the event is on disk.\n\nWith --ndjson every line is a "
                "whole request: tipo, origem, payload and optionally event_id, versao_schema, timestamp, "
                "correlacao_id, tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, "
                "causation_id, traceparent, tracestate. A bad line is reported with its number and the rest is still "
                "published; one result line each; exit status 1 if any failed.",
                "Confere o payload com o schema do seu tipo, redige-o conforme as regras do tipo e o "
                "acrescenta ao log. Quando o comando termina com 0 o evento está em disco.\n\nCom --ndjson "
                "cada linha é um pedido inteiro: tipo, origem, payload e opcionalmente event_id, "
                "versao_schema, timestamp, correlacao_id, tenant_id, company_id, aggregate_type, "
                "aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate. Uma linha ruim é "
                "relatada com seu número e o resto é publicado; um resultado por linha; código de saída 1 se "
                "alguma falhou."},
   .manual = "A payload may have 1 MiB. A timestamp is kept to 1/100 s. After a timeout, publish again with the same "
             "--event-id: the stored event is returned, and the command fails if its content differs.\n"
             "With --ndjson a line may have 2 MiB, empty lines are skipped, and unknown members are refused. Lines are "
             "published in batches that share a transaction. What has been read is published before the command waits "
             "for more. A store that cannot be written ends the run, and Ctrl-C ends it after the current batch.\n"
             "With --json, a result has line and status. A success also has sequence_number, event_id, duplicate and "
             "content (new, same or unknown). A failure has code, text, retriable and errors, a list of "
             "instance_pointer, schema_pointer, keyword and text. Without --ndjson there is no line, and event holds "
             "the stored event.",
   .operands = "[FILE]",
   .operand_kind = TRILHA_CLI_FILE,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = publish_options,
   .examples = {{"trilha publish --type demanda.recebida --origin D-1a payload.json",
                 {"the payload in a file", "o payload em um arquivo"}},
                {"echo '{…}' | trilha publish --type demanda.recebida --origin D-1a",
                 {"the payload from standard input", "o payload da entrada padrão"}},
                {"trilha publish --ndjson requests.ndjson --json",
                 {"a thousand requests, one result a line", "mil pedidos, um resultado por linha"}},
                {"trilha publish --dry-run --type demanda.recebida --origin D-1a payload.json",
                 {"validate it, and show what would be stored", "validar e mostrar o que seria gravado"}}},
   .run = trilha_cli_run_publish};
/* clang-format on */
