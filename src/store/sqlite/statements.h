/* store/sqlite/statements: the adapter's side of store/operator.h. */
#ifndef TRILHA_STORE_SQLITE_STATEMENTS_H
#define TRILHA_STORE_SQLITE_STATEMENTS_H

#include "store/operator.h"
#include "store/sqlite/sqlite_internal.h"

extern const trilha_operator_operations trilha_sqlite_statements;

/* Runs `sql` with the call's parameters and visitor, in the caller's transaction. `columns` may be NULL. */
trilha_status trilha_sqlite_run_script(trilha_sqlite_connection *c, const char *sql, const char *columns,
                                       const trilha_statement_call *call, trilha_error *err) TRILHA_MUST_USE;

#endif
