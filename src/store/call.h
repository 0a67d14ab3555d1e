/* store/call: one call of a declared statement. Make it with a generated function trilha_sql_NAME(), which checks the
 * types that are erased here. */
#ifndef TRILHA_STORE_CALL_H
#define TRILHA_STORE_CALL_H

#include "store/delivery.h"
#include "store/kafka.h"
#include "store/store.h"

typedef struct trilha_statement_call {
  int statement;      /* TRILHA_STATEMENT_name */
  const void *params; /* borrowed, and read each time that the call runs */
  /* May be NULL, and must not use the store. Of a statement that writes, it may run before a commit that then fails.
   * A row's texts are terminated, and valid during the visit. */
  void (*visit)(void);
  void *user;
  void *into;                      /* in place of a visitor: receives the only column, unless that is NULL */
  const trilha_audit_row *audit;   /* of a statement on the log that writes: stored in its transaction; may be NULL */
  const trilha_deadline *deadline; /* NULL: the statement's default */
} trilha_statement_call;

/* Passes a row of the statement's type to the call's visitor or variable. */
trilha_status trilha_statement_visit(const trilha_statement_call *call, const void *row,
                                     trilha_error *err) TRILHA_MUST_USE;
/* Replaces the row's texts by copies in `arena`. False: out of memory. */
bool trilha_statement_keep(int statement, void *row, trilha_arena *arena) TRILHA_MUST_USE;

#endif
