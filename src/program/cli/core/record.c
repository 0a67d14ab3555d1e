/* cli/core/record: prints a rendered record. */
#include "cli/core/record.h"

#include <errno.h>

void trilha_cli_put_record(trilha_cli *cli, const trilha_buffer *record) {
  if (record->failed != TRILHA_OK && cli->out.os_errno == 0) cli->out.os_errno = ENOMEM;
  trilha_cli_put_json(&cli->out, trilha_buffer_text(record));
  trilha_cli_puts(&cli->out, "\n");
}
