/* outbox/causes: reads lanes and their groups with their causes. An outbox that is not upgraded lists without them. */
#include "base/error.h"
#include "outbox/outbox.h"
#include "store/operator.h"
#include "trilha/browse.h"

typedef struct lane_visitor {
  trilha_outbox_lane_cause_visit visit;
  void *user;
  bool wants_none;
} lane_visitor;

static trilha_status visit_lane(void *user, const trilha_sql_lane_causes_row *row, trilha_error *err) {
  const lane_visitor *v = user;
  const trilha_cause cause = TRILHA_CAUSE_OF_ROW(row);
  const trilha_outbox_lane lane = {.destination = row->destination,
                                   .tenant_id = row->tenant_id,
                                   .aggregate_type = row->aggregate_type,
                                   .aggregate_key = row->aggregate_key,
                                   .status = row->status,
                                   .head_sequence = row->head_sequence,
                                   .message_id = row->message_id,
                                   .message_type = row->message_type,
                                   .attempts = row->attempts,
                                   .due_at = row->due_at,
                                   .owner = row->owner,
                                   .error_code = row->error_code,
                                   .error_text = row->error_text,
                                   .behind = row->behind,
                                   .head_at = row->head_at,
                                   .failed_at = row->failed_at,
                                   .place = row->place,
                                   .held = row->held};
  return v->visit(v->user, &lane, cause.id.data == NULL ? NULL : &cause);
}

static trilha_status visit_lane_without_cause(void *user, const trilha_outbox_lane *lane) {
  const lane_visitor *v = user;
  return v->wants_none ? v->visit(v->user, lane, NULL) : TRILHA_OK;
}

trilha_status trilha_outbox_read_lanes(trilha_outbox *outbox, const trilha_outbox_lanes_filter *filter,
                                       int64_t before_us, trilha_text cause_id, trilha_outbox_lane_cause_visit visit,
                                       void *user, trilha_error *error) {
  const trilha_sql_lane_causes_params params = {.tenant_id = filter->tenant_id,
                                                .destination = filter->destination,
                                                .status = filter->status,
                                                .limit = filter->limit,
                                                .cause = cause_id,
                                                .error_code = filter->error_code,
                                                .before_us = before_us,
                                                .has_before_us = before_us != INT64_MAX,
                                                .after_place = filter->after_place,
                                                .has_after_place = filter->by_place};
  lane_visitor visitor = {visit, user, cause_id.data == NULL || trilha_text_is(cause_id, TRILHA_CAUSE_NONE)};
  trilha_error own = {0};
  const trilha_status status =
      trilha_statement_on_outbox(outbox->store, trilha_sql_lane_causes(&params, visit_lane, &visitor), &own);
  if (trilha_outbox_lacks_causes(&own))
    return outbox->store->op->lanes(outbox->store, filter, before_us, visit_lane_without_cause, &visitor, error);
  return own.status == TRILHA_OK ? status : trilha_error_copy(error, &own);
}

typedef struct group_visitor {
  trilha_outbox_blocked_visit visit;
  void *user;
} group_visitor;

static trilha_status visit_group(void *user, const trilha_sql_blocked_causes_row *row, trilha_error *err) {
  const group_visitor *v = user;
  const trilha_cause cause = TRILHA_CAUSE_OF_ROW(row);
  const trilha_outbox_blocked_group group = {row->destination,  row->state,         row->code,    row->lanes,
                                             row->since,        row->error_text,    row->tenants, row->tenant_id,
                                             row->message_type, row->failing_since, row->next_at, &cause};
  return v->visit(v->user, &group);
}

static trilha_status visit_group_without_cause(void *user, const trilha_outbox_blocked_group *by_code) {
  const group_visitor *v = user;
  const trilha_cause cause = {.id = trilha_text_of(trilha_text_is(by_code->state, "held") ? NULL : TRILHA_CAUSE_NONE)};
  trilha_outbox_blocked_group group = *by_code;
  group.cause = &cause;
  return v->visit(v->user, &group);
}

trilha_status trilha_outbox_blocked_by_cause(trilha_outbox *outbox, trilha_text tenant_id,
                                             trilha_outbox_blocked_visit visit, void *user, trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  const trilha_sql_blocked_causes_params params = {.tenant_id = tenant_id, .limit = TRILHA_BROWSE_ROWS_MAX};
  group_visitor visitor = {visit, user};
  trilha_error own = {0};
  const trilha_status status =
      trilha_statement_on_outbox(outbox->store, trilha_sql_blocked_causes(&params, visit_group, &visitor), &own);
  if (trilha_outbox_lacks_causes(&own))
    return trilha_outbox_blocked(outbox, tenant_id, visit_group_without_cause, &visitor, error);
  return own.status == TRILHA_OK ? status : trilha_error_copy(error, &own);
}
