/* lifecycle/restore: the steps of a restore, and when each is allowed. */
#include <stdlib.h>

#include "base/error.h"
#include "lifecycle/lifecycle.h"
#include "store/history.h"
#include "store/operator.h"

enum { UNSETTLED_PAGE = 5000, CLOCKS_APART_S_MAX = 300 };
#define CLOCK_EARLIEST_US INT64_C(1704067200000000) /* 2024, before the first release */

struct trilha_restore {
  trilha_restore_target target;
  const trilha_restore_operations *op;
  trilha_restore_erasures erasures;
  _Atomic int64_t erasures_applied;
};

static trilha_status missing(trilha_error *err, const char *what) {
  return trilha_error_set(err, TRILHA_USAGE, "ARGUMENT_MISSING", "%s must not be NULL", what);
}

trilha_status trilha_restore_new(trilha_restore_target target, trilha_restore_erasures erasures,
                                 trilha_restore **ret_restore, trilha_error *err) {
  if (ret_restore == NULL) return missing(err, "ret_restore");
  trilha_restore *restore = malloc(sizeof *restore);
  if (restore == NULL) return trilha_error_no_memory(err);
  *restore = (trilha_restore){target, target.outbox != NULL ? target.outbox->op->restore : target.log->op->restore,
                              erasures, 0};
  *ret_restore = restore;
  return TRILHA_OK;
}

void trilha_restore_free(trilha_restore *restore) {
  free(restore);
}

/* --- state ---------------------------------------------------------------------------------------------------- */

static trilha_status read_state(trilha_restore *restore, trilha_restore_state *state, trilha_error *err) {
  memset(state, 0, sizeof *state);
  trilha_status status = restore->op->state(restore->target, state, err);
  state->erasures_applied = restore->erasures_applied;
  state->identity_changed = state->is_copy || trilha_restore_has_new_identity(state);
  return status;
}

static trilha_status read_begun(trilha_restore *restore, trilha_restore_state *state, trilha_error *err) {
  trilha_status status = read_state(restore, state, err);
  if (status != TRILHA_OK || state->in_progress) return status;
  return trilha_error_set(err, TRILHA_CONFLICT, "RESTORE_NOT_BEGUN",
                          "no restore is in progress: run `trilha restore begin` first");
}

trilha_status trilha_restore_status(trilha_restore *restore, trilha_restore_state *ret_state, trilha_error *error) {
  if (restore == NULL || ret_state == NULL) return missing(error, "restore and ret_state");
  trilha_restore_state state;
  trilha_status status = read_state(restore, &state, error);
  if (status != TRILHA_OK) return status;
  *ret_state = state;
  return TRILHA_OK;
}

/* --- steps ---------------------------------------------------------------------------------------------------- */

static bool is_storable(trilha_text text) {
  return text.size > 0 && trilha_utf8_valid(text.data, text.size) && trilha_text_find(text, '\0') == NULL;
}

static trilha_status check_step(const trilha_restore_step *step, int64_t sequence, trilha_error *err) {
  if (!is_storable(step->user) || !is_storable(step->reason))
    return trilha_error_set(err, TRILHA_USAGE, "REASON_MISSING",
                            "user and reason are required, in UTF-8; both go to the audit trail");
  if (sequence < 0 || sequence > TRILHA_RESTORE_SEQUENCE_MAX)
    return trilha_error_set(err, TRILHA_USAGE, "RESTORE_OPTIONS", "a sequence number must be from 0 to %lld",
                            (long long)TRILHA_RESTORE_SEQUENCE_MAX);
  return TRILHA_OK;
}

/* Fills `step`, whose action is set, from the caller's options. */
static trilha_status read_options(const trilha_restore_options *given, trilha_restore_step *step, trilha_error *err) {
  static const char *const grants[] = {NULL, "confirm", "revoke"};
  trilha_restore_options options = given != NULL ? *given : (trilha_restore_options){0};
  if ((unsigned)options.grants > TRILHA_RESTORE_GRANTS_REVOKE)
    return trilha_error_set(err, TRILHA_USAGE, "RESTORE_OPTIONS", "grants must be a value of trilha_restore_grants");
  step->user = options.user;
  step->reason = options.reason;
  step->next_sequence = options.next_sequence;
  step->accept_ledger_loss = options.accept_ledger_loss != 0;
  step->dry_run = options.dry_run != 0;
  if (strcmp(step->action, "finished") == 0) step->grants = trilha_text_of(grants[options.grants]);
  return check_step(step, options.next_sequence, err);
}

/* No counter advances by one each microsecond, so the clock is above every number that was given out: also above those
 * of an earlier restore of the same backup, which a jump by a fixed distance would give out again. That holds only for
 * a clock that is right, so two must agree. The database's is used, as in a jump that it makes by itself. */
static trilha_status read_clock(trilha_restore *restore, int64_t *ret_now_us, trilha_error *err) {
  trilha_status status = restore->op->clock(restore->target, ret_now_us, err);
  if (status != TRILHA_OK) return status;
  const int64_t own_us = trilha_clock_wall_us();
  if (*ret_now_us >= CLOCK_EARLIEST_US && *ret_now_us <= TRILHA_RESTORE_SEQUENCE_MAX &&
      llabs(own_us - *ret_now_us) <= CLOCKS_APART_S_MAX * INT64_C(1000000))
    return TRILHA_OK;
  char own[TRILHA_TIMESTAMP_SIZE], theirs[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(trilha_timestamp_clamp(own_us), own);
  trilha_timestamp_format(trilha_timestamp_clamp(*ret_now_us), theirs);
  return trilha_error_set(err, TRILHA_CONFLICT, "RESTORE_CLOCK",
                          "new sequence numbers come from the clock, which is wrong: it is %s on this machine and %s "
                          "by the database. Correct "
                          "it, or pass --next-sequence with a number above any that was given out",
                          own, theirs);
}

static trilha_status apply(trilha_restore *restore, const trilha_restore_step *step, trilha_error *err) {
  if (!step->dry_run) return restore->op->apply(restore->target, step, err);
  return restore->op->check_rights == NULL ? TRILHA_OK : restore->op->check_rights(restore->target, err);
}

/* An outbox cannot read the ledger, so it needs the record that a sweep leaves. A dry run comes before that sweep. */
static trilha_status require_swept(trilha_outbox_store *outbox, const trilha_restore_step *step, trilha_error *err) {
  trilha_outbox_history history;
  if (step->dry_run) return TRILHA_OK;
  const trilha_status status = trilha_outbox_history_read(outbox, false, &history, err);
  if (status != TRILHA_OK || !history.unchecked || !history.erases) return status;
  const trilha_sql_history_ledger_checked_params accepted = {
      .epoch = trilha_text_of(history.epoch), .erases = true, .loss_accepted_by = step->user, .reason = step->reason};
  if (step->accept_ledger_loss)
    return trilha_statement_on_outbox(outbox, trilha_sql_history_ledger_checked(&accepted), err);
  if (strcmp(step->action, "started") == 0 || !history.has_messages) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_CONFLICT, "ERASURE_NOT_APPLIED",
                          "the outbox may have lost an erasure: apply the ledger with `trilha subject reapply` or, if "
                          "it is lost, pass --accept-ledger-loss");
}

static trilha_status apply_erasures(trilha_restore *restore, const trilha_restore_step *step, trilha_error *err) {
  int64_t count = 0;
  if (restore->target.outbox != NULL) return require_swept(restore->target.outbox, step, err);
  const trilha_status status = restore->erasures.apply(restore->erasures.user, step, &count, err);
  restore->erasures_applied += count;
  return status;
}

static trilha_status choose_jump(trilha_restore *restore, trilha_restore_step *step, trilha_error *err) {
  trilha_restore_jump jump = {0};
  const trilha_status status = trilha_restore_get_jump(restore, &jump, err);
  step->by_distance = jump.distance > 0;
  return status != TRILHA_OK || step->by_distance ? status : read_clock(restore, &step->next_sequence, err);
}

/* The erasures come last, so that their tombstones get the new sequence numbers, and delivery is held if they fail. */
trilha_status trilha_restore_begin(trilha_restore *restore, const trilha_restore_options *options,
                                   trilha_error *error) {
  if (restore == NULL) return missing(error, "restore");
  trilha_restore_step step = {.action = "started"};
  trilha_status status = read_options(options, &step, error);
  if (status == TRILHA_OK && step.next_sequence == 0) status = choose_jump(restore, &step, error);
  if (status == TRILHA_OK) status = apply(restore, &step, error);
  return status == TRILHA_OK ? apply_erasures(restore, &step, error) : status;
}

trilha_status trilha_restore_finish(trilha_restore *restore, const trilha_restore_options *options,
                                    trilha_error *error) {
  if (restore == NULL) return missing(error, "restore");
  trilha_restore_step step = {.action = "finished"};
  trilha_restore_state state;
  trilha_status status = read_options(options, &step, error);
  if (status == TRILHA_OK) status = read_begun(restore, &state, error);
  if (status != TRILHA_OK) return status;
  if (state.restored_grants > 0 && step.grants.data == NULL)
    return trilha_error_set(error, TRILHA_CONFLICT, "RESTORE_GRANTS_UNDECIDED",
                            "service grants came back with the backup (%lld) and may have been revoked since: review "
                            "`trilha service list`, then finish with --grants confirm or --grants revoke",
                            (long long)state.restored_grants);
  if (step.next_sequence <= state.highest_reported) step.next_sequence = state.highest_reported + 1;
  status = apply_erasures(restore, &step, error);
  return status == TRILHA_OK ? apply(restore, &step, error) : status;
}

trilha_status trilha_restore_acknowledge(trilha_restore *restore, const trilha_restore_options *options,
                                         trilha_error *error) {
  if (restore == NULL) return missing(error, "restore");
  trilha_restore_step step = {.action = "acknowledged"};
  trilha_restore_state state;
  trilha_status status = read_options(options, &step, error);
  if (status == TRILHA_OK) status = read_state(restore, &state, error);
  if (status != TRILHA_OK) return status;
  if (state.in_progress)
    return trilha_error_set(error, TRILHA_CONFLICT, "RESTORE_IN_PROGRESS",
                            "a restore is in progress: end it with `trilha restore finish`");
  step.next_sequence = 0;
  /* The erasures come first, because nothing waits for them afterwards. */
  if (state.identity_changed && options->detached == 0) status = apply_erasures(restore, &step, error);
  return status == TRILHA_OK ? apply(restore, &step, error) : status;
}

/* --- the rule for jumps --------------------------------------------------------------------------------------- */

trilha_status trilha_restore_get_jump(trilha_restore *restore, trilha_restore_jump *ret_jump, trilha_error *error) {
  if (restore == NULL || ret_jump == NULL) return missing(error, "restore and ret_jump");
  trilha_restore_jump jump = {0};
  const trilha_status status =
      restore->op->get_jump == NULL ? TRILHA_OK : restore->op->get_jump(restore->target, &jump, error);
  if (status == TRILHA_OK) *ret_jump = jump;
  return status;
}

static trilha_status change_jump(trilha_restore *restore, trilha_jump_change change, trilha_error *err) {
  if (restore == NULL) return missing(err, "restore");
  if (restore->op->set_jump == NULL)
    return trilha_error_set(err, TRILHA_UNSUPPORTED, "JUMP_RULE_UNSUPPORTED",
                            "on SQLite, numbers jump only in a backup. Before its first write, run `trilha restore "
                            "acknowledge` or `trilha restore begin --next-sequence N`");
  const trilha_status status = check_step(&(trilha_restore_step){.user = change.user, .reason = change.reason}, 0, err);
  return status == TRILHA_OK ? restore->op->set_jump(restore->target, &change, err) : status;
}

trilha_status trilha_restore_limit_jump(trilha_restore *restore, int64_t distance, trilha_text user, trilha_text reason,
                                        trilha_error *error) {
  if (distance != 0 && (distance < TRILHA_JUMP_DISTANCE_MIN || distance > TRILHA_JUMP_DISTANCE_MAX))
    return trilha_error_set(error, TRILHA_USAGE, "RESTORE_OPTIONS", "the distance of a jump must be from %d to %d",
                            TRILHA_JUMP_DISTANCE_MIN, TRILHA_JUMP_DISTANCE_MAX);
  return change_jump(restore, (trilha_jump_change){distance, -1, user, reason}, error);
}

trilha_status trilha_restore_announce(trilha_restore *restore, int64_t duration_ms, trilha_text user,
                                      trilha_text reason, trilha_error *error) {
  if (duration_ms < 0 || duration_ms > TRILHA_ANNOUNCE_MS_MAX)
    return trilha_error_set(
        error, TRILHA_USAGE, "RESTORE_OPTIONS",
        "a move can be announced for at most 7 days; for a lasting choice, limit the jump with `trilha restore jump`");
  return change_jump(restore, (trilha_jump_change){-1, duration_ms, user, reason}, error);
}

/* --- reconciling ---------------------------------------------------------------------------------------------- */

static trilha_status check_outbox(const trilha_restore *restore, trilha_error *err) {
  if (restore->target.outbox != NULL) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_USAGE, "RESTORE_OPTIONS", "only an outbox has destinations; this is the log");
}

/* Whether `destination` can be reconciled now. */
static trilha_status check_destination(trilha_restore *restore, trilha_text destination, trilha_error *err) {
  trilha_restore_state state;
  trilha_unsettled_message none = {0};
  size_t count = 0;
  trilha_status status = check_outbox(restore, err);
  if (status == TRILHA_OK) status = read_begun(restore, &state, err);
  if (status != TRILHA_OK) return status;
  return restore->op->unsettled(restore->target.outbox, destination, none, &none, 0, &count, err);
}

trilha_status trilha_restore_destinations(trilha_restore *restore, trilha_restore_destination_visit visit, void *user,
                                          trilha_error *error) {
  if (restore == NULL || visit == NULL) return missing(error, "restore and visit");
  trilha_status status = check_outbox(restore, error);
  return status == TRILHA_OK ? restore->op->destinations(restore->target.outbox, visit, user, error) : status;
}

trilha_status trilha_restore_unsettled(trilha_restore *restore, trilha_text destination, trilha_restore_ask ask,
                                       void *user, trilha_error *error) {
  if (restore == NULL || ask == NULL) return missing(error, "restore and ask");
  trilha_status status = check_destination(restore, destination, error);
  if (status != TRILHA_OK) return status;
  trilha_unsettled_message after = {0};
  trilha_unsettled_message *page = calloc(UNSETTLED_PAGE, sizeof *page);
  if (page == NULL) return trilha_error_no_memory(error);
  for (size_t count = UNSETTLED_PAGE; status == TRILHA_OK && count == UNSETTLED_PAGE;) {
    status = restore->op->unsettled(restore->target.outbox, destination, after, page, UNSETTLED_PAGE, &count, error);
    for (size_t i = 0; status == TRILHA_OK && i < count; i++)
      status = ask(user, trilha_text_of(page[i].message_id), error);
    after = page[UNSETTLED_PAGE - 1];
  }
  free(page);
  return status;
}

trilha_status trilha_restore_reconciled(trilha_restore *restore, const trilha_restore_reconciliation *reconciliation,
                                        trilha_error *error) {
  if (restore == NULL || reconciliation == NULL) return missing(error, "restore and reconciliation");
  trilha_restore_reconciliation own = *reconciliation;
  const trilha_restore_step step = {
      .action = "reconciled", .user = own.user, .reason = TRILHA_TEXT("reconciliation"), .reconciliation = &own};
  trilha_status status = check_step(&step, own.highest_sequence, error);
  if (status == TRILHA_OK) status = check_destination(restore, own.destination, error);
  return status == TRILHA_OK ? restore->op->apply(restore->target, &step, error) : status;
}
