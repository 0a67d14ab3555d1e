/* cli/subject/grants: `trilha subject grant`, `revoke` and `grants`. */
#include "cli/subject/subject.h"

/* clang-format off */
#define SAY_SEALED_GRANTED "the colony may now open the sealed fields of this type\n", "a colônia agora pode abrir os campos selados deste tipo\n"
#define SAY_SEALED_REVOKED "revoked; running consumers stop opening this type within a second\n", \
                           "revogada; consumidores em execução deixam de abrir este tipo em até um segundo\n"
#define SAY_NO_SEALED_GRANTS "no colony may open sealed fields", "nenhuma colônia pode abrir campos selados"
/* clang-format on */

int trilha_cli_subject_run(trilha_cli *cli, const trilha_cli_args *args, const char *const *required,
                           trilha_cli_subject_work work) {
  trilha *handle = NULL;
  trilha_error error = {0};
  for (; required != NULL && *required != NULL; required++)
    if (trilha_cli_text(args, *required).size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, *required);
  int code = trilha_cli_open(cli, &handle);
  if (code == TRILHA_EXIT_OK && work(cli, args, handle, &error) != TRILHA_OK && cli->out.os_errno == 0)
    code = trilha_cli_fail(cli, &error);
  trilha_close(handle);
  return code;
}

static trilha_status change(trilha_cli *cli, const trilha_cli_args *args, trilha *handle, trilha_error *error) {
  const bool revoke = strcmp(cli->verb->name, "revoke") == 0;
  const trilha_sealed_grant grant = {.colonia = trilha_text_of(args->operands[0]),
                                     .tipo = trilha_cli_text(args, "type"),
                                     .reason = trilha_cli_text(args, "reason")};
  trilha_status status =
      revoke ? trilha_sealed_grant_revoke(handle, &grant, error) : trilha_sealed_grant_add(handle, &grant, error);
  if (status == TRILHA_OK && revoke) trilha_cli_tell(cli, SAY_SEALED_REVOKED);
  if (status == TRILHA_OK && !revoke) trilha_cli_tell(cli, SAY_SEALED_GRANTED);
  return status;
}

static int run_change(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const required[] = {"type", "reason", NULL};
  return trilha_cli_subject_run(cli, args, required, change);
}

static trilha_status add_grant(void *user, const trilha_sealed_grant *grant) {
  trilha_cli_rows *rows = user;
  const trilha_text cells[] = {grant->colonia, grant->tipo, grant->user, grant->granted_at, grant->reason};
  rows->count++;
  if (rows->cli->json)
    TRILHA_CLI_PUT_RECORD(rows->cli, trilha_view_sealed_grant, grant);
  else
    for (size_t i = 0; i < sizeof cells / sizeof cells[0]; i++) trilha_cli_table_add(&rows->table, cells[i]);
  return TRILHA_OK;
}

static trilha_status list(trilha_cli *cli, const trilha_cli_args *args, trilha *handle, trilha_error *error) {
  static const char *const headings[] = {"COLONIA", "TIPO", "BY", "AT", "REASON"};
  trilha_cli_rows rows;
  trilha_cli_rows_begin(&rows, cli, headings, sizeof headings / sizeof headings[0]);
  trilha_status status = trilha_sealed_grants_list(handle, add_grant, &rows, error);
  trilha_cli_rows_end(&rows, status, (trilha_cli_words){SAY_NO_SEALED_GRANTS});
  return status;
}

static int run_list(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_subject_run(cli, args, NULL, list);
}

/* clang-format off */
static const trilha_cli_option change_options[] = {
    {"type", 't', TRILHA_CLI_TEXT, false, 0, "TYPE", {"the event type (required)", "o tipo de evento (obrigatório)"}},
    SUBJECT_REASON_REQUIRED,
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_subject_grant =
  {.noun = "subject",
   .name = "grant",
   .summary = {"let a colony open the sealed fields of a type", "permitir que uma colônia abra os campos selados de um tipo"},
   .explains = {"The colony's durable consumers, its dead letters' retries and 'events replay --colony' then get the sealed fields of this type, "
                "in past and future events. Their processes need the keyring. Audited.",
                "Os consumidores duráveis da colônia, as novas tentativas da sua DLQ e 'events replay --colony' passam a receber os campos selados "
                "deste tipo, em eventos passados e futuros. Seus processos precisam das chaves. Auditado."},
   .operands = "COLONY", .operand_kind = TRILHA_CLI_TEXT, .operands_min = 1, .operands_max = 1,
   .shared = TRILHA_CLI_STORE,
   .options = change_options,
   .examples = {{"trilha subject grant D-1a --type demanda.recebida --reason 'normalises the text'", {"one colony, one type", "uma colônia, um tipo"}}},
   .run = run_change};

const trilha_cli_verb trilha_cli_verb_subject_revoke =
  {.noun = "subject",
   .name = "revoke",
   .summary = {"take back a grant to open sealed fields", "retirar a permissão de abrir campos selados"},
   .explains = {"Within a second, the colony gets this type redacted again. Audited.",
                "Em até um segundo, a colônia volta a receber este tipo redigido. Auditado."},
   .operands = "COLONY", .operand_kind = TRILHA_CLI_TEXT, .operands_min = 1, .operands_max = 1,
   .shared = TRILHA_CLI_STORE,
   .options = change_options,
   .examples = {{"trilha subject revoke D-1a --type demanda.recebida --reason 'no longer needed'",
                 {"one colony, one type", "uma colônia, um tipo"}}},
   .run = run_change};

const trilha_cli_verb trilha_cli_verb_subject_grants =
  {.noun = "subject",
   .name = "grants",
   .summary = {"list who may open sealed fields", "listar quem pode abrir campos selados"},
   .explains = {"Lists each colony and type, with who granted it, when and why.", "Lista cada colônia e tipo, com quem permitiu, quando e por quê."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .examples = {{"trilha subject grants",
                 {"who can read personal data?", "quem pode ler dados pessoais?"}}},
   .run = run_list};
/* clang-format on */
