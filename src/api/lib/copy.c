/* lib/copy: detaches the log or an outbox in a copy of a database. */
#include "trilha/copy.h"

#include "base/assert.h"
#include "base/error.h"
#include "consumer/consumer.h"
#include "lib/handle.h"
#include "outbox/outbox.h"
#include "store/operator.h"
#include "trilha/delivery.h"
#include "trilha/kafka.h"

static trilha_status read_options(const trilha_copy_options *given, trilha_copy_options *o, trilha_error *err) {
  *o = given != NULL ? *given : (trilha_copy_options){0};
  if ((o->log == NULL) == (o->outbox == NULL)) return trilha_outbox_missing(err, "exactly one of log and outbox");
  return o->log == NULL ? TRILHA_OK : trilha_handle_check(o->log, err);
}

static trilha_status run(const trilha_copy_options *o, trilha_statement_call call, trilha_error *err) {
  TRILHA_ASSERT(o->log != NULL || o->outbox != NULL);
  return o->log != NULL ? trilha_statement_on_log(o->log->store, call, err)
                        : trilha_statement_on_outbox(o->outbox->store, call, err);
}

static trilha_status keep_outbox_counts(void *user, const trilha_sql_outbox_detach_row *row, trilha_error *err) {
  trilha_copy_counts *counts = user;
  counts->messages = row->messages;
  counts->unsettled = row->unsettled;
  return TRILHA_OK;
}

static trilha_status keep_log_counts(void *user, const trilha_sql_log_detach_row *row, trilha_error *err) {
  trilha_copy_counts *counts = user;
  counts->dead_letters = row->letters;
  counts->requests = row->requests;
  counts->kafka_colonies = row->colonies;
  return TRILHA_OK;
}

/* The list also has subscriptions and consumers of Kafka topics, which have no cursor. */
static trilha_status move_cursors(const trilha_copy_options *o, int64_t end, int64_t *ret_moved, trilha_error *err) {
  trilha_consumer_states *states = NULL;
  trilha_status status = trilha_consumer_states_with_retired(o->log->store, &states, err);
  for (size_t i = 0; status == TRILHA_OK && i < states->count; i++) {
    const trilha_consumer_state *c = &states->items[i];
    trilha_error own = {0};
    const bool has_cursor = !c->is_subscription && c->kafka == NULL;
    if (!has_cursor || (c->last_sequence == end && !c->needs_repair)) continue;
    if (!o->dry_run)
      status = trilha_consumer_set_cursor(o->log, trilha_text_of(c->colonia), trilha_text_of(c->tipo), end, o->user,
                                          o->reason, &own);
    *ret_moved += status == TRILHA_OK;
    if (status != TRILHA_OK)
      status = strcmp(own.code, "CURSOR_NOT_FOUND") == 0 ? TRILHA_OK : trilha_error_copy(err, &own);
  }
  trilha_consumer_states_free(states);
  return status;
}

static trilha_status detach(const trilha_copy_options *o, trilha_copy_counts *counts, trilha_error *err) {
  if (o->outbox != NULL) {
    const trilha_sql_outbox_detach_params params = {.dry_run = o->dry_run, .user = o->user, .reason = o->reason};
    return run(o, trilha_sql_outbox_detach(&params, keep_outbox_counts, counts), err);
  }
  const trilha_sql_events_top_params all = {.below = INT64_MAX};
  trilha_sql_log_detach_params params = {.dry_run = o->dry_run, .user = o->user, .reason = o->reason};
  trilha_status status = run(o, trilha_sql_events_top_into(&all, &params.log_end), err);
  if (status == TRILHA_OK) status = run(o, trilha_sql_log_detach(&params, keep_log_counts, counts), err);
  return status == TRILHA_OK ? move_cursors(o, params.log_end, &counts->cursors, err) : status;
}

static trilha_status read_written(const trilha_copy_options *o, bool *ret_written, trilha_error *err) {
  int64_t count = 0;
  trilha_status status =
      run(o, o->log != NULL ? trilha_sql_log_written_into(&count) : trilha_sql_outbox_written_into(&count), err);
  *ret_written = count > 0;
  return status;
}

trilha_status trilha_copy_detach(const trilha_copy_options *options, trilha_copy_counts *ret_counts,
                                 trilha_error *error) {
  if (ret_counts == NULL) return trilha_outbox_missing(error, "ret_counts");
  trilha_copy_options o;
  trilha_copy_counts counts = {0};
  trilha_status status = read_options(options, &o, error);
  if (status == TRILHA_OK && !o.dry_run) status = trilha_outbox_check_who(o.user, o.reason, error);
  if (status == TRILHA_OK) *ret_counts = counts;
  if (status == TRILHA_OK) status = read_written(&o, &counts.written, error);
  if (status == TRILHA_OK) status = detach(&o, &counts, error);
  if (status != TRILHA_OK) return status;
  *ret_counts = counts;
  return TRILHA_OK;
}

trilha_status trilha_copy_activity(const trilha_copy_options *options, int64_t *ret_mark, trilha_error *error) {
  if (ret_mark == NULL) return trilha_outbox_missing(error, "ret_mark");
  trilha_copy_options o;
  trilha_status status = read_options(options, &o, error);
  if (status != TRILHA_OK) return status;
  *ret_mark = 0;
  return run(&o, o.log != NULL ? trilha_sql_log_activity_into(ret_mark) : trilha_sql_outbox_activity_into(ret_mark),
             error);
}
