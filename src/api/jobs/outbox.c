/* jobs/outbox: opens a job's outbox, and has the jobs that install and describe one. */
#include <stdlib.h>

#include "jobs/jobs_internal.h"
#include "trilha/backfill.h"
#include "trilha/breaker.h"
#include "trilha/delayed.h"
#include "trilha/inspect.h"
#include "trilha/outbox_browse.h"

trilha_outbox_options trilha_job_outbox_options(trilha_job *job) {
  /* An empty url fails like any malformed one, when the outbox is opened. */
  if (trilha_job_text(job, "url").data == NULL) (void)trilha_job_required(job, "url");
  return (trilha_outbox_options){.url = trilha_job_string(job, "url"),
                                 .schema = trilha_job_string(job, "schema"),
                                 .lock_timeout_ms = trilha_job_unsigned(job, "lockTimeoutMs"),
                                 .diagnostics = trilha_async_diagnostics(job->caller.async)};
}

trilha_status trilha_job_open_outbox(trilha_job *job, trilha_error *error) {
  const trilha_outbox_options options = trilha_job_outbox_options(job);
  const trilha_status status = trilha_error_copy(error, &job->invalid);
  return status == TRILHA_OK ? trilha_outbox_open(&options, &job->outbox, error) : status;
}

typedef struct wanted_route {
  trilha_text type_pattern, destination;
  bool exists;
} wanted_route;

static trilha_status compare_route(void *user, trilha_text type_pattern, trilha_text destination) {
  wanted_route *route = user;
  route->exists |=
      trilha_text_equal(route->type_pattern, type_pattern) && trilha_text_equal(route->destination, destination);
  return TRILHA_OK;
}

typedef struct wanted_routes {
  wanted_route *items;
  size_t count;
} wanted_routes;

static trilha_status compare_routes(void *user, trilha_text type_pattern, trilha_text destination) {
  const wanted_routes *all = user;
  for (size_t i = 0; i < all->count; i++) (void)compare_route(&all->items[i], type_pattern, destination);
  return TRILHA_OK;
}

/* An application installs at every start, often with a login that may not add routes. */
static trilha_status ensure_routes(trilha_outbox *outbox, const trilha_text *pairs, size_t count, trilha_error *error) {
  if (count == 0) return TRILHA_OK;
  wanted_routes all = {calloc(count, sizeof *all.items), count};
  if (all.items == NULL) return trilha_error_no_memory(error);
  for (size_t i = 0; i < count; i++) all.items[i] = (wanted_route){pairs[2 * i], pairs[2 * i + 1], false};
  const bool listed = trilha_outbox_routes(outbox, compare_routes, &all, NULL) == TRILHA_OK;
  trilha_status status = TRILHA_OK;
  for (const wanted_route *route = all.items; status == TRILHA_OK && route < all.items + count; route++)
    if (!listed || !route->exists)
      status = trilha_outbox_route_add(outbox, route->type_pattern, route->destination, error);
  free(all.items);
  return status;
}

/* Another replica may remove the route at the same time. */
static trilha_status retire_route(trilha_outbox *outbox, wanted_route route, trilha_error *error) {
  if (trilha_outbox_routes(outbox, compare_route, &route, NULL) == TRILHA_OK && !route.exists) return TRILHA_OK;
  trilha_error failure = {0};
  const trilha_status status = trilha_outbox_route_remove(outbox, route.type_pattern, route.destination, &failure);
  return status == TRILHA_OK || status == TRILHA_NOT_FOUND ? TRILHA_OK : trilha_error_copy(error, &failure);
}

static trilha_status install_outbox(trilha_job *job, trilha_error *error) {
  size_t count, retired_count;
  const trilha_text *routes = trilha_job_tuples(job, "routes", 2, &count);
  const trilha_text *retired = trilha_job_tuples(job, "retiredRoutes", 2, &retired_count);
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status == TRILHA_OK) status = trilha_outbox_install(job->outbox, false, NULL, NULL, error);
  if (status == TRILHA_OK) status = ensure_routes(job->outbox, routes, count / 2, error);
  /* After the additions, so that a type which changes its destination always has a route. */
  for (size_t i = 0; status == TRILHA_OK && i + 1 < retired_count; i += 2)
    status = retire_route(job->outbox, (wanted_route){retired[i], retired[i + 1], false}, error);
  return status;
}

static trilha_status add_known(void *out, const trilha_outbox_breaker *breaker) {
  trilha_json_put_item(out, breaker->destination);
  return TRILHA_OK;
}

static trilha_status add_route(void *out, trilha_text type_pattern, trilha_text destination) {
  trilha_json_put_item(out, type_pattern);
  trilha_json_put_item(out, destination);
  return TRILHA_OK;
}

static trilha_status add_served(void *out, const trilha_outbox_worker *worker) {
  if (!trilha_text_is(worker->status, "silent")) trilha_json_put_item(out, worker->destinations);
  return TRILHA_OK;
}

static trilha_status add_busy(void *out, const trilha_outbox_standing *standing) {
  if (standing->ready + standing->waiting + standing->leased + standing->held > 0)
    trilha_json_put_item(out, standing->destination);
  return TRILHA_OK;
}

static trilha_status add_destination(void *out, const trilha_outbox_standing *standing) {
  trilha_json_put_item(out, standing->destination);
  return TRILHA_OK;
}

static trilha_status add_backfilling(void *out, const trilha_outbox_backfill *backfill) {
  if (backfill->state != TRILHA_BACKFILL_ENDED && backfill->state != TRILHA_BACKFILL_UNROUTED)
    trilha_json_put_item(out, backfill->destination);
  return TRILHA_OK;
}

/* Backfills and due delayed messages are read first, because they move into lanes. The latter may go anywhere. */
static trilha_status list_busy(trilha_outbox *outbox, trilha_buffer *out, trilha_error *error) {
  trilha_delayed_counts delayed = {0};
  trilha_status status = trilha_outbox_backfills(outbox, add_backfilling, out, error);
  if (status == TRILHA_OK) status = trilha_outbox_delayed_count(outbox, &delayed, error);
  return status == TRILHA_OK
             ? trilha_outbox_status(outbox, delayed.late_us > 0 ? add_destination : add_busy, out, error)
             : status;
}

static trilha_status advance_outbox(trilha_job *job, trilha_error *error) {
  const int64_t ms = trilha_job_integer(job, "ms");
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status == TRILHA_OK) status = trilha_outbox_delayed_advance(job->outbox, ms, error);
  return status;
}

static trilha_status reset_outbox(trilha_job *job, trilha_error *error) {
  const trilha_text confirmation = trilha_job_text(job, "confirmation");
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status == TRILHA_OK) status = trilha_outbox_reset(job->outbox, confirmation, error);
  return status;
}

static trilha_status note_delayed(void *found, const trilha_delayed_message *message) {
  (void)message;
  *(bool *)found = true;
  return TRILHA_OK;
}

static trilha_status note_stored(void *found, const trilha_outbox_message_summary *message) {
  (void)message;
  *(bool *)found = true;
  return TRILHA_OK;
}

/* The delayed messages are read first, because one may become due in between. */
static trilha_status has_message(trilha_job *job, trilha_error *error) {
  const trilha_text id = trilha_job_required(job, "message_id");
  const trilha_delayed_filter delayed = {.message_id = id};
  const trilha_outbox_messages_filter stored = {.id_prefix = id};
  char next_delayed[TRILHA_DELAYED_CURSOR_SIZE], next_stored[TRILHA_OUTBOX_CURSOR_SIZE];
  bool found = false;
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status == TRILHA_OK)
    status = trilha_outbox_delayed_list(job->outbox, &delayed, note_delayed, &found, next_delayed, error);
  if (status == TRILHA_OK && !found)
    status = trilha_outbox_messages(job->outbox, &stored, note_stored, &found, next_stored, error);
  trilha_buffer_add_string(&job->out, found ? "true" : "false");
  return status;
}

/* Lists destinations: the "known" ones, the "busy" ones, the "served" ones as one text for each live worker, or those
 * of the "routes", each after its pattern. */
static trilha_status list_outbox(trilha_job *job, trilha_error *error) {
  const trilha_text which = trilha_job_text(job, "which");
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status != TRILHA_OK) return status;
  trilha_buffer_add_char(&job->out, '[');
  if (trilha_text_is(which, "routes"))
    status = trilha_outbox_routes(job->outbox, add_route, &job->out, error);
  else if (trilha_text_is(which, "known")) /* a relay's role may not call trilha_outbox_destinations() */
    status = trilha_outbox_breakers(job->outbox, add_known, &job->out, error);
  else if (trilha_text_is(which, "served"))
    status = trilha_outbox_workers(job->outbox, add_served, &job->out, error);
  else if (trilha_text_is(which, "busy"))
    status = list_busy(job->outbox, &job->out, error);
  else
    status = trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_INVALID", "which must be routes, known, served or busy");
  trilha_buffer_add_char(&job->out, ']');
  return status;
}

static void backlog_members(trilha_buffer *out, const trilha_backlog_type *type) {
  trilha_json_put_text(out, "destination", type->destination);
  trilha_json_put_text(out, "message_type", type->message_type);
  trilha_json_put_text(out, "version", type->version);
  trilha_json_put_bool(out, "routed", type->routed);
  trilha_json_put_number(out, "waiting", type->waiting);
  trilha_json_put_number(out, "delayed", type->delayed);
}

static trilha_status add_backlog_type(void *out, const trilha_backlog_type *type) {
  TRILHA_JSON_PUT_OBJECT(out, backlog_members, type);
  return TRILHA_OK;
}

static trilha_status list_backlog_types(trilha_job *job, trilha_error *error) {
  const bool all_delayed = trilha_job_flag(job, "allDelayed");
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status != TRILHA_OK) return status;
  trilha_buffer_add_char(&job->out, '[');
  status = trilha_inspect_backlog_types(job->outbox, all_delayed, add_backlog_type, &job->out, error);
  trilha_buffer_add_char(&job->out, ']');
  return status;
}

const trilha_job_kind trilha_outbox_jobs[] = {
    {"installOutbox", install_outbox, .arguments = TRILHA_JOB_OUTBOX "routes retiredRoutes", .without_log = true},
    {"listOutbox", list_outbox, .arguments = TRILHA_JOB_OUTBOX "which", .without_log = true},
    {"listBacklogTypes", list_backlog_types, .arguments = TRILHA_JOB_OUTBOX "allDelayed", .without_log = true},
    {"advanceOutbox", advance_outbox, .arguments = TRILHA_JOB_OUTBOX "ms", .without_log = true},
    {"hasMessage", has_message, .arguments = TRILHA_JOB_OUTBOX "message_id", .without_log = true},
    {"resetOutbox", reset_outbox, .arguments = TRILHA_JOB_OUTBOX "confirmation", .without_log = true},
    {0},
};
