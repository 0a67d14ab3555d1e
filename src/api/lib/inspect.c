/* lib/inspect: the calls of trilha/inspect.h. */
#include "store/inspect.h"

#include "base/store_url.h"
#include "lib/handle.h"
#include "outbox/outbox.h"
#include "store/history.h"
#include "store/operator.h"
#include "store/postgres/restore.h"
#include "trilha/limits.h"

static trilha_status inspect(trilha_outbox *outbox, trilha_inspection what, trilha_fact_visit visit, void *user,
                             trilha_error *error) {
  bool postgres = outbox->store->op->restore == &trilha_postgres_restore;
  return (postgres ? trilha_postgres_inspect : trilha_sqlite_inspect)(outbox->store, what, visit, user, error);
}

trilha_status trilha_inspect_url(const char *url, trilha_error *error) {
  if (url == NULL) return trilha_outbox_missing(error, "url");
  const trilha_text text = trilha_text_of(url);
  const trilha_store_kind kind = trilha_store_url_kind(text);
  if (kind == TRILHA_STORE_KIND_UNKNOWN) return trilha_store_url_refuse(text, "the store", error);
  return (kind == TRILHA_STORE_KIND_POSTGRES ? trilha_postgres_check_url : trilha_sqlite_check_url)(text, error);
}

enum { TRIAL_MS = 5000 };

static trilha_status connect_and_inspect(const char *url, trilha_inspection what, trilha_fact_visit visit, void *user,
                                         trilha_error *error) {
  if (url == NULL || visit == NULL) return trilha_outbox_missing(error, "url and visit");
  trilha_outbox *database = NULL;
  trilha_status status =
      trilha_handle_open_database(url, what == TRILHA_INSPECT_WAITS ? TRIAL_MS : 0, &database, error);
  if (status == TRILHA_OK) status = inspect(database, what, visit, user, error);
  trilha_outbox_close(database);
  return status;
}

trilha_status trilha_inspect_database(const char *url, trilha_fact_visit visit, void *user, trilha_error *error) {
  return connect_and_inspect(url, TRILHA_INSPECT_DATABASE, visit, user, error);
}

trilha_status trilha_inspect_waits(const char *url, trilha_fact_visit visit, void *user, trilha_error *error) {
  return connect_and_inspect(url, TRILHA_INSPECT_WAITS, visit, user, error);
}

typedef struct stall_list {
  trilha_stall_visit visit;
  void *user;
} stall_list;

static trilha_status visit_stall(void *user, const trilha_sql_stalls_row *row, trilha_error *err) {
  const stall_list *list = user;
  return list->visit(list->user, row->destination, row->lanes, row->seconds, row->locked_by);
}

trilha_status trilha_inspect_stalls(trilha_outbox *outbox, trilha_stall_visit visit, void *user, trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and visit");
  stall_list list = {visit, user};
  const trilha_statement_call call = trilha_sql_stalls(visit_stall, &list);
  return trilha_statement_on_outbox(outbox->store, call, error);
}

typedef struct suspect_list {
  trilha_suspect_visit visit;
  void *user;
} suspect_list;

static trilha_status visit_suspect(void *user, const trilha_sql_suspect_messages_row *row, trilha_error *err) {
  const suspect_list *list = user;
  const trilha_suspect suspect = {.receiver = row->receiver,
                                  .id = row->id,
                                  .type = row->type,
                                  .crashes = row->crashes,
                                  .dead = row->dead,
                                  .next_at = row->next_at,
                                  .paused_until = row->paused_until};
  return list->visit(list->user, &suspect);
}

trilha_status trilha_inspect_suspects(trilha *log, trilha_outbox *outbox, trilha_suspect_visit visit, void *user,
                                      trilha_error *error) {
  suspect_list list = {visit, user};
  if (visit == NULL) return trilha_outbox_missing(error, "visit");
  if (outbox != NULL)
    return trilha_statement_on_outbox(outbox->store, trilha_sql_suspect_messages(visit_suspect, &list), error);
  const trilha_status status = trilha_handle_check(log, error);
  if (status != TRILHA_OK) return status;
  return trilha_statement_on_log(log->store, trilha_sql_suspect_events(visit_suspect, &list), error);
}

typedef struct hung_list {
  trilha_hung_worker_visit visit;
  void *user;
} hung_list;

static trilha_status visit_hung(void *user, const trilha_sql_hung_workers_row *row, trilha_error *err) {
  const hung_list *list = user;
  const trilha_hung_worker hung = {.worker = row->worker,
                                   .destination = row->destination,
                                   .blocked = row->blocked,
                                   .calls = row->calls,
                                   .seconds = row->seconds,
                                   .message_id = row->message_id};
  return list->visit(list->user, &hung);
}

trilha_status trilha_inspect_hung_workers(trilha_outbox *outbox, trilha_hung_worker_visit visit, void *user,
                                          trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and visit");
  hung_list list = {visit, user};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_hung_workers(visit_hung, &list), error);
}

typedef struct declared_list {
  trilha_declared_handler_visit visit;
  void *user;
} declared_list;

static trilha_status visit_declared(void *user, const trilha_sql_declared_handlers_row *row, trilha_error *err) {
  const declared_list *list = user;
  const trilha_declared_handler handler = {.name = row->name,
                                           .type_pattern = row->type_pattern,
                                           .place = row->place,
                                           .is_retired = row->is_retired,
                                           .destination = row->destination,
                                           .workers = row->workers};
  return list->visit(list->user, &handler);
}

trilha_status trilha_inspect_declared_handlers(trilha_outbox *outbox, trilha_declared_handler_visit visit, void *user,
                                               trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and visit");
  declared_list list = {visit, user};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_declared_handlers(visit_declared, &list), error);
}

typedef struct limits_list {
  trilha_destination_limits_visit visit;
  void *user;
} limits_list;

static trilha_status visit_limits(void *user, const trilha_sql_destination_limits_row *row, trilha_error *err) {
  const limits_list *list = user;
  const trilha_limits limits = {row->timeout_ms, row->attempts_max,   row->retry_ms,
                                row->backoff_ms, row->backoff_max_ms, row->concurrency,
                                row->rate,       row->period_ms,      row->per_tenant};
  return list->visit(list->user, &(trilha_destination_limits){row->destination, row->workers, limits, row->is_waiting});
}

trilha_status trilha_inspect_limits(trilha_outbox *outbox, trilha_destination_limits_visit visit, void *user,
                                    trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and visit");
  limits_list list = {visit, user};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_destination_limits(visit_limits, &list), error);
}

typedef struct obstacle_list {
  trilha_route_obstacle_visit visit;
  void *user;
} obstacle_list;

static trilha_status visit_obstacle(void *user, const trilha_sql_route_obstacles_row *row, trilha_error *err) {
  static const char *const kinds[] = {"missing",        "removed", "move_paused",   "move_unrouted",
                                      "move_ungranted", "owed",    "owed_unplaced", "surplus"};
  const obstacle_list *list = user;
  for (trilha_route_obstacle_kind kind = 0; kind <= TRILHA_ROUTE_SURPLUS; kind++)
    if (trilha_text_is(row->kind, kinds[kind]))
      return list->visit(list->user, &(trilha_route_obstacle){kind, row->type_pattern, row->destination, row->former});
  return TRILHA_OK; /* a kind of the next release */
}

trilha_status trilha_inspect_route_obstacles(trilha_outbox *outbox, trilha_route_obstacle_visit visit, void *user,
                                             trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and visit");
  obstacle_list list = {visit, user};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_route_obstacles(visit_obstacle, &list), error);
}

typedef struct backlog_list {
  trilha_backlog_type_visit visit;
  void *user;
} backlog_list;

static trilha_status visit_backlog(void *user, const trilha_sql_backlog_types_row *row, trilha_error *err) {
  const backlog_list *list = user;
  const trilha_backlog_type type = {.destination = row->destination,
                                    .message_type = row->message_type,
                                    .version = row->version,
                                    .routed = row->routed,
                                    .waiting = row->waiting,
                                    .delayed = row->delayed};
  return list->visit(list->user, &type);
}

trilha_status trilha_inspect_backlog_types(trilha_outbox *outbox, bool all_delayed, trilha_backlog_type_visit visit,
                                           void *user, trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and visit");
  const trilha_sql_backlog_types_params params = {.all_delayed = all_delayed};
  backlog_list list = {visit, user};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_backlog_types(&params, visit_backlog, &list), error);
}

trilha_status trilha_inspect_writable(trilha *log, trilha_error *error) {
  const trilha_deadline deadline = trilha_deadline_in_ms(TRIAL_MS);
  trilha_statement_call call = trilha_sql_try_report();
  call.deadline = &deadline;
  const trilha_status status = trilha_handle_check(log, error);
  return status == TRILHA_OK ? trilha_statement_on_log(log->store, call, error) : status;
}

static trilha_status keep_value(void *user, const char *name, int64_t value, trilha_text detail) {
  *(int64_t *)user = value;
  return TRILHA_OK;
}

trilha_status trilha_inspect_aggregates(trilha_outbox *outbox, bool sample, int64_t *ret_behind, trilha_error *error) {
  if (outbox == NULL || ret_behind == NULL) return trilha_outbox_missing(error, "the outbox and ret_behind");
  return inspect(outbox, sample ? TRILHA_INSPECT_AGGREGATES_SAMPLE : TRILHA_INSPECT_AGGREGATES, keep_value, ret_behind,
                 error);
}

typedef struct table_list {
  trilha_table_visit visit;
  void *user;
} table_list;

static trilha_status visit_table(void *user, const trilha_sql_log_growth_row *row, trilha_error *err) {
  const table_list *list = user;
  return list->visit(list->user, row->name.data, row->rows, row->bytes);
}

trilha_status trilha_inspect_growth(trilha *log, trilha_outbox *outbox, trilha_table_visit visit, void *user,
                                    trilha_error *error) {
  table_list list = {visit, user};
  const trilha_statement_call call =
      outbox != NULL ? trilha_sql_outbox_growth(visit_table, &list) : trilha_sql_log_growth(visit_table, &list);
  if (visit == NULL) return trilha_outbox_missing(error, "visit");
  if (outbox != NULL) return trilha_statement_on_outbox(outbox->store, call, error);
  const trilha_status status = trilha_handle_check(log, error);
  return status == TRILHA_OK ? trilha_statement_on_log(log->store, call, error) : status;
}

trilha_status trilha_inspect_holds(trilha_outbox *outbox, trilha_outbox_holds *ret_holds, trilha_error *error) {
  if (outbox == NULL || ret_holds == NULL) return trilha_outbox_missing(error, "the outbox and ret_holds");
  trilha_outbox_history history;
  const trilha_status status = trilha_outbox_history_read(outbox->store, true, &history, error);
  if (status != TRILHA_OK) return status;
  *ret_holds = (trilha_outbox_holds){.awaits_ledger = trilha_history_awaits_ledger(&history),
                                     .is_copy = history.inherited_until_us != 0,
                                     .workers_without_ledger = history.erases ? history.workers_without_ledger : 0};
  return TRILHA_OK;
}
