/* lib/archive: the calls of trilha/archive.h. */
#include "archive/archive.h"

#include "base/error.h"
#include "lib/handle.h"

enum { STATEMENT_MS = 60000 };

static trilha_status check(const trilha *handle, bool given, const char *name, trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK || given) return status;
  return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "%s is NULL", name);
}

static trilha_status read_job(const trilha *handle, const trilha_archive_job *given, trilha_archive_job *job,
                              trilha_error *error) {
  *job = given != NULL ? *given : (trilha_archive_job){0};
  return trilha_handle_check(handle, error);
}

static const char *user_of(const trilha *handle) {
  return handle->user == NULL ? "unknown" : handle->user;
}

trilha_status trilha_archive_configure(trilha *handle, const trilha_archive_options *options, trilha_error *error) {
  trilha_archive_options own = options != NULL ? *options : (trilha_archive_options){0};
  trilha_status status = trilha_handle_check(handle, error);
  return status == TRILHA_OK ? trilha_archive_set_options(trilha_archive_of(handle->store), &own, error) : status;
}

trilha_status trilha_archive_list(trilha *handle, trilha_archive_visit visit, void *user, trilha_error *error) {
  const trilha_archive_job job = {.visit = visit, .user = user};
  trilha_status status = check(handle, visit != NULL, "visit", error);
  return status == TRILHA_OK ? trilha_archive_list_parts(trilha_archive_of(handle->store), &job, error) : status;
}

trilha_status trilha_archive_run(trilha *handle, const trilha_archive_job *job, trilha_error *error) {
  trilha_archive_job own;
  trilha_status status = read_job(handle, job, &own, error);
  if (status != TRILHA_OK) return status;
  return trilha_archive_move(trilha_archive_of(handle->store), &own, user_of(handle), error);
}

trilha_status trilha_archive_verify(trilha *handle, const trilha_archive_job *job, trilha_error *error) {
  trilha_archive_job own;
  trilha_status status = read_job(handle, job, &own, error);
  return status == TRILHA_OK ? trilha_archive_check(trilha_archive_of(handle->store), &own, error) : status;
}

trilha_status trilha_archive_restore(trilha *handle, const trilha_archive_job *job, trilha_error *error) {
  trilha_archive_job own;
  trilha_status status = read_job(handle, job, &own, error);
  if (status != TRILHA_OK) return status;
  return trilha_archive_bring_back(trilha_archive_of(handle->store), &own, user_of(handle), error);
}

trilha_status trilha_archive_inspect(trilha *handle, const trilha_archive_job *job, trilha_error *error) {
  trilha_archive_job own;
  trilha_status status = read_job(handle, job, &own, error);
  return status == TRILHA_OK ? trilha_archive_list_notices(trilha_archive_of(handle->store), &own, error) : status;
}

trilha_status trilha_archive_check_location(trilha *handle, trilha_archive_location *ret_location,
                                            trilha_error *error) {
  const trilha_status status = check(handle, ret_location != NULL, "ret_location", error);
  if (status != TRILHA_OK || ret_location == NULL) return status;
  *ret_location = (trilha_archive_location){0};
  return trilha_archive_describe_place(trilha_archive_of(handle->store), ret_location, error);
}

trilha_status trilha_archive_adopt(trilha *handle, const trilha_archive_job *job, trilha_error *error) {
  trilha_archive_job own;
  trilha_status status = read_job(handle, job, &own, error);
  if (status != TRILHA_OK) return status;
  return trilha_archive_adopt_place(trilha_archive_of(handle->store), &own, user_of(handle), error);
}

trilha_status trilha_archive_recover(trilha *handle, const trilha_archive_job *job, trilha_error *error) {
  trilha_archive_job own;
  trilha_status status = read_job(handle, job, &own, error);
  if (status != TRILHA_OK) return status;
  return trilha_archive_recover_events(trilha_archive_of(handle->store), &own, user_of(handle), error);
}

trilha_status trilha_log_get_status(trilha *handle, trilha_log_status *ret_status, trilha_error *error) {
  const trilha_status status = check(handle, ret_status != NULL, "ret_status", error);
  if (status != TRILHA_OK || ret_status == NULL) return status;
  *ret_status = (trilha_log_status){0};
  return trilha_archive_log_status(trilha_archive_of(handle->store), ret_status, error);
}

typedef struct partition_list {
  trilha_log_partition_size_visit visit;
  void *user;
} partition_list;

static trilha_status visit_partition(void *user, const trilha_sql_archive_log_partitions_row *row, trilha_error *err) {
  const partition_list *list = user;
  const trilha_log_partition_size partition = {row->name, row->bounds, row->bytes, row->rows, row->month};
  trilha_status status = list->visit(list->user, &partition);
  return status == TRILHA_OK ? status : trilha_error_set(err, status, "ARCHIVE_STOPPED", "the visitor ended the call");
}

trilha_status trilha_log_partition_sizes(trilha *handle, trilha_log_partition_size_visit visit, void *user,
                                         trilha_error *error) {
  partition_list list = {visit, user};
  const trilha_statement_call statement = trilha_sql_archive_log_partitions(visit_partition, &list);
  trilha_status status = check(handle, visit != NULL, "visit", error);
  if (status != TRILHA_OK) return status;
  return trilha_archive_sql(trilha_archive_of(handle->store), statement, trilha_deadline_in_ms(STATEMENT_MS), error);
}
