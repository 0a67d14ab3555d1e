/* store/sqlite/restore: reads the restore state and applies steps, with the scripts of queries/restore.sql. */
#include "store/sqlite/restore.h"

#include <stdio.h>

#include "base/uuid.h"
#include "sqlite_restore_queries.h"
#include "store/migrations.h"
#include "store/sqlite/delivery.h"
#include "store/sqlite/outbox/outbox.h"

static trilha_sqlite_store *store_of(trilha_restore_target target) {
  return target.log != NULL ? trilha_sqlite_of(target.log) : trilha_sqlite_outbox_of(target.outbox)->s;
}

static const char *prefix_of(trilha_restore_target target) {
  return target.log != NULL ? "" : trilha_sqlite_outbox_of(target.outbox)->prefix;
}

static trilha_status begin_reading(trilha_sqlite_store *s, trilha_sqlite_connection **ret, trilha_error *err) {
  return trilha_sqlite_read_begin(s, trilha_deadline_in_ms(s->lock_timeout_ms), ret, err);
}

/* --- lists ---------------------------------------------------------------------------------------------------- */

typedef struct listener {
  trilha_restore_part_visit part;
  trilha_restore_destination_visit destination;
  void *user;
} listener;

static trilha_status visit_part(sqlite3_stmt *row, void *user) {
  const listener *l = user;
  return l->part(l->user, sqlite3_column_int(row, 0) != 0, trilha_sqlite_borrow(row, 1).data);
}

static trilha_status parts(trilha_outbox_store *any_schema, trilha_restore_part_visit visit, void *user,
                           trilha_error *err) {
  listener l = {.part = visit, .user = user};
  trilha_sqlite_reading reading = {.query = trilha_sql_sqlite_restore_parts, .tell = visit_part, .user = &l};
  return trilha_sqlite_outbox_read(any_schema, &reading, err);
}

static trilha_status visit_destination(sqlite3_stmt *row, void *user) {
  const listener *l = user;
  char at[TRILHA_TIMESTAMP_SIZE];
  const trilha_restore_destination d = {
      .name = trilha_sqlite_borrow(row, 0),
      .unsettled = sqlite3_column_int64(row, 1),
      .reconciled_at = trilha_sqlite_time_text(row, 2, at),
      .missing = sqlite3_column_type(row, 3) == SQLITE_NULL ? -1 : sqlite3_column_int64(row, 3)};
  return l->destination(l->user, &d);
}

static trilha_status destinations(trilha_outbox_store *outbox, trilha_restore_destination_visit visit, void *user,
                                  trilha_error *err) {
  listener l = {.destination = visit, .user = user};
  trilha_sqlite_reading reading = {
      .query = trilha_sql_sqlite_restore_destinations, .tell = visit_destination, .user = &l};
  return trilha_sqlite_outbox_read(outbox, &reading, err);
}

static trilha_status read_page(trilha_sqlite_connection *c, const char *prefix, const int64_t arguments[4],
                               trilha_unsettled_message *page, size_t *ret_count, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *list = NULL;
  bool row = false;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_restore_unsettled, &list, err);
  if (status != TRILHA_OK) return status;
  for (int i = 0; i < 4; i++) sqlite3_bind_int64(list, i + 1, arguments[i]);
  for (*ret_count = 0; (status = trilha_sqlite_step(c, list, &row, err)) == TRILHA_OK && row; ++*ret_count) {
    trilha_unsettled_message *message = &page[*ret_count];
    message->aggregate_id = sqlite3_column_int64(list, 0);
    message->aggregate_sequence = sqlite3_column_int64(list, 1);
    trilha_restore_copy_text(message->message_id, sizeof message->message_id, trilha_sqlite_borrow(list, 2));
  }
  return status;
}

static trilha_status unsettled(trilha_outbox_store *outbox, trilha_text destination, trilha_unsettled_message after,
                               trilha_unsettled_message *page, size_t room, size_t *ret_count, trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(outbox);
  trilha_sqlite_connection *c = NULL;
  int64_t arguments[4] = {0, after.aggregate_id, after.aggregate_sequence, (int64_t)room};
  trilha_status status = begin_reading(o->s, &c, err);
  if (status != TRILHA_OK) return status;
  status = trilha_sqlite_outbox_destination(c, o->prefix, destination, &arguments[0], err);
  if (status == TRILHA_OK) status = read_page(c, o->prefix, arguments, page, ret_count, err);
  trilha_sqlite_read_end(o->s, c);
  return status;
}

/* --- state ---------------------------------------------------------------------------------------------------- */

static trilha_status read_state(trilha_sqlite_connection *c, trilha_restore_target target, trilha_restore_state *s,
                                trilha_error *err) {
  const char *query = target.log != NULL ? trilha_sql_sqlite_restore_log_state : trilha_sql_sqlite_restore_outbox_state;
  TRILHA_SQLITE_SCOPED *row = NULL;
  bool any = false;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix_of(target), query, &row, err);
  if (status == TRILHA_OK) status = trilha_sqlite_step(c, row, &any, err);
  if (status != TRILHA_OK || !any) return status;
  s->in_progress = trilha_sqlite_time_text(row, 0, s->started_at).data != NULL;
  trilha_restore_copy_text(s->started_by, sizeof s->started_by, trilha_sqlite_borrow(row, 1));
  trilha_sqlite_time_text(row, 2, s->newest_at);
  s->next_sequence = sqlite3_column_int64(row, 3);
  s->restored_grants = sqlite3_column_int64(row, 4);
  s->highest_reported = sqlite3_column_int64(row, 5);
  char copied_at[TRILHA_TIMESTAMP_SIZE];
  if (trilha_sqlite_time_text(row, 6, copied_at).data == NULL) return TRILHA_OK;
  s->is_copy = !s->in_progress;
  s->unused_backup = sqlite3_column_int(row, 7) == 0;
  (void)snprintf(s->recorded_identity, sizeof s->recorded_identity, "the original file");
  (void)snprintf(s->current_identity, sizeof s->current_identity, "its backup of %s", copied_at);
  return TRILHA_OK;
}

void trilha_sqlite_warn_of_change(trilha_sqlite_connection *c, trilha_restore_target target) {
  trilha_restore_state found = {0};
  if (read_state(c, target, &found, &(trilha_error){0}) == TRILHA_OK && !found.in_progress &&
      trilha_restore_has_new_identity(&found))
    trilha_migrations_warn_of_change(&store_of(target)->diagnostics);
}

static trilha_status state(trilha_restore_target target, trilha_restore_state *s, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  trilha_status status = begin_reading(store_of(target), &c, err);
  if (status != TRILHA_OK) return status;
  status = read_state(c, target, s, err);
  trilha_sqlite_read_end(store_of(target), c);
  return status;
}

static trilha_status read_latest(trilha_sqlite_connection *c, trilha_restore_target target, int64_t *ret_us,
                                 trilha_error *err) {
  const char *query = target.log != NULL ? trilha_sql_sqlite_restore_log_clock : trilha_sql_sqlite_restore_outbox_clock;
  TRILHA_SQLITE_SCOPED *row = NULL;
  bool any = false;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix_of(target), query, &row, err);
  return status == TRILHA_OK ? trilha_sqlite_value(c, row, ret_us, &any, err) : status;
}

static trilha_status read_clock(trilha_restore_target target, int64_t *ret_now_us, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  trilha_status status = begin_reading(store_of(target), &c, err);
  if (status != TRILHA_OK) return status;
  status = read_latest(c, target, ret_now_us, err);
  trilha_sqlite_read_end(store_of(target), c);
  int64_t now_us = trilha_clock_wall_us();
  if (status == TRILHA_OK && now_us > *ret_now_us) *ret_now_us = now_us;
  return status;
}

/* --- steps ---------------------------------------------------------------------------------------------------- */

/* Binds the parameters that the statement names. A negative number stays NULL. */
static void bind_step(sqlite3_stmt *statement, const trilha_restore_step *step, const trilha_sqlite_moment *moment,
                      int64_t now_us) {
  static const trilha_restore_reconciliation none = {.unsettled = -1, .missing = -1, .highest_sequence = -1};
  const trilha_restore_reconciliation *found = step->reconciliation == NULL ? &none : step->reconciliation;
  const struct {
    const char *name;
    trilha_text text;
    int64_t number;
  } values[] = {{":action", trilha_text_of(step->action), -1},
                {":user", step->user, -1},
                {":reason", step->reason, -1},
                {":grants", step->grants, -1},
                {":destination", found->destination, -1},
                {":now", trilha_text_of(moment->now), -1},
                {":boot_id", trilha_text_of(moment->boot_id), -1},
                {":now_us", {0}, now_us},
                {":next_sequence", {0}, step->next_sequence},
                {":unsettled", {0}, found->unsettled},
                {":missing", {0}, found->missing},
                {":highest_sequence", {0}, found->highest_sequence}};
  for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
    int at = sqlite3_bind_parameter_index(statement, values[i].name);
    if (at != 0 && values[i].text.data != NULL) trilha_sqlite_bind(statement, at, values[i].text);
    if (at != 0 && values[i].number >= 0) sqlite3_bind_int64(statement, at, values[i].number);
  }
}

static trilha_status run_script(trilha_sqlite_connection *c, const char *script, const trilha_restore_step *step,
                                trilha_error *err) {
  trilha_sqlite_moment moment;
  trilha_sqlite_moment_now(&moment);
  int64_t now_us = trilha_clock_wall_us();
  trilha_status status = TRILHA_OK;
  while (status == TRILHA_OK && *script != '\0') {
    TRILHA_SQLITE_SCOPED *statement = NULL;
    int rc = sqlite3_prepare_v2(c->db, script, -1, &statement, &script);
    if (rc == SQLITE_ERROR && strstr(sqlite3_errmsg(c->db), "no such table") != NULL)
      return trilha_sqlite_no_outbox(err);
    if (rc != SQLITE_OK) return trilha_sqlite_fail(c, rc, err, "preparing a step of the restore");
    if (statement == NULL) break;
    bind_step(statement, step, &moment, now_us);
    status = trilha_sqlite_execute(c, statement, err);
  }
  return status;
}

static trilha_status apply(trilha_restore_target target, const trilha_restore_step *step, trilha_error *err) {
  trilha_sqlite_store *s = store_of(target);
  trilha_sqlite_connection *c = NULL;
  TRILHA_BUFFER_SCOPED script;
  trilha_buffer_init(&script, 0);
  if (target.log != NULL && (strcmp(step->action, "started") == 0 || strcmp(step->action, "acknowledged") == 0))
    trilha_buffer_add_format(&script, "%s;\n", trilha_sql_sqlite_restore_log_disarm);
  trilha_outbox_sql(&script,
                    target.log != NULL ? trilha_sql_sqlite_restore_log_apply : trilha_sql_sqlite_restore_outbox_apply,
                    prefix_of(target));
  trilha_status status = trilha_buffer_check(&script, err);
  if (status == TRILHA_OK) status = trilha_sqlite_write_begin(s, trilha_deadline_in_ms(s->lock_timeout_ms), &c, err);
  if (status != TRILHA_OK) return status;
  return trilha_sqlite_write_end(s, run_script(c, script.data, step, err), err);
}

/* --- the log as a destination --------------------------------------------------------------------------------- */

static trilha_status prepare_for_event(trilha_sqlite_connection *c, trilha_sqlite_query which,
                                       const trilha_event_row *event, sqlite3_stmt **ret_statement, trilha_error *err) {
  trilha_status status = trilha_sqlite_prepare(c, which, ret_statement, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(*ret_statement, 3, event->tenant_id);
  trilha_sqlite_bind(*ret_statement, 4, event->aggregate_type);
  trilha_sqlite_bind(*ret_statement, 5, event->aggregate_key);
  sqlite3_bind_int64(*ret_statement, 6, event->aggregate_sequence);
  sqlite3_bind_int64(*ret_statement, 7, event->outbox_id);
  return TRILHA_OK;
}

trilha_status trilha_sqlite_store_progress(trilha_sqlite_connection *c, const trilha_event_row *event,
                                           trilha_error *err) {
  sqlite3_stmt *store = NULL;
  trilha_status status = prepare_for_event(c, TRILHA_SQLITE_OUTBOX_PROGRESS_STORE, event, &store, err);
  return status == TRILHA_OK ? trilha_sqlite_execute(c, store, err) : status;
}

static trilha_status find_number(trilha_sqlite_connection *c, const trilha_event_row *event, bool *ret_taken,
                                 trilha_error *err) {
  sqlite3_stmt *find = NULL;
  char id[TRILHA_UUID_TEXT_SIZE];
  int64_t one = 0;
  trilha_status status = TRILHA_OK;
  if (event->outbox_id != 0) {
    status = prepare_for_event(c, TRILHA_SQLITE_OUTBOX_PROGRESS_REACHED, event, &find, err);
    if (status == TRILHA_OK) status = trilha_sqlite_value(c, find, &one, ret_taken, err);
    if (status != TRILHA_OK || !*ret_taken) return status;
  }
  status = prepare_for_event(c, TRILHA_SQLITE_AGGREGATE_SEQUENCE_TAKEN, event, &find, err);
  if (status != TRILHA_OK) return status;
  trilha_uuid_format(event->event_id, id);
  trilha_sqlite_bind(find, 1, trilha_text_of(id));
  trilha_sqlite_bind(find, 2, event->origem);
  return trilha_sqlite_value(c, find, &one, ret_taken, err);
}

static trilha_status aggregate_sequence_taken(trilha_store *log, const trilha_event_row *events, size_t count,
                                              bool *ret_taken, trilha_error *err) {
  trilha_sqlite_store *s = trilha_sqlite_of(log);
  trilha_sqlite_connection *c = NULL;
  trilha_status status = begin_reading(s, &c, err);
  if (status != TRILHA_OK) return status;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) status = find_number(c, &events[i], &ret_taken[i], err);
  trilha_sqlite_read_end(s, c);
  return status;
}

/* --- backups -------------------------------------------------------------------------------------------------- */

static trilha_status mark_part(trilha_sqlite_connection *copy, sqlite3_stmt *part, int64_t at_us, trilha_error *err) {
  const bool is_log = sqlite3_column_int(part, 0) != 0;
  const char *prefix = is_log ? "" : trilha_sqlite_borrow(part, 1).data;
  if (prefix == NULL) return trilha_error_no_memory(err);
  if (strspn(prefix, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") != strlen(prefix))
    return TRILHA_OK; /* not ours */
  TRILHA_SQLITE_SCOPED *mark = NULL;
  trilha_status status = trilha_sqlite_outbox_prepare(
      copy, prefix, is_log ? trilha_sql_sqlite_restore_log_copied : trilha_sql_sqlite_restore_outbox_copied, &mark,
      err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(mark, 1, at_us);
  status = trilha_sqlite_execute(copy, mark, err);
  if (status != TRILHA_OK || !is_log) return status;
  int rc = sqlite3_exec(copy->db, trilha_sql_sqlite_restore_log_arm, NULL, NULL, NULL);
  return rc == SQLITE_OK ? TRILHA_OK : trilha_sqlite_fail(copy, rc, err, "marking the backup");
}

trilha_status trilha_sqlite_mark_copy(trilha_sqlite_connection *copy, int64_t at_us, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *parts_found = NULL;
  bool row = false;
  trilha_status status = trilha_sqlite_outbox_prepare(copy, "", trilha_sql_sqlite_restore_markable, &parts_found, err);
  while (status == TRILHA_OK && (status = trilha_sqlite_step(copy, parts_found, &row, err)) == TRILHA_OK && row)
    status = mark_part(copy, parts_found, at_us, err);
  return status;
}

const trilha_restore_operations trilha_sqlite_restore = {.parts = parts,
                                                         .state = state,
                                                         .clock = read_clock,
                                                         .apply = apply,
                                                         .destinations = destinations,
                                                         .unsettled = unsettled,
                                                         .aggregate_sequence_taken = aggregate_sequence_taken};
