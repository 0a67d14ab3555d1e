/* jobs/console_overview: checks the sources when somebody asks, so that an unwatched console costs nothing.
 *
 * Several threads take sources from one counter, so that a hanging database does not hide the others. No check begins
 * after the deadline, and one that has begun ends by the store's own timeouts. All threads are joined. */
#include <stdatomic.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/exit.h"
#include "jobs/console_internal.h"

enum { THREADS = 8, DEADLINE_MS = 5000, DESTINATION_SIZE = 64 };

static const char *const GAUGES[] = {"backlog", "head_age_us", "ready", "leased", "waiting", "held", "dead"};
enum { GAUGE_COUNT = sizeof GAUGES / sizeof GAUGES[0] };

typedef struct destinations {
  char names[TRILHA_OUTBOX_DESTINATIONS_MAX][DESTINATION_SIZE];
  int64_t values[TRILHA_OUTBOX_DESTINATIONS_MAX][GAUGE_COUNT];
  size_t count;
} destinations;

static trilha_status note_gauge(void *user, const trilha_outbox_gauge *gauge) {
  destinations *all = user;
  size_t column = 0, row = 0;
  while (column < GAUGE_COUNT && !trilha_text_is(gauge->name, GAUGES[column])) column++;
  while (row < all->count && !trilha_text_is(gauge->label, all->names[row])) row++;
  if (gauge->label.data == NULL || column == GAUGE_COUNT || row == TRILHA_OUTBOX_DESTINATIONS_MAX) return TRILHA_OK;
  if (row == all->count)
    snprintf(all->names[all->count++], DESTINATION_SIZE, "%.*s", (int)gauge->label.size, gauge->label.data);
  if (gauge->value > all->values[row][column]) all->values[row][column] = gauge->value;
  return TRILHA_OK;
}

static trilha_status read_destinations(trilha_outbox *outbox, trilha_buffer *out, trilha_error *err) {
  destinations all = {0};
  const trilha_status status = trilha_outbox_gauges(outbox, note_gauge, &all, err);
  if (status != TRILHA_OK) return status;
  for (size_t row = 0; row < all.count; row++) {
    trilha_json_open(out);
    trilha_json_put_string(out, "destination", all.names[row]);
    for (size_t column = 0; column < GAUGE_COUNT; column++)
      trilha_json_put_number(out, GAUGES[column], all.values[row][column]);
    trilha_json_close(out);
  }
  return trilha_buffer_check(out, err);
}

/* --- checking ----------------------------------------------------------------------------------------------------- */

typedef struct checks {
  trilha_mounted *mounted;
  trilha_advice advice;
  trilha_deadline deadline;
  atomic_size_t next;
} checks;

static trilha_doctor_options options_for(const checks *all, trilha_picture *findings) {
  trilha_doctor_options options = trilha_job_health_options(all->mounted->job, findings);
  options.advice = all->advice;
  return options;
}

static void check_source(const checks *all, trilha_mounted_source *source) {
  const trilha_doctor_options options = options_for(all, &source->findings);
  const trilha_doctor_outbox where = {
      .name = source->shown.name.data, .url = source->url, .schema = source->shown.schema};
  if (trilha_deadline_passed(all->deadline)) {
    trilha_doctor_run_failure(&options, &where, NULL);
    return;
  }
  const trilha_outbox_options opening = {where.url, where.schema, .lock_timeout_ms = TRILHA_DOCTOR_LOCK_TIMEOUT_MS};
  trilha_outbox *outbox = NULL;
  trilha_status status = trilha_outbox_open(&opening, &outbox, &source->error);
  if (status == TRILHA_OK) status = read_destinations(outbox, &source->destinations, &source->error);
  source->up = status == TRILHA_OK;
  /* The checks report for themselves what this login may not read. */
  const bool reachable = source->up || (status == TRILHA_DENIED && outbox != NULL);
  trilha_job_check_outbox(all->mounted->job, &options, &where, outbox, reachable ? &(trilha_error){0} : &source->error);
  trilha_outbox_close(outbox);
}

static void *check_sources(void *user) {
  checks *all = user;
  for (size_t i; (i = atomic_fetch_add(&all->next, 1)) < all->mounted->source_count;)
    check_source(all, &all->mounted->sources[i]);
  return NULL;
}

static void check_all(const trilha_call *call) {
  trilha_mounted *mounted = call->host_state;
  const bool with_log = call->log != NULL && call->caller.identity.all_tenants;
  checks all = {.mounted = mounted, .advice = call->advice, .deadline = trilha_deadline_in_ms(DEADLINE_MS)};
  const size_t tasks = mounted->source_count + (with_log ? 1 : 0);
  pthread_t threads[THREADS - 1]; /* the caller's thread works too */
  size_t started = 0;
  while (started + 1 < tasks && started + 1 < THREADS &&
         trilha_thread_start(&threads[started], check_sources, &all) == 0)
    started++;
  if (with_log) {
    const trilha_doctor_options options = options_for(&all, &mounted->log_findings);
    trilha_doctor_run(&options);
  }
  check_sources(&all);
  for (size_t i = 0; i < started; i++) pthread_join(threads[i], NULL);
}

/* --- answering ---------------------------------------------------------------------------------------------------- */

static void add_log_findings(trilha_call *call, trilha_picture *picture) {
  trilha_picture_merge(picture, &((const trilha_mounted *)call->host_state)->log_findings);
}

static void add_source_findings(trilha_call *call, trilha_text name, trilha_picture *picture) {
  trilha_picture_merge(picture, &trilha_mounted_source_named(call, name)->findings);
}

static void write_destinations(trilha_call *call, trilha_text name, trilha_buffer *out) {
  const trilha_mounted_source *source = trilha_mounted_source_named(call, name);
  trilha_json_put_bool(out, "up", source->up);
  trilha_json_put_string(out, "error", source->error.code[0] == '\0' ? NULL : source->error.code);
  trilha_json_open_array(out, "destinations");
  if (source->up) trilha_buffer_add_text(out, trilha_buffer_text(&source->destinations));
  trilha_json_close_array(out);
}

static void write_overview(trilha_buffer *out, trilha_call *call) {
  const trilha_api_health health = {add_log_findings, add_source_findings, write_destinations};
  trilha_api_write_health(out, call, &health);
  trilha_json_put_raw(out, "instances", TRILHA_TEXT("[]"));
  trilha_json_put_string(out, "log", NULL);
}

void trilha_mounted_overview(trilha_call *call) {
  trilha_mounted *mounted = call->host_state;
  if (trilha_api_points(call) == 0) return;
  check_all(call);
  TRILHA_JSON_PUT_OBJECT(&call->answer->body, write_overview, call);
  trilha_answer_json(call);
  trilha_picture_done(&mounted->log_findings);
  for (size_t i = 0; i < mounted->source_count; i++) {
    trilha_picture_done(&mounted->sources[i].findings);
    trilha_buffer_done(&mounted->sources[i].destinations);
  }
}
