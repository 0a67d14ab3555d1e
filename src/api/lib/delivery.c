/* lib/delivery: the street door of subscriptions, dead letters and durable consumers. */
#include "trilha/delivery.h"

#include <stdio.h>

#include "audit/audit.h"
#include "base/error.h"
#include "base/exit.h"
#include "base/position_name.h"
#include "consumer/operate.h"
#include "lib/handle.h"
#include "lib/reprocess_audit.h"
#include "store/operator.h"
#include "trilha/private/bindings.h"

static trilha_status missing(trilha_error *error, const char *what) {
  return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "%s must not be NULL", what);
}

static trilha_status check(const trilha *handle, bool arguments, const char *what, trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK || arguments) return status;
  return missing(error, what);
}

static trilha_reprocessor reprocessor(const trilha *handle) {
  return (trilha_reprocessor){handle->bus, handle->store, handle->deadletter, &handle->diagnostics};
}

/* --- subscriptions ------------------------------------------------------------------------------------ */

trilha_status trilha_subscribe(trilha *handle, const trilha_subscription *subscription, int64_t *ret_id,
                               trilha_error *error) {
  trilha_status status = check(handle, subscription != NULL, "the subscription", error);
  int64_t id = 0;
  if (status == TRILHA_OK) status = trilha_bus_subscribe(handle->bus, subscription, &id, error);
  if (status != TRILHA_OK) return status;
  status = trilha_service_watch(handle->service, subscription->colonia, error);
  if (status != TRILHA_OK) {
    (void)!trilha_bus_unsubscribe(handle->bus, id, NULL);
    return status;
  }
  if (ret_id != NULL) *ret_id = id;
  return TRILHA_OK;
}

trilha_status trilha_unsubscribe(trilha *handle, int64_t id, trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  return status == TRILHA_OK ? trilha_bus_unsubscribe(handle->bus, id, error) : status;
}

/* Before a handler runs: what cannot be written down is not done, and where nobody listens nothing is. */
static trilha_status redeliver_audit(trilha *handle, trilha_text colonia, const trilha_event *event,
                                     trilha_error *error) {
  if (!trilha_bus_listens(handle->bus, trilha_text_of(event->tipo), colonia)) return TRILHA_OK;
  const trilha_audit_pair pairs[] = {{"colonia", colonia}, {"tipo", trilha_text_of(event->tipo)}};
  const trilha_audit_entry entry = {.entity = TRILHA_TEXT("event"),
                                    .entity_id = trilha_text_of(event->event_id),
                                    .change_type = TRILHA_TEXT("Accessed"),
                                    .action = TRILHA_TEXT("trilha.event.redelivered"),
                                    .user = trilha_text_of(handle->user),
                                    .pairs = pairs,
                                    .pair_count = 2};
  return trilha_audit_write(handle, &entry, error);
}

/* The same protection as live: a failure is recorded, a success closes the dead letter (ruling R15). */
trilha_status trilha_redeliver(trilha *handle, trilha_text tipo, trilha_text colonia, const trilha_event *event,
                               trilha_error *error) {
  trilha_status status = check(handle, event != NULL && tipo.data != NULL && colonia.data != NULL, "the event", error);
  if (status != TRILHA_OK) return status;
  if (!trilha_text_is(tipo, event->tipo))
    return trilha_error_set(error, TRILHA_USAGE, "TYPE_MISMATCH", "the event has a different type");
  status = redeliver_audit(handle, colonia, event, error);
  if (status != TRILHA_OK) return status;
  trilha_reprocessor r = reprocessor(handle);
  return trilha_redeliver_event(&r, colonia, event, error);
}

/* --- dead letters ------------------------------------------------------------------------------------- */

trilha_status trilha_dead_letters_query(trilha *handle, const trilha_dead_letters_filter *filter,
                                        trilha_dead_letters **ret_letters, trilha_error *error) {
  static const trilha_dead_letters_filter everything = {0};
  trilha_status status = check(handle, ret_letters != NULL, "the output pointer", error);
  if (status != TRILHA_OK) return status;
  return trilha_deadletter_query(handle->deadletter, filter == NULL ? &everything : filter, ret_letters, error);
}

trilha_status trilha_dead_letters_pending(trilha *handle, trilha_text colonia, trilha_dead_letters **ret_letters,
                                          trilha_error *error) {
  if (colonia.data == NULL) return missing(error, "the colony");
  trilha_status status = check(handle, ret_letters != NULL, "the output pointer", error);
  return status == TRILHA_OK ? trilha_deadletter_pending(handle->deadletter, colonia, ret_letters, error) : status;
}

void trilha_dead_letters_free(trilha_dead_letters *letters) {
  trilha_deadletter_letters_free(letters);
}

trilha_status trilha_dead_letter_stats(trilha *handle, trilha_dead_letter_statistics **ret_statistics,
                                       trilha_error *error) {
  trilha_status status = check(handle, ret_statistics != NULL, "the output pointer", error);
  return status == TRILHA_OK ? trilha_deadletter_stats(handle->deadletter, ret_statistics, error) : status;
}

void trilha_dead_letter_statistics_free(trilha_dead_letter_statistics *statistics) {
  trilha_deadletter_statistics_free(statistics);
}

static trilha_text user_or(const trilha *handle, trilha_text user) {
  return user.data == NULL ? trilha_text_of(handle->user) : user;
}

trilha_status trilha_reprocess(trilha *handle, trilha_text colonia, trilha_text user, unsigned wait_ms,
                               trilha_reprocessed *ret_reprocessed, trilha_error *error) {
  return trilha_reprocess_for(handle, colonia, user, NULL, 0, wait_ms, ret_reprocessed, error);
}

trilha_status trilha_reprocess_for(trilha *handle, trilha_text colonia, trilha_text user,
                                   const trilha_audit_pair *pairs, size_t pair_count, unsigned wait_ms,
                                   trilha_reprocessed *ret_reprocessed, trilha_error *error) {
  trilha_status status =
      check(handle, colonia.data != NULL && ret_reprocessed != NULL, "the colony and the output pointer", error);
  if (status != TRILHA_OK) return status;
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_audit_row audit;
  user = user_or(handle, user);
  trilha_reprocessor r = reprocessor(handle);
  const trilha_audit_entry entry = trilha_reprocess_entry(colonia, user, pairs, pair_count);
  *ret_reprocessed = (trilha_reprocessed){0};
  const char *why_left;
  status = trilha_reprocess_obstacle(&r, colonia, &ret_reprocessed->reason, &why_left, error);
  if (status != TRILHA_OK) return status;
  if (ret_reprocessed->reason != NULL) return trilha_reprocess_refuse(handle, entry, ret_reprocessed->reason, error);
  status = trilha_audit_row_build(&entry, &arena, &audit, error);
  if (status != TRILHA_OK) return status;
  status = trilha_reprocess_colony(&r, colonia, user, &audit, wait_ms, ret_reprocessed, error);
  const char *reason = ret_reprocessed->reason;
  if (why_left != NULL && (reason == NULL || strcmp(reason, "nothing pending") == 0))
    ret_reprocessed->reason = why_left;
  return status;
}

trilha_status trilha_reprocess_with(trilha *handle, trilha_text colonia, const int64_t *ids, size_t id_count,
                                    trilha_text handler_nome, trilha_handler handler, void *user,
                                    trilha_reprocessed *ret_reprocessed, trilha_error *error) {
  bool arguments = colonia.data != NULL && handler != NULL && ret_reprocessed != NULL && (ids != NULL || id_count == 0);
  trilha_status status = check(handle, arguments, "the colony, the handler and the output pointer", error);
  if (status != TRILHA_OK) return status;
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_audit_row audit;
  char id[24] = "";
  if (id_count == 1) snprintf(id, sizeof id, "%lld", (long long)ids[0]);
  const trilha_audit_pair pairs[] = {{"handler_nome", handler_nome}, {"dead_letter", trilha_text_of(id)}};
  const trilha_audit_entry entry =
      trilha_reprocess_entry(colonia, trilha_text_of(handle->user), pairs, id_count == 1 ? 2 : 1);
  status = trilha_audit_row_build(&entry, &arena, &audit, error);
  if (status != TRILHA_OK) return status;
  trilha_reprocessor r = reprocessor(handle);
  trilha_reprocess_how how = {.colonia = colonia,
                              .audit = &audit,
                              .ids = ids,
                              .id_count = id_count,
                              .handler = handler,
                              .handler_nome = handler_nome,
                              .user = user};
  status = trilha_reprocess_rows(&r, &how, ret_reprocessed, error);
  return status == TRILHA_OK ? trilha_reprocess_explain(&r, ret_reprocessed, error) : status;
}

/* A detached copy must not repeat its original's effects. */
static trilha_status check_not_detached(trilha *handle, int64_t id, trilha_error *error) {
  int64_t inherited = 0;
  trilha_dead_letters *found = NULL;
  const trilha_dead_letters_filter filter = {.id = id, .status = TRILHA_TEXT("dismissed")};
  trilha_status status = trilha_statement_on_log(handle->store, trilha_sql_log_inherited_into(&inherited), error);
  if (status != TRILHA_OK || inherited == 0 || id <= 0) return status;
  status = trilha_deadletter_query(handle->deadletter, &filter, &found, error);
  if (status == TRILHA_OK && found->count > 0 && found->items[0].sequence_number <= inherited)
    status = trilha_error_set(error, TRILHA_CONFLICT, "DEAD_LETTER_STATE",
                              "dead letter %lld is of an event that this copy inherited, so it cannot be retried. To "
                              "deliver such events, move the cursor back",
                              (long long)id);
  trilha_deadletter_letters_free(found);
  return status;
}

trilha_status trilha_dead_letter_retry(trilha *handle, int64_t id, trilha_text user, trilha_text reason,
                                       trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  if (status == TRILHA_OK) status = check_not_detached(handle, id, error);
  return status == TRILHA_OK ? trilha_deadletter_reopen(handle->deadletter, id, user, reason, error) : status;
}

trilha_status trilha_dead_letter_watch_start(trilha *handle, trilha_text colonia, unsigned interval_ms,
                                             trilha_dead_letters_callback callback, void *user,
                                             trilha_dead_letter_watch **ret_watch, trilha_error *error) {
  trilha_status status = check(handle, callback != NULL && ret_watch != NULL, "callback and ret_watch", error);
  if (status != TRILHA_OK) return status;
  trilha_reprocessor r = reprocessor(handle);
  return trilha_dead_letter_poll_start(&r, colonia, interval_ms, callback, user, ret_watch, error);
}

void trilha_dead_letter_watch_stop(trilha_dead_letter_watch *take_watch) {
  trilha_dead_letter_poll_stop(take_watch);
}

/* --- time limits -------------------------------------------------------------------------------------- */

trilha_status trilha_set_handler_timeout(trilha *handle, trilha_text colonia, unsigned timeout_ms,
                                         trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  return status == TRILHA_OK ? trilha_bus_set_timeout(handle->bus, colonia, timeout_ms, error) : status;
}

trilha_status trilha_handler_timeouts(trilha *handle, trilha_timeout_counts *ret_counts, trilha_error *error) {
  trilha_timeout_counts counts = {0};
  trilha_status status = check(handle, ret_counts != NULL, "ret_counts", error);
  if (status != TRILHA_OK) return status;
  trilha_bus_count_timeouts(handle->bus, &counts);
  *ret_counts = counts;
  return TRILHA_OK;
}

/* --- durable consumers -------------------------------------------------------------------------------- */

trilha_status trilha_consumer_new(trilha *handle, const trilha_consumer_options *options,
                                  trilha_consumer **ret_consumer, trilha_error *error) {
  trilha_status status =
      check(handle, options != NULL && ret_consumer != NULL, "options and the output pointer", error);
  if (status != TRILHA_OK) return status;
  trilha_consumer *consumer = NULL;
  status = trilha_consumer_create(handle->bus, handle->store, handle->deadletter, &handle->diagnostics, options,
                                  &consumer, error);
  return status == TRILHA_OK ? trilha_handle_feed(handle, consumer, ret_consumer, error) : status;
}

trilha_status trilha_consumer_prepare(trilha_consumer *consumer, trilha_error *error) {
  return consumer == NULL ? missing(error, "the consumer") : trilha_consumer_seed_missing(consumer, error);
}

trilha_status trilha_consumer_run(trilha_consumer *consumer, trilha_error *error) {
  return consumer == NULL ? missing(error, "the consumer") : trilha_consumer_run_until_stopped(consumer, error);
}

void trilha_consumer_stop(trilha_consumer *consumer) {
  if (consumer != NULL) trilha_consumer_ask_stop(consumer);
}

void trilha_consumer_free(trilha_consumer *consumer) {
  if (trilha_exit_gave_up()) return;
  trilha_consumer_destroy(consumer);
}

trilha_status trilha_consumers_list(trilha *handle, trilha_text colonia, trilha_consumer_states **ret_states,
                                    trilha_error *error) {
  trilha_status status = check(handle, ret_states != NULL, "the output pointer", error);
  return status == TRILHA_OK ? trilha_consumer_states_list(handle->store, colonia, ret_states, error) : status;
}

trilha_status trilha_handlers_list(trilha *handle, trilha_handler_guarantee_visit visit, void *user,
                                   trilha_error *error) {
  trilha_status status = check(handle, visit != NULL, "the visitor", error);
  return status == TRILHA_OK ? trilha_consumer_handlers_list(handle->store, visit, user, error) : status;
}

void trilha_consumer_states_free(trilha_consumer_states *states) {
  trilha_consumer_states_release(states);
}

/* The audit row names the position that the cursor had. */
static trilha_status reposition(trilha *handle, trilha_text colonia, const trilha_consumer_state *state, int64_t after,
                                trilha_text user, trilha_text reason, bool *ret_found, trilha_error *error) {
  enum { STORE_MS = 30000 };
  char from[24], to[24];
  snprintf(from, sizeof from, "%lld", (long long)state->last_sequence);
  snprintf(to, sizeof to, "%lld", (long long)after);
  const trilha_cursor cursor = {.tipo = trilha_text_of(state->tipo), .last_sequence = after};
  const trilha_audit_pair pairs[] = {{"tipo", cursor.tipo},
                                     {"state", trilha_text_of(state->state)},
                                     {"previous_sequence", trilha_text_of(from)},
                                     {"last_sequence", trilha_text_of(to)},
                                     {"reason", reason}};
  const trilha_audit_entry entry = {.entity = TRILHA_TEXT("Consumer"),
                                    .entity_id = colonia,
                                    .change_type = TRILHA_TEXT("Updated"),
                                    .action = TRILHA_TEXT("trilha.consumer.repositioned"),
                                    .user = user_or(handle, user),
                                    .pairs = pairs,
                                    .pair_count = sizeof pairs / sizeof pairs[0]};
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_audit_row audit;
  trilha_status status = trilha_audit_row_build(&entry, &arena, &audit, error);
  bool is_rewind = false;
  if (status == TRILHA_OK) status = trilha_move_is_rewind(handle->store, state, after, &is_rewind, error);
  if (status != TRILHA_OK) return status;
  return handle->store->delivery->cursor_set(handle->store, colonia, &cursor, is_rewind, &audit,
                                             trilha_deadline_in_ms(STORE_MS), ret_found, error);
}

static bool is_position_on_log(const trilha_consumer_states *states, size_t index, trilha_text tipo) {
  return trilha_text_is(tipo, states->items[index].tipo) && states->items[index].kafka == NULL;
}

trilha_status trilha_consumer_set_cursor(trilha *handle, trilha_text colonia, trilha_text tipo, int64_t after,
                                         trilha_text user, trilha_text reason, trilha_error *error) {
  trilha_consumer_states *states = NULL;
  int64_t log_end = 0;
  bool found = false;
  trilha_status status = check(handle, colonia.data != NULL && tipo.data != NULL, "colonia and tipo", error);
  if (status == TRILHA_OK && reason.size == 0)
    status =
        trilha_error_set(error, TRILHA_USAGE, "REASON_MISSING", "a reason is required; it goes to the audit trail");
  if (status == TRILHA_OK) status = trilha_consumer_states_list(handle->store, colonia, &states, error);
  bool on_log = false;
  for (size_t i = 0; status == TRILHA_OK && i < states->count; i++) on_log |= is_position_on_log(states, i, tipo);
  if (status == TRILHA_OK && !on_log && trilha_position_name_parse(tipo).feed == TRILHA_FEED_KAFKA)
    status = trilha_error_set(error, TRILHA_NOT_FOUND, "CURSOR_NOT_FOUND",
                              "a Kafka partition has no cursor in the log; move it with 'trilha consumers move' or "
                              "trilha_kafka_move_position()");
  if (status == TRILHA_OK) status = trilha_last_sequence(handle, &log_end, error);
  if (status == TRILHA_OK && (after < 0 || after > log_end))
    status = trilha_error_set(error, TRILHA_INVALID, "CURSOR_AHEAD",
                              "cannot resume after event %lld: choose a number from 0 to %lld, the end of the log",
                              (long long)after, (long long)log_end);
  for (size_t i = 0; status == TRILHA_OK && !found && i < states->count; i++)
    if (is_position_on_log(states, i, tipo))
      status = reposition(handle, colonia, &states->items[i], after, user, reason, &found, error);
  trilha_consumer_states_release(states);
  if (status != TRILHA_OK || found) return status;
  return trilha_error_set(error, TRILHA_NOT_FOUND, "CURSOR_NOT_FOUND",
                          "the colony never consumed this type; 'trilha consumers list' shows its cursors");
}
