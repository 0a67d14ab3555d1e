/* cli/record: prints a record of src/api/view as one line of JSON. */
#ifndef TRILHA_CLI_CORE_RECORD_H
#define TRILHA_CLI_CORE_RECORD_H

#include "cli/core/cli_internal.h"
#include "view/object.h"

/* Prints the buffer and a line feed to standard output. If the buffer has failed, the output fails with ENOMEM. */
void trilha_cli_put_record(trilha_cli *cli, const trilha_buffer *record);
/* The same for the members of one object, without its braces. */
void trilha_cli_put_members(trilha_cli *cli, const trilha_buffer *members);

/* Prints one object with the members that `render(buffer, ...)` adds. */
#define TRILHA_CLI_PUT_RECORD(cli, render, ...)                \
  do {                                                         \
    trilha_buffer record_json;                                 \
    trilha_buffer_init(&record_json, 0);                       \
    TRILHA_JSON_PUT_OBJECT(&record_json, render, __VA_ARGS__); \
    trilha_cli_put_record(cli, &record_json);                  \
    trilha_buffer_done(&record_json);                          \
  } while (0)

#endif
