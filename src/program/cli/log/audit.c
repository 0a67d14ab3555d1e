/* cli/log/audit: `trilha audit list|lint`: the audit trail as operators read it, and the vocabulary of its actions. */
#include "trilha/audit.h"

#include <stdio.h>

#include "cli/core/messages.h"
#include "cli/core/newest.h"
#include "cli/core/record.h"
#include "cli/log/audit_outboxes.h"
#include "cli/serve/serve_internal.h"
#include "cli/serve/serve_messages.h"
#include "trilha/browse.h"
#include "view/log.h"

static void records_table(trilha_cli *cli, const trilha_audit_records *records) {
  static const char *const headings[] = {"ID", "CREATED_AT", "ACTION", "USER", "ENTITY", "ENTITY_ID", "METADATA"};
  enum { COLUMNS = sizeof headings / sizeof headings[0] };
  trilha_cli_table table;
  trilha_cli_table_init(&table, headings, COLUMNS);
  table.right[0] = table.firm[0] = table.firm[1] = table.firm[2] = true;
  table.spare[4] = table.spare[6] = true;
  for (size_t i = 0; i < records->count; i++) {
    const trilha_audit_record *r = &records->items[i];
    char number[24];
    snprintf(number, sizeof number, "%lld", (long long)r->id);
    const char *const cells[] = {number, r->created_at, r->action, r->user, r->entity, r->entity_id, r->metadata};
    for (size_t k = 0; k < COLUMNS; k++) trilha_cli_table_add(&table, trilha_text_of(cells[k]));
  }
  if (records->count > 0) trilha_cli_table_print(cli, &table);
  trilha_cli_table_done(&table);
}

static trilha_status put_action(void *user, trilha_text action) {
  trilha_cli *cli = user;
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, trilha_json_put_text, "action", action);
  } else {
    trilha_cli_put_safe(&cli->out, action);
    trilha_cli_puts(&cli->out, "\n");
  }
  return TRILHA_OK;
}

static int list_actions(trilha_cli *cli) {
  trilha *handle = NULL;
  trilha_error error = {0};
  int code = trilha_cli_open(cli, &handle);
  if (code == TRILHA_EXIT_OK && trilha_audit_actions(handle, put_action, cli, &error) != TRILHA_OK)
    code = trilha_cli_fail(cli, &error);
  trilha_close(handle);
  return code;
}

static int trilha_cli_run_audit_list(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const filters[] = {"action",   "entity",       "entity-id", "from",  "to",
                                        "outboxes", "newest-first", "limit",     "after", "by"};
  for (size_t i = 0; trilha_cli_has(args, "actions") && i < sizeof filters / sizeof filters[0]; i++)
    if (trilha_cli_has(args, filters[i])) return trilha_cli_usage(cli, SAY_NOT_TOGETHER, "actions", filters[i]);
  if (trilha_cli_has(args, "actions")) return list_actions(cli);
  trilha *handle = NULL;
  trilha_audit_records *records = NULL;
  trilha_error error = {0};
  trilha_audit_filter filter = {.action = trilha_cli_text(args, "action"),
                                .entity = trilha_cli_text(args, "entity"),
                                .entity_id = trilha_cli_text(args, "entity-id"),
                                .from = trilha_cli_text(args, "from"),
                                .to = trilha_cli_text(args, "to"),
                                .after_id = trilha_cli_number(args, "after", 0),
                                .limite = trilha_cli_number(args, "limit", 0)};
  if (trilha_cli_has(args, "outboxes") || trilha_cli_has(args, "by") || trilha_cli_has_only_outboxes(cli, args))
    return trilha_cli_list_outbox_audit(cli, args, &filter, false);
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  trilha_status listed = trilha_cli_has(args, "newest-first")
                             ? trilha_cli_newest_audit(handle, filter, &records, &error)
                             : trilha_audit_list(handle, &filter, &records, &error);
  if (listed != TRILHA_OK) {
    status = trilha_cli_fail(cli, &error);
  } else {
    for (size_t i = 0; cli->json && i < records->count; i++)
      TRILHA_CLI_PUT_RECORD(cli, trilha_view_audit_record, &records->items[i]);
    if (!cli->json) records_table(cli, records);
    trilha_cli_flush(&cli->out);
    if (records->next_after != 0) trilha_cli_hint(cli, SAY_AUDIT_MORE, (long long)records->next_after);
    /* A script pages through the log's entries by their ids, so it gets the others only where it asks for them. */
    if (!trilha_cli_has(args, "after") && (!cli->json || (filter.action.data != NULL && records->count == 0)))
      status = trilha_cli_list_outbox_audit(cli, args, &filter, true);
  }
  trilha_audit_records_free(records);
  trilha_close(handle);
  return status;
}

static int trilha_cli_run_audit_lint(trilha_cli *cli, const trilha_cli_args *args) {
  int status = TRILHA_EXIT_OK;
  for (size_t i = 0; i < args->operand_count; i++) {
    trilha_error error = {0};
    trilha_text action = trilha_text_of(args->operands[i]);
    bool fits = trilha_audit_action_check(action, &error) == TRILHA_OK;
    if (!fits) status = TRILHA_EXIT_REFUSED;
    if (cli->json) {
      TRILHA_BUFFER_SCOPED json = {0};
      trilha_json_put_text(&json, "action", action);
      trilha_json_put_bool(&json, "valid", fits);
      trilha_json_put_string(&json, "text", fits ? NULL : error.text);
      trilha_cli_put_members(cli, &json);
    } else {
      trilha_cli_put_safe(&cli->out, action);
      trilha_cli_putf(&cli->out, ": %s\n", fits ? "ok" : error.text);
    }
  }
  return status;
}

/* clang-format off */
static const trilha_cli_option audit_options[] = {
    {"action", 0, TRILHA_CLI_TEXT, false, 0, "ACTION", {"only this action", "só esta ação"}},
    {"entity", 0, TRILHA_CLI_TEXT, false, 0, "NAME", {"only this entity type", "só deste tipo de entidade"}},
    {"entity-id", 0, TRILHA_CLI_TEXT, false, 0, "ID", {"only this entity id", "só da entidade com este id"}},
    {"from",
     0,
     TRILHA_CLI_TEXT,
     false,
     0,
     "TIME",
     {"from this date (UTC), time or duration ago (1h) on", "desta data (UTC), hora ou duração atrás (1h) em diante"}},
    {"to",
     0,
     TRILHA_CLI_TEXT,
     false,
     0,
     "TIME",
     {"up to this date (UTC midnight) or time", "até esta data (meia-noite UTC) ou hora"}},
    {"actions", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"list the names of the actions in the log's trail instead", "listar os nomes das ações da trilha do log, em vez das entradas"}},
    {"by", 0, TRILHA_CLI_TEXT, false, 0, "USER", {"only what this user did to outboxes", "só o que este usuário fez em outboxes"}},
    {"outboxes", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"only what operators did to outboxes", "só o que operadores fizeram em outboxes"}},
    NEWEST_FIRST,
    {"limit",
     'l',
     TRILHA_CLI_NUMBER,
     false,
     1,
     "N",
     {"at most N entries, up to 500; default 100", "no máximo N entradas, até 500; padrão 100"}},
    {"after", 'a', TRILHA_CLI_NUMBER, false, 0, "ID", {"entries after this one", "entradas depois desta"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_audit_list =
  {.noun = "audit",
   .name = "list",
   .summary = {"list the audit trail", "listar a trilha de auditoria"},
   .explains = {"Lists the audit trail, oldest first: registrations, deprecations, retries, reprocessing, "
                "cursor moves and other operator actions. Filters combine with AND; --from and --to are "
                "inclusive.",
                "Lista a trilha de auditoria, da entrada mais antiga à mais nova: registros de tipos, "
                "depreciações, novas tentativas, reprocessamentos, mudanças de cursor e outras ações de "
                "operadores. Os filtros se combinam com E; --from e --to são inclusivos."},
   .manual = "With --json, each line has id, created_at, action, user, change_type, entity, entity_id and metadata.\n"
             "The newest actions on outboxes follow in a second table. With --json they are printed for --outboxes, for an "
             "--action that the log lacks, and where there is no log. They have source and reason, and no id.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = audit_options,
   .examples = {{"trilha audit list --action trilha.dead-letter-queue.reprocessed --from 2026-06-01",
                 {"who reprocessed since June", "quem reprocessou desde junho"}}},
   .run = trilha_cli_run_audit_list};

const trilha_cli_verb trilha_cli_verb_audit_lint =
  {.noun = "audit",
   .name = "lint",
   .summary = {"check the names of audit actions", "validar nomes de ações de auditoria"},
   .explains = {"Checks that each name has the form {module}.{aggregate}.{past-verb}: three segments of a-z, "
                "0-9 and -, each starting with a letter, at most 80 characters in all. The exit status is 3 "
                "if a name is invalid, so a build can run it.",
                "Confere se cada nome tem a forma {módulo}.{agregado}.{verbo-no-passado, em inglês}: três "
                "segmentos de a-z, 0-9 e -, cada um começando com letra, com no máximo 80 caracteres ao "
                "todo. O código de saída é 3 se um nome for inválido, para uso em builds."},
   .operands = "ACTION…",
   .operands_min = 1,
   .operands_max = TRILHA_CLI_OPERANDS_ANY,
   .shared = TRILHA_CLI_JSON,
   .examples = {{"trilha audit lint nexio.approval.granted", {"fits", "serve"}}},
   .run = trilha_cli_run_audit_lint};
/* clang-format on */
