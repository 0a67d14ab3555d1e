/* jobs/outbox: the jobs on an outbox, which each of them opens for itself. */
#include "view/outbox.h"
#include "jobs/jobs_internal.h"
#include "trilha/breaker.h"
#include "trilha/delayed.h"
#include "trilha/purge.h"
#include "trilha/resend.h"

/* Call it after reading the other arguments, because it reports their failure too. */
static trilha_status open_outbox(trilha_job *job, trilha_outbox **ret_outbox, trilha_error *error) {
  const trilha_outbox_options options = {.url = trilha_job_string(job, "url"),
                                         .schema = trilha_job_string(job, "schema"),
                                         .lock_timeout_ms = trilha_job_unsigned(job, "lockTimeoutMs"),
                                         .diagnostics = trilha_async_diagnostics(job->caller.async)};
  if (options.url == NULL) trilha_error_set(&job->invalid, TRILHA_USAGE, "ARGUMENT_INVALID", "url is required");
  const trilha_status status = trilha_error_copy(error, &job->invalid);
  return status == TRILHA_OK ? trilha_outbox_open(&options, ret_outbox, error) : status;
}

static trilha_status add_lane(void *out, const trilha_outbox_lane *lane) {
  TRILHA_VIEW_OBJECT(out, trilha_view_lane, lane);
  return TRILHA_OK;
}

static trilha_status list_dead_messages(trilha_job *job, trilha_error *error) {
  const trilha_outbox_lanes_filter filter = {.tenant_id = trilha_job_text(job, "tenant_id"),
                                             .destination = trilha_job_text(job, "destination"),
                                             .status = TRILHA_TEXT("DeadLettered"),
                                             .error_code = trilha_job_text(job, "error_code"),
                                             .limit = trilha_job_integer(job, "limit"),
                                             .by_place = true,
                                             .after_place = trilha_job_integer(job, "after")};
  trilha_outbox *outbox = NULL;
  trilha_status status = open_outbox(job, &outbox, error);
  trilha_buffer_add_char(&job->out, '[');
  if (status == TRILHA_OK) status = trilha_outbox_lanes(outbox, &filter, add_lane, &job->out, error);
  trilha_buffer_add_char(&job->out, ']');
  trilha_outbox_close(outbox);
  return status;
}

static trilha_status retry_dead_message(trilha_job *job, trilha_error *error) {
  const trilha_outbox_operation operation = {.message_id = trilha_job_text(job, "message_id"),
                                             .destination = trilha_job_text(job, "destination"),
                                             .user = trilha_job_text(job, "user"),
                                             .reason = trilha_job_text(job, "reason")};
  const trilha_outbox_retry_options options = {.size = sizeof options,
                                               .operation = &operation,
                                               .retry_ms = trilha_job_integer(job, "retryMs"),
                                               .allow_old = trilha_job_flag(job, "allowOld")};
  int64_t old = 0;
  trilha_outbox *outbox = NULL;
  trilha_status status = open_outbox(job, &outbox, error);
  if (status == TRILHA_OK) status = trilha_outbox_retry_recent(outbox, &options, NULL, &old, error);
  trilha_outbox_close(outbox);
  return status;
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

/* An application installs at every start, often with a login that may not add routes. */
static trilha_status ensure_route(trilha_outbox *outbox, wanted_route route, trilha_error *error) {
  if (trilha_outbox_routes(outbox, compare_route, &route, NULL) == TRILHA_OK && route.exists) return TRILHA_OK;
  return trilha_outbox_route_add(outbox, route.type_pattern, route.destination, error);
}

static trilha_status install_outbox(trilha_job *job, trilha_error *error) {
  size_t count;
  const trilha_text *routes = trilha_job_tuples(job, "routes", 2, &count);
  trilha_outbox *outbox = NULL;
  trilha_status status = open_outbox(job, &outbox, error);
  if (status == TRILHA_OK) status = trilha_outbox_install(outbox, false, NULL, NULL, error);
  for (size_t i = 0; status == TRILHA_OK && i + 1 < count; i += 2)
    status = ensure_route(outbox, (wanted_route){routes[i], routes[i + 1], false}, error);
  trilha_outbox_close(outbox);
  return status;
}

static trilha_status add_known(void *out, const trilha_outbox_breaker *breaker) {
  trilha_view_item(out, breaker->destination);
  return TRILHA_OK;
}

static trilha_status add_route(void *out, trilha_text type_pattern, trilha_text destination) {
  trilha_view_item(out, type_pattern);
  trilha_view_item(out, destination);
  return TRILHA_OK;
}

static trilha_status add_served(void *out, const trilha_outbox_worker *worker) {
  if (!trilha_text_is(worker->status, "silent")) trilha_view_item(out, worker->destinations);
  return TRILHA_OK;
}

static trilha_status add_busy(void *out, const trilha_outbox_standing *standing) {
  if (standing->ready + standing->waiting + standing->leased + standing->held > 0)
    trilha_view_item(out, standing->destination);
  return TRILHA_OK;
}

static trilha_status add_destination(void *out, const trilha_outbox_standing *standing) {
  trilha_view_item(out, standing->destination);
  return TRILHA_OK;
}

/* A delayed message that is due may go to any destination. It is counted first, because it moves into a lane. */
static trilha_status list_busy(trilha_outbox *outbox, trilha_buffer *out, trilha_error *error) {
  trilha_delayed_counts delayed = {.size = sizeof delayed};
  const trilha_status status = trilha_outbox_delayed_count(outbox, &delayed, error);
  return status == TRILHA_OK
             ? trilha_outbox_status(outbox, delayed.late_us > 0 ? add_destination : add_busy, out, error)
             : status;
}

static trilha_status advance_outbox(trilha_job *job, trilha_error *error) {
  const int64_t ms = trilha_job_integer(job, "ms");
  trilha_outbox *outbox = NULL;
  trilha_status status = open_outbox(job, &outbox, error);
  if (status == TRILHA_OK) status = trilha_outbox_delayed_advance(outbox, ms, error);
  trilha_outbox_close(outbox);
  return status;
}

static trilha_status reset_outbox(trilha_job *job, trilha_error *error) {
  const trilha_text confirmation = trilha_job_text(job, "confirmation");
  trilha_outbox *outbox = NULL;
  trilha_status status = open_outbox(job, &outbox, error);
  if (status == TRILHA_OK) status = trilha_outbox_reset(outbox, confirmation, error);
  trilha_outbox_close(outbox);
  return status;
}

/* Lists destinations: the "known" ones, the "busy" ones, the "served" ones as one text for each live worker, or those
 * of the "routes", each after its pattern. */
static trilha_status list_outbox(trilha_job *job, trilha_error *error) {
  const trilha_text which = trilha_job_text(job, "which");
  trilha_outbox *outbox = NULL;
  trilha_status status = open_outbox(job, &outbox, error);
  if (status != TRILHA_OK) return status;
  trilha_buffer_add_char(&job->out, '[');
  if (trilha_text_is(which, "routes"))
    status = trilha_outbox_routes(outbox, add_route, &job->out, error);
  else if (trilha_text_is(which, "known")) /* a relay's role may not call trilha_outbox_destinations() */
    status = trilha_outbox_breakers(outbox, add_known, &job->out, error);
  else if (trilha_text_is(which, "served"))
    status = trilha_outbox_workers(outbox, add_served, &job->out, error);
  else if (trilha_text_is(which, "busy"))
    status = list_busy(outbox, &job->out, error);
  else
    status = trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_INVALID", "which must be routes, known, served or busy");
  trilha_buffer_add_char(&job->out, ']');
  trilha_outbox_close(outbox);
  return status;
}

const trilha_job_kind trilha_outbox_jobs[] = {
    {"installOutbox", install_outbox, .arguments = "url schema lockTimeoutMs routes", .without_log = true},
    {"listOutbox", list_outbox, .arguments = "url schema lockTimeoutMs which", .without_log = true},
    {"advanceOutbox", advance_outbox, .arguments = "url schema lockTimeoutMs ms", .without_log = true},
    {"resetOutbox", reset_outbox, .arguments = "url schema lockTimeoutMs confirmation", .without_log = true},
    {"listDeadMessages", list_dead_messages,
     .arguments = "url schema lockTimeoutMs destination tenant_id error_code after limit", .without_log = true},
    {"retryDeadMessage", retry_dead_message,
     .arguments = "url schema lockTimeoutMs message_id destination user reason retryMs allowOld", .without_log = true},
    {0},
};
