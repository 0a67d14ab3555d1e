/* store/postgres/statements: the adapter's side of store/operator.h. */
#ifndef TRILHA_STORE_POSTGRES_STATEMENTS_H
#define TRILHA_STORE_POSTGRES_STATEMENTS_H

#include "store/operator.h"

extern const trilha_operator_operations trilha_postgres_statements;

#endif
