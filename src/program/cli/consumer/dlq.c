/* cli/consumer/dlq: `trilha dlq stats|list|show|retry`: the dead letters as an operator sees them. */
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "cli/consumer/causes.h"
#include "cli/consumer/delivery_messages.h"
#include "cli/consumer/dlq_internal.h"
#include "cli/core/language.h"
#include "cli/core/messages.h"
#include "cli/core/newest.h"
#include "cli/core/record.h"
#include "trilha/subject.h"
#include "view/log.h"
#include "view/repair.h"

/* --- stats -------------------------------------------------------------------------------------------------- */

static void stats_table(trilha_cli *cli, const trilha_dead_letter_statistics *stats) {
  trilha_cli_table table;
  trilha_cli_table_init(&table, (const char *const[]){"COLONIA", "PENDENTES"}, 2);
  table.right[1] = true;
  for (size_t i = 0; i < stats->count; i++) {
    trilha_cli_table_add(&table, trilha_text_of(stats->pendentes_por_colonia[i].colonia));
    trilha_cli_table_add_number(&table, stats->pendentes_por_colonia[i].pendentes);
  }
  if (stats->count > 0) trilha_cli_table_print(cli, &table);
  trilha_cli_table_done(&table);
  trilha_cli_tell(cli, SAY_LETTERS_TOTAL, (long long)stats->total_pendentes);
  trilha_cli_puts(&cli->out, "\n");
}

static int trilha_cli_run_dlq_stats(trilha_cli *cli, const trilha_cli_args *args) {
  (void)args;
  trilha *handle = NULL;
  trilha_dead_letter_statistics *stats = NULL;
  trilha_error error = {0};
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  if (trilha_dead_letter_stats(handle, &stats, &error) != TRILHA_OK) {
    status = trilha_cli_fail(cli, &error);
  } else if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_dead_letter_stats, stats);
  } else {
    stats_table(cli, stats);
  }
  trilha_dead_letter_statistics_free(stats);
  trilha_close(handle);
  return status;
}

/* --- list ------------------------------------------------------------------------------------------------------- */

static void letters_table(trilha_cli *cli, const trilha_dead_letters *letters) {
  static const char *const headings[] = {"ID",     "SEQ",        "COLONIA",          "TIPO",
                                         "STATUS", "TENTATIVAS", "ULTIMA_TENTATIVA", "MENSAGEM_ERRO"};
  trilha_cli_table table;
  trilha_cli_table_init(&table, headings, sizeof headings / sizeof headings[0]);
  table.right[0] = table.right[1] = table.right[5] = table.firm[0] = true;
  for (size_t i = 0; i < letters->count; i++) {
    const trilha_dead_letter *letter = &letters->items[i];
    trilha_cli_table_add_number(&table, letter->id);
    trilha_cli_table_add_number(&table, letter->sequence_number);
    trilha_cli_table_add(&table, trilha_text_of(letter->colonia));
    trilha_cli_table_add(&table, trilha_text_of(letter->tipo));
    trilha_cli_table_add(&table, trilha_text_of(letter->status));
    trilha_cli_table_add_number(&table, letter->tentativas);
    trilha_cli_table_add(&table, trilha_text_of(letter->ultima_tentativa));
    trilha_cli_table_add(&table, trilha_text_of(letter->mensagem_erro));
  }
  trilha_cli_table_print(cli, &table);
  trilha_cli_table_done(&table);
}

void trilha_cli_show_letters(trilha_cli *cli, const trilha_dead_letters *letters) {
  for (size_t i = 0; cli->json && i < letters->count; i++)
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_dead_letter, &letters->items[i]);
  if (!cli->json && letters->count > 0) letters_table(cli, letters);
}

static trilha_status mark_dismissed(void *user, const trilha_dismissal *dismissal) {
  for (trilha_dead_letter *letter = user; letter->id != 0; letter++)
    if (letter->id == dismissal->id) letter->status = "dismissed";
  return TRILHA_OK;
}

/* JSON keeps the stored status of a dismissed dead letter, which is "resolved". */
static trilha_status show_listed(trilha_cli *cli, trilha *handle, const trilha_dead_letters *letters,
                                 trilha_error *error) {
  trilha_dead_letter *items = calloc(letters->count + 1, sizeof *items);
  int64_t *ids = calloc(letters->count + 1, sizeof *ids);
  trilha_status status = items == NULL || ids == NULL ? trilha_error_no_memory(error) : TRILHA_OK;
  size_t resolved = 0;
  for (size_t i = 0; items != NULL && ids != NULL && i < letters->count; i++) {
    items[i] = letters->items[i];
    if (!cli->json && strcmp(items[i].status, "resolved") == 0) ids[resolved++] = items[i].id;
  }
  if (status == TRILHA_OK) status = trilha_dead_letter_dismissals(handle, ids, resolved, mark_dismissed, items, error);
  if (status == TRILHA_OK)
    trilha_cli_show_letters(cli, &(trilha_dead_letters){.items = items, .count = letters->count});
  free(items);
  free(ids);
  return status;
}

static int trilha_cli_run_dlq_list(trilha_cli *cli, const trilha_cli_args *args) {
  if (trilha_cli_has(args, "by-cause")) return trilha_cli_list_dead_letter_causes(cli, args);
  trilha *handle = NULL;
  trilha_dead_letters *letters = NULL;
  trilha_error error = {0};
  trilha_dead_letters_filter filter = {.colonia = trilha_cli_text(args, "colony"),
                                       .tipo = trilha_cli_text(args, "type"),
                                       .status = trilha_cli_text(args, "status"),
                                       .event_id = trilha_cli_text(args, "event-id"),
                                       .after_id = trilha_cli_number(args, "after", 0),
                                       .limite = trilha_cli_number(args, "limit", 0)};
  /* The table shows dismissed as a state of its own. In JSON, such a dead letter is resolved. */
  if (!cli->json && trilha_text_is(filter.status, "resolved")) filter.status = TRILHA_TEXT("resolved_only");
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  trilha_status listed = trilha_cli_has(args, "newest-first")
                             ? trilha_cli_newest_letters(handle, filter, &letters, &error)
                             : trilha_dead_letters_query(handle, &filter, &letters, &error);
  if (listed == TRILHA_OK) listed = show_listed(cli, handle, letters, &error);
  if (listed != TRILHA_OK) {
    status = trilha_cli_fail(cli, &error);
  } else {
    if (!cli->json && letters->count == 0) {
      trilha_cli_tell(cli, SAY_NO_LETTERS);
      trilha_cli_puts(&cli->out, "\n");
    }
    trilha_cli_flush(&cli->out);
    if (!cli->json && letters->count == 0) trilha_cli_hint(cli, SAY_LETTERS_OF_OUTBOX);
    if (letters->next_after != 0) trilha_cli_hint(cli, SAY_LETTERS_MORE, (long long)letters->next_after);
  }
  trilha_dead_letters_free(letters);
  trilha_close(handle);
  return status;
}

/* --- one of them ---------------------------------------------------------------------------------------------------
 */

/* The one with the number that the operand names; *ret_letters then has one item. */
static int find_letter(trilha_cli *cli, trilha *handle, const char *operand, trilha_dead_letters **ret_letters) {
  trilha_dead_letters_filter filter = {.limite = 1};
  trilha_error error = {0};
  if (!trilha_cli_whole_number(operand, &filter.id) || filter.id < 1)
    return trilha_cli_usage(cli, SAY_ID_INVALID, operand);
  if (trilha_dead_letters_query(handle, &filter, ret_letters, &error) != TRILHA_OK) return trilha_cli_fail(cli, &error);
  if ((*ret_letters)->count != 0) return TRILHA_EXIT_OK;
  trilha_cli_say(cli, SAY_LETTER_NOT_FOUND, (long long)filter.id);
  trilha_cli_hint(cli, REMEDY_FIND_LETTER);
  return TRILHA_EXIT_FAILED;
}

static void put_field(trilha_cli *cli, const char *name, const char *value) {
  enum { WIDTH = 18 };
  for (const char *line = value; line != NULL; name = "") { /* an error text has lines of its own */
    const size_t size = strcspn(line, "\n");
    trilha_cli_put_field(cli, name, (trilha_text){line, size}, WIDTH);
    line = line[size] == '\0' ? NULL : line + size + 1;
  }
}

static void put_number_field(trilha_cli *cli, const char *name, int64_t number) {
  char text[24];
  snprintf(text, sizeof text, "%lld", (long long)number);
  put_field(cli, name, text);
}

static void show_letter(trilha_cli *cli, const trilha_dead_letter *letter) {
  put_number_field(cli, "id", letter->id);
  put_field(cli, "event_id", letter->event_id);
  put_number_field(cli, "sequence_number", letter->sequence_number);
  put_field(cli, "tipo", letter->tipo);
  put_field(cli, "colonia", letter->colonia);
  put_field(cli, "handler_nome", letter->handler_nome);
  put_field(cli, "status", letter->status);
  put_number_field(cli, "tentativas", letter->tentativas);
  put_field(cli, "criado_em", letter->criado_em);
  put_field(cli, "ultima_tentativa", letter->ultima_tentativa);
  put_field(cli, "resolvido_em", letter->resolvido_em);
  put_field(cli, "mensagem_erro", letter->mensagem_erro);
  put_field(cli, "pilha_erro", letter->pilha_erro);
}

static trilha_status put_cause(void *cli, int64_t id, const trilha_cause *cause) {
  put_field(cli, "cause", cause->id.data);
  put_field(cli, "error_class", cause->error_class.data);
  put_field(cli, "error_location", cause->location.data);
  return TRILHA_OK;
}

static trilha_status put_dismissal(void *user, const trilha_dismissal *dismissal) {
  put_field(user, "dismissed_by", dismissal->user.data);
  put_field(user, "dismissed_because", dismissal->reason.data);
  return TRILHA_OK;
}

static int show_with_dismissal(trilha_cli *cli, trilha *handle, const trilha_dead_letter *letter) {
  trilha_error error = {0};
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_letter_with_dismissal, handle, letter, &error);
  } else {
    trilha_dead_letter shown[2] = {*letter};
    (void)!trilha_dead_letter_dismissals(handle, &letter->id, 1, mark_dismissed, shown, &error);
    show_letter(cli, shown);
    (void)!trilha_dead_letter_causes(handle, &letter->id, 1, put_cause, cli, &error);
    (void)!trilha_dead_letter_dismissals(handle, &letter->id, 1, put_dismissal, cli, &error);
  }
  return error.status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

/* Replaces the listed dead letter with the opened one. */
static int reveal(trilha_cli *cli, trilha *handle, const trilha_cli_args *args, trilha_dead_letters **letters) {
  trilha_dead_letters *listed = *letters;
  trilha_error error = {0};
  if (trilha_dead_letter_reveal(handle, listed->items[0].id, (trilha_text){0}, trilha_cli_text(args, "reason"), letters,
                                &error) != TRILHA_OK)
    return trilha_cli_fail(cli, &error);
  trilha_dead_letters_free(listed);
  return TRILHA_EXIT_OK;
}

static int trilha_cli_run_dlq_show(trilha_cli *cli, const trilha_cli_args *args) {
  trilha *handle = NULL;
  trilha_dead_letters *letters = NULL;
  if (!trilha_cli_has(args, "reveal")) cli->keyring = NULL; /* a viewer may not be able to read it */
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  status = find_letter(cli, handle, args->operands[0], &letters);
  if (status == TRILHA_EXIT_OK && trilha_cli_has(args, "reveal")) status = reveal(cli, handle, args, &letters);
  if (status == TRILHA_EXIT_OK) status = show_with_dismissal(cli, handle, &letters->items[0]);
  trilha_dead_letters_free(letters);
  trilha_close(handle);
  return status;
}

/* --- an operator's second chance
 * -------------------------------------------------------------------------------------- */

static trilha_status note_dismissed(void *user, const trilha_dismissal *dismissal) {
  *(bool *)user = true;
  return TRILHA_OK;
}

static int retry_letter(trilha_cli *cli, trilha *handle, const trilha_dead_letter *letter, trilha_text reason) {
  TRILHA_BUFFER_SCOPED state = {0};
  trilha_cli_add_state(cli, &state, trilha_text_of(letter->status));
  char user[256];
  trilha_error error = {0};
  bool dismissed = false;
  if (trilha_dead_letter_dismissals(handle, &letter->id, 1, note_dismissed, &dismissed, &error) != TRILHA_OK)
    return trilha_cli_fail(cli, &error);
  if (!dismissed && strcmp(letter->status, "failed_permanent") != 0) {
    trilha_cli_say(cli, SAY_LETTER_NOT_GIVEN_UP, (long long)letter->id, trilha_buffer_text(&state).data);
    return TRILHA_EXIT_FAILED;
  }
  if (!cli->dry_run &&
      trilha_dead_letter_retry(handle, letter->id, trilha_cli_user(user, sizeof user), reason, &error) != TRILHA_OK)
    return trilha_cli_fail(cli, &error);
  if (cli->json) {
    TRILHA_BUFFER_SCOPED json = {0};
    trilha_json_put_sequence(&json, "id", letter->id);
    trilha_json_put_string(&json, "status", cli->dry_run ? letter->status : "pendente");
    trilha_json_put_bool(&json, "dry_run", cli->dry_run);
    trilha_cli_put_members(cli, &json);
    return TRILHA_EXIT_OK;
  }
  if (cli->dry_run)
    trilha_cli_tell(cli, SAY_LETTER_WOULD_REOPEN, (long long)letter->id, trilha_buffer_text(&state).data);
  else
    trilha_cli_tell(cli, SAY_LETTER_REOPENED, (long long)letter->id);
  trilha_cli_puts(&cli->out, "\n");
  return TRILHA_EXIT_OK;
}

static int trilha_cli_run_dlq_retry(trilha_cli *cli, const trilha_cli_args *args) {
  trilha *handle = NULL;
  trilha_dead_letters *letters = NULL;
  trilha_text reason = trilha_cli_text(args, "reason");
  if (reason.size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "reason");
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  status = find_letter(cli, handle, args->operands[0], &letters);
  if (status == TRILHA_EXIT_OK) status = retry_letter(cli, handle, &letters->items[0], reason);
  trilha_dead_letters_free(letters);
  trilha_close(handle);
  return status;
}

/* clang-format off */
const trilha_cli_verb trilha_cli_verb_dlq_stats =
  {.noun = "dlq",
   .name = "stats",
   .summary = {"count open dead letters by colony", "contar as dead letters abertas por colônia"},
   .explains = {"Counts the dead letters that are pending or retrying.",
                "Conta as dead letters pendentes ou em nova tentativa."},
   .manual = "With --json it prints one object with pendentes_por_colonia and total_pendentes.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .examples = {{"trilha dlq stats", {"is anything stuck?", "há algo parado?"}}},
   .run = trilha_cli_run_dlq_stats};

static const trilha_cli_option dlq_list_options[] = {
    {"by-cause", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"one row for each cause: the exception's class and where it was thrown", "uma linha por causa: a classe da exceção e onde ela foi lançada"}},
    {"colony", 'c', TRILHA_CLI_TEXT, false, 0, "COLONY", {"of this colony", "desta colônia"}},
    {"type", 't', TRILHA_CLI_TEXT, false, 0, "TYPE", {"of events of this type", "de eventos deste tipo"}},
    {"status",
     0,
     TRILHA_CLI_TEXT,
     false,
     0,
     "STATUS",
     {"pending, retrying, resolved, dismissed, failed_permanent or unresolved, in any spelling that Trilha shows",
      "pendente, em-nova-tentativa, resolvida, dispensada, falha-definitiva ou não-resolvida, em qualquer grafia que a Trilha mostre"}},
    {"event-id", 0, TRILHA_CLI_TEXT, false, 0, "UUID", {"of this event", "deste evento"}},
    NEWEST_FIRST,
    {"limit",
     'l',
     TRILHA_CLI_NUMBER,
     false,
     1,
     "N",
     {"maximum number of rows; default 100, at most 500", "máximo de linhas; padrão 100, no máximo 500"}},
    {"after",
     'a',
     TRILHA_CLI_NUMBER,
     false,
     0,
     "ID",
     {"next page: pass the id of the last row", "próxima página: informe o id da última linha"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_dlq_list =
  {.noun = "dlq",
   .name = "list",
   .summary = {"list the event log's dead letters", "listar as dead letters do log de eventos"},
   .explains =
       {"Lists dead letters of the event log by id, open and closed ones; those of an outbox are in `trilha "
        "outbox lanes`. Filters combine with AND. With --json: one object a line, with the names of the "
        "table's columns.",
        "Lista as dead letters do log de eventos pelo id, abertas e fechadas; as de um outbox "
        "estão em `trilha outbox lanes`. Os filtros se combinam com E. Com --json: um objeto por "
        "linha, com os nomes das colunas da tabela."},
   .manual = "There is one dead letter for each event and colony. It is pendente until a retry begins, and retrying "
             "while that runs. It then becomes resolved, or pendente again, or after its last attempt "
             "failed_permanent.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = dlq_list_options,
   .examples = {{"trilha dlq list --status pending", {"those that wait to be reprocessed", "as que aguardam reprocessamento"}},
                {"trilha dlq list --colony D-4 --json | jq -r .mensagem_erro",
                 {"why they failed", "por que falharam"}}},
   .run = trilha_cli_run_dlq_list};

static const trilha_cli_option dlq_show_options[] = {
    {"reveal", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"open a sealed error text; needs the keyring. Audited", "abrir um texto de erro selado; exige o arquivo de chaves. Auditado"}},
    {"reason", 'r', TRILHA_CLI_TEXT, false, 0, "TEXT",
     {"why, for the audit trail (required with --reveal)", "o motivo, para a trilha de auditoria (obrigatório com --reveal)"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_dlq_show =
  {.noun = "dlq",
   .name = "show",
   .summary = {"show one dead letter", "mostrar uma dead letter"},
   .explains = {"Shows one dead letter with its full error message and stack trace.",
                "Mostra uma dead letter com a mensagem de erro completa e o stack trace."},
   .manual = "If the event has sealed fields, the error message and stack trace are sealed too.",
   .operands = "ID",
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_JSON,
   .options = dlq_show_options,
   .examples = {{"trilha dlq show 7", {"by its number", "pelo número"}}},
   .run = trilha_cli_run_dlq_show};

static const trilha_cli_option dlq_retry_options[] = {
    {"reason",
     'r',
     TRILHA_CLI_TEXT,
     false,
     0,
     "TEXT",
     {"the reason, for the audit trail (required)", "o motivo, para a trilha de auditoria (obrigatório)"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_dlq_retry =
  {.noun = "dlq",
   .name = "retry",
   .summary = {"reopen a dead letter that has used all its attempts", "reabrir uma dead letter que esgotou as tentativas"},
   .explains = {"Sets a failed_permanent or dismissed dead letter back to pending, so that the next reprocess tries it. "
                "User and reason are audited.",
                "Devolve uma dead letter failed_permanent ou dispensada ao status pendente, para que o próximo reprocess a "
                "tente. Usuário e motivo são auditados."},
   .operands = "ID",
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = dlq_retry_options,
   .examples = {{"trilha dlq retry 7 --reason 'address service is back'",
                 {"after fixing the cause", "depois de corrigir a causa"}}},
   .run = trilha_cli_run_dlq_retry};
/* clang-format on */
