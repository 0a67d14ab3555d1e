/* store/fields: the generated structs as lists of values, for the adapters. */
#ifndef TRILHA_STORE_FIELDS_H
#define TRILHA_STORE_FIELDS_H

#include "store/statements.h"

/* sql/README.md describes them. */
typedef enum trilha_statement_access {
  TRILHA_READS,
  TRILHA_WRITES,
  TRILHA_WRITES_UNSYNCED,
  TRILHA_ALTERS,
  TRILHA_WRITES_KEYS,
  TRILHA_ERASES
} trilha_statement_access;

typedef enum trilha_sql_type {
  TRILHA_SQL_TEXT,
  TRILHA_SQL_UUID,
  TRILHA_SQL_INT,
  TRILHA_SQL_BOOL,
  TRILHA_SQL_TIME
} trilha_sql_type;

static inline bool trilha_sql_is_number(trilha_sql_type type) {
  return type == TRILHA_SQL_INT || type == TRILHA_SQL_BOOL;
}

typedef struct trilha_statement_field {
  trilha_sql_type type;
  uint16_t offset;
  uint16_t has_offset; /* of its member has_NAME; 0: it has none */
} trilha_statement_field;

typedef struct trilha_statement_layout {
  trilha_statement_access access;
  struct {
    const trilha_statement_field *fields;
    int count;
  } params, row;
  trilha_status (*visit)(const trilha_statement_call *call, const void *row, trilha_error *err);
} trilha_statement_layout;

const trilha_statement_layout *trilha_statement_layout_of(int statement);

/* A parameter. NULL of any type is an absent text. */
typedef struct trilha_value {
  trilha_sql_type type;
  trilha_text text;
  int64_t number;
} trilha_value;

trilha_value trilha_statement_param(const trilha_statement_call *call, int index);

/* A column. UUIDs and times are texts, which may lie in `formatted`. */
typedef struct trilha_cell {
  bool is_null;
  int64_t number;
  trilha_text text;
  char formatted[40];
} trilha_cell;

static inline bool trilha_statement_wants_rows(const trilha_statement_call *call) {
  return call->visit != NULL || call->into != NULL;
}
/* Takes one cell for each declared column. */
trilha_status trilha_statement_visit_cells(const trilha_statement_call *call, const trilha_cell *cells,
                                           trilha_error *err) TRILHA_MUST_USE;

#endif
