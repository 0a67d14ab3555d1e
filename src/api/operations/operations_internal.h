/* operations: the functions of the table's rows. Private header. */
#ifndef TRILHA_OPERATIONS_OPERATIONS_INTERNAL_H
#define TRILHA_OPERATIONS_OPERATIONS_INTERNAL_H

#include "operations/operations.h"

typedef trilha_status trilha_operation_function(trilha_operation_call *call, trilha_error *error);
/* repair.c */
trilha_operation_function trilha_operation_retry, trilha_operation_discard, trilha_operation_resend;
/* lanes.c */
trilha_operation_function trilha_operation_pause, trilha_operation_resume, trilha_operation_lanes,
    trilha_operation_dead_lanes;

/* Adds a row to the result. */
void trilha_operation_put_lane(trilha_operation_call *call, const trilha_outbox_lane *lane);

#endif
