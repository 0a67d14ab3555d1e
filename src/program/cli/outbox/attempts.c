/* cli/outbox/attempts: prints a message's failed attempts. */
#include "cli/outbox/attempts.h"

#include "base/error.h"
#include "cli/core/record.h"
#include "view/operator.h"

static trilha_status put_attempt(void *user, const trilha_outbox_attempt *attempt) {
  trilha_cli_rows *rows = user;
  rows->count++;
  if (rows->cli->json) {
    TRILHA_CLI_PUT_RECORD(rows->cli, trilha_view_attempt, attempt);
    return TRILHA_OK;
  }
  const trilha_text texts[] = {attempt->destination, attempt->at, attempt->worker, attempt->error_code,
                               attempt->error_text};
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
  return status == TRILHA_OK ? TRILHA_OK : trilha_error_copy(error, &own);
}
