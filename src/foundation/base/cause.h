/* base/cause: makes, checks and describes the causes of trilha/cause.h. */
#ifndef TRILHA_BASE_CAUSE_H
#define TRILHA_BASE_CAUSE_H

#include "base/text.h"
#include "trilha/cause.h"
#include "trilha/error.h"

/* Copies both texts, cut and without control characters. Free it with free(). Returns NULL without a class or without
 * memory: a failure is then recorded without its cause. */
trilha_cause *trilha_cause_new(trilha_text error_class, trilha_text location);
/* The same from another cause, which may be NULL. */
trilha_cause *trilha_cause_copy(const trilha_cause *cause);

/* A cause as the stores keep it: id, class and location. Those of NULL are absent. */
enum { TRILHA_CAUSE_COLUMNS = 3 };
trilha_text trilha_cause_column(const trilha_cause *cause, int column);
/* Borrows those columns from a statement's row. */
#define TRILHA_CAUSE_OF_ROW(row) ((trilha_cause){(row)->cause, (row)->error_class, (row)->error_location})

/* USAGE (FILTER_INVALID) unless it is absent, an id or TRILHA_CAUSE_NONE. */
trilha_status trilha_cause_check_id(trilha_text id, trilha_error *err) TRILHA_MUST_USE;
/* Appends "CLASS in LOCATION", or as much as is known. `cause` may be NULL. */
void trilha_cause_describe(trilha_buffer *out, const trilha_cause *cause);

#endif
