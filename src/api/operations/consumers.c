/* operations/consumers: pausing, moving and retiring the durable consumers of a colony. */
#include "base/error.h"
#include "base/position_name.h"
#include "operations/operations_internal.h"
#include "view/kafka.h"
#include "view/operator.h"
#include "view/repair.h"

static trilha_status set_paused(trilha_operation_call *call, bool paused, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  bool changed = false;
  const trilha_status status =
      trilha_consumer_set_paused(call->log, in->colonia, paused, in->user, in->reason, &changed, error);
  trilha_view_pause_change(&call->members, in->colonia, paused, changed);
  return status;
}

trilha_status trilha_operation_pause_consumer(trilha_operation_call *call, trilha_error *error) {
  return set_paused(call, true, error);
}

trilha_status trilha_operation_resume_consumer(trilha_operation_call *call, trilha_error *error) {
  trilha_consumer_states *states = NULL;
  int64_t retired = 0;
  trilha_status status = trilha_consumers_list(call->log, call->in.colonia, &states, error);
  for (size_t i = 0; status == TRILHA_OK && i < states->count; i++)
    retired += strcmp(states->items[i].state, "retired") == 0;
  trilha_consumer_states_free(states);
  if (status == TRILHA_OK) status = set_paused(call, false, error);
  if (retired > 0) trilha_json_put_number(&call->members, "retired", retired);
  return status;
}

static trilha_status add_moved(void *user, const trilha_kafka_moved *moved) {
  trilha_operation_call *call = user;
  trilha_view_kafka_moved(&call->members, call->in.colonia, moved, call->in.dry_run);
  return TRILHA_OK;
}

static trilha_status move_partition(trilha_operation_call *call, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  const trilha_kafka_move_options options = {.colonia = in->colonia,
                                             .grupo = in->grupo,
                                             .tipo = in->tipo,
                                             .to = in->after,
                                             .user = in->user,
                                             .reason = in->reason,
                                             .dry_run = in->dry_run};
  if (trilha_position_name_parse(in->tipo).partition == TRILHA_ALL_PARTITIONS)
    return trilha_error_set(error, TRILHA_INVALID, "REQUEST_INVALID",
                            "tipo must name one partition: kafka:TOPIC/PARTITION");
  return trilha_kafka_move_position(call->log, &options, add_moved, call, error);
}

static trilha_status read_position(trilha *log, trilha_text text, int64_t *ret_after, trilha_error *error) {
  if (trilha_text_is(text, "end")) return trilha_last_sequence(log, ret_after, error);
  if (trilha_text_is(text, "start") || trilha_operation_read_digits(text, ret_after)) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_INVALID, "REQUEST_INVALID",
                          "after must be a sequence in a string, start or end");
}

/* An event type may begin with "kafka:" too, and its cursor is then meant. */
trilha_status trilha_operation_move_cursor(trilha_operation_call *call, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  trilha_cursor_preview preview = {0};
  if (trilha_position_name_parse(in->tipo).feed == TRILHA_FEED_KAFKA &&
      trilha_consumer_preview_cursor(call->log, in->colonia, in->tipo, 0, &preview, NULL) == TRILHA_NOT_FOUND)
    return move_partition(call, error);
  int64_t after = 0;
  trilha_status status = read_position(call->log, in->after, &after, error);
  if (status == TRILHA_OK)
    status = trilha_consumer_preview_cursor(call->log, in->colonia, in->tipo, after, &preview, error);
  if (status == TRILHA_OK && !in->dry_run)
    status = trilha_consumer_set_cursor(call->log, in->colonia, in->tipo, after, in->user, in->reason, error);
  trilha_view_cursor_move(&call->members, in->colonia, in->tipo, after, &preview, in->dry_run);
  return status;
}

trilha_status trilha_operation_retire(trilha_operation_call *call, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  const trilha_retire_options options = {.colonia = in->colonia,
                                         .grupo = in->grupo,
                                         .tipo = in->tipo,
                                         .user = in->user,
                                         .reason = in->reason,
                                         .dry_run = in->dry_run};
  trilha_retire_counts counts = {0};
  const trilha_status status = trilha_consumer_retire(call->log, &options, &counts, error);
  trilha_view_retired(&call->members, &options, &counts);
  return status;
}
