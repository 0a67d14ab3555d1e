/* cli/core/record: prints a rendered record. */
#include "cli/core/record.h"

#include <errno.h>

static void put_between(trilha_cli *cli, const char *before, const trilha_buffer *json, const char *after) {
  if (json->failed != TRILHA_OK && cli->out.os_errno == 0) cli->out.os_errno = ENOMEM;
  trilha_cli_puts(&cli->out, before);
  trilha_cli_put_json(&cli->out, trilha_buffer_text(json));
  trilha_cli_puts(&cli->out, after);
}

void trilha_cli_put_record(trilha_cli *cli, const trilha_buffer *record) {
  put_between(cli, "", record, "\n");
}

void trilha_cli_put_members(trilha_cli *cli, const trilha_buffer *members) {
  put_between(cli, "{", members, "}\n");
}
