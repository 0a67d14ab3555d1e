/* cli/outbox/lanes_table: the narrow table of lanes. */
#include "cli/outbox/lanes_table.h"

#include "base/short_id.h"
#include "cli/core/advice.h"
#include "cli/core/ids.h"
#include "cli/outbox/waits.h"

enum { STATUS, DESTINATION, TENANT, AGGREGATE, BEHIND, ATTEMPTS, MESSAGE, CAUSE, COLUMNS };
enum { WIDTH = 100 };

void trilha_cli_lanes_table_init(trilha_cli_table *table) {
  static const char *const headings[COLUMNS] = {"STATUS", "DESTINATION", "TENANT",     "AGGREGATE",
                                                "BEHIND", "ATTEMPTS",    "MESSAGE_ID", ""};
  trilha_cli_table_init(table, headings, COLUMNS);
  table->right[BEHIND] = table->right[ATTEMPTS] = table->firm[MESSAGE] = true;
  table->spare[BEHIND] = table->spare[ATTEMPTS] = true;
}

static void add_word(trilha_buffer *out, const char *separator, trilha_text word) {
  if (word.data == NULL) return;
  if (out->size > 0) trilha_buffer_add_string(out, separator);
  trilha_buffer_add_text(out, word);
}

/* A crash counts as an attempt, and is the only failure that leaves neither a code nor a time in the lane. */
static bool has_only_crashed(const trilha_outbox_lane *lane) {
  return lane->attempts > 0 && lane->error_code.data == NULL && lane->failed_at.data == NULL;
}

void trilha_cli_lanes_table_add(const trilha_cli *cli, trilha_cli_table *table, const trilha_outbox_lane *lane) {
  TRILHA_BUFFER_SCOPED aggregate = {0}, cause = {0};
  add_word(&aggregate, "", lane->aggregate_type);
  add_word(&aggregate, "/", lane->aggregate_key);
  const trilha_text hold = trilha_cli_hold_of(lane->wait_reason, lane->held);
  if (hold.data != NULL) trilha_buffer_add_string(&cause, cli->portuguese ? "RETIDA" : "HELD");
  add_word(&cause, " ", hold);
  add_word(&cause, "; ", lane->error_code);
  if (has_only_crashed(lane))
    add_word(&cause, "; ",
             trilha_text_of(cli->portuguese ? "LEASE_EXPIRED: um processo morreu ou travou com esta mensagem"
                                            : "LEASE_EXPIRED: a process died or stalled while it held this message"));
  if (lane->cause != NULL) trilha_buffer_add_string(&cause, ": ");
  trilha_cause_describe(&cause, lane->cause);
  if (lane->error_text.data != NULL) add_word(&cause, ": ", TRILHA_TEXT(""));
  trilha_cli_add_error_of(&cause, lane->message_id, lane->error_text);
  trilha_cli_table_add(table, lane->status);
  trilha_cli_table_add(table, lane->destination);
  trilha_cli_table_add(table, lane->tenant_id);
  trilha_cli_table_add(table, trilha_buffer_text(&aggregate));
  trilha_cli_table_add_number(table, lane->behind);
  trilha_cli_table_add_number(table, lane->attempts);
  trilha_cli_table_add(table, lane->message_id);
  trilha_cli_table_add(table, trilha_buffer_text(&cause));
}

void trilha_cli_lanes_table_print(trilha_cli *cli, trilha_outbox *outbox, const trilha_cli_table *table) {
  trilha_cli_table shown = *table;
  shown.cells = (trilha_buffer){.failed = table->cells.failed};
  const char *cell = table->cells.data;
  for (size_t i = 0; shown.cells.failed == TRILHA_OK && i < table->added; i++, cell += strlen(cell) + 1) {
    char short_id[TRILHA_SHORT_ID_SIZE];
    trilha_text text = trilha_text_of(cell);
    if (i % COLUMNS == MESSAGE && trilha_cli_names_one_message(outbox, trilha_short_id(text, short_id)))
      text = trilha_short_id(text, short_id);
    trilha_buffer_add_text(&shown.cells, text);
    trilha_buffer_add_char(&shown.cells, '\0');
  }
  trilha_cli_table_print_with_notes(cli, &shown, cli->out.terminal ? cli->width : WIDTH);
  trilha_cli_table_done(&shown);
}
