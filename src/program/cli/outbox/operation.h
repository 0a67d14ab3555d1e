/* cli/operation: runs a row of the table of operations as a subcommand. */
#ifndef TRILHA_CLI_OUTBOX_OPERATION_H
#define TRILHA_CLI_OUTBOX_OPERATION_H

#include "cli/core/cli_internal.h"
#include "json/json.h"
#include "operations/operations.h"

/* What a subcommand adds to its operation. Only `print` is required. */
typedef struct trilha_cli_operation {
  trilha_cli *cli;
  /* Prints the result for people, also a partial one. */
  void (*print)(struct trilha_cli_operation *o);
  /* Prints or keeps a row for people. */
  void (*print_row)(struct trilha_cli_operation *o, const void *record);
  /* Warns on standard error, also with --json. */
  void (*warn)(struct trilha_cli_operation *o);
  void *context;
  trilha_operation_call call;
  const trilha_json_value *result;
} trilha_cli_operation;

/* Takes the arguments from the options of the same names, and message_id from the operand. Returns the exit status. */
int trilha_cli_operate(trilha_cli_operation *o, const trilha_cli_args *args, const char *name);
/* A member of the result: a number, or 1 for true. 0 if it is absent. */
long long trilha_cli_result(const trilha_cli_operation *o, const char *name);

#endif
