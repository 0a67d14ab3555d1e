/* cli/outbox/causes: see causes.h. */
#include "cli/outbox/causes.h"

#include "base/cause.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/outbox/outbox_internal.h"
#include "view/operator.h"

enum { WIDTH = 100 };

typedef struct group_rows {
  trilha_cli *cli;
  const trilha_cli_args *args;
  trilha_cli_table table;
} group_rows;

static bool matches(const group_rows *rows, const char *option, trilha_text value) {
  return !trilha_cli_has(rows->args, option) || trilha_text_equal(trilha_cli_text(rows->args, option), value);
}

static trilha_status put_group(void *user, const trilha_outbox_blocked_group *group) {
  group_rows *rows = user;
  const trilha_text reason = trilha_text_of(trilha_wait_reason_name(group->wait_reason));
  if (!matches(rows, "destination", group->destination) || !matches(rows, "code", group->code) ||
      !matches(rows, "cause", group->cause->id) || !matches(rows, "wait-reason", reason))
    return TRILHA_OK;
  if (rows->cli->json) {
    TRILHA_CLI_PUT_RECORD(rows->cli, trilha_view_blocked_group, group);
    return TRILHA_OK;
  }
  TRILHA_BUFFER_SCOPED note = {0};
  trilha_cause_describe(&note, group->cause);
  if (group->wait_reason != TRILHA_WAIT_DEAD && reason.size > 0)
    trilha_buffer_add_format(&note, "%s--wait-reason %s", note.size > 0 ? "; " : "", reason.data);
  const trilha_text cells[] = {group->state, group->destination, group->code, group->cause->id};
  for (size_t i = 0; i < sizeof cells / sizeof cells[0]; i++) trilha_cli_table_add(&rows->table, cells[i]);
  trilha_cli_table_add_number(&rows->table, group->lanes);
  trilha_cli_table_add(&rows->table, trilha_buffer_text(&note));
  return TRILHA_OK;
}

static trilha_status list(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  enum { STATUS, DESTINATION, CODE, CAUSE, COUNT, NOTE, COLUMNS };
  static const char *const headings[COLUMNS] = {"STATUS", "DESTINATION", "CODE", "CAUSE", "COUNT", ""};
  group_rows rows = {.cli = cli, .args = args};
  trilha_cli_table_init(&rows.table, headings, COLUMNS);
  rows.table.firm[CODE] = rows.table.firm[CAUSE] = rows.table.right[COUNT] = true;
  trilha_status status = trilha_cause_check_id(trilha_cli_text(args, "cause"), error);
  const trilha_outbox_blocked_filter filter = {.tenant_id = trilha_cli_text(args, "tenant"), .by_cause = true};
  if (status == TRILHA_OK) status = trilha_outbox_blocked(outbox, &filter, put_group, &rows, error);
  if (status == TRILHA_OK && rows.table.added > COLUMNS)
    trilha_cli_table_print_with_notes(cli, &rows.table, cli->out.terminal ? cli->width : WIDTH);
  else if (status == TRILHA_OK && !cli->json)
    trilha_cli_tell(cli, "No failed or held message matches.\n", "Nenhuma mensagem com falha ou retida corresponde.\n");
  trilha_cli_table_done(&rows.table);
  return status;
}

int trilha_cli_list_outbox_causes(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const of_rows[] = {"status", "after", "limit"};
  for (size_t i = 0; i < sizeof of_rows / sizeof of_rows[0]; i++)
    if (trilha_cli_has(args, of_rows[i])) return trilha_cli_usage(cli, SAY_NOT_TOGETHER, "by-cause", of_rows[i]);
  return trilha_cli_with_outbox(cli, args, list);
}
