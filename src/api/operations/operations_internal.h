/* operations: the functions of the table's rows. Private header. */
#ifndef TRILHA_OPERATIONS_OPERATIONS_INTERNAL_H
#define TRILHA_OPERATIONS_OPERATIONS_INTERNAL_H

#include "operations/operations.h"

typedef trilha_status trilha_operation_function(trilha_operation_call *call, trilha_error *error);
/* repair.c */
trilha_operation_function trilha_operation_retry, trilha_operation_discard, trilha_operation_resend;
/* message.c */
trilha_operation_function trilha_operation_reveal, trilha_operation_reveal_errors, trilha_operation_correct,
    trilha_operation_record, trilha_operation_cancel;
/* workers.c */
trilha_operation_function trilha_operation_probe, trilha_operation_drain, trilha_operation_grant,
    trilha_operation_revoke;
/* lists.c */
trilha_operation_function trilha_operation_inbox, trilha_operation_conflicts, trilha_operation_grants;
/* lanes.c */
trilha_operation_function trilha_operation_pause, trilha_operation_resume, trilha_operation_lanes,
    trilha_operation_dead_lanes;
/* consumers.c */
trilha_operation_function trilha_operation_pause_consumer, trilha_operation_resume_consumer,
    trilha_operation_move_cursor, trilha_operation_retire;
/* dead_letters.c */
trilha_operation_function trilha_operation_run_dead_letters, trilha_operation_dismiss;

/* Reads 1 to 18 decimal digits. */
bool trilha_operation_read_digits(trilha_text text, int64_t *ret_number);
/* Reads a cursor, 0 if it is absent. INVALID (REQUEST_INVALID). */
trilha_status trilha_operation_read_after(trilha_text after, int64_t *ret_number, trilha_error *error) TRILHA_MUST_USE;

/* Adds a row to the result, with the members that `render(out, record)` writes. */
#define TRILHA_OPERATION_PUT_ROW(call, render, record)            \
  do {                                                            \
    TRILHA_JSON_PUT_OBJECT(&(call)->rows, render, record);        \
    if ((call)->on_row != NULL) (call)->on_row((call), (record)); \
  } while (0)

/* The rows of a page: the argument `limit`, or its default, up to `most`. */
static inline int64_t trilha_operation_limit(const trilha_operation_call *call, int64_t most) {
  return call->in.limit == 0 ? TRILHA_OPERATION_ROWS_DEFAULT : call->in.limit < most ? call->in.limit : most;
}

/* The lanes that the arguments select. USAGE (FILTER_INVALID) for an unknown wait reason. */
trilha_status trilha_operation_read_filter(const trilha_arguments *in, trilha_outbox_lanes_filter *ret_filter,
                                           trilha_error *error) TRILHA_MUST_USE;

#endif
