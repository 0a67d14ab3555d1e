/* lib/operator: the public entries of trilha/browse.h, and those of trilha/pause.h for consumers. */
#include "store/operator.h"

#include <stdio.h>

#include "audit/audit.h"
#include "base/error.h"
#include "browse/browse.h"
#include "consumer/operate.h"
#include "lib/handle.h"
#include "lib/reprocess_audit.h"
#include "trilha/kafka.h"
#include "trilha/pause.h"
#include "trilha/repair.h"

static trilha_status check(const trilha *handle, bool given, const char *what, trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK || given) return status;
  trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "%s must not be NULL", what);
  return TRILHA_USAGE;
}

static trilha_status check_reason(trilha_text reason, trilha_error *error) {
  if (reason.size > 0) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_USAGE, "REASON_MISSING", "a reason is required; it goes to the audit trail");
}

static trilha_text user_or(const trilha *handle, trilha_text user) {
  return user.data == NULL ? trilha_text_of(handle->user) : user;
}

/* --- searching ---------------------------------------------------------------------------------------------------- */

trilha_status trilha_events_browse(trilha *handle, const trilha_events_browse_filter *filter,
                                   trilha_event_handler visit, void *user, int64_t *ret_next, int64_t *ret_newest,
                                   trilha_error *error) {
  trilha_events_browse_filter own = filter != NULL ? *filter : (trilha_events_browse_filter){0};
  trilha_status status = check(handle, visit != NULL && ret_next != NULL, "visit and ret_next", error);
  return status == TRILHA_OK ? trilha_browse_events(handle->store, &own, visit, user, ret_next, ret_newest, error)
                             : status;
}

trilha_status trilha_audit_actions(trilha *handle, trilha_audit_action_visit visit, void *user, trilha_error *error) {
  const trilha_status status = check(handle, visit != NULL, "visit", error);
  return status == TRILHA_OK ? trilha_browse_audit_actions(handle->store, visit, user, error) : status;
}

trilha_status trilha_audit_browse(trilha *handle, const trilha_audit_browse_filter *filter,
                                  trilha_audit_record_visit visit, void *user, int64_t *ret_next, trilha_error *error) {
  trilha_audit_browse_filter own = filter != NULL ? *filter : (trilha_audit_browse_filter){0};
  trilha_status status = check(handle, visit != NULL && ret_next != NULL, "visit and ret_next", error);
  return status == TRILHA_OK ? trilha_browse_audit(handle->store, &own, visit, user, ret_next, error) : status;
}

trilha_status trilha_dead_letters_browse(trilha *handle, const trilha_dead_letters_browse_filter *filter,
                                         trilha_dead_letter_record_visit visit, void *user, int64_t *ret_next,
                                         trilha_error *error) {
  trilha_dead_letters_browse_filter own = filter != NULL ? *filter : (trilha_dead_letters_browse_filter){0};
  trilha_status status = check(handle, visit != NULL && ret_next != NULL, "visit and ret_next", error);
  return status == TRILHA_OK ? trilha_browse_dead_letters(handle->store, &own, visit, user, ret_next, error) : status;
}

trilha_status trilha_dead_letter_groups(trilha *handle, const trilha_dead_letter_groups_filter *filter,
                                        trilha_dead_letter_group_visit visit, void *user, trilha_error *error) {
  const trilha_dead_letter_groups_filter all = {0};
  trilha_status status = check(handle, visit != NULL, "visit", error);
  return status == TRILHA_OK ? trilha_browse_groups(handle->store, filter != NULL ? filter : &all, visit, user, error)
                             : status;
}

/* --- retrying dead letters ---------------------------------------------------------------------------------------- */

static trilha_status note_dismissed(void *user, const trilha_dismissal *dismissal) {
  *(bool *)user = true;
  return TRILHA_OK;
}

/* The dead letters of one retry. */
typedef struct selection {
  trilha_buffer ids; /* of int64_t */
  trilha_text tipo;  /* of a single one; otherwise absent */
  bool is_dismissed; /* likewise */
  trilha_arena texts;
} selection;

/* Sets options->colonia to the dead letter's. */
static trilha_status select_one(trilha *handle, trilha_dead_letters_retry_options *options, selection *s,
                                trilha_error *error) {
  const trilha_dead_letters_filter filter = {.id = options->id};
  trilha_dead_letters *dead_letters = NULL;
  trilha_status status = trilha_deadletter_query(handle->deadletter, &filter, &dead_letters, error);
  if (status != TRILHA_OK) return status;
  if (dead_letters->count == 0) {
    status = trilha_error_set(error, TRILHA_NOT_FOUND, "DEAD_LETTER_NOT_FOUND", "no dead letter has this id");
  } else {
    const trilha_dead_letter *dead_letter = &dead_letters->items[0];
    options->colonia = trilha_text_of(trilha_arena_copy(&s->texts, trilha_text_of(dead_letter->colonia)));
    s->tipo = trilha_text_of(trilha_arena_copy(&s->texts, trilha_text_of(dead_letter->tipo)));
    bool open = strcmp(dead_letter->status, "pendente") == 0 || strcmp(dead_letter->status, "failed_permanent") == 0;
    if (!open) status = trilha_dead_letter_dismissals(handle, &options->id, 1, note_dismissed, &s->is_dismissed, error);
    if (open || s->is_dismissed) trilha_buffer_append(&s->ids, &dead_letter->id, sizeof dead_letter->id);
    if (status == TRILHA_OK)
      status = options->colonia.data == NULL || s->tipo.data == NULL ? trilha_error_no_memory(error)
                                                                     : trilha_buffer_check(&s->ids, error);
  }
  trilha_deadletter_letters_free(dead_letters);
  return status;
}

/* A retry that no process would take reopens nothing, and is audited as refused. */
static trilha_status request_retry(trilha *handle, const trilha_dead_letters_retry_options *options, selection *s,
                                   trilha_dead_letters_retried *retried, trilha_error *error) {
  trilha_status status = trilha_chosen_obstacle(handle->store, options->colonia, s->tipo, &retried->reason, error);
  if (status != TRILHA_OK) return status;
  char count[24], id[24];
  snprintf(count, sizeof count, "%lld", (long long)retried->selected);
  snprintf(id, sizeof id, "%lld", (long long)options->id);
  const trilha_audit_pair pairs[] = {{"reason", options->reason},
                                     {"selected", trilha_text_of(count)},
                                     {"error", options->error},
                                     {"cause", options->cause},
                                     {"dead_letter", trilha_text_of(options->id == 0 ? NULL : id)}};
  const trilha_audit_entry entry =
      trilha_reprocess_entry(options->colonia, user_or(handle, options->user), pairs, sizeof pairs / sizeof pairs[0]);
  if (retried->reason != NULL) return trilha_reprocess_refuse(handle, entry, retried->reason, error);
  trilha_audit_row audit;
  trilha_reprocessed done = {0};
  const trilha_reprocessor r = {handle->bus, handle->store, handle->deadletter, &handle->diagnostics};
  status = trilha_audit_row_build(&entry, &s->texts, &audit, error);
  if (status == TRILHA_OK && s->is_dismissed)
    status = trilha_dead_letter_retry(handle, options->id, entry.user, options->reason, error);
  if (status == TRILHA_OK)
    status = trilha_chosen_request(&r, options->colonia, (const int64_t *)(const void *)s->ids.data,
                                   (size_t)retried->selected, &audit, options->wait_ms, &done, error);
  retried->succeeded = done.reprocessados;
  retried->failed = done.failed;
  retried->reason = done.reason;
  return status;
}

static trilha_status retry_selection(trilha *handle, trilha_dead_letters_retry_options *options, selection *s,
                                     trilha_dead_letters_retried *retried, trilha_error *error) {
  const trilha_status status =
      options->id != 0 ? select_one(handle, options, s, error)
                       : trilha_chosen_select(handle->store, options->colonia, options->error, options->cause,
                                              options->after_id, options->limit + 1, &s->ids, error);
  if (status != TRILHA_OK) return status;
  retried->selected = (int64_t)(s->ids.size / sizeof(int64_t));
  retried->more = retried->selected > options->limit;
  if (retried->more) retried->selected = options->limit;
  if (s->ids.data == NULL || retried->selected == 0) {
    retried->reason = "nothing pending";
    return TRILHA_OK;
  }
  retried->last_id = ((const int64_t *)(const void *)s->ids.data)[retried->selected - 1];
  return options->dry_run ? TRILHA_OK : request_retry(handle, options, s, retried, error);
}

trilha_status trilha_dead_letters_retry(trilha *handle, const trilha_dead_letters_retry_options *options,
                                        trilha_dead_letters_retried *ret_retried, trilha_error *error) {
  trilha_dead_letters_retry_options own = options != NULL ? *options : (trilha_dead_letters_retry_options){0};
  trilha_dead_letters_retried retried = {0};
  trilha_status status =
      check(handle, ret_retried != NULL && (own.id != 0 || own.colonia.data != NULL), "ret_retried and colonia", error);
  if (status == TRILHA_OK) *ret_retried = retried;
  if (status == TRILHA_OK && !own.dry_run) status = check_reason(own.reason, error);
  if (status != TRILHA_OK) return status;
  if (own.limit <= 0 || own.limit > TRILHA_RETRY_LETTERS_MAX) own.limit = TRILHA_RETRY_LETTERS_MAX;
  selection s = {0};
  status = retry_selection(handle, &own, &s, &retried, error);
  trilha_buffer_done(&s.ids);
  trilha_arena_done(&s.texts);
  if (status == TRILHA_OK) *ret_retried = retried;
  return status;
}

/* --- consumers ---------------------------------------------------------------------------------------------------- */

trilha_status trilha_consumer_set_paused(trilha *handle, trilha_text colonia, bool paused, trilha_text user,
                                         trilha_text reason, bool *ret_changed, trilha_error *error) {
  trilha_status status = check(handle, colonia.data != NULL, "colonia", error);
  if (status == TRILHA_OK) status = check_reason(reason, error);
  if (status != TRILHA_OK) return status;
  const trilha_audit_pair pairs[] = {{"reason", reason}};
  const trilha_audit_entry entry = {
      .entity = TRILHA_TEXT("Consumer"),
      .entity_id = colonia,
      .change_type = TRILHA_TEXT("Updated"),
      .action = trilha_text_of(paused ? "trilha.consumer.paused" : "trilha.consumer.resumed"),
      .user = user_or(handle, user),
      .pairs = pairs,
      .pair_count = 1};
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_audit_row audit;
  status = trilha_audit_row_build(&entry, &arena, &audit, error);
  return status == TRILHA_OK ? trilha_pause_set(handle->store, colonia, paused, reason, &audit, ret_changed, error)
                             : status;
}

static trilha_status preview_move(trilha *handle, const trilha_consumer_states *states, trilha_text tipo, int64_t after,
                                  trilha_cursor_preview *ret_preview, trilha_error *error) {
  const trilha_consumer_state *cursor = NULL;
  for (size_t i = 0; cursor == NULL && i < states->count; i++)
    if (trilha_text_is(tipo, states->items[i].tipo) && !states->items[i].is_subscription &&
        states->items[i].kafka == NULL)
      cursor = &states->items[i];
  if (cursor == NULL)
    return trilha_error_set(error, TRILHA_NOT_FOUND, "CURSOR_NOT_FOUND",
                            "the colony never consumed this type; 'trilha consumers list' shows its cursors");
  int64_t log_end = 0;
  const trilha_status status = trilha_last_sequence(handle, &log_end, error);
  if (status != TRILHA_OK) return status;
  if (after < 0 || after > log_end)
    return trilha_error_set(error, TRILHA_INVALID, "CURSOR_AHEAD",
                            "cannot resume after event %lld: choose a number from 0 to %lld, the end of the log",
                            (long long)after, (long long)log_end);
  return trilha_move_preview(handle->store, cursor, after, ret_preview, error);
}

trilha_status trilha_consumer_preview_cursor(trilha *handle, trilha_text colonia, trilha_text tipo, int64_t after,
                                             trilha_cursor_preview *ret_preview, trilha_error *error) {
  trilha_consumer_states *states = NULL;
  trilha_status status = check(handle, colonia.data != NULL && tipo.data != NULL && ret_preview != NULL,
                               "colonia, tipo and ret_preview", error);
  if (status == TRILHA_OK) status = trilha_consumer_states_list(handle->store, colonia, &states, error);
  if (status == TRILHA_OK) status = preview_move(handle, states, tipo, after, ret_preview, error);
  trilha_consumer_states_release(states);
  return status;
}
