/* consumer/chores: what the holder of a lease does besides delivering, and its watches (store/watcher.h). */
#include "base/idle.h"
#include "consumer/consumer_internal.h"
#include "store/history.h"

/* The intervals are multiples of each other, so that their questions share polls. */
enum { EVENTS_MS = 200, REQUESTS_MS = 200, PAUSE_MS = 1000, RETRIES_MS = 5000 };
enum { CURSORS_MS = 5000, STOP_CHECK_MS = 100 };

/* A single run needs no watcher, and looks for requests before each page. */
static void begin_watch(trilha_consumer *c, trilha_watch *watch, trilha_question_kind kind, int64_t interval_ms) {
  const bool of_events = kind == TRILHA_QUESTION_EVENTS;
  *watch = (trilha_watch){.kind = kind,
                          .names = of_events ? c->types : &c->options.colonia,
                          .name_count = of_events ? c->options.type_count : 1,
                          .group = c->lease.grupo,
                          .interval_ms = c->options.once ? interval_ms : trilha_idle_poll_ms(interval_ms)};
  if (!c->options.once) c->store->op->watch(c->store, watch);
}

void trilha_consumer_begin_chores(trilha_consumer *c) {
  trilha_chores *chores = &c->chores;
  const bool before_each_page = c->options.once && c->feed == NULL && c->concurrency.calls == 1;
  *chores = (trilha_chores){0};
  if (c->feed == NULL) begin_watch(c, &chores->events, TRILHA_QUESTION_EVENTS, EVENTS_MS);
  begin_watch(c, &chores->requests, TRILHA_QUESTION_REQUEST, before_each_page ? 0 : REQUESTS_MS);
  begin_watch(c, &chores->retries, TRILHA_QUESTION_RETRIES, RETRIES_MS);
  begin_watch(c, &chores->pause, TRILHA_QUESTION_PAUSE, PAUSE_MS);
  trilha_watch_arm(&chores->pause, 0, chores->pause.interval_ms); /* it was checked before the lease was taken */
}

void trilha_consumer_end_chores(trilha_consumer *c) {
  trilha_watch_end(&c->chores.events);
  trilha_watch_end(&c->chores.requests);
  trilha_watch_end(&c->chores.retries);
  trilha_watch_end(&c->chores.pause);
}

static trilha_status do_if_due(trilha_consumer *c, trilha_watch *watch,
                               trilha_status (*chore)(trilha_consumer *, trilha_error *), trilha_error *err) {
  if (!trilha_watch_is_due(watch)) return TRILHA_OK;
  trilha_watch_disarm(watch);
  const trilha_status status = chore(c, err);
  trilha_watch_arm(watch, c->lease.token, watch->interval_ms);
  return status;
}

trilha_status trilha_consumer_notice_pause(trilha_consumer *c, trilha_error *err) {
  return do_if_due(c, &c->chores.pause, trilha_consumer_check_pause, err);
}

/* The next page of a bulk retry follows at once, and must not wait for an idle poll. */
trilha_status trilha_consumer_notice_requests(trilha_consumer *c, trilha_error *err) {
  trilha_watch *watch = &c->chores.requests;
  if (!trilha_watch_is_due(watch)) return TRILHA_OK;
  trilha_watch_disarm(watch);
  bool served = false;
  const trilha_status status = trilha_consumer_serve_requests(c, &served, err);
  trilha_watch_arm(watch, c->lease.token, served && !c->options.once ? REQUESTS_MS : watch->interval_ms);
  return status;
}

static trilha_status recover_dead_letters(trilha_consumer *c, trilha_error *err) {
  int64_t recovered;
  return c->store->delivery->dead_letters_recover(c->store, trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS), &recovered,
                                                  err);
}

trilha_status trilha_consumer_do_chores(trilha_consumer *c, trilha_error *err) {
  trilha_status status = trilha_consumer_notice_pause(c, err);
  if (status != TRILHA_OK || trilha_consumer_must_end(c)) return status;
  status = trilha_consumer_notice_requests(c, err);
  trilha_consumer_take_over(c); /* keeps its own file in place */
  trilha_deadletter_say_owed_gauge(c->deadletter);
  if (status == TRILHA_OK) status = do_if_due(c, &c->chores.retries, recover_dead_letters, err);
  if (status == TRILHA_OK && !c->options.once) status = trilha_log_keep_address(c->store, &c->chores.address_at, err);
  if (status != TRILHA_OK || !trilha_deadline_passed(c->chores.cursors_at)) return status;
  c->chores.cursors_at = trilha_deadline_in_ms(trilha_idle_poll_ms(CURSORS_MS));
  return trilha_consumer_check_cursors(c, err);
}

void trilha_consumer_expect_events(trilha_consumer *c, int64_t after) {
  trilha_watch_arm(&c->chores.events, after, c->chores.events.interval_ms);
}

bool trilha_consumer_await_events(trilha_consumer *c) {
  if (!trilha_watch_wait(&c->chores.events, STOP_CHECK_MS)) return false;
  trilha_watch_disarm(&c->chores.events);
  return true;
}
