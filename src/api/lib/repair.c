/* lib/repair: dismissing dead letters and retiring consumers (trilha/repair.h). */
#include "trilha/repair.h"

#include <stdio.h>

#include "audit/audit.h"
#include "base/error.h"
#include "consumer/operate.h"
#include "doctor/instances.h"
#include "json/json.h"
#include "lib/handle.h"
#include "store/delivery.h"
#include "store/operator.h"
#include "trilha/private/operations.h"

enum { NUMBER_SIZE = 24, RELEASE_MS = 10000 };

static trilha_status check(const trilha *handle, bool given, const char *what, trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK || given) return status;
  trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "%s must be given", what);
  return TRILHA_USAGE;
}

static trilha_status check_reason(trilha_text reason, bool dry_run, trilha_error *error) {
  if (reason.size > 0 || dry_run) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_USAGE, "REASON_MISSING", "a reason is required; it goes to the audit trail");
}

static trilha_text number_text(char text[NUMBER_SIZE], int64_t number) {
  snprintf(text, NUMBER_SIZE, "%lld", (long long)number);
  return trilha_text_of(text);
}

static trilha_status write_ids(trilha_buffer *json, const int64_t *ids, size_t count, trilha_error *error) {
  trilha_buffer_add_char(json, '[');
  for (size_t i = 0; i < count; i++) {
    if (i > 0) trilha_buffer_add_char(json, ',');
    trilha_buffer_add_i64(json, ids[i]);
  }
  trilha_buffer_add_char(json, ']');
  return trilha_buffer_check(json, error);
}

/* Builds *audit, which is among the call's parameters, and runs the call. */
static trilha_status run_audited(trilha *handle, trilha_statement_call call, trilha_audit_entry entry,
                                 trilha_audit_row *audit, trilha_error *error) {
  TRILHA_ARENA_SCOPED arena = {0};
  entry.change_type = TRILHA_TEXT("Updated");
  if (entry.user.data == NULL) entry.user = trilha_text_of(handle->user);
  const trilha_status status = trilha_audit_row_build(&entry, &arena, audit, error);
  return status == TRILHA_OK ? trilha_statement_on_log(handle->store, call, error) : status;
}

/* --- dead letters ------------------------------------------------------------------------------------------------- */

/* A retry whose process died stays `retrying` until a consumer starts, and none may ever start again. A count must also
 * work where nothing can be written, so it ignores a failure. */
static trilha_status release_abandoned(trilha *handle, bool dry_run, trilha_error *error) {
  int64_t count = 0;
  trilha_error own = {0};
  const trilha_status status =
      handle->store->delivery->dead_letters_recover(handle->store, trilha_deadline_in_ms(RELEASE_MS), &count, &own);
  return status == TRILHA_OK || dry_run ? TRILHA_OK : trilha_error_copy(error, &own);
}

static trilha_status dismiss_batch(trilha *handle, const trilha_dismiss_options *o, const int64_t *ids, size_t count,
                                   int64_t *dismissed, trilha_error *error) {
  char first[NUMBER_SIZE], last[NUMBER_SIZE];
  const trilha_audit_pair pairs[] = {{"reason", o->reason},
                                     {"error", o->error},
                                     {"cause", o->cause},
                                     {"first_dead_letter", number_text(first, ids[0])},
                                     {"last_dead_letter", number_text(last, ids[count - 1])}};
  const trilha_audit_entry entry = {.entity = TRILHA_TEXT("dead-letter-queue"),
                                    .entity_id = o->colonia,
                                    .action = TRILHA_TEXT("trilha.dead-letter-queue.dismissed"),
                                    .user = o->user,
                                    .pairs = pairs,
                                    .pair_count = sizeof pairs / sizeof pairs[0]};
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  trilha_status status = write_ids(&json, ids, count, error);
  trilha_sql_letters_dismiss_params params = {
      .colonia = o->colonia, .ids = trilha_buffer_text(&json), .reason = o->reason};
  int64_t done = 0;
  if (status == TRILHA_OK)
    status = run_audited(handle, trilha_sql_letters_dismiss_into(&params, &done), entry, &params.audit, error);
  if (status == TRILHA_OK) *dismissed += done;
  return status;
}

/* `selected` holds ids as int64_t, in ascending order. */
static trilha_status dismiss(trilha *handle, const trilha_dismiss_options *o, const trilha_buffer *selected,
                             trilha_dismiss_counts *counts, trilha_error *error) {
  const int64_t *ids = (const int64_t *)(const void *)selected->data;
  size_t count = selected->size / sizeof *ids;
  while (count > 0 && o->newest_id != 0 && ids[count - 1] > o->newest_id) count--;
  counts->newest_id = count == 0 ? 0 : ids[count - 1];
  counts->dismissed = o->dry_run ? (int64_t)count : 0;
  trilha_status status = TRILHA_OK;
  for (size_t at = 0; status == TRILHA_OK && !o->dry_run && at < count; at += TRILHA_DISMISS_BATCH) {
    const size_t size = count - at < TRILHA_DISMISS_BATCH ? count - at : TRILHA_DISMISS_BATCH;
    status = dismiss_batch(handle, o, ids + at, size, &counts->dismissed, error);
  }
  return status;
}

static trilha_status dismiss_one(trilha *handle, trilha_dismiss_options o, trilha_buffer *ids,
                                 trilha_dismiss_counts *counts, trilha_error *error) {
  const trilha_dead_letters_filter filter = {.id = o.id};
  trilha_dead_letters *dead_letters = NULL;
  trilha_status status = trilha_deadletter_query(handle->deadletter, &filter, &dead_letters, error);
  if (status != TRILHA_OK) return status;
  const char *state = dead_letters->count == 0 ? NULL : dead_letters->items[0].status;
  if (state == NULL) {
    status = trilha_error_set(error, TRILHA_NOT_FOUND, "DEAD_LETTER_NOT_FOUND", "no dead letter has this id");
  } else if (strcmp(state, "pendente") == 0 || strcmp(state, "failed_permanent") == 0) {
    o.colonia = trilha_text_of(dead_letters->items[0].colonia);
    trilha_buffer_append(ids, &o.id, sizeof o.id);
    status = trilha_buffer_check(ids, error);
    if (status == TRILHA_OK) status = dismiss(handle, &o, ids, counts, error);
  }
  if (status == TRILHA_OK && counts->dismissed == 0)
    status = trilha_error_set(error, TRILHA_CONFLICT, "DEAD_LETTER_STATE", "dead letter %lld %s", (long long)o.id,
                              state != NULL && strcmp(state, "resolved") == 0
                                  ? "is already resolved or dismissed"
                                  : "is being retried; dismiss it when that has ended");
  trilha_deadletter_letters_free(dead_letters);
  return status;
}

trilha_status trilha_dead_letters_dismiss(trilha *handle, const trilha_dismiss_options *options,
                                          trilha_dismiss_counts *ret_counts, trilha_error *error) {
  return trilha_dead_letters_dismiss_in(handle, options, (trilha_text){0}, ret_counts, error);
}

trilha_status trilha_dead_letters_dismiss_in(trilha *handle, const trilha_dismiss_options *options, trilha_text state,
                                             trilha_dismiss_counts *ret_counts, trilha_error *error) {
  trilha_dismiss_options o = options != NULL ? *options : (trilha_dismiss_options){0};
  trilha_dismiss_counts counts = {0};
  TRILHA_BUFFER_SCOPED ids;
  trilha_buffer_init(&ids, 0);
  trilha_status status =
      check(handle, ret_counts != NULL && (o.id != 0 || o.colonia.size > 0), "ret_counts, and id or colonia,", error);
  if (status == TRILHA_OK) *ret_counts = counts;
  if (status == TRILHA_OK) status = check_reason(o.reason, o.dry_run, error);
  if (status == TRILHA_OK) status = release_abandoned(handle, o.dry_run, error);
  if (status != TRILHA_OK) return status;
  if (o.id != 0) {
    o.newest_id = 0;
    status = dismiss_one(handle, o, &ids, &counts, error);
  } else {
    const trilha_chosen_filter filter = {o.colonia, o.error, o.cause, state, 0, o.limit > 0 ? o.limit : INT64_MAX};
    status = trilha_chosen_select(handle->store, &filter, &ids, error);
    if (status == TRILHA_OK) status = dismiss(handle, &o, &ids, &counts, error);
  }
  *ret_counts = counts;
  return status;
}

typedef struct cause_visitor {
  trilha_dead_letter_cause_visit visit;
  void *user;
} cause_visitor;

static trilha_status visit_cause(void *user, const trilha_sql_letter_causes_row *row, trilha_error *err) {
  const cause_visitor *v = user;
  return v->visit(v->user, row->id, &TRILHA_CAUSE_OF_ROW(row));
}

trilha_status trilha_dead_letter_causes(trilha *handle, const int64_t *ids, size_t count,
                                        trilha_dead_letter_cause_visit visit, void *user, trilha_error *error) {
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_status status = check(handle, visit != NULL && (ids != NULL || count == 0), "ids and visit", error);
  if (status == TRILHA_OK) status = write_ids(&json, ids, count, error);
  if (status != TRILHA_OK || count == 0) return status;
  const trilha_sql_letter_causes_params params = {.ids = trilha_buffer_text(&json)};
  cause_visitor visitor = {visit, user};
  return trilha_statement_on_log(handle->store, trilha_sql_letter_causes(&params, visit_cause, &visitor), error);
}

typedef struct dismissal_visitor {
  trilha_dismissal_visit visit;
  void *user;
} dismissal_visitor;

static trilha_status visit_dismissal(void *user, const trilha_sql_letter_dismissals_row *row, trilha_error *err) {
  const dismissal_visitor *v = user;
  const trilha_dismissal dismissal = {row->id, row->dismissed_at, row->user, row->reason};
  return v->visit(v->user, &dismissal);
}

trilha_status trilha_dead_letter_dismissals(trilha *handle, const int64_t *ids, size_t count,
                                            trilha_dismissal_visit visit, void *user, trilha_error *error) {
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  trilha_status status = check(handle, visit != NULL && (ids != NULL || count == 0), "ids and visit", error);
  if (status != TRILHA_OK || count == 0) return status;
  status = write_ids(&json, ids, count, error);
  dismissal_visitor visitor = {visit, user};
  const trilha_sql_letter_dismissals_params params = {.ids = trilha_buffer_text(&json)};
  const trilha_statement_call call = trilha_sql_letter_dismissals(&params, visit_dismissal, &visitor);
  return status == TRILHA_OK ? trilha_statement_on_log(handle->store, call, error) : status;
}

/* --- consumers ---------------------------------------------------------------------------------------------------- */

static trilha_status refuse_running(const char *holder, trilha_error *error) {
  if (strcmp(holder, "trilha restore") == 0)
    return trilha_error_set(error, TRILHA_CONFLICT, "CONSUMER_RUNNING",
                            "a restore holds this consumer's lease: retire it after `trilha restore finish`");
  return trilha_error_set(error, TRILHA_CONFLICT, "CONSUMER_RUNNING",
                          "the consumer is running in %s: remove it from that process's configuration and stop it, "
                          "then retire it. The lease of a process that was killed ends by itself, by default in 15 s",
                          holder);
}

static bool is_chosen(const trilha_retire_options *o, const trilha_consumer_state *item) {
  const trilha_text partitions = trilha_retirement_key_of(item).tipo;
  if (o->grupo.data != NULL && !trilha_text_is(o->grupo, item->grupo)) return false;
  if (o->tipo.data == NULL) return true;
  /* The name of a partition, as the list shows it, stands for its topic. */
  const char *slash = item->kafka != NULL ? trilha_text_find(o->tipo, '/') : NULL;
  return trilha_text_equal(partitions,
                           slash == NULL ? o->tipo : (trilha_text){o->tipo.data, (size_t)(slash - o->tipo.data)});
}

typedef struct declared_check {
  const trilha_retire_options *options;
  trilha_instances *instances;
  const trilha_instance_part *part; /* that runs a selected consumer */
} declared_check;

static void check_part(declared_check *c, const char *colonia, const char *grupo) {
  if (c->part == NULL)
    c->part = trilha_instances_part(c->instances, "consumer", colonia, *grupo == '\0' ? NULL : grupo);
}

/* A report names no types, so those of the group's last lease stand for them. */
static trilha_status check_handler(void *user, const trilha_handler_guarantee *h) {
  declared_check *c = user;
  if (!trilha_text_equal(h->colonia, c->options->colonia)) return TRILHA_OK;
  TRILHA_ARENA_SCOPED arena = {0};
  const trilha_consumer_state item = {.colonia = trilha_arena_copy(&arena, h->colonia),
                                      .grupo = trilha_arena_copy(&arena, h->grupo),
                                      .tipo = trilha_arena_copy(&arena, h->tipo)};
  if (item.colonia == NULL || item.grupo == NULL || item.tipo == NULL) return TRILHA_NO_MEMORY;
  if (is_chosen(c->options, &item)) check_part(c, item.colonia, item.grupo);
  return TRILHA_OK;
}

/* A paused or failing consumer holds no lease, and would end its retirement as soon as it ran. */
static trilha_status refuse_declared(trilha *handle, const trilha_retire_options *o,
                                     const trilha_consumer_states *states, trilha_error *error) {
  declared_check c = {.options = o};
  trilha_status status = trilha_instances_read(handle, NULL, &c.instances, error);
  if (status == TRILHA_OK) status = trilha_consumer_handlers_list(handle->store, check_handler, &c, error);
  for (const trilha_consumer_state *item = states->items; item < states->items + states->count; item++)
    if (item->kafka != NULL && is_chosen(o, item)) check_part(&c, item->colonia, item->grupo);
  if (status == TRILHA_OK && c.part != NULL)
    status = trilha_error_set(error, TRILHA_CONFLICT, "CONSUMER_RUNNING",
                              "the service %s still declares %s: remove it from the configuration and reload, then "
                              "retire it",
                              c.part->instance->name, c.part->name);
  trilha_instances_free(c.instances);
  return status;
}

/* Counts what the options select, and writes it as a JSON array of [group, type]. */
static trilha_status choose(const trilha_retire_options *o, const trilha_consumer_states *states, trilha_buffer *chosen,
                            trilha_retire_counts *counts, trilha_error *error) {
  for (size_t i = 0; i < states->count; i++) {
    const trilha_consumer_state *item = &states->items[i];
    if (item->is_subscription || !is_chosen(o, item)) continue;
    if (item->holder != NULL) return refuse_running(item->holder, error);
    const trilha_retirement_key key = trilha_retirement_key_of(item);
    trilha_buffer_add_string(chosen, chosen->size == 0 ? "[[" : ",[");
    trilha_json_write_string(chosen, key.grupo);
    trilha_buffer_add_char(chosen, ',');
    trilha_json_write_string(chosen, key.tipo);
    trilha_buffer_add_char(chosen, ']');
    counts->paused = item->paused_at != NULL;
    if (strcmp(item->state, "retired") == 0) continue;
    counts->cursors++;
    if (item->lag_events > 0) counts->waiting += item->lag_events;
  }
  if (chosen->size == 0 && chosen->failed == TRILHA_OK)
    return trilha_error_set(
        error, TRILHA_NOT_FOUND, "CURSOR_NOT_FOUND",
        "no durable consumer matches; `trilha consumers list` shows the colonies, groups and types");
  trilha_buffer_add_char(chosen, ']');
  return trilha_buffer_check(chosen, error);
}

static trilha_status store_retirement(trilha *handle, const trilha_retire_options *o, trilha_text chosen,
                                      const trilha_retire_counts *counts, trilha_error *error) {
  char cursors[NUMBER_SIZE], waiting[NUMBER_SIZE];
  const trilha_audit_pair pairs[] = {{"reason", o->reason},
                                     {"grupo", o->grupo},
                                     {"tipo", o->tipo},
                                     {"cursors", number_text(cursors, counts->cursors)},
                                     {"waiting", number_text(waiting, counts->waiting)}};
  const trilha_audit_entry entry = {.entity = TRILHA_TEXT("Consumer"),
                                    .entity_id = o->colonia,
                                    .action = TRILHA_TEXT("trilha.consumer.retired"),
                                    .user = o->user,
                                    .pairs = pairs,
                                    .pair_count = sizeof pairs / sizeof pairs[0]};
  trilha_sql_consumers_retire_params params = {.colonia = o->colonia, .chosen = chosen};
  int64_t retired = 0;
  trilha_status status =
      run_audited(handle, trilha_sql_consumers_retire_into(&params, &retired), entry, &params.audit, error);
  return status == TRILHA_OK && retired < 0 ? refuse_running("another process", error) : status;
}

static trilha_status keep_id(void *user, const trilha_sql_letters_of_retired_row *row, trilha_error *err) {
  trilha_buffer_append(user, &row->id, sizeof row->id);
  return trilha_buffer_check(user, err);
}

static trilha_status dismiss_of_retired(trilha *handle, const trilha_retire_options *o, trilha_text chosen,
                                        int64_t *ret_dismissed, trilha_error *error) {
  TRILHA_BUFFER_SCOPED ids;
  trilha_buffer_init(&ids, 0);
  const trilha_sql_letters_of_retired_params params = {
      .colonia = o->colonia, .chosen = chosen, .whole_colony = o->grupo.data == NULL && o->tipo.data == NULL};
  const trilha_statement_call call = trilha_sql_letters_of_retired(&params, keep_id, &ids);
  const trilha_dismiss_options how = {
      .colonia = o->colonia, .user = o->user, .reason = o->reason, .dry_run = o->dry_run};
  trilha_dismiss_counts counts = {0};
  trilha_status status = release_abandoned(handle, o->dry_run, error);
  if (status == TRILHA_OK) status = trilha_statement_on_log(handle->store, call, error);
  if (status == TRILHA_OK) status = dismiss(handle, &how, &ids, &counts, error);
  *ret_dismissed = counts.dismissed;
  return status;
}

trilha_status trilha_consumer_retire(trilha *handle, const trilha_retire_options *options,
                                     trilha_retire_counts *ret_counts, trilha_error *error) {
  trilha_retire_options o = options != NULL ? *options : (trilha_retire_options){0};
  trilha_retire_counts counts = {0};
  trilha_consumer_states *states = NULL;
  TRILHA_BUFFER_SCOPED chosen;
  trilha_buffer_init(&chosen, 0);
  trilha_status status = check(handle, ret_counts != NULL && o.colonia.size > 0, "ret_counts and colonia", error);
  if (status == TRILHA_OK) *ret_counts = counts;
  if (status == TRILHA_OK) status = check_reason(o.reason, o.dry_run, error);
  if (status == TRILHA_OK) status = trilha_consumer_states_list(handle->store, o.colonia, &states, error);
  if (status == TRILHA_OK) status = choose(&o, states, &chosen, &counts, error);
  if (status == TRILHA_OK) status = refuse_declared(handle, &o, states, error);
  trilha_consumer_states_release(states);
  if (status == TRILHA_OK && !o.dry_run)
    status = store_retirement(handle, &o, trilha_buffer_text(&chosen), &counts, error);
  if (status == TRILHA_OK)
    status = dismiss_of_retired(handle, &o, trilha_buffer_text(&chosen), &counts.dead_letters, error);
  if (status == TRILHA_OK) *ret_counts = counts;
  return status;
}
