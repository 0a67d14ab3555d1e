/* lib/instances: the calls of trilha/instances.h. */
#include "trilha/instances.h"

#include "audit/audit.h"
#include "base/error.h"
#include "lib/handle.h"
#include "store/operator.h"

static trilha_status check(const trilha *handle, bool given, const char *what, trilha_error *error) {
  const trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK || given) return status;
  trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "%s must not be NULL", what);
  return TRILHA_USAGE;
}

/* Collects the requests, each terminated, because a row arrives before the commit that takes it. */
static trilha_status keep_request(void *user, const trilha_sql_instance_report_row *row, trilha_error *err) {
  trilha_buffer_append(user, row->request.data, row->request.size + 1);
  return trilha_buffer_check(user, err);
}

trilha_status trilha_instance_report(trilha *handle, trilha_text instance, trilha_text report,
                                     trilha_instance_request_visit visit, void *user, trilha_error *error) {
  TRILHA_BUFFER_SCOPED requests = {0};
  const trilha_sql_instance_report_params params = {.instance = instance, .report = report};
  const trilha_statement_call call = trilha_sql_instance_report(&params, keep_request, &requests);
  trilha_status status = check(handle, instance.data != NULL, "instance", error);
  if (status == TRILHA_OK) status = trilha_statement_on_log(handle->store, call, error);
  for (size_t at = 0; status == TRILHA_OK && visit != NULL && at < requests.size; at += strlen(requests.data + at) + 1)
    visit(user, trilha_text_of(requests.data + at));
  return status;
}

typedef struct listing {
  trilha_instance_visit visit;
  void *user;
} listing;

static trilha_status visit_instance(void *user, const trilha_sql_instances_row *row, trilha_error *err) {
  const listing *l = user;
  const trilha_instance instance = {.instance = row->instance,
                                    .seen_at = row->seen_at,
                                    .silent = row->silent_ms >= TRILHA_INSTANCE_SILENT_MS,
                                    .report = row->report};
  return l->visit(l->user, &instance);
}

trilha_status trilha_instances_list(trilha *handle, trilha_instance_visit visit, void *user, trilha_error *error) {
  listing l = {visit, user};
  const trilha_statement_call call = trilha_sql_instances(visit_instance, &l);
  const trilha_status status = check(handle, visit != NULL, "visit", error);
  return status == TRILHA_OK ? trilha_statement_on_log(handle->store, call, error) : status;
}

trilha_status trilha_instance_request(trilha *handle, trilha_text instance, trilha_text request, trilha_text user,
                                      trilha_text reason, trilha_error *error) {
  trilha_status status = check(handle, instance.data != NULL && request.data != NULL, "instance and request", error);
  if (status != TRILHA_OK) return status;
  if (reason.size == 0)
    return trilha_error_set(error, TRILHA_USAGE, "REASON_MISSING", "a reason is required; it goes to the audit trail");
  const trilha_audit_pair pairs[] = {{"request", request}, {"reason", reason}};
  const trilha_audit_entry entry = {.entity = TRILHA_TEXT("instance"),
                                    .entity_id = instance,
                                    .change_type = TRILHA_TEXT("Updated"),
                                    .action = TRILHA_TEXT("trilha.instance.requested"),
                                    .user = user.data == NULL ? trilha_text_of(handle->user) : user,
                                    .pairs = pairs,
                                    .pair_count = 2};
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_audit_row audit;
  status = trilha_audit_row_build(&entry, &arena, &audit, error);
  if (status != TRILHA_OK) return status;
  int64_t found = 0;
  trilha_sql_instance_request_params params = {
      .instance = instance, .request = request, .silent_ms = TRILHA_INSTANCE_SILENT_MS};
  params.audit = audit;
  const trilha_statement_call call = trilha_sql_instance_request_into(&params, &found);
  status = trilha_statement_on_log(handle->store, call, error);
  if (status != TRILHA_OK || found != 0) return status;
  return trilha_error_set(error, TRILHA_NOT_FOUND, "INSTANCE_NOT_FOUND",
                          "no running instance has this name; `trilha status` lists the instances");
}
