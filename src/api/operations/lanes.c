/* operations/lanes: listing, pausing and resuming an outbox's lanes. */
#include "base/error.h"
#include "operations/operations_internal.h"
#include "view/cause.h"
#include "view/operator.h"

typedef struct page {
  trilha_operation_call *call;
  int64_t count, last;
} page;

static trilha_status add_lane(void *user, const trilha_outbox_lane *lane) {
  page *p = user;
  p->count++;
  p->last = lane->place;
  TRILHA_OPERATION_PUT_ROW(p->call, trilha_view_lane_with_cause, lane);
  return TRILHA_OK;
}

trilha_status trilha_operation_read_filter(const trilha_arguments *in, trilha_outbox_lanes_filter *ret_filter,
                                           trilha_error *error) {
  *ret_filter = (trilha_outbox_lanes_filter){.tenant_id = in->tenant,
                                             .destination = in->destination,
                                             .status = in->status,
                                             .error_code = in->code,
                                             .failed_before = in->before,
                                             .limit = in->limit,
                                             .by_place = in->all || in->after.data != NULL,
                                             .cause = in->cause,
                                             .message_type = in->message_type};
  for (const char *name = NULL;
       in->wait_reason.data != NULL && (name == NULL || !trilha_text_is(in->wait_reason, name));)
    if ((name = trilha_wait_reason_name(++ret_filter->wait_reason)) == NULL)
      return trilha_error_set(error, TRILHA_USAGE, "FILTER_INVALID",
                              "the wait reason must be one that `trilha outbox lanes --by-cause` lists, such as "
                              "lanes_failing or no_handler");
  return trilha_operation_read_after(in->after, &ret_filter->after_place, error);
}

/* A page that was full has a next one, which may be empty. */
trilha_status trilha_operation_lanes(trilha_operation_call *call, trilha_error *error) {
  trilha_outbox_lanes_filter filter;
  page p = {.call = call};
  trilha_status status = trilha_operation_read_filter(&call->in, &filter, error);
  filter.limit = trilha_operation_limit(call, TRILHA_OUTBOX_LANES_MAX);
  filter.with_wait_reasons = true;
  if (status == TRILHA_OK) status = trilha_outbox_lanes(call->outbox, &filter, add_lane, &p, error);
  trilha_view_next(&call->members, filter.by_place && p.count == filter.limit ? p.last : 0);
  return status;
}

trilha_status trilha_operation_dead_lanes(trilha_operation_call *call, trilha_error *error) {
  call->in.status = TRILHA_TEXT("DeadLettered");
  return trilha_operation_lanes(call, error);
}

static trilha_status set_paused(trilha_operation_call *call, bool paused, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  const bool of_tenant = in->tenant.data != NULL;
  bool changed = false, known = false;
  const trilha_status status =
      of_tenant
          ? trilha_outbox_set_tenant_paused(call->outbox, in->tenant, in->destination, paused, in->user, in->reason,
                                            &changed, &known, error)
          : trilha_outbox_set_paused(call->outbox, in->destination, paused, in->user, in->reason, &changed, error);
  trilha_view_pause_change(&call->members, of_tenant ? in->tenant : in->destination, paused, changed);
  if (of_tenant) trilha_json_put_bool(&call->members, "known", known);
  return status;
}

trilha_status trilha_operation_pause(trilha_operation_call *call, trilha_error *error) {
  return set_paused(call, true, error);
}

trilha_status trilha_operation_resume(trilha_operation_call *call, trilha_error *error) {
  return set_paused(call, false, error);
}
