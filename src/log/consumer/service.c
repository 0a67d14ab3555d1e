/* consumer/service: how a process with plain subscriptions answers requests made elsewhere. */
#include "consumer/service.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/idle.h"
#include "consumer/consumer_internal.h"
#include "consumer/operate.h"
#include "store/history.h"

enum { LOOK_MS = 1000, LEASE_MS = 30000, RENEW_MS = 10000, STORE_MS = 10000 };

typedef struct watched {
  struct watched *next;
  char *colonia;
  trilha_lease lease; /* token 0: none */
  trilha_deadline renew_at;
  trilha_text name; /* the colony's, for `requests` */
  trilha_watch requests;
  int64_t shown_sequence; /* the long-running event that the lease names; 0: none */
  int64_t shown_failures; /* of that event, if it is being retried */
} watched;

struct trilha_service {
  trilha_reprocessor r;
  char grupo[128]; /* "live HOLDER": of this handle alone */
  trilha_periodic task;
  trilha_deadline address_at; /* the task's own, for trilha_log_keep_address() */
  pthread_mutex_t mutex;      /* guards what follows; never held across the store or a handler */
  watched *first;             /* only grows: a colony is watched as long as the handle lives */
};

static trilha_deadline soon(void) {
  return trilha_deadline_in_ms(STORE_MS);
}

static void say(const trilha_service *s, const watched *w, const trilha_error *error) {
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "colonia", w->colonia);
  trilha_fields_error(&fields, error);
  trilha_emit(s->r.diagnostics, TRILHA_WARNING, "subscription.service_failed",
              "this consumer cannot serve reprocess requests for the moment", &fields);
}

/* --- one colony -------------------------------------------------------------------------------------------- */

static trilha_status keep_lease(trilha_service *s, watched *w, const trilha_text *types, size_t type_count,
                                trilha_error *err) {
  if (w->lease.token != 0 && !trilha_deadline_passed(w->renew_at)) return TRILHA_OK;
  char holder[128] = "";
  w->lease = (trilha_lease){
      .colonia = trilha_text_of(w->colonia), .grupo = trilha_text_of(s->grupo), .holder = trilha_text_of(s->grupo)};
  trilha_status status =
      s->r.store->delivery->lease_acquire(s->r.store, &w->lease, types, type_count, LEASE_MS, holder, soon(), err);
  w->renew_at = trilha_deadline_in_ms(RENEW_MS);
  w->shown_sequence = w->shown_failures = 0;
  trilha_watch_disarm(&w->requests); /* its question names the token */
  return status;
}

/* Writes only when a handler becomes long-running, is retried, or ends after either. */
static trilha_status show_running(trilha_service *s, watched *w, trilha_error *err) {
  int64_t failures = 0;
  trilha_status status = TRILHA_OK;
  trilha_running running = trilha_bus_sample_running(s->r.bus, trilha_text_of(w->colonia), &failures);
  if (running.ms < TRILHA_LONG_RUNNING_MS && failures == 0) running.sequence_number = 0;
  const bool is_other = running.sequence_number != w->shown_sequence;
  if (failures != w->shown_failures || (is_other && failures != 0))
    status = trilha_retry_publish(s->r.bus, s->r.store, &w->lease, NULL, running, failures, err);
  w->shown_sequence = running.sequence_number;
  w->shown_failures = failures;
  if (status != TRILHA_OK || !is_other) return status;
  return s->r.store->delivery->lease_renew(s->r.store, &w->lease, LEASE_MS, running, soon(), err);
}

static void give_lease_back(trilha_service *s, watched *w) {
  trilha_error ignored = {0}; /* it ends by itself */
  if (w->lease.token != 0) (void)!s->r.store->delivery->lease_release(s->r.store, &w->lease, soon(), &ignored);
  w->lease.token = 0;
  trilha_watch_disarm(&w->requests);
}

static trilha_status serve(trilha_service *s, watched *w, const trilha_text *types, size_t type_count,
                           trilha_error *err) {
  const trilha_delivery_operations *op = s->r.store->delivery;
  int64_t request;
  trilha_status status = keep_lease(s, w, types, type_count, err);
  if (status == TRILHA_OK) status = trilha_log_keep_address(s->r.store, &s->address_at, err);
  if (status == TRILHA_OK) status = show_running(s, w, err);
  if (status != TRILHA_OK || !trilha_watch_is_due(&w->requests)) return status;
  status = op->request_take(s->r.store, &w->lease, soon(), &request, err);
  trilha_watch_arm(&w->requests, w->lease.token, w->requests.interval_ms);
  if (status != TRILHA_OK) return status == TRILHA_NOT_FOUND ? TRILHA_OK : status;
  trilha_reprocess_how how = {.colonia = trilha_text_of(w->colonia),
                              .types = types,
                              .type_count = type_count,
                              .until_drain = true,
                              .stop = &s->task.stopping};
  trilha_reprocessed done = {0};
  status = trilha_reprocess_requested(&s->r, &w->lease, &how, &done, err);
  /* An answer would say that every row was tried. */
  if (status != TRILHA_OK || trilha_text_is(trilha_text_of(done.reason), "not finished in time")) {
    trilha_reprocess_note_progress(s->r.store, &w->lease, &done);
    return status;
  }
  trilha_watch_arm(&w->requests, w->lease.token, LOOK_MS); /* the next page of a bulk retry may follow */
  return op->request_settle(s->r.store, &w->lease, request, done.reprocessados, done.failed, soon(), err);
}

static void look_after(trilha_service *s, watched *w) {
  trilha_error error = {0};
  trilha_arena arena = {0};
  trilha_text *types = NULL;
  size_t type_count = 0;
  trilha_status status =
      trilha_bus_listened_types(s->r.bus, trilha_text_of(w->colonia), &arena, &types, &type_count, &error);
  if (status == TRILHA_OK && (type_count == 0 || trilha_bus_phase_of(s->r.bus) != TRILHA_BUS_RUNNING))
    give_lease_back(s, w);
  else if (status == TRILHA_OK)
    status = serve(s, w, types, type_count, &error);
  trilha_arena_done(&arena);
  if (status == TRILHA_OK) return;
  w->lease.token = 0; /* a lost lease is taken anew */
  say(s, w, &error);
}

/* --- the thread ------------------------------------------------------------------------------------------------ */

static trilha_interval work(void *user) {
  trilha_service *s = user;
  pthread_mutex_lock(&s->mutex);
  watched *w = s->first; /* new ones come in front; none ever goes */
  pthread_mutex_unlock(&s->mutex);
  for (; w != NULL && !atomic_load(&s->task.stopping); w = w->next) look_after(s, w);
  return (trilha_interval){.ms = LOOK_MS};
}

static void wake(void *task) {
  trilha_periodic_wake(task, true);
}

static void watch_requests(trilha_service *s, watched *w) {
  w->name = trilha_text_of(w->colonia);
  w->requests = (trilha_watch){.kind = TRILHA_QUESTION_REQUEST,
                               .names = &w->name,
                               .name_count = 1,
                               .group = trilha_text_of(s->grupo),
                               .interval_ms = trilha_idle_poll_ms(LOOK_MS),
                               .wake = wake,
                               .user = &s->task};
  s->r.store->op->watch(s->r.store, &w->requests);
}

trilha_status trilha_service_watch(trilha_service *s, trilha_text colonia, trilha_error *err) {
  watched *fresh = calloc(1, sizeof *fresh);
  char *name = calloc(colonia.size + 1, 1);
  if (fresh == NULL || name == NULL) {
    free(fresh);
    free(name);
    return trilha_error_no_memory(err);
  }
  memcpy(name, colonia.data, colonia.size);
  fresh->colonia = name;
  pthread_mutex_lock(&s->mutex);
  watched *w = s->first;
  while (w != NULL && strcmp(w->colonia, name) != 0) w = w->next;
  if (w == NULL) {
    watch_requests(s, fresh);
    fresh->next = s->first;
    s->first = fresh;
    trilha_periodic_wake(&s->task, true);
  }
  const trilha_status status = trilha_periodic_start(&s->task, 0, "a thread could not be started", err);
  pthread_mutex_unlock(&s->mutex);
  if (w != NULL) {
    free(name);
    free(fresh);
  }
  return status;
}

/* --- life ------------------------------------------------------------------------------------------------------ */

trilha_status trilha_service_new(const trilha_reprocessor *r, trilha_service **ret_service, trilha_error *err) {
  trilha_service *s = calloc(1, sizeof *s);
  if (s == NULL) return trilha_error_no_memory(err);
  char holder[96];
  s->r = *r;
  trilha_consumer_name_holder(holder, sizeof holder);
  snprintf(s->grupo, sizeof s->grupo, "live %s", holder);
  trilha_periodic_init(&s->task, work, s);
  pthread_mutex_init(&s->mutex, NULL);
  *ret_service = s;
  return TRILHA_OK;
}

void trilha_service_give_leases_back(trilha_service *s) {
  pthread_mutex_lock(&s->mutex);
  watched *first = s->first;
  pthread_mutex_unlock(&s->mutex);
  for (watched *w = first; w != NULL; w = w->next) give_lease_back(s, w);
}

void trilha_service_free(trilha_service *s) {
  if (s == NULL) return;
  const bool was_running = trilha_periodic_stop(&s->task);
  for (watched *w = s->first, *next; w != NULL; w = next) {
    next = w->next;
    if (was_running) give_lease_back(s, w);
    trilha_watch_end(&w->requests);
    free(w->colonia);
    free(w);
  }
  trilha_periodic_done(&s->task);
  pthread_mutex_destroy(&s->mutex);
  free(s);
}
