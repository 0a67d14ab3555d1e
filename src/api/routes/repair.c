/* routes/repair: dismissing dead letters and retiring consumers.
 * The library writes each audit row in the transaction of its change. */
#include "view/repair.h"

#include "base/error.h"
#include "routes/routes_internal.h"
#include "view/operator.h"

enum { COLONY_CHARS = 100, NAME_CHARS = 300, GROUP_ERROR_CHARS = 200, SHORT_CHARS = 64 };

#define REASON \
  { .name = "reason", .needed = true }
#define DRY_RUN \
  { .name = "dry_run", .kind = TRILHA_MEMBER_BOOLEAN }

static trilha_text subject_of(const trilha_call *call) {
  return trilha_text_of(call->caller.identity.subject);
}

/* --- dead letters ------------------------------------------------------------------------------------------------- */

enum {
  DISMISS_REASON,
  DISMISS_DRY_RUN,
  DISMISS_COLONY,
  DISMISS_ERROR,
  DISMISS_CAUSE,
  DISMISS_LIMIT,
  DISMISS_NEWEST,
  DISMISS_MEMBERS
};

static trilha_status dismiss(trilha_call *call, trilha_dismiss_options options, trilha_error *error) {
  trilha_dismiss_counts counts = {0};
  options.user = subject_of(call);
  trilha_status status = trilha_dead_letters_dismiss(call->log, &options, &counts, error);
  if (status == TRILHA_OK) TRILHA_JSON_PUT_OBJECT(&call->answer->body, trilha_view_dismissed, &counts, options.dry_run);
  return status;
}

static trilha_status dismiss_many(trilha_call *call, const trilha_member *m, trilha_error *error) {
  trilha_dismiss_options options = {.colonia = m[DISMISS_COLONY].text,
                                    .error = m[DISMISS_ERROR].text,
                                    .cause = m[DISMISS_CAUSE].text,
                                    .limit = m[DISMISS_LIMIT].number,
                                    .reason = m[DISMISS_REASON].text,
                                    .dry_run = trilha_api_is_dry_run(&m[DISMISS_DRY_RUN])};
  if (m[DISMISS_NEWEST].given &&
      (!trilha_operation_read_digits(m[DISMISS_NEWEST].text, &options.newest_id) || options.newest_id == 0))
    return trilha_error_set(error, TRILHA_INVALID, "REQUEST_INVALID",
                            "newest_id must be a dead letter's id in a string");
  return dismiss(call, options, error);
}

void trilha_api_letters_dismiss(trilha_call *call) {
  trilha_member m[DISMISS_MEMBERS] = {[DISMISS_REASON] = REASON,
                                      [DISMISS_DRY_RUN] = DRY_RUN,
                                      [DISMISS_COLONY] = {.name = "colonia", .needed = true, .chars_max = COLONY_CHARS},
                                      [DISMISS_ERROR] = {.name = "error", .chars_max = GROUP_ERROR_CHARS},
                                      [DISMISS_CAUSE] = {.name = "cause"},
                                      [DISMISS_LIMIT] = {.name = "limit", .kind = TRILHA_MEMBER_NUMBER},
                                      [DISMISS_NEWEST] = {.name = "newest_id", .chars_max = SHORT_CHARS}};
  trilha_api_act_on_log(call, m, DISMISS_MEMBERS, dismiss_many);
}

static trilha_status dismiss_one(trilha_call *call, const trilha_member *m, trilha_error *error) {
  trilha_dismiss_options options = {.reason = m[DISMISS_REASON].text, .dry_run = m[DISMISS_DRY_RUN].truth};
  if (!trilha_operation_read_digits(call->operands[0], &options.id) || options.id == 0)
    return trilha_error_set(error, TRILHA_INVALID, "ID_INVALID", "a dead letter's id is a number from 1");
  return dismiss(call, options, error);
}

void trilha_api_letter_dismiss(trilha_call *call) {
  trilha_member m[] = {[DISMISS_REASON] = REASON, [DISMISS_DRY_RUN] = DRY_RUN};
  trilha_api_act_on_log(call, m, sizeof m / sizeof m[0], dismiss_one);
}

/* --- consumers ---------------------------------------------------------------------------------------------------- */

enum { RETIRE_REASON, RETIRE_DRY_RUN, RETIRE_GROUP, RETIRE_TYPE, RETIRE_MEMBERS };

static trilha_status retire(trilha_call *call, const trilha_member *m, trilha_error *error) {
  const trilha_retire_options options = {.colonia = call->operands[0],
                                         .grupo = m[RETIRE_GROUP].text,
                                         .tipo = m[RETIRE_TYPE].text,
                                         .user = subject_of(call),
                                         .reason = m[RETIRE_REASON].text,
                                         .dry_run = trilha_api_is_dry_run(&m[RETIRE_DRY_RUN])};
  trilha_retire_counts counts = {0};
  trilha_status status = trilha_consumer_retire(call->log, &options, &counts, error);
  if (status == TRILHA_OK) TRILHA_JSON_PUT_OBJECT(&call->answer->body, trilha_view_retired, &options, &counts);
  return status;
}

void trilha_api_consumer_retire(trilha_call *call) {
  trilha_member m[RETIRE_MEMBERS] = {[RETIRE_REASON] = REASON,
                                     [RETIRE_DRY_RUN] = DRY_RUN,
                                     [RETIRE_GROUP] = {.name = "grupo", .chars_max = COLONY_CHARS},
                                     [RETIRE_TYPE] = {.name = "tipo", .chars_max = NAME_CHARS}};
  trilha_api_act_on_log(call, m, RETIRE_MEMBERS, retire);
}
