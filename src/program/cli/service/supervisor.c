/* cli/service/supervisor: the threads and states of the parts.
 *
 * Each part has a runner and a thread, which opens, runs and closes it. One mutex guards the runners' states, and one
 * condition announces every change. Only the owner's thread adds and removes runners, with the mutex held. A kind's
 * `stop` is called with the mutex held and only while `is_open`, so it never meets `close`. */
#include "cli/service/supervisor.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "base/wait.h"
#include "cli/core/stop.h"
#include "cli/service/handlers.h"
#include "doctor/instances.h"
#include "os/os.h"
#include "view/object.h"

enum {
  RECOVERED_MS = 3000, /* a run counts as working once it has outlasted the failing ones by this much */
  REPEATED_MS = 60000, /* a failure after a longer run is a new one */
  SETTLED_MS = 10000   /* by then a part has its lease or heartbeat */
};

typedef enum part_state { STARTING, RUNNING, WAITING, FAILED, ENDED } part_state;

typedef struct runner {
  struct runner *next;
  trilha_supervisor *supervisor;
  trilha_planned_part *planned;
  trilha_config *config; /* the one that it started with */
  pthread_t thread;
  bool has_thread;
  /* The supervisor's mutex guards the rest. */
  part_state state;
  bool is_open;     /* the kind's `stop` may be called */
  bool tried;       /* a run has returned */
  bool finished;    /* the thread has nothing left to do */
  bool last_failed; /* the last run that returned */
  int64_t since_us, since_ns, failures;
  int64_t failed_after_ms; /* how long that run lasted, if the one before it failed too */
  trilha_error error;      /* of the last failure */
} runner;

struct trilha_supervisor {
  pthread_mutex_t mutex;
  pthread_cond_t changed;
  runner *runners;      /* including those that are stopping; only the owner's thread changes the list */
  uint64_t retry_wave;  /* grows when failed parts should try again at once */
  trilha_error failure; /* the first of a part in the foreground */
  bool has_started;     /* a refusal of the file no longer ends the service */
  void (*watcher)(void *user);
  void *watcher_user;
};

static bool is_stopping(const runner *r) {
  return trilha_part_stopping(&r->planned->part);
}

static bool is_setup(const runner *r) {
  return r->planned->kind == &trilha_part_kind_setup;
}

static void set_state(runner *r, part_state state) {
  trilha_supervisor *s = r->supervisor;
  const bool is_routine = (r->state == WAITING && state == RUNNING) || (state == WAITING && !r->last_failed);
  if (state == WAITING || state == FAILED || state == ENDED) r->last_failed = state == FAILED;
  r->state = state;
  r->since_us = trilha_clock_wall_us();
  r->since_ns = trilha_clock_monotonic_ns();
  pthread_cond_broadcast(&s->changed);
  if (s->watcher != NULL && !is_routine) s->watcher(s->watcher_user);
}

static void wait_until(trilha_supervisor *s, trilha_deadline deadline) {
  trilha_cond_wait(&s->changed, &s->mutex, deadline);
}

/* --- a part's thread -------------------------------------------------------------------------------------------- */

static bool must_wait_for(const runner *r, const runner *other) {
  const trilha_part *part = &r->planned->part, *theirs = &other->planned->part;
  if (other == r || other->finished) return false;
  if (is_stopping(other)) return strcmp(part->name, theirs->name) == 0;
  const bool ends_service = !r->supervisor->has_started && trilha_handlers_is_refusal(&other->error);
  return is_setup(other) && (!other->tried || ends_service) && part->spec.source != NULL &&
         trilha_text_equal(part->spec.source->name, theirs->spec.source->name);
}

static void await_start(runner *r) {
  trilha_supervisor *s = r->supervisor;
  pthread_mutex_lock(&s->mutex);
  for (const runner *other = s->runners; other != NULL && !is_stopping(r);) {
    if (must_wait_for(r, other)) {
      pthread_cond_wait(&s->changed, &s->mutex);
      other = s->runners;
    } else {
      other = other->next;
    }
  }
  pthread_mutex_unlock(&s->mutex);
}

static trilha_status run_once(runner *r, bool announce, trilha_error *error) {
  trilha_supervisor *s = r->supervisor;
  trilha_part *part = &r->planned->part;
  trilha_status status = trilha_planned_open(r->planned, error);
  pthread_mutex_lock(&s->mutex);
  bool runs = status == TRILHA_OK && !is_stopping(r);
  r->is_open = runs;
  if (runs) set_state(r, RUNNING);
  pthread_mutex_unlock(&s->mutex);
  if (runs && announce) trilha_emit(&part->diagnostics, TRILHA_INFO, "serve.part_started", "a part started", NULL);
  if (runs) status = r->planned->kind->run(part, error);
  pthread_mutex_lock(&s->mutex);
  r->is_open = false;
  pthread_mutex_unlock(&s->mutex);
  trilha_planned_close(r->planned);
  return status;
}

static void log_failure(const runner *r, const trilha_error *error, int64_t pause_ms) {
  trilha_fields fields = {0};
  trilha_fields_error(&fields, error);
  trilha_fields_i64(&fields, "restart_in_ms", pause_ms);
  trilha_emit(&r->planned->part.diagnostics, TRILHA_ERROR, "serve.part_failed",
              "a part failed and will be restarted; the others go on", &fields);
}

/* Records a run's result and sleeps until the next one. `error` is NULL after a success. */
static void rest(runner *r, const trilha_error *error, int64_t pause_ms, uint64_t wave) {
  trilha_supervisor *s = r->supervisor;
  trilha_deadline deadline = trilha_deadline_in_ms(pause_ms);
  pthread_mutex_lock(&s->mutex);
  r->tried = true;
  if (error != NULL) {
    const int64_t ran_ms = (trilha_clock_monotonic_ns() - r->since_ns) / 1000000;
    r->failed_after_ms = r->last_failed && r->state == RUNNING && ran_ms < REPEATED_MS ? ran_ms : 0;
    r->failures++;
    r->error = *error;
  }
  set_state(r, error == NULL ? WAITING : FAILED);
  while (!is_stopping(r) && !trilha_deadline_passed(deadline) && (error == NULL || wave == s->retry_wave))
    wait_until(s, deadline);
  pthread_mutex_unlock(&s->mutex);
}

static uint64_t current_wave(trilha_supervisor *s) {
  pthread_mutex_lock(&s->mutex);
  uint64_t wave = s->retry_wave;
  pthread_mutex_unlock(&s->mutex);
  return wave;
}

static void run_in_foreground(runner *r) {
  trilha_supervisor *s = r->supervisor;
  trilha_error error = {0};
  if (run_once(r, false, &error) == TRILHA_OK) return;
  pthread_mutex_lock(&s->mutex);
  if (s->failure.status == TRILHA_OK) s->failure = error;
  pthread_mutex_unlock(&s->mutex);
  trilha_supervisor_stop(s);
}

static void run_with_restarts(runner *r) {
  trilha_supervisor *s = r->supervisor;
  trilha_part *part = &r->planned->part;
  await_start(r);
  int64_t pause_ms = TRILHA_PART_RESTART_MS_MIN;
  for (bool announce = true; !is_stopping(r);) {
    trilha_error error = {0};
    uint64_t wave = current_wave(s);
    trilha_deadline stable = trilha_deadline_in_ms(TRILHA_PART_RESTART_MS_MAX);
    bool failed = run_once(r, announce, &error) != TRILHA_OK;
    announce = failed;
    if (atomic_exchange(&part->runs_again, false) && !failed) continue;
    if (is_stopping(r) || (!failed && part->spec.interval_ms == 0)) break;
    if (!failed || trilha_deadline_passed(stable)) pause_ms = TRILHA_PART_RESTART_MS_MIN;
    if (failed) log_failure(r, &error, pause_ms);
    rest(r, failed ? &error : NULL, failed ? pause_ms : part->spec.interval_ms, wave);
    if (failed) pause_ms = 2 * pause_ms < TRILHA_PART_RESTART_MS_MAX ? 2 * pause_ms : TRILHA_PART_RESTART_MS_MAX;
  }
  trilha_emit(&part->diagnostics, TRILHA_INFO, "serve.part_ended", "a part ended", NULL);
}

static void *run_part(void *user) {
  runner *r = user;
  trilha_supervisor *s = r->supervisor;
  (r->planned->part.foreground != NULL ? run_in_foreground : run_with_restarts)(r);
  pthread_mutex_lock(&s->mutex);
  if (is_setup(r)) s->retry_wave++; /* parts that failed without the outbox or its routes can start now */
  r->finished = true;
  set_state(r, ENDED);
  pthread_mutex_unlock(&s->mutex);
  return NULL;
}

/* --- the owner's thread ----------------------------------------------------------------------------------------- */

trilha_status trilha_supervisor_new(trilha_supervisor **ret_supervisor, trilha_error *error) {
  trilha_supervisor *s = calloc(1, sizeof *s);
  if (s == NULL) return trilha_error_no_memory(error);
  pthread_mutex_init(&s->mutex, NULL);
  trilha_cond_init(&s->changed);
  *ret_supervisor = s;
  return TRILHA_OK;
}

static void runner_free(runner *r) {
  if (r->has_thread) pthread_join(r->thread, NULL);
  trilha_planned_free(r->planned);
  trilha_config_free(r->config);
  free(r);
}

static bool is_same(const runner *r, const trilha_planned_part *planned) {
  return planned != NULL && !is_stopping(r) && strcmp(r->planned->part.name, planned->part.name) == 0 &&
         memcmp(r->planned->digest, planned->digest, sizeof planned->digest) == 0;
}

static bool has_same(const trilha_supervisor *s, const trilha_planned_part *planned) {
  for (const runner *r = s->runners; r != NULL; r = r->next)
    if (is_same(r, planned)) return true;
  return false;
}

trilha_status trilha_supervisor_validate(trilha_supervisor *s, const trilha_plan *plan, trilha_error *error) {
  for (size_t i = 0; i < plan->count; i++) {
    if (has_same(s, plan->parts[i])) continue;
    trilha_status status = trilha_planned_open(plan->parts[i], error);
    trilha_planned_close(plan->parts[i]);
    if (status == TRILHA_OK) continue;
    trilha_error_while(error, "checking %s", plan->parts[i]->part.name);
    return status;
  }
  return TRILHA_OK;
}

trilha_status trilha_supervisor_announce(trilha_supervisor *s, const trilha_plan *plan, bool dry_run,
                                         trilha_error *error) {
  const trilha_config_source *sources[TRILHA_CONFIG_SOURCES_MAX]; /* that did not answer, and are not asked again */
  size_t silent = 0;
  for (size_t i = 0; i < plan->count; i++) {
    trilha_planned_part *planned = plan->parts[i];
    bool skips = planned->kind->announce == NULL || (planned->kind != &trilha_part_kind_setup && has_same(s, planned));
    for (size_t k = 0; k < silent; k++) skips |= sources[k] == planned->part.spec.source;
    trilha_error own = {0};
    const trilha_status status = skips ? TRILHA_OK : planned->kind->announce(&planned->part, dry_run, &own);
    if (trilha_handlers_is_refusal(&own)) {
      trilha_error_while(&own, "checking the source %s", planned->part.spec.name);
      return trilha_error_copy(error, &own);
    }
    if (status == TRILHA_UNAVAILABLE || status == TRILHA_TIMEOUT) sources[silent++] = planned->part.spec.source;
  }
  return TRILHA_OK;
}

static void ask_to_stop(runner *r) {
  if (atomic_exchange(&r->planned->stopping, true)) return;
  if (r->is_open && r->planned->kind->stop != NULL) r->planned->kind->stop(&r->planned->part);
}

/* Ended parts go too, so that a reload starts them again. */
static void retire_outdated(trilha_supervisor *s, const trilha_plan *plan) {
  for (runner **link = &s->runners; *link != NULL;) {
    runner *r = *link;
    if (r->finished) {
      *link = r->next;
      runner_free(r); /* its thread no longer needs the mutex */
      continue;
    }
    bool stays = false;
    for (size_t i = 0; i < plan->count && !stays; i++) stays = is_same(r, plan->parts[i]);
    if (!stays) ask_to_stop(r);
    link = &r->next;
  }
}

static void log_not_started(const trilha_part *part) {
  trilha_emit(&part->diagnostics, TRILHA_ERROR, "serve.part_not_started",
              "there is no memory or thread for a part; reload to try again", NULL);
}

static void launch(runner *r) {
  r->has_thread = trilha_os_thread_start(&r->thread, run_part, r) == 0;
  r->finished = !r->has_thread;
  if (!r->has_thread) {
    r->failures++;
    r->error = (trilha_error){TRILHA_UNAVAILABLE, .code = "THREAD_FAILED", .text = "there is no thread for the part"};
    log_not_started(&r->planned->part);
  }
  set_state(r, r->has_thread ? STARTING : FAILED);
}

/* NULL: out of memory, and the part is still the caller's. */
static const runner *start(trilha_supervisor *s, trilha_planned_part *take_planned, trilha_config *config) {
  runner *r = calloc(1, sizeof *r), **link = &s->runners;
  if (r == NULL) return NULL;
  *r = (runner){
      .supervisor = s, .planned = take_planned, .config = config == NULL ? NULL : trilha_config_retain(config)};
  while (*link != NULL) link = &(*link)->next;
  *link = r;
  launch(r);
  return r;
}

void trilha_supervisor_apply(trilha_supervisor *s, trilha_plan *plan, trilha_config *config) {
  pthread_mutex_lock(&s->mutex);
  retire_outdated(s, plan);
  for (size_t i = 0; i < plan->count; i++) {
    if (has_same(s, plan->parts[i])) continue;
    if (start(s, plan->parts[i], config) != NULL)
      plan->parts[i] = NULL;
    else
      log_not_started(&plan->parts[i]->part);
  }
  s->retry_wave++;
  pthread_cond_broadcast(&s->changed);
  pthread_mutex_unlock(&s->mutex);
}

void trilha_supervisor_start_again(trilha_supervisor *s, const char *name) {
  pthread_mutex_lock(&s->mutex);
  for (runner *r = s->runners; r != NULL; r = r->next) {
    if (is_stopping(r) || strcmp(r->planned->part.name, name) != 0) continue;
    if (!r->finished) {
      s->retry_wave += r->state == FAILED;
      continue;
    }
    if (r->has_thread) pthread_join(r->thread, NULL); /* it no longer needs the mutex */
    launch(r);
  }
  pthread_cond_broadcast(&s->changed);
  pthread_mutex_unlock(&s->mutex);
}

void trilha_supervisor_watch(trilha_supervisor *s, void (*changed)(void *user), void *user) {
  s->watcher = changed;
  s->watcher_user = user;
}

static bool is_preparing(const runner *r) {
  const trilha_part_kind *kind = r->planned->kind;
  const bool gets_ready = kind == &trilha_part_kind_consumer || kind == &trilha_part_kind_worker;
  return (is_setup(r) || (gets_ready && !atomic_load(&r->planned->part.is_ready))) && !r->tried && !r->finished;
}

trilha_status trilha_supervisor_await_setup(trilha_supervisor *s, trilha_error *error) {
  enum { READY_POLL_MS = 10 };
  trilha_deadline deadline = trilha_deadline_in_ms(TRILHA_SERVE_SETUP_WAIT_MS);
  trilha_status status = TRILHA_OK;
  pthread_mutex_lock(&s->mutex);
  for (const runner *r = s->runners; status == TRILHA_OK && r != NULL; r = r->next) {
    while (is_preparing(r) && !trilha_deadline_passed(deadline)) wait_until(s, trilha_deadline_in_ms(READY_POLL_MS));
    if (trilha_handlers_is_refusal(&r->error)) status = trilha_error_copy(error, &r->error);
  }
  s->has_started = status == TRILHA_OK;
  pthread_cond_broadcast(&s->changed);
  pthread_mutex_unlock(&s->mutex);
  return status;
}

void trilha_supervisor_stop(trilha_supervisor *s) {
  pthread_mutex_lock(&s->mutex);
  for (runner *r = s->runners; r != NULL; r = r->next) ask_to_stop(r);
  pthread_cond_broadcast(&s->changed);
  pthread_mutex_unlock(&s->mutex);
}

static void await_end(trilha_supervisor *s) {
  pthread_mutex_lock(&s->mutex);
  for (const runner *r = s->runners; r != NULL; r = r->next)
    while (!r->finished) pthread_cond_wait(&s->changed, &s->mutex);
  pthread_mutex_unlock(&s->mutex);
}

void trilha_supervisor_free(trilha_supervisor *s) {
  if (s == NULL) return;
  trilha_supervisor_stop(s);
  await_end(s);
  for (runner *r = s->runners, *next = NULL; r != NULL; r = next) {
    next = r->next;
    runner_free(r);
  }
  pthread_cond_destroy(&s->changed);
  pthread_mutex_destroy(&s->mutex);
  free(s);
}

static void stop_on_signal(void *user) {
  trilha_supervisor_stop(user);
}

static trilha_status start_all(trilha_supervisor *s, trilha_plan *plan, trilha_error *error) {
  bool started = true;
  pthread_mutex_lock(&s->mutex);
  for (size_t i = 0; started && i < plan->count; i++) {
    const runner *r = start(s, plan->parts[i], NULL);
    if (r != NULL) plan->parts[i] = NULL;
    started = r != NULL && r->has_thread;
  }
  pthread_mutex_unlock(&s->mutex);
  if (started) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_UNAVAILABLE, "THREAD_FAILED", "there is no memory or thread for a part");
}

trilha_status trilha_supervisor_run(trilha_plan *plan, trilha_error *error) {
  trilha_supervisor *s = NULL;
  trilha_cli_stop stop = {.signals.fd = -1, .waker = TRILHA_OS_NO_WAKER};
  trilha_status status = trilha_supervisor_new(&s, error);
  if (s == NULL) return status;
  plan->foreground->supervisor = s;
  for (size_t i = 0; status == TRILHA_OK && i < plan->count; i++) status = trilha_planned_open(plan->parts[i], error);
  if (status == TRILHA_OK) status = start_all(s, plan, error);
  if (status == TRILHA_OK) status = trilha_cli_stop_watch(&stop, stop_on_signal, s, error);
  if (status == TRILHA_OK) await_end(s);
  if (status == TRILHA_OK && s->failure.status != TRILHA_OK) status = trilha_error_copy(error, &s->failure);
  trilha_cli_stop_done(&stop);
  trilha_supervisor_free(s);
  return status;
}

/* --- state for operators ---------------------------------------------------------------------------------------- */

static void add_label(trilha_buffer *out, const char *value) {
  for (; *value != '\0'; value++) {
    if (*value == '"' || *value == '\\') trilha_buffer_add_char(out, '\\');
    trilha_buffer_append(out, (unsigned char)*value < ' ' ? "?" : value, 1);
  }
}

void trilha_supervisor_write_metrics(trilha_supervisor *s, trilha_buffer *out) {
  static const struct {
    const char *name, *type, *help;
  } metrics[] = {{"trilha_part_up", "gauge", "0 while a part of the service waits to be restarted after a failure."},
                 {"trilha_part_failures_total", "counter", "Failures of a part since it was started or changed."}};
  pthread_mutex_lock(&s->mutex);
  for (size_t i = 0; i < sizeof metrics / sizeof metrics[0]; i++) {
    const char *name = metrics[i].name;
    trilha_buffer_add_format(out, "# HELP %s %s\n# TYPE %s %s\n", name, metrics[i].help, name, metrics[i].type);
    for (const runner *r = s->runners; r != NULL; r = r->next) {
      if (is_stopping(r)) continue;
      trilha_buffer_add_format(out, "%s{part=\"", name);
      add_label(out, r->planned->part.name);
      trilha_buffer_add_format(out, "\"} %lld\n", (long long)(i == 0 ? r->state != FAILED : r->failures));
    }
  }
  pthread_mutex_unlock(&s->mutex);
}

static int64_t stalled_seconds(const runner *r) {
  const int64_t stepped_ns = atomic_load(&r->planned->stepped_ns), limit_s = r->planned->kind->step_limit_s;
  const int64_t idle_s =
      (trilha_clock_monotonic_ns() - (stepped_ns > r->since_ns ? stepped_ns : r->since_ns)) / 1000000000;
  return r->state == RUNNING && limit_s > 0 && idle_s >= limit_s + TRILHA_DOCTOR_GRACE_S ? idle_s : 0;
}

/* Returns whether the part works. */
static bool write_part(const runner *r, trilha_causes causes, trilha_buffer *out) {
  static const char *const states[] = {"starting", "running", "waiting", "failed", "ended"};
  const int64_t age_ms = (trilha_clock_monotonic_ns() - r->since_ns) / 1000000;
  char since[TRILHA_TIMESTAMP_SIZE], retried_at[TRILHA_TIMESTAMP_SIZE];
  pthread_mutex_lock(&r->planned->mutex);
  const trilha_error retried = r->planned->retried;
  const int64_t retried_us = r->planned->retried_us;
  pthread_mutex_unlock(&r->planned->mutex);
  trilha_timestamp_format(retried_us, retried_at);
  trilha_timestamp_format(r->since_us, since);
  const bool is_before_first_step =
      r->planned->kind->step_limit_s > 0 && atomic_load(&r->planned->stepped_ns) < r->since_ns;
  const trilha_instance_part part = {
      .name = r->planned->part.name,
      .state = is_stopping(r) ? "stopping" : states[r->state],
      .since = since,
      .failures = r->failures,
      .code = r->failures == 0 ? NULL : r->error.code,
      .cause = r->failures == 0 ? NULL : r->error.text,
      .retried = retried_us == 0 ? (trilha_instance_error){0}
                                 : (trilha_instance_error){retried.code, retried.text, retried_at},
      .stalled_s = stalled_seconds(r),
      .failing = !is_stopping(r) && r->last_failed &&
                 (r->state == FAILED || is_before_first_step || age_ms < r->failed_after_ms + RECOVERED_MS),
      .settling = !is_stopping(r) && (r->state == STARTING || r->state == RUNNING) && age_ms < SETTLED_MS};
  TRILHA_JSON_PUT_OBJECT(out, trilha_instance_part_view, &part, causes);
  return !part.failing && !trilha_instance_part_ended(&part);
}

bool trilha_supervisor_write_parts(trilha_supervisor *s, trilha_causes causes, trilha_buffer *out) {
  bool all_work = true;
  trilha_json_open_array(out, "parts");
  pthread_mutex_lock(&s->mutex);
  for (const runner *r = s->runners; r != NULL; r = r->next)
    if (!is_stopping(r) || !r->finished) all_work &= write_part(r, causes, out);
  pthread_mutex_unlock(&s->mutex);
  trilha_json_close_array(out);
  return all_work;
}
