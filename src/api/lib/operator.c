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
#include "trilha/private/operations.h"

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

trilha_status trilha_dead_letter_groups_of(trilha *handle, const trilha_dead_letter_groups_filter *filter,
                                           trilha_text error_text, trilha_text status,
                                           trilha_dead_letter_group_visit visit, void *user, trilha_error *error) {
  const trilha_dead_letter_groups_filter own = filter != NULL ? *filter : (trilha_dead_letter_groups_filter){0};
  const trilha_status checked = check(handle, visit != NULL, "visit", error);
  return checked == TRILHA_OK ? trilha_browse_groups(handle->store, &own, error_text, status, visit, user, error)
                              : checked;
}

trilha_status trilha_dead_letter_groups(trilha *handle, const trilha_dead_letter_groups_filter *filter,
                                        trilha_dead_letter_group_visit visit, void *user, trilha_error *error) {
  return trilha_dead_letter_groups_of(handle, filter, (trilha_text){0}, (trilha_text){0}, visit, user, error);
}

/* --- retrying dead letters ---------------------------------------------------------------------------------------- */

static trilha_status note_dismissed(void *user, const trilha_dismissal *dismissal) {
  *(bool *)user = true;
  return TRILHA_OK;
}

/* The dead letters of one retry. */
typedef struct selection {
  trilha_chosen chosen;
  bool is_dismissed; /* the single one */
  trilha_arena texts;
} selection;

static trilha_status add_unless_inherited(trilha *handle, const trilha_dead_letter *one, selection *s,
                                          trilha_error *error) {
  const trilha_text tipo = trilha_text_of(one->tipo);
  bool inherited = false;
  const trilha_status status = trilha_event_is_inherited(handle->store, tipo, one->sequence_number, &inherited, error);
  if (status != TRILHA_OK) return status;
  return inherited ? trilha_consumer_copy_held(error) : trilha_chosen_add(&s->chosen, one->id, tipo, error);
}

static trilha_status select_one(trilha *handle, int64_t id, selection *s, trilha_error *error) {
  const trilha_dead_letters_filter filter = {.id = id};
  trilha_dead_letters *dead_letters = NULL;
  trilha_status status = trilha_deadletter_query(handle->deadletter, &filter, &dead_letters, error);
  if (status != TRILHA_OK) return status;
  if (dead_letters->count == 0) {
    status = trilha_error_set(error, TRILHA_NOT_FOUND, "DEAD_LETTER_NOT_FOUND", "no dead letter has this id");
  } else {
    const trilha_dead_letter *one = &dead_letters->items[0];
    const char *colonia = trilha_arena_copy(&s->texts, trilha_text_of(one->colonia));
    const bool open = strcmp(one->status, "pendente") == 0 || strcmp(one->status, "failed_permanent") == 0;
    s->chosen.filter.colonia = trilha_text_of(colonia);
    status = colonia == NULL ? trilha_error_no_memory(error) : trilha_chosen_begin(handle->store, &s->chosen, error);
    if (status == TRILHA_OK && !open)
      status = trilha_dead_letter_dismissals(handle, &id, 1, note_dismissed, &s->is_dismissed, error);
    if (status == TRILHA_OK && (open || s->is_dismissed)) status = add_unless_inherited(handle, one, s, error);
  }
  trilha_deadletter_letters_free(dead_letters);
  return status;
}

/* A retry that no process would take reopens nothing, and is audited as refused. */
static trilha_status request_retry(trilha *handle, trilha_retry_run *run, selection *s, trilha_error *error) {
  const trilha_dead_letters_retry_options *options = &run->options;
  const char *obstacle = run->retried.reason = trilha_chosen_obstacle(&s->chosen);
  char count[24], id[24];
  snprintf(count, sizeof count, "%lld", (long long)(s->chosen.selected - (obstacle == NULL ? run->unhandled : 0)));
  snprintf(id, sizeof id, "%lld", (long long)options->id);
  const trilha_audit_pair pairs[] = {
      {"reason", options->reason}, {"selected", trilha_text_of(count)},
      {"error", options->error},   {"cause", options->cause},
      {"status", run->status},     {"dead_letter", trilha_text_of(options->id == 0 ? NULL : id)}};
  const trilha_audit_entry entry = trilha_reprocess_entry(s->chosen.filter.colonia, user_or(handle, options->user),
                                                          pairs, sizeof pairs / sizeof pairs[0]);
  if (obstacle != NULL) return trilha_reprocess_refuse(handle, entry, obstacle, error);
  trilha_audit_row audit;
  trilha_status status = trilha_audit_row_build(&entry, &s->texts, &audit, error);
  if (status == TRILHA_OK && s->is_dismissed)
    status = trilha_dead_letter_retry(handle, options->id, entry.user, options->reason, error);
  if (status == TRILHA_OK) status = trilha_chosen_request(handle->store, &s->chosen, &audit, &run->request, error);
  if (run->request == 0) run->retried.reason = "no live listener";
  return status;
}

static trilha_status retry_selection(trilha *handle, trilha_retry_run *run, selection *s, trilha_error *error) {
  trilha_chosen *chosen = &s->chosen;
  trilha_status status = run->options.id != 0 ? select_one(handle, run->options.id, s, error)
                                              : trilha_chosen_begin(handle->store, chosen, error);
  if (status == TRILHA_OK && run->options.id == 0) status = trilha_chosen_add_own(handle->store, chosen, error);
  if (status != TRILHA_OK) return status;
  run->retried = (trilha_dead_letters_retried){.selected = chosen->selected,
                                               .reason = chosen->selected == 0 ? "nothing pending" : NULL,
                                               .more = chosen->more,
                                               .last_id = chosen->last_id};
  run->unhandled = trilha_chosen_unhandled(chosen);
  return run->options.dry_run || chosen->selected == 0 ? TRILHA_OK : request_retry(handle, run, s, error);
}

trilha_status trilha_dead_letters_run(trilha *handle, trilha_retry_run *run, trilha_error *error) {
  const trilha_dead_letters_retry_options *o = &run->options;
  const int64_t limit = o->limit <= 0 || o->limit > TRILHA_RETRY_LETTERS_MAX ? TRILHA_RETRY_LETTERS_MAX : o->limit;
  selection s = {.chosen.filter = {o->colonia, o->error, o->cause, run->status, o->after_id, limit}};
  trilha_status status = check(handle, o->id != 0 || o->colonia.data != NULL, "colonia", error);
  if (status == TRILHA_OK && !o->dry_run) status = check_reason(o->reason, error);
  if (status == TRILHA_OK && run->request == 0) status = retry_selection(handle, run, &s, error);
  trilha_chosen_done(&s.chosen);
  trilha_arena_done(&s.texts);
  if (status != TRILHA_OK || run->request == 0) return status;
  const trilha_reprocessor r = {handle->bus, handle->store, handle->deadletter, &handle->diagnostics};
  trilha_reprocessed done = {0};
  status = trilha_chosen_await(&r, &run->request, o->wait_ms, &done, error);
  run->retried.succeeded = done.reprocessados;
  run->retried.failed = done.failed;
  run->retried.reason = done.reason;
  return status;
}

trilha_status trilha_dead_letters_retry(trilha *handle, const trilha_dead_letters_retry_options *options,
                                        trilha_dead_letters_retried *ret_retried, trilha_error *error) {
  trilha_retry_run run = {.options = options != NULL ? *options : (trilha_dead_letters_retry_options){0}};
  trilha_status status = check(handle, ret_retried != NULL, "ret_retried", error);
  if (status != TRILHA_OK) return status;
  status = trilha_dead_letters_run(handle, &run, error);
  *ret_retried = status == TRILHA_OK ? run.retried : (trilha_dead_letters_retried){0};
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
