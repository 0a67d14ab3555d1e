/* serve/monitor: see monitor.h.
 *
 * Locks and ownership: one thread checks the log without the mutex, then swaps its results in. Other threads get
 * copies. The mutex guards the results and the schedule. It is released before the store is used, and before a lock of
 * the gate, the sample or the outboxes is taken. trilha_monitor_free() joins the thread. */
#include <stdlib.h>

#include "base/error.h"
#include "base/idle.h"
#include "config/node.h"
#include "serve/serve_internal.h"

enum { REST = 10, REST_WHEN_WOKEN = 2, STALE_MS = 90000, AWAIT_MS = 2000, AWAIT_POLL_MS = 10, WATCHED_MS = 60000 };
#define NS_PER_MS INT64_C(1000000)

struct trilha_monitor {
  trilha_serve *serve;
  trilha_periodic task;
  int64_t database_ns;   /* the thread's own */
  pthread_mutex_t mutex; /* what follows */
  trilha_picture log, database;
  trilha_buffer others;          /* the other instances, as JSON */
  int64_t began_ns, finished_ns; /* of the last round that finished; 0: none has */
  int64_t outdated_ns, awaited_ns;
  trilha_deadline await_until; /* for the change of `awaited_ns` */
  trilha_deadline watched_until;
};

/* --- rounds --------------------------------------------------------------------------------------------------- */

/* This instance comes from memory, so that it is current and needs no database. */
trilha_status trilha_monitor_instances(trilha_monitor *m, trilha_instances **ret_instances, trilha_error *err) {
  const trilha_serve_extra *extra = &m->serve->extra;
  TRILHA_BUFFER_SCOPED own = {0};
  trilha_status status = trilha_instances_new(ret_instances, err);
  if (extra->write_instance != NULL) extra->write_instance(extra->user, &own);
  if (status == TRILHA_OK) status = trilha_buffer_check(&own, err);
  if (status == TRILHA_OK && own.size > 0) status = trilha_instances_add(*ret_instances, trilha_buffer_text(&own), err);
  pthread_mutex_lock(&m->mutex);
  if (status == TRILHA_OK && m->others.size > 0)
    status = trilha_instances_add(*ret_instances, trilha_buffer_text(&m->others), err);
  pthread_mutex_unlock(&m->mutex);
  return status;
}

trilha_status trilha_round_init(trilha_round *round, trilha_monitor *m, trilha_error *err) {
  trilha_gate *gate = &m->serve->gate;
  *round = (trilha_round){.options = &round->declaration.options, .began_ns = trilha_clock_monotonic_ns()};
  /* Before the configuration: a reload that replaces it meanwhile then still shows as under way. */
  trilha_status status = trilha_monitor_instances(m, &round->instances, err);
  pthread_rwlock_rdlock(&gate->lock);
  round->config = trilha_config_retain(gate->rules->config);
  pthread_rwlock_unlock(&gate->lock);
  if (status == TRILHA_OK) status = trilha_declaration_init(&round->declaration, round->config, err);
  round->options->log = m->serve->handle;
  round->options->declared.without_log = m->serve->handle == NULL;
  round->options->instances = round->instances;
  round->options->quick = round->options->without_databases = true;
  round->options->visit = trilha_picture_add;
  return status;
}

void trilha_round_done(trilha_round *round) {
  trilha_declaration_done(&round->declaration);
  trilha_instances_free(round->instances);
  trilha_config_free(round->config);
}

bool trilha_monitor_database_due(trilha_monitor *m, int64_t checked_ns) {
  pthread_mutex_lock(&m->mutex);
  const int64_t ms = trilha_deadline_passed(m->watched_until) ? TRILHA_MONITOR_DATABASE_MS : TRILHA_MONITOR_INTERVAL_MS;
  pthread_mutex_unlock(&m->mutex);
  return checked_ns == 0 || trilha_clock_monotonic_ns() - checked_ns >= ms * NS_PER_MS;
}

trilha_interval trilha_monitor_interval(int64_t took_ns) {
  trilha_interval next = {.ms = REST * took_ns / NS_PER_MS, .woken_ms = REST_WHEN_WOKEN * took_ns / NS_PER_MS};
  if (next.ms < TRILHA_MONITOR_INTERVAL_MS) next.ms = TRILHA_MONITOR_INTERVAL_MS;
  if (next.ms > TRILHA_MONITOR_INTERVAL_MS_MAX) next.ms = TRILHA_MONITOR_INTERVAL_MS_MAX;
  next.ms = trilha_idle_poll_ms(next.ms);
  if (next.woken_ms > TRILHA_MONITOR_INTERVAL_MS) next.woken_ms = TRILHA_MONITOR_INTERVAL_MS;
  return next;
}

/* --- the log's thread ----------------------------------------------------------------------------------------- */

static bool read_others(trilha_monitor *m) {
  trilha_instances *others = NULL;
  if (m->serve->handle == NULL) return true; /* instances meet only in the event log */
  if (trilha_instances_read(m->serve->handle, m->serve->extra.instance, &others, NULL) != TRILHA_OK) return false;
  pthread_mutex_lock(&m->mutex);
  trilha_buffer_clear(&m->others);
  trilha_instances_view(&m->others, others, TRILHA_CAUSES_ALL);
  if (m->others.failed != TRILHA_OK) trilha_buffer_clear(&m->others);
  pthread_mutex_unlock(&m->mutex);
  trilha_instances_free(others);
  return true;
}

static void swap(trilha_picture *a, trilha_picture *b) {
  const trilha_picture held = *a;
  *a = *b;
  *b = held;
}

static trilha_interval check_log(void *user) {
  trilha_monitor *m = user;
  trilha_picture log = {0}, database = {0};
  trilha_round round;
  const int64_t began_ns = trilha_clock_monotonic_ns();
  const bool has_others = read_others(m),
             with_database = m->serve->handle != NULL && trilha_monitor_database_due(m, m->database_ns);
  if (trilha_round_init(&round, m, NULL) == TRILHA_OK) {
    if (!has_others) round.options->instances = NULL; /* the run then reports why they cannot be read */
    round.options->without_outboxes = true;
    round.options->user = &log;
    trilha_doctor_run(round.options);
    round.options->user = &database;
    if (with_database && has_others) trilha_doctor_run_database(round.options, NULL);
    if (with_database) m->database_ns = has_others && database.tally.problems == 0 ? began_ns : 0;
    pthread_mutex_lock(&m->mutex);
    swap(&m->log, &log);
    if (with_database) swap(&m->database, &database);
    m->began_ns = began_ns;
    m->finished_ns = trilha_clock_monotonic_ns();
    pthread_mutex_unlock(&m->mutex);
  }
  trilha_round_done(&round);
  trilha_picture_done(&log);
  trilha_picture_done(&database);
  return trilha_monitor_interval(trilha_clock_monotonic_ns() - began_ns);
}

trilha_status trilha_monitor_new(trilha_serve *serve, trilha_monitor **ret_monitor, trilha_error *err) {
  trilha_monitor *m = calloc(1, sizeof *m);
  if (m == NULL) return trilha_error_no_memory(err);
  m->serve = serve;
  m->outdated_ns = trilha_clock_monotonic_ns();
  pthread_mutex_init(&m->mutex, NULL);
  trilha_periodic_init(&m->task, check_log, m);
  (void)read_others(m); /* the first check of an outbox needs them */
  *ret_monitor = m;
  return TRILHA_OK;
}

trilha_status trilha_monitor_start(trilha_monitor *m, trilha_error *err) {
  return trilha_periodic_start(&m->task, 0, "the log cannot be checked", err);
}

void trilha_monitor_free(trilha_monitor *m) {
  if (m == NULL) return;
  trilha_periodic_done(&m->task);
  trilha_picture_done(&m->log);
  trilha_picture_done(&m->database);
  trilha_buffer_done(&m->others);
  pthread_mutex_destroy(&m->mutex);
  free(m);
}

/* --- reading -------------------------------------------------------------------------------------------------- */

static void wake(trilha_monitor *m) {
  trilha_periodic_wake(&m->task, false);
  trilha_outboxes_wake(m->serve->outboxes);
}

void trilha_monitor_outdate(trilha_monitor *m, bool at_once) {
  pthread_mutex_lock(&m->mutex);
  m->outdated_ns = trilha_clock_monotonic_ns();
  pthread_mutex_unlock(&m->mutex);
  if (at_once) wake(m);
}

static bool has_checked_since(trilha_monitor *m, int64_t since_ns) {
  pthread_mutex_lock(&m->mutex);
  const bool checked = m->began_ns >= since_ns;
  pthread_mutex_unlock(&m->mutex);
  return checked && trilha_outboxes_checked_since(m->serve->outboxes, since_ns);
}

/* All requests share one deadline for a change, so a store that hangs delays none of the later ones. */
void trilha_monitor_await(trilha_monitor *m) {
  pthread_mutex_lock(&m->mutex);
  const int64_t since_ns = m->outdated_ns;
  const bool is_first = m->awaited_ns != since_ns;
  if (is_first) m->await_until = trilha_deadline_in_ms(AWAIT_MS);
  m->awaited_ns = since_ns;
  m->watched_until = trilha_deadline_in_ms(WATCHED_MS);
  const trilha_deadline until = m->await_until;
  pthread_mutex_unlock(&m->mutex);
  /* The long pause after a slow round is for when nobody watches. */
  const int64_t recent_ns = trilha_clock_monotonic_ns() - TRILHA_MONITOR_INTERVAL_MS * NS_PER_MS;
  if ((is_first && !has_checked_since(m, since_ns)) || !has_checked_since(m, recent_ns)) wake(m);
  while (!trilha_deadline_passed(until) && !has_checked_since(m, since_ns)) trilha_clock_sleep_ms(AWAIT_POLL_MS);
}

/* The sample is taken each second, and also notices a store that hangs. */
void trilha_monitor_log_picture(trilha_monitor *m, trilha_picture *picture) {
  const trilha_doctor_options options = {.visit = trilha_picture_add, .user = picture};
  trilha_sample *sample = &m->serve->sample;
  trilha_error error = {0};
  char audit_code[TRILHA_ERROR_CODE_MAX];
  pthread_mutex_lock(&sample->mutex);
  if (sample->looked_ns != 0 && !trilha_sample_is_up(sample)) {
    if (!sample->up) error = sample->error;
    if (error.status == TRILHA_OK)
      trilha_error_set(&error, TRILHA_TIMEOUT, "STORE_TIMEOUT", "the store does not answer");
  }
  memcpy(audit_code, sample->trail_code, sizeof audit_code);
  pthread_mutex_unlock(&sample->mutex);
  pthread_mutex_lock(&m->mutex);
  if (error.status != TRILHA_OK) {
    trilha_doctor_run_failure(&options, NULL, &error);
  } else if (m->finished_ns == 0 || trilha_clock_monotonic_ns() - m->finished_ns > STALE_MS * NS_PER_MS) {
    trilha_doctor_run_failure(&options, NULL, NULL);
  } else {
    trilha_picture_merge(picture, &m->log);
    trilha_picture_merge(picture, &m->database);
  }
  pthread_mutex_unlock(&m->mutex);
  if (audit_code[0] != '\0') trilha_doctor_run_unaudited(&options, audit_code);
}

void trilha_monitor_picture(trilha_monitor *m, trilha_picture *picture) {
  trilha_monitor_log_picture(m, picture);
  trilha_outboxes_picture(m->serve->outboxes, (trilha_text){0}, picture);
}
