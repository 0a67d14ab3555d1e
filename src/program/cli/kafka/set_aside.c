/* cli/kafka/set_aside: `trilha kafka set-aside`: lists, retries or discards records that were not delivered. */
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/kafka/settings.h"
#include "cli/serve/serve_internal.h"
#include "view/kafka.h"

static trilha_status put_record(void *user, const trilha_kafka_set_aside *record) {
  trilha_cli_rows *r = user;
  r->count++;
  if (r->cli->json) {
    TRILHA_CLI_PUT_RECORD(r->cli, trilha_view_kafka_set_aside, record);
    return TRILHA_OK;
  }
  trilha_cli_table_add(&r->table, record->colonia);
  trilha_cli_table_add(&r->table, record->topic);
  trilha_cli_table_add_number(&r->table, record->partition);
  trilha_cli_table_add_number(&r->table, record->offset);
  trilha_cli_table_add(&r->table, record->code);
  const trilha_cli_words gone = {"Kafka no longer has the record", "o Kafka não tem mais o registro"};
  trilha_cli_table_add(&r->table, record->gone ? trilha_text_of(trilha_cli_choose(r->cli, gone)) : record->reason);
  return TRILHA_OK;
}

static int list(trilha_cli *cli, trilha *handle, const trilha_kafka_set_aside_filter *filter, int64_t limit) {
  static const char *const headings[] = {"COLONIA", "TOPIC", "PARTITION", "OFFSET", "CODE", "REASON"};
  trilha_error error = {0};
  trilha_cli_rows r;
  trilha_cli_rows_begin(&r, cli, headings, sizeof headings / sizeof *headings);
  r.table.right[2] = r.table.right[3] = r.table.firm[4] = true;
  const trilha_status status = trilha_kafka_set_aside_list(handle, filter, limit, put_record, &r, &error);
  trilha_cli_rows_end(&r, status, (trilha_cli_words){"no record was set aside", "nenhum registro foi posto de lado"});
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

static int settle(trilha_cli *cli, trilha *handle, const trilha_kafka_set_aside_filter *filter, bool retry,
                  trilha_text reason) {
  trilha_error error = {0};
  int64_t records = 0, gone = 0;
  const trilha_status status =
      retry ? trilha_kafka_set_aside_retry(handle, filter, (trilha_text){0}, reason, &records, &gone, &error)
            : trilha_kafka_set_aside_discard(handle, filter, (trilha_text){0}, reason, &records, &error);
  if (status != TRILHA_OK) return trilha_cli_fail(cli, &error);
  if (cli->json)
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_kafka_settled, retry, records, gone);
  else if (retry)
    trilha_cli_tell(
        cli, "records requested: %lld. The colony's consumer delivers them within seconds, or at its next start\n",
        "registros pedidos: %lld. O consumidor da colônia os entrega em segundos, ou na próxima execução\n",
        (long long)records);
  else
    trilha_cli_tell(cli, "records discarded: %lld\n", "registros descartados: %lld\n", (long long)records);
  if (gone == 0) return TRILHA_EXIT_OK;
  trilha_cli_flush(&cli->out);
  trilha_cli_say(cli,
                 "records that retention has removed from Kafka: %lld (KAFKA_RECORD_GONE). Have their producer send "
                 "them again, then remove them from this list with --discard",
                 "registros que a retenção removeu do Kafka: %lld (KAFKA_RECORD_GONE). Peça ao produtor que os envie "
                 "de novo, e depois tire-os desta lista com --discard",
                 (long long)gone);
  return TRILHA_EXIT_FAILED;
}

static int run_set_aside(trilha_cli *cli, const trilha_cli_args *args) {
  const bool retry = trilha_cli_has(args, "retry"), discard = trilha_cli_has(args, "discard");
  const trilha_text reason = trilha_cli_text(args, "reason");
  const trilha_kafka_set_aside_filter filter = {.colonia = trilha_cli_text(args, "colony"),
                                                .code = trilha_cli_text(args, "code"),
                                                .topic = trilha_cli_text(args, "topic"),
                                                .partition = trilha_cli_number(args, "partition", 0),
                                                .offset = trilha_cli_number(args, "offset", 0),
                                                .has_partition = trilha_cli_has(args, "partition"),
                                                .has_offset = trilha_cli_has(args, "offset"),
                                                .with_waiting = true};
  if (retry && discard)
    return trilha_cli_usage(cli, "give --retry or --discard, not both", "use --retry ou --discard, não ambos");
  if ((retry || discard) && trilha_cli_has(args, "limit"))
    return trilha_cli_usage(
        cli, "--limit applies only to the list; choose records with --code, --topic, --partition and --offset",
        "--limit vale só para a lista; escolha os registros com --code, --topic, --partition e --offset");
  if ((retry || discard) && reason.size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "reason");
  if (discard && filter.has_offset && (filter.topic.data == NULL || !filter.has_partition))
    return trilha_cli_usage(cli, SAY_OPTION_MISSING, filter.has_partition ? "topic" : "partition");
  trilha *handle = NULL;
  int code = retry ? trilha_cli_open_with_kafka(cli, false, &handle) : trilha_cli_open(cli, &handle);
  if (code != TRILHA_EXIT_OK) return code;
  code = retry || discard ? settle(cli, handle, &filter, retry, reason)
                          : list(cli, handle, &filter, trilha_cli_number(args, "limit", 100));
  trilha_close(handle);
  return code;
}

/* clang-format off */
static const trilha_cli_option set_aside_options[] = {
    CONFIG_OPTION,
    {"colony", 0, TRILHA_CLI_TEXT, false, 0, "COLONY", {"only this colony", "só esta colônia"}},
    {"code", 0, TRILHA_CLI_TEXT, false, 0, "CODE", {"only records with this code", "só registros com este código"}},
    {"topic", 0, TRILHA_CLI_TEXT, false, 0, "TOPIC", {"only this topic", "só este tópico"}},
    {"partition", 0, TRILHA_CLI_NUMBER, false, 0, "N", {"only this partition", "só esta partição"}},
    {"offset", 0, TRILHA_CLI_NUMBER, false, 0, "N", {"only this offset", "só este offset"}},
    {"limit", 0, TRILHA_CLI_NUMBER, false, 1, "N", {"most rows; default 100, at most 10000", "máximo de linhas; padrão 100, no máximo 10000"}},
    {"retry", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"have the consumer read them again", "fazer o consumidor lê-los de novo"}},
    {"discard", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"give them up; a waiting record only by its code or offset", "desistir deles; de um registro em espera, só pelo código ou offset"}},
    {"reason", 0, TRILHA_CLI_TEXT, false, 0, "TEXT", {"why to retry or discard, for the audit trail", "por que repetir ou descartar, para a trilha de auditoria"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_kafka_set_aside =
  {.noun = "kafka",
   .name = "set-aside",
   .summary = {"list, retry or discard records that were not delivered", "listar, repetir ou descartar registros não entregues"},
   .explains = {"Lists the records that wait for their version to be registered, and those that consumers passed in the last 30 days because they were not valid events, newest first. Their content stays in Kafka only. With --retry the colony's consumer reads the invalid ones again; the exit status is 1 if retention has removed any.",
                "Lista os registros que esperam o registro da sua versão, e os que os consumidores pularam nos últimos 30 dias por não serem eventos válidos, o mais novo primeiro. O conteúdo fica só no Kafka. Com --retry o consumidor da colônia lê os inválidos de novo; o código de saída é 1 se a retenção removeu algum."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = set_aside_options,
   .examples = {{"trilha kafka set-aside", {"the newest 100", "os 100 mais novos"}},
                {"trilha kafka set-aside --retry --colony D-4 --reason 'schema fixed'", {"deliver them after all", "entregá-los afinal"}}},
   .run = run_set_aside};
/* clang-format on */
