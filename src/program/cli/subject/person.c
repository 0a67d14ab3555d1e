/* cli/subject/person: `trilha subject id`, `report`, `export` and `erase`. */
#include "base/error.h"
#include "cli/subject/records.h"
#include "cli/subject/subject.h"

/* clang-format off */
#define SAY_SUBJECT_ERASED  "erased subject %s\n", "titular %s apagado\n"
#define SAY_SUBJECT_ALREADY "subject %s was erased before; nothing was sealed since\n", "o titular %s já foi apagado; nada foi selado desde então\n"
#define SAY_SUBJECT_WOULD   "would erase subject %s; this cannot be undone. Nothing changed: repeat with --yes\n", \
                            "apagaria o titular %s; isso não pode ser desfeito. Nada mudou: repita com --yes\n"
#define SAY_SUBJECT_LEFT    "erasure does not reach kept fields, unsalted hashes, consumers' copies or old backups of the keys", \
                            "o apagamento não alcança campos mantidos, hashes sem sal, cópias dos consumidores nem backups antigos das chaves"
#define SAY_SUBJECT_NO_EVENTS "nothing is held about this subject", "nada está guardado sobre este titular"
#define SAY_MENTIONED       "messages that mention the subject, but that no rule attributes to it alone, are not erased: check them with `trilha subject report`, and add --mentions to empty them", \
                            "mensagens que citam o titular, mas que nenhuma regra atribui só a ele, não são apagadas: confira com `trilha subject report` e use --mentions para esvaziá-las"
#define SAY_ERASE_WHOM      "give exactly one of SUBJECT, --list and --all", "informe exatamente um entre SUBJECT, --list e --all"
/* clang-format on */

static const char *const reason_required[] = {"reason", NULL};

static trilha_subject_request request_of(const trilha_cli_args *args) {
  return (trilha_subject_request){.subject = trilha_text_of(args->operands[0]),
                                  .tenant_id = trilha_cli_text(args, "tenant"),
                                  .kind = trilha_cli_text(args, "kind"),
                                  .reason = trilha_cli_text(args, "reason")};
}

static trilha_status print_id(trilha_cli *cli, const trilha_cli_args *args, trilha *handle, trilha_error *error) {
  char id[TRILHA_SUBJECT_ID_SIZE];
  const trilha_subject_request request = {.subject = trilha_text_of(args->operands[0]),
                                          .tenant_id = trilha_cli_text(args, "tenant"),
                                          .kind = trilha_cli_text(args, "kind")};
  trilha_status status = trilha_subject_id(handle, &request, id, error);
  if (status == TRILHA_OK) trilha_cli_putf(&cli->out, "%s\n", id);
  return status;
}

static int run_id(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_subject_run(cli, args, NULL, print_id);
}

typedef struct listing {
  trilha_cli_rows rows;
  trilha_text tenant_id;
  bool mentioned;
} listing;

static trilha_status add_count(void *user, const trilha_subject_record *r) {
  listing *l = user;
  trilha_cli_table *table = &l->rows.table;
  if (trilha_cli_subject_notice(l->rows.cli, r)) return TRILHA_OK;
  l->rows.count++;
  l->mentioned |= strcmp(r->state, "mentioned") == 0;
  const char *const texts[] = {r->kind, r->state, r->source, r->tipo == NULL ? r->id : r->tipo};
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) trilha_cli_table_add(table, trilha_text_of(texts[i]));
  trilha_cli_table_add(table, l->tenant_id);
  trilha_cli_table_add_number(table, r->count);
  return TRILHA_OK;
}

static trilha_status erase_as_json(trilha_cli *cli, const trilha_view_subject_call *call, trilha_error *error) {
  TRILHA_BUFFER_SCOPED json = {0};
  const trilha_status status = trilha_view_subject_result(&json, call, error);
  if (json.size != 0) trilha_cli_put_record(cli, &json);
  return status;
}

static trilha_status erase(trilha_cli *cli, const trilha_cli_args *args, trilha *handle, trilha_error *error) {
  static const char *const headings[] = {"KIND", "STATE", "SOURCE", "TIPO/DESTINATION", "TENANT", "COUNT"};
  TRILHA_CLI_SUBJECT_SCOPE_SCOPED scope = {0};
  trilha_subject_request request = request_of(args);
  trilha_erasure erasure = {0};
  listing l = {.tenant_id = request.tenant_id};
  request.dry_run = cli->dry_run || !trilha_cli_has(args, "yes");
  request.force = trilha_cli_has(args, "force");
  trilha_cli_subject_sources(cli, add_count, &l, &scope);
  scope.sources.scope.erase_mentions = trilha_cli_has(args, "mentions");
  scope.sources.scope.exact = trilha_cli_has(args, "exact");
  const trilha_view_subject_call call = {handle, request, scope.sources.scope, true,
                                         .lacks_outbox = scope.lacks_sources};
  if (cli->json) return trilha_cli_subject_finish(&scope, erase_as_json(cli, &call, error), error);
  trilha_cli_rows_begin(&l.rows, cli, headings, sizeof headings / sizeof headings[0]);
  const trilha_status status = trilha_cli_subject_finish(
      &scope, trilha_subject_erase_all(handle, &request, &scope.sources.scope, &erasure, error), error);
  if (status == TRILHA_OK && erasure.already_erased)
    trilha_cli_tell(cli, SAY_SUBJECT_ALREADY, erasure.subject_id);
  else if (status == TRILHA_OK && request.dry_run)
    trilha_cli_tell(cli, SAY_SUBJECT_WOULD, erasure.subject_id);
  else if (status == TRILHA_OK)
    trilha_cli_tell(cli, SAY_SUBJECT_ERASED, erasure.subject_id);
  /* With a status other than OK nothing is printed, which suits an empty table; the rows of a failure are shown. */
  trilha_cli_rows_end(&l.rows, l.rows.count == 0 ? TRILHA_NOT_FOUND : TRILHA_OK,
                      (trilha_cli_words){SAY_SUBJECT_NO_EVENTS});
  trilha_cli_flush(&cli->out);
  if (l.mentioned && !scope.sources.scope.erase_mentions) trilha_cli_hint(cli, SAY_MENTIONED);
  if (status == TRILHA_OK && !request.dry_run) trilha_cli_hint(cli, SAY_SUBJECT_LEFT);
  return status;
}

static int run_erase(trilha_cli *cli, const trilha_cli_args *args) {
  const int several = trilha_cli_has(args, "list") + trilha_cli_has(args, "all");
  if ((size_t)several + args->operand_count != 1) return trilha_cli_usage(cli, SAY_ERASE_WHOM);
  if (trilha_cli_has(args, "all") && !trilha_cli_has(args, "tenant"))
    return trilha_cli_usage(cli, SAY_OPTION_MISSING, "tenant");
  return trilha_cli_subject_run(cli, args, reason_required, several ? trilha_cli_erase_several : erase);
}

/* --- report and export ------------------------------------------------------------------------------------- */

/* Programs read `fields` and `event` of every line, so a record that is no event gets an empty one of its own type. */
static trilha_status put_line(trilha_cli *cli, const trilha_subject_record *r) {
  TRILHA_BUFFER_SCOPED line = {0};
  char now[TRILHA_TIMESTAMP_SIZE];
  if (strcmp(r->kind, "event") == 0) {
    trilha_buffer_add_text(&line, r->json);
  } else {
    trilha_timestamp_format(trilha_clock_wall_us(), now);
    const char *at = r->timestamp == NULL ? now : r->timestamp;
    const bool has_fields = r->code == NULL && (strcmp(r->kind, "message") == 0 || strcmp(r->kind, "revision") == 0);
    trilha_buffer_append(&line, r->json.data, r->json.size - 1);
    trilha_buffer_add_format(
        &line,
        "%s,\"event\":{\"sequence_number\":\"0\",\"event_id\":\"00000000-0000-0000-0000-000000000000\","
        "\"tipo\":\"trilha.subject.%s\",\"versao_schema\":\"1.0.0\",\"timestamp\":\"%s\",\"origem\":\"trilha\","
        "\"correlacao_id\":null,\"payload\":{},\"criado_em\":\"%s\",\"payload_estado\":\"%s\"}}",
        has_fields ? "" : ",\"fields\":[]", r->kind, at, at, strcmp(r->state, "erased") == 0 ? "apagado" : "redigido");
  }
  if (line.failed != TRILHA_OK) return line.failed;
  trilha_cli_put_json(&cli->out, trilha_buffer_text(&line));
  trilha_cli_puts(&cli->out, "\n");
  return TRILHA_OK;
}

static trilha_status add_record(void *user, const trilha_subject_record *r) {
  listing *l = user;
  trilha_cli *cli = l->rows.cli;
  /* Standard output has what is held, and in JSON also what makes the command fail. */
  if (r->code == NULL && trilha_cli_subject_notice(cli, r)) return TRILHA_OK;
  if (cli->json && r->json.data == NULL) return TRILHA_OK;
  if (cli->json) {
    l->rows.count++;
    const trilha_status status = put_line(cli, r);
    if (status != TRILHA_OK) return status;
  } else if (!trilha_cli_subject_notice(cli, r)) {
    const char *const texts[] = {r->kind, r->source, r->id, r->timestamp, r->tipo, r->state, r->fields, r->detail};
    l->rows.count++;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
      trilha_cli_table_add(&l->rows.table, trilha_text_of(texts[i]));
  }
  return cli->out.os_errno != 0 ? TRILHA_CANCELLED : TRILHA_OK;
}

static trilha_status report(trilha_cli *cli, const trilha_cli_args *args, trilha *handle, trilha_error *error) {
  static const char *const headings[] = {"KIND", "SOURCE", "ID", "TIMESTAMP", "TIPO", "STATE", "FIELDS", "DETAIL"};
  TRILHA_CLI_SUBJECT_SCOPE_SCOPED scope = {0};
  trilha_subject_request request = request_of(args);
  listing l = {0};
  request.with_values = strcmp(cli->verb->name, "export") == 0;
  trilha_cli_subject_sources(cli, add_record, &l, &scope);
  scope.sources.scope.exact = trilha_cli_has(args, "exact");
  trilha_cli_rows_begin(&l.rows, cli, headings, sizeof headings / sizeof headings[0]);
  const trilha_status status =
      trilha_cli_subject_finish(&scope, trilha_subject_search(handle, &request, &scope.sources.scope, error), error);
  trilha_cli_rows_end(&l.rows, l.rows.count == 0 ? status : TRILHA_OK, (trilha_cli_words){SAY_SUBJECT_NO_EVENTS});
  return status;
}

static int run_report(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_subject_run(cli, args, NULL, report);
}

static int run_export(trilha_cli *cli, const trilha_cli_args *args) {
  cli->json = true;
  return trilha_cli_subject_run(cli, args, reason_required, report);
}

/* clang-format off */
#define TENANT {"tenant", 0, TRILHA_CLI_TEXT, false, 0, "ID", {"the tenant_id of the subject's events; default: none", "o tenant_id dos eventos do titular; padrão: nenhum"}}
#define KIND {"kind", 0, TRILHA_CLI_TEXT, false, 0, "KIND", {"the categoria of the subject's rules; default: none", "a categoria das regras do titular; padrão: nenhuma"}}
#define EXACT {"exact", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"the same id in another tenant or of another kind is another person", "o mesmo id em outro tenant ou de outra categoria é outra pessoa"}}
#define ONE_SUBJECT .operands = "SUBJECT", .operand_kind = TRILHA_CLI_TEXT, .operands_min = 1, .operands_max = 1

static const trilha_cli_option id_options[] = {TENANT, KIND, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_subject_id =
  {.noun = "subject",
   .name = "id",
   .summary = {"print the id by which tombstones name a person", "mostrar o id que identifica uma pessoa nos avisos de apagamento"},
   .explains = {"Prints the keyed hash that stands for the subject in tombstones (titular_id), the audit trail and the ledger. It survives erasure and key rotation.",
                "Mostra o hash com chave que representa o titular nos avisos de apagamento (titular_id), na auditoria e no livro de apagamentos. "
                "Ele não muda com o apagamento nem com a rotação de chaves."},
   ONE_SUBJECT,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING,
   .options = id_options,
   .examples = {{"trilha subject id cidadao-17 --tenant acme",
                 {"to find the person in the audit trail", "para achar a pessoa na trilha de auditoria"}}},
   .run = run_id};

static const trilha_cli_option report_options[] = {TENANT, KIND, EXACT, SUBJECT_REASON("", ""), TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_subject_report =
  {.noun = "subject",
   .name = "report",
   .summary = {"list what is held about a person", "listar o que está guardado sobre uma pessoa"},
   .explains = {"Lists the subject's events and dead letters, and its messages, error texts and inbox results in the outboxes of this database and of "
                "the configuration. Shows no sealed value. Reads the whole log and every outbox, and fails if one could not be searched. Audited.",
                "Lista os eventos e as cartas mortas do titular, e suas mensagens, textos de erro e resultados de inbox nos outboxes deste banco e da "
                "configuração. Não mostra nenhum valor selado. Lê o log inteiro e cada outbox, e falha se algum não pôde ser lido. Auditado."},
   ONE_SUBJECT,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_JSON,
   .options = report_options,
   .examples = {{"trilha subject report cidadao-17", {"what is held, or what an erasure left", "o que está guardado, ou o que restou de um apagamento"}}},
   .run = run_report};

static const trilha_cli_option export_options[] = {TENANT, KIND, EXACT, SUBJECT_REASON_REQUIRED, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_subject_export =
  {.noun = "subject",
   .name = "export",
   .summary = {"write what is held about a person, with the values", "escrever o que está guardado sobre uma pessoa, com os valores"},
   .explains = {"Writes the report as JSON lines, with this subject's sealed values opened. Those of other subjects stay sealed. Audited.",
                "Escreve o relatório em linhas JSON, com os valores selados deste titular abertos. Os de outros titulares continuam selados. Auditado."},
   ONE_SUBJECT,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING,
   .options = export_options,
   .examples = {{"trilha subject export cidadao-17 --reason 'request 88' > answer.jsonl", {"answer a request for access", "responder a um pedido de acesso"}}},
   .run = run_export};

static const trilha_cli_option erase_options[] = {
    TENANT,
    KIND,
    EXACT,
    SUBJECT_REASON_REQUIRED,
    {"list", 0, TRILHA_CLI_TEXT, false, 0, "FILE", {"erase the subjects in this file, one a line; without --yes, show whom each line matches", "apagar os titulares deste arquivo, um por linha; sem --yes, mostrar a quem cada linha corresponde"}},
    {"all", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"erase every subject of --tenant; reads the whole log", "apagar todos os titulares de --tenant; lê o log inteiro"}},
    {"force", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"although nothing was sealed yet, so that waiting messages arrive erased", "mesmo que nada tenha sido selado, para que mensagens pendentes cheguem apagadas"}},
    {"mentions", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"also empty the outbox payloads that the report lists as mentioned", "esvaziar também os payloads de outbox que o relatório lista como mentioned"}},
    {"yes", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"erase; without it nothing changes", "apagar; sem esta opção nada muda"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_subject_erase =
  {.noun = "subject",
   .name = "erase",
   .summary = {"make a person's sealed data unreadable for good", "tornar os dados selados de uma pessoa ilegíveis para sempre"},
   .explains = {"Records the erasure in the ledger, destroys the subject's key, waits a second for running processes, and appends the event "
                "trilha.titular_apagado. Then it removes the subject's data from outboxes and inboxes. "
                "After a failure, run it again. The ledger is the setting erasure_ledger, or the keyring's file name with '.erasures'. Audited.",
                "Anota o apagamento no livro, destrói a chave do titular, espera um segundo pelos processos em execução e acrescenta o evento "
                "trilha.titular_apagado. Depois remove os dados do titular dos outboxes e inboxes. "
                "Após uma falha, execute de novo. O livro é o ajuste erasure_ledger, ou o nome do arquivo de chaves com '.erasures'. Auditado."},
   .manual = "Messages that were enqueued before the erasure reach the log erased. An erasure does not reach kept "
             "fields, unsalted hashes, outboxes that are not registered, consumers' copies, or old backups of the "
             "keys.",
   .operands = "[SUBJECT]", .operand_kind = TRILHA_CLI_TEXT, .operands_max = 1,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = erase_options,
   .examples = {{"trilha subject erase cidadao-17 --reason 'request 89' --yes", {"this cannot be undone", "isso não pode ser desfeito"}}},
   .run = run_erase};
/* clang-format on */
