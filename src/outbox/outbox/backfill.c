/* outbox/backfill: requests backfills, for a route or for a declaration's handlers. */
#include "outbox/backfill.h"

#include "base/clock.h"
#include "base/error.h"
#include "base/uuid.h"
#include "json/object.h"
#include "outbox/declare_internal.h"
#include "store/backfill.h"
#include "store/operator.h"

enum { CLOCK_SKEW_US = 60000000 };

/* What a destination has behind it, for one type. */
typedef enum history {
  HISTORY_NONE,      /* nothing was sent to it */
  HISTORY_REQUESTED, /* the type's backfill is recorded */
  HISTORY_IGNORED,   /* it is recorded that the type gets none */
  HISTORY_RENAMED,   /* a handler of the type moved there */
  HISTORY_SAME_TYPE,
  HISTORY_OTHER_TYPES,
  HISTORY_COUNT
} history;

static trilha_status keep_history(void *user, const trilha_sql_backfill_plan_row *row, trilha_error *err) {
  static const char *const names[HISTORY_COUNT] = {"none",    "requested", "ignored",
                                                   "renamed", "same_type", "other_types"};
  for (history h = 0; h < HISTORY_COUNT; h++)
    if (trilha_text_is(row->history, names[h])) *(history *)user = h;
  return TRILHA_OK;
}

static trilha_status read_history(trilha_outbox *outbox, trilha_text pattern, trilha_text destination,
                                  history *ret_history, trilha_error *err) {
  const trilha_sql_backfill_plan_params params = {.destination = destination, .type_pattern = pattern};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_backfill_plan(&params, keep_history, ret_history), err);
}

trilha_status trilha_backfill_read_from(trilha_text from, int64_t *ret_us, trilha_error *err) {
  *ret_us = 0;
  if (!trilha_text_is(from, "start") && !trilha_timestamp_parse(from, ret_us))
    return trilha_error_set(err, TRILHA_USAGE, "BACKFILL_FROM_INVALID",
                            "from must be 'start', or an ISO-8601 time with Z or an offset");
  if (*ret_us > trilha_clock_wall_us() + CLOCK_SKEW_US)
    return trilha_error_set(err, TRILHA_USAGE, "BACKFILL_FROM_INVALID",
                            "from is in the future, but a route takes every message from now on: give an earlier time, "
                            "or let the handler skip the messages before that one");
  if (*ret_us < 0) *ret_us = 0;
  return TRILHA_OK;
}

/* A negative time only records the type. */
static void type_members(trilha_buffer *out, trilha_text pattern, trilha_text destination, int64_t since_us) {
  trilha_json_put_text(out, "type", pattern);
  trilha_json_put_text(out, "destination", destination);
  trilha_json_put_optional(out, "since_us", since_us, 0);
}

/* `types` is an array that is still open. The visitor gets those that were not recorded yet. */
static trilha_status request(trilha_outbox *outbox, trilha_buffer *types, bool adds_routes,
                             trilha_sql_backfill_request_visit visit, void *user, trilha_error *err) {
  trilha_buffer_add_char(types, ']');
  const trilha_sql_backfill_request_params params = {.types = trilha_buffer_text(types), .adds_routes = adds_routes};
  const trilha_status status = trilha_buffer_check(types, err);
  if (status != TRILHA_OK) return status;
  return trilha_statement_on_outbox(outbox->store, trilha_sql_backfill_request(&params, visit, user), err);
}

/* --- for a route -------------------------------------------------------------------------------------------------- */

static trilha_status note_new(void *is_new, const trilha_sql_backfill_request_row *row, trilha_error *err) {
  *(bool *)is_new = true;
  return TRILHA_OK;
}

trilha_status trilha_outbox_route_add_from(trilha_outbox *outbox, trilha_text type_pattern, trilha_text destination,
                                           trilha_text from, bool *ret_is_new, trilha_error *error) {
  if (outbox == NULL || ret_is_new == NULL) return trilha_outbox_missing(error, "the outbox and ret_is_new");
  int64_t since_us = 0;
  history found = HISTORY_NONE;
  *ret_is_new = false;
  trilha_status status = trilha_outbox_check_pattern(type_pattern, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_destination(destination, error);
  if (status == TRILHA_OK) status = trilha_backfill_read_from(from, &since_us, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_schema(outbox, error);
  if (status == TRILHA_OK) status = read_history(outbox, type_pattern, destination, &found, error);
  if (status != TRILHA_OK) return status;
  if (found != HISTORY_NONE && found != HISTORY_REQUESTED)
    return trilha_error_set(error, TRILHA_CONFLICT, "BACKFILL_REFUSED",
                            "'%.*s' has been getting messages, so older ones would come out of order: start from the "
                            "past at a new destination",
                            (int)destination.size, destination.data);
  TRILHA_BUFFER_SCOPED types = {0};
  trilha_buffer_add_char(&types, '[');
  TRILHA_JSON_PUT_OBJECT(&types, type_members, type_pattern, destination, since_us);
  return request(outbox, &types, true, note_new, ret_is_new, error);
}

typedef struct finish {
  trilha_outbox_backfill_visit visit;
  void *user;
  bool goes_on;
} finish;

static trilha_status visit_progress(void *user, const trilha_outbox_backfill *backfill) {
  finish *f = user;
  f->goes_on = backfill->state != TRILHA_BACKFILL_ENDED && backfill->state != TRILHA_BACKFILL_UNROUTED;
  return f->visit(f->user, backfill);
}

trilha_status trilha_outbox_backfill_finish(trilha_outbox *outbox, trilha_text destination,
                                            trilha_outbox_backfill_visit visit, void *user, trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  unsigned char id[16];
  char worker[TRILHA_UUID_TEXT_SIZE];
  trilha_backfill_step step = {0};
  trilha_status status = trilha_outbox_check_destination(destination, error);
  if (status != TRILHA_OK) return status;
  if (!trilha_uuid_v4(id))
    return trilha_error_set(error, TRILHA_IO, "RANDOM_UNAVAILABLE", "the system's random source failed");
  trilha_uuid_format(id, worker);
  for (;;) {
    finish f = {visit, user, false};
    status = trilha_backfills_read(outbox->store, destination, visit_progress, &f, error);
    if (status != TRILHA_OK || !f.goes_on) return status;
    trilha_clock_sleep_ms(step.pause_ms);
    status = trilha_backfill_take_step(outbox->store, trilha_text_of(worker), &step, error);
    if (status != TRILHA_OK) return status;
  }
}

trilha_status trilha_outbox_backfills(trilha_outbox *outbox, trilha_outbox_backfill_visit visit, void *user,
                                      trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  return trilha_backfills_read(outbox->store, (trilha_text){0}, visit, user, error);
}

/* --- for a declaration -------------------------------------------------------------------------------------------- */

static bool obeys_from(const trilha_declared *item) {
  return item->from.data != NULL &&
         (item->role == TRILHA_ROLE_HANDLER || item->role == TRILHA_ROLE_LISTENER || item->role == TRILHA_ROLE_ROUTE);
}

static bool has_moved(const trilha_declared *item, const trilha_placement *placement) {
  return placement->move.data != NULL ||
         (placement->count > 0 && !trilha_text_equal(placement->first_name, item->name));
}

/* Whether another handler would get the item's stored messages without having asked for them. */
static bool has_neighbour(const trilha_declaration *declaration, const trilha_declared *item) {
  for (size_t i = 0; trilha_role_handles(item->role) && i < declaration->count; i++) {
    const trilha_declared *other = &declaration->items[i];
    if (trilha_role_handles(other->role) && trilha_text_equal(other->name, item->name) &&
        trilha_text_equal(other->type_pattern, item->type_pattern) && !trilha_text_equal(other->from, item->from))
      return true;
  }
  return false;
}

/* Adds the item to `types` if it is to be recorded, and then sets *ret_past. */
static trilha_status decide(trilha_outbox *outbox, const trilha_declaration *declaration, const trilha_declared *item,
                            trilha_buffer *types, trilha_past *ret_past, trilha_error *err) {
  int64_t since_us = 0;
  history found = HISTORY_NONE;
  trilha_status status = trilha_backfill_read_from(item->from, &since_us, err);
  if (status == TRILHA_OK) status = read_history(outbox, item->type_pattern, item->name, &found, err);
  if (status != TRILHA_OK || found == HISTORY_REQUESTED || found == HISTORY_IGNORED || found == HISTORY_RENAMED)
    return status;
  if (found == HISTORY_OTHER_TYPES || has_neighbour(declaration, item))
    return trilha_error_set(
        err, TRILHA_CONFLICT, "BACKFILL_REFUSED",
        "the handler of %.*s cannot start from the past, because '%.*s' %s: give it a destination "
        "of its own, or remove `from`",
        (int)item->type_pattern.size, item->type_pattern.data, (int)item->name.size, item->name.data,
        found == HISTORY_OTHER_TYPES ? "has been getting other types" : "has another handler of that type");
  *ret_past = found == HISTORY_NONE ? TRILHA_PAST_STARTED : TRILHA_PAST_IGNORED;
  TRILHA_JSON_PUT_OBJECT(types, type_members, item->type_pattern, item->name, found == HISTORY_NONE ? since_us : -1);
  return TRILHA_OK;
}

static trilha_status accept_row(void *user, const trilha_sql_backfill_request_row *row, trilha_error *err) {
  return TRILHA_OK;
}

trilha_status trilha_backfill_declare(trilha_outbox *outbox, const trilha_declaration *declaration,
                                      trilha_placement *placements, trilha_error *err) {
  if (declaration->only_enqueues && declaration->routes != TRILHA_ROUTES_CHANGE) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED types = {0};
  bool any = false;
  trilha_buffer_add_char(&types, '[');
  for (size_t i = 0; i < declaration->count; i++) {
    const trilha_declared *item = &declaration->items[i];
    if (!obeys_from(item) || has_moved(item, &placements[i])) continue;
    trilha_error own = {0};
    const trilha_status status = decide(outbox, declaration, item, &types, &placements[i].past, &own);
    if (status == TRILHA_DENIED && declaration->only_enqueues) return TRILHA_OK; /* it can add no route either */
    if (status != TRILHA_OK) return trilha_error_copy(err, &own);
    any |= placements[i].past != TRILHA_PAST_NONE;
  }
  return any && !declaration->dry_run ? request(outbox, &types, false, accept_row, NULL, err) : TRILHA_OK;
}
