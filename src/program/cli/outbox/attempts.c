/* cli/outbox/attempts: prints a message's failed attempts. */
#include "cli/outbox/attempts.h"

#include "base/cause.h"
#include "base/error.h"
#include "cli/core/record.h"
#include "view/operator.h"
#include "view/repair.h"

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

/* Nothing is printed before the audit row is committed. */
typedef struct revealed {
  trilha_cli *cli;
  trilha_buffer lines;
} revealed;

static void add_indented(trilha_buffer *out, trilha_text text) {
  while (text.size > 0) {
    const char *end = trilha_text_find(text, '\n');
    const size_t size = end == NULL ? text.size : (size_t)(end - text.data), taken = size + (end != NULL);
    trilha_buffer_add_string(out, "  ");
    trilha_buffer_append(out, text.data, size > 0 && text.data[size - 1] == '\r' ? size - 1 : size);
    trilha_buffer_add_char(out, '\n');
    text = (trilha_text){text.data + taken, text.size - taken};
  }
}

static trilha_status add_attempt(void *user, const trilha_outbox_attempt *attempt) {
  revealed *r = user;
  if (r->cli->json) {
    trilha_buffer_add_char(&r->lines, '{');
    trilha_view_attempt(&r->lines, attempt);
    trilha_buffer_add_string(&r->lines, "}\n");
    return TRILHA_OK;
  }
  trilha_buffer_add_format(&r->lines, "%s  %s  %s %lld  %s\n", attempt->at.data, attempt->destination.data,
                           trilha_cli_choose(r->cli, (trilha_cli_words){"attempt", "tentativa"}),
                           (long long)attempt->attempt, attempt->error_code.size == 0 ? "" : attempt->error_code.data);
  TRILHA_BUFFER_SCOPED cause = {0};
  trilha_cause_describe(&cause, attempt->cause);
  add_indented(&r->lines, trilha_buffer_text(&cause));
  add_indented(&r->lines, attempt->error_text);
  return TRILHA_OK;
}

static trilha_status add_answer(void *user, const trilha_outbox_answer *answer) {
  revealed *r = user;
  if (r->cli->json) {
    trilha_buffer_add_char(&r->lines, '{');
    trilha_view_answer(&r->lines, answer);
    trilha_buffer_add_string(&r->lines, "}\n");
    return TRILHA_OK;
  }
  trilha_buffer_add_format(&r->lines, "%s  %s  %s  %s", answer->at.data, answer->destination.data,
                           trilha_cli_choose(r->cli, (trilha_cli_words){"last answer", "última resposta"}),
                           answer->error_code.size == 0 ? "" : answer->error_code.data);
  if (answer->status != 0) trilha_buffer_add_format(&r->lines, "  HTTP %lld", (long long)answer->status);
  if (answer->duration_ms >= 0) trilha_buffer_add_format(&r->lines, "  %lld ms", (long long)answer->duration_ms);
  trilha_buffer_add_char(&r->lines, '\n');
  add_indented(&r->lines, answer->body);
  return TRILHA_OK;
}

static void put_lines(trilha_cli *cli, trilha_text text) {
  for (const char *end; text.size > 0 && (end = trilha_text_find(text, '\n')) != NULL;) {
    const size_t size = (size_t)(end - text.data);
    if (cli->json)
      trilha_cli_putf(&cli->out, "%.*s", (int)size, text.data);
    else
      trilha_cli_put_safe(&cli->out, (trilha_text){text.data, size});
    trilha_cli_puts(&cli->out, "\n");
    text = (trilha_text){end + 1, text.size - size - 1};
  }
}

trilha_status trilha_cli_reveal_attempts(trilha_cli *cli, trilha_outbox *outbox, trilha_text message_id,
                                         trilha_text reason, trilha_error *error) {
  char name[256];
  revealed r = {.cli = cli};
  trilha_buffer_init(&r.lines, 0);
  trilha_status status = trilha_outbox_reveal_attempts(outbox, message_id, trilha_cli_user(name, sizeof name), reason,
                                                       add_attempt, add_answer, &r, error);
  if (status == TRILHA_OK) status = trilha_buffer_check(&r.lines, error);
  if (status == TRILHA_OK) put_lines(cli, trilha_buffer_text(&r.lines));
  if (status == TRILHA_OK && r.lines.size == 0 && !cli->json)
    trilha_cli_tell(cli, "No attempt has failed.\n", "Nenhuma tentativa falhou.\n");
  trilha_buffer_done(&r.lines);
  return status;
}
