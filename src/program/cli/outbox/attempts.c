/* cli/outbox/attempts: prints a message's failed attempts. */
#include "cli/outbox/attempts.h"

#include "base/cause.h"
#include "base/error.h"
#include "cli/core/record.h"
#include "cli/outbox/operation.h"
#include "view/operator.h"

static trilha_status put_attempt(void *user, const trilha_outbox_attempt *attempt) {
  trilha_cli_rows *rows = user;
  rows->count++;
  if (rows->cli->json) {
    TRILHA_CLI_PUT_RECORD(rows->cli, trilha_view_attempt, attempt);
    return TRILHA_OK;
  }
  TRILHA_BUFFER_SCOPED cause = {0};
  trilha_cause_describe(&cause, attempt->cause);
  const trilha_text texts[] = {attempt->destination, attempt->at, attempt->worker, attempt->error_code,
                               cause.size > 0 ? trilha_buffer_text(&cause) : attempt->error_text};
  trilha_cli_table_add_number(&rows->table, attempt->attempt);
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) trilha_cli_table_add(&rows->table, texts[i]);
  return TRILHA_OK;
}

trilha_status trilha_cli_put_attempts(trilha_cli *cli, trilha_outbox *outbox, trilha_text message_id, bool appendix,
                                      trilha_error *error) {
  static const char *const headings[] = {"ATTEMPT", "DESTINATION", "FAILED_AT", "WORKER", "CODE", "ERROR"};
  trilha_cli_rows rows;
  trilha_error own = {0};
  trilha_cli_rows_begin(&rows, cli, headings, sizeof headings / sizeof headings[0]);
  rows.table.right[0] = rows.table.spare[3] = true;
  trilha_status status = trilha_outbox_attempts(outbox, message_id, put_attempt, &rows, &own);
  if (appendix && rows.count == 0 && (status == TRILHA_OK || status == TRILHA_NOT_FOUND)) {
    trilha_cli_table_done(&rows.table);
    return TRILHA_OK;
  }
  if (appendix) trilha_cli_puts(&cli->out, "\n");
  trilha_cli_rows_end(&rows, status, (trilha_cli_words){"No attempt has failed.", "Nenhuma tentativa falhou."});
  if (rows.count > 0 && cli->out.terminal && !cli->json) /* a terminal's table cuts long cells */
    trilha_cli_tell(cli, "For the whole errors: `trilha outbox show ID --errors --reason TEXT`\n",
                    "Para os erros inteiros: `trilha outbox show ID --errors --reason TEXTO`\n");
  return status == TRILHA_OK ? TRILHA_OK : trilha_error_copy(error, &own);
}

static void print_indented(trilha_cli *cli, trilha_text text) {
  while (text.size > 0) {
    const char *end = trilha_text_find(text, '\n');
    const size_t size = end == NULL ? text.size : (size_t)(end - text.data), taken = size + (end != NULL);
    trilha_cli_puts(&cli->out, "  ");
    trilha_cli_put_safe(&cli->out, (trilha_text){text.data, size > 0 && text.data[size - 1] == '\r' ? size - 1 : size});
    trilha_cli_puts(&cli->out, "\n");
    text = (trilha_text){text.data + taken, text.size - taken};
  }
}

/* Prints nothing for a member that is absent or null. */
static void print_member(trilha_cli *cli, const trilha_json_value *row, const char *before, const char *name,
                         const char *after) {
  const trilha_json_value *v = trilha_json_member(row, name);
  if (v == NULL || v->type == TRILHA_JSON_NULL) return;
  trilha_cli_puts(&cli->out, before);
  trilha_cli_put_safe(&cli->out, trilha_json_text(v));
  trilha_cli_puts(&cli->out, after);
}

/* An attempt or an answer. */
static void print_revealed(trilha_cli *cli, const trilha_json_value *row) {
  TRILHA_BUFFER_SCOPED text = {0};
  if (cli->json) {
    trilha_json_write(&text, row);
    trilha_cli_put_record(cli, &text);
    return;
  }
  print_member(cli, row, "", "at", "");
  print_member(cli, row, "  ", "destination", "");
  print_member(cli, row, cli->portuguese ? "  tentativa " : "  attempt ", "attempt", "");
  if (trilha_json_member(row, "attempt") == NULL) trilha_cli_tell(cli, "  last answer", "  última resposta");
  print_member(cli, row, "  ", "error_code", "");
  print_member(cli, row, "  HTTP ", "status", "");
  print_member(cli, row, "  ", "duration_ms", " ms");
  trilha_cli_puts(&cli->out, "\n");
  trilha_cause_describe(&text, &(trilha_cause){.error_class = trilha_json_member_string(row, "error_class"),
                                               .location = trilha_json_member_string(row, "error_location")});
  print_indented(cli, trilha_buffer_text(&text));
  print_indented(cli, trilha_json_member_string(row, "error_text"));
  print_indented(cli, trilha_json_member_string(row, "body"));
}

static void print_errors(trilha_cli_operation *o) {
  const trilha_json_value *lists[] = {trilha_json_member(o->result, "attempts"),
                                      trilha_json_member(o->result, "answers")};
  for (size_t i = 0; i < 2; i++)
    for (const trilha_json_value *row = lists[i] + 1; row < trilha_json_next(lists[i]); row = trilha_json_next(row))
      print_revealed(o->cli, row);
  if (lists[0]->size + lists[1]->size == 0 && !o->cli->json)
    trilha_cli_tell(o->cli, "No attempt has failed.\n", "Nenhuma tentativa falhou.\n");
}

int trilha_cli_reveal_attempts(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_operate(&(trilha_cli_operation){cli, print_errors, .prints_json = true}, args, "revealErrors");
}
