/* cli/operation: runs a row of the table of operations as a subcommand. */
#ifndef TRILHA_CLI_OUTBOX_OPERATION_H
#define TRILHA_CLI_OUTBOX_OPERATION_H

#include "cli/core/cli_internal.h"
#include "json/json.h"
#include "operations/operations.h"

/* What a subcommand adds to its operation. Only `cli` is required. */
typedef struct trilha_cli_operation {
  trilha_cli *cli;
  /* Prints the result for people, also a partial one. */
  void (*print)(struct trilha_cli_operation *o);
  /* Prints or keeps a row for people. */
  void (*print_row)(struct trilha_cli_operation *o, const void *record);
  /* Warns on standard error, also with --json. */
  void (*warn)(struct trilha_cli_operation *o);
  void *context;
  const char *operand;                /* the argument that its first operand is; NULL: message_id */
  const char *schema;                 /* of the outbox; NULL: that of --schema */
  bool prints_json;                   /* `print` is called with --json too */
  int exit_status;                    /* after a success; `warn` may set it */
  trilha_operation_call call;         /* with a `log`, it opens none */
  struct trilha_cli_listing *listing; /* of trilha_cli_list() */
  const trilha_json_value *result;
} trilha_cli_operation;

/* Takes the arguments from the command line, besides those that o->call.in already has. Returns the exit status. */
int trilha_cli_operate(trilha_cli_operation *o, const trilha_cli_args *args, const char *name);

/* A list that people get as a table of its rows' members. */
typedef struct trilha_cli_column {
  const char *heading, *member; /* a NULL heading ends the columns */
  bool right, firm, spare;      /* as in trilha_cli_table */
} trilha_cli_column;
int trilha_cli_list(trilha_cli_operation *o, const trilha_cli_args *args, const char *name,
                    const trilha_cli_column *columns, trilha_cli_words none);

/* A member of the result: a number or a sequence, or 1 for true. 0 if it is absent. */
long long trilha_cli_result(const trilha_cli_operation *o, const char *name);

#endif
