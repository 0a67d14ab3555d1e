/* store/sqlite/statements: the adapter's side of store/operator.h. */
#ifndef TRILHA_STORE_SQLITE_STATEMENTS_H
#define TRILHA_STORE_SQLITE_STATEMENTS_H

#include "store/operator.h"
#include "store/sqlite/sqlite_internal.h"

extern const trilha_operator_operations trilha_sqlite_statements;

#endif
