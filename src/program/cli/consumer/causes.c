/* cli/consumer/causes: see causes.h. */
#include "cli/consumer/causes.h"

#include "base/cause.h"
#include "cli/consumer/delivery_messages.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "view/operator.h"

enum { WIDTH = 100 };

static trilha_status put_group(void *cli, const trilha_dead_letter_group *group) {
  TRILHA_CLI_PUT_RECORD(cli, trilha_view_dead_letter_group, group);
  return TRILHA_OK;
}

static trilha_status add_group(void *table, const trilha_dead_letter_group *group) {
  TRILHA_BUFFER_SCOPED note = {0};
  trilha_cause_describe(&note, group->cause);
  trilha_cli_table_add(table, group->colonia);
  trilha_cli_table_add(table, group->cause->id);
  trilha_cli_table_add_number(table, group->count);
  trilha_cli_table_add(table, note.size > 0 ? trilha_buffer_text(&note) : group->error);
  return TRILHA_OK;
}

static trilha_status print_table(trilha_cli *cli, trilha *log, const trilha_dead_letter_groups_filter *filter,
                                 trilha_error *error) {
  enum { COLONY, CAUSE, COUNT, NOTE, COLUMNS };
  static const char *const headings[COLUMNS] = {"COLONIA", "CAUSE", "COUNT", ""};
  trilha_cli_table table;
  trilha_cli_table_init(&table, headings, COLUMNS);
  table.firm[CAUSE] = table.right[COUNT] = true;
  const trilha_status status = trilha_dead_letter_groups(log, filter, add_group, &table, error);
  if (status == TRILHA_OK && table.added > COLUMNS) {
    trilha_cli_table_print_with_notes(cli, &table, cli->out.terminal ? cli->width : WIDTH);
  } else if (status == TRILHA_OK) {
    trilha_cli_tell(cli, "The log has no such open dead letter.\n", "O log não tem dead letter aberta assim.\n");
    trilha_cli_flush(&cli->out);
    trilha_cli_hint(cli, SAY_LETTERS_OF_OUTBOX);
  }
  trilha_cli_table_done(&table);
  return status;
}

int trilha_cli_list_dead_letter_causes(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const of_rows[] = {"type", "status", "event-id", "after", "limit", "newest-first"};
  for (size_t i = 0; i < sizeof of_rows / sizeof of_rows[0]; i++)
    if (trilha_cli_has(args, of_rows[i])) return trilha_cli_usage(cli, SAY_NOT_TOGETHER, "by-cause", of_rows[i]);
  trilha *log = NULL;
  const int code = trilha_cli_open(cli, &log);
  if (code != TRILHA_EXIT_OK) return code;
  const trilha_dead_letter_groups_filter filter = {.colonia = trilha_cli_text(args, "colony"), .by_cause = true};
  trilha_error error = {0};
  const trilha_status status = cli->json ? trilha_dead_letter_groups(log, &filter, put_group, cli, &error)
                                         : print_table(cli, log, &filter, &error);
  trilha_close(log);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}
