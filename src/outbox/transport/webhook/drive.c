/* transport/webhook/drive: the thread that drives libcurl.
 *
 * libcurl says which sockets it waits for and until when, the poller says which of them are ready, and libcurl then
 * looks at those alone: hundreds of requests that wait for their answers cost nothing. If you change this: a timer is
 * told once, and is gone when it was due; a socket that libcurl closes was taken away from the poller before. */
#include <errno.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/exit.h"
#include "base/url_origin.h"
#include "os/os.h"
#include "transport/webhook/webhook_internal.h"

enum { LOOK_MS = 1000, LOG_EVERY_MS = 60000, BREAKER_FAILURES = 5 /* the relay's default */ };

/* --- the receiver's state -------------------------------------------------------------------------------- */

static void tell(const trilha_webhook *w, trilha_level level, const char *name, const char *text,
                 const trilha_error *why) {
  trilha_fields fields = {0};
  TRILHA_BUFFER_SCOPED origin = {0};
  trilha_url_add_origin(&origin, trilha_text_of(w->url));
  trilha_fields_text(&fields, "url", trilha_buffer_text(&origin));
  if (why != NULL) trilha_fields_error(&fields, why);
  trilha_emit(&w->diagnostics, level, name, text, &fields);
}

/* Only reports: the relay's breaker holds the lanes. */
static void note_state(trilha_webhook *w, long answer, const trilha_send_result *result) {
  const trilha_webhook_state before = atomic_load(&w->state);
  trilha_webhook_state now = before;
  w->failures = result->status == TRILHA_OK || result->status == TRILHA_INVALID ? 0 : w->failures + 1;
  if (w->failures == 0) now = TRILHA_WEBHOOK_OPEN_TO_ALL;
  if (w->failures >= (w->breaker_failures != 0 ? w->breaker_failures : BREAKER_FAILURES) ||
      answer == TRILHA_WEBHOOK_STATUS_GONE || answer == TRILHA_WEBHOOK_STATUS_UNAUTHORIZED ||
      result->retry_after_ms > 0)
    now = answer == TRILHA_WEBHOOK_STATUS_GONE ? TRILHA_WEBHOOK_GONE : TRILHA_WEBHOOK_HELD;
  if (now == before) return;
  atomic_store(&w->state, now);
  /* Beside tenants that pass, the state changes with every probe of one that fails. */
  if (!trilha_deadline_passed(w->quiet_until[now])) return;
  w->quiet_until[now] = trilha_deadline_in_ms(LOG_EVERY_MS);
  if (now == TRILHA_WEBHOOK_GONE)
    tell(w, TRILHA_ERROR, "webhook.gone", "the receiver answered 410; the message is retried", NULL);
  else if (now == TRILHA_WEBHOOK_OPEN_TO_ALL)
    tell(w, TRILHA_INFO, "webhook.breaker_closed", "the receiver accepts messages again; its lanes resume", NULL);
  else if (answer == TRILHA_WEBHOOK_STATUS_UNAUTHORIZED)
    tell(w, TRILHA_ERROR, "webhook.credentials", "the receiver rejects the credentials; the message is retried",
         &result->error);
  else
    tell(w, TRILHA_WARNING, "webhook.breaker_open", "the receiver keeps failing; its messages are retried",
         &result->error);
}

/* The request's handle is given back before the envelope may go away. */
static void end_request(trilha_webhook_request *r, bool asked) {
  if (asked) note_state(r->webhook, r->answer, &r->result);
  trilha_webhook_request_release(r);
  trilha_sending_done(r->sending, &r->result);
  free(r->body);
  free(r);
}

/* --- requests -------------------------------------------------------------------------------------------- */

static void add_request(trilha_webhook *w, trilha_webhook_request *r) {
  trilha_send_result *result = &r->result;
  result->status = trilha_webhook_request_prepare(r, &result->error);
  if (result->status == TRILHA_OK && curl_multi_add_handle(w->multi, r->handle->easy) != CURLM_OK)
    result->status = trilha_error_no_memory(&result->error);
  if (result->status != TRILHA_OK) {
    end_request(r, false);
    return;
  }
  r->next = w->under_way;
  r->link = &w->under_way;
  if (r->next != NULL) r->next->link = &r->next;
  w->under_way = r;
}

static void take_up(trilha_webhook *w) {
  pthread_mutex_lock(&w->lock);
  trilha_webhook_request *r = w->first;
  w->first = w->last = NULL;
  pthread_mutex_unlock(&w->lock);
  while (r != NULL) {
    trilha_webhook_request *next = r->next;
    add_request(w, r);
    r = next;
  }
}

static void forget(const trilha_webhook_request *r) {
  *r->link = r->next;
  if (r->next != NULL) r->next->link = r->link;
}

/* What ended together is told together: the relay's threads wake for all of it. */
static void finish_some(trilha_webhook *w) {
  int left = 0;
  trilha_webhook_request *ended = NULL, **last = &ended;
  for (CURLMsg *news = curl_multi_info_read(w->multi, &left); news != NULL;
       news = curl_multi_info_read(w->multi, &left)) {
    trilha_webhook_request *r = NULL;
    if (news->msg != CURLMSG_DONE) continue;
    curl_easy_getinfo(news->easy_handle, CURLINFO_PRIVATE, (char **)&r);
    CURLcode result = news->data.result;
    curl_multi_remove_handle(w->multi, r->handle->easy);
    if (trilha_webhook_proxy_continue(r)) {
      if (curl_multi_add_handle(w->multi, r->handle->easy) == CURLM_OK) continue;
      result = CURLE_OUT_OF_MEMORY;
    }
    trilha_webhook_request_judge(r, result);
    forget(r);
    r->next = NULL;
    *last = r;
    last = &r->next;
  }
  for (trilha_webhook_request *r = ended, *next; r != NULL; r = next) {
    next = r->next;
    end_request(r, true);
  }
}

static bool is_ending(trilha_webhook *w) {
  pthread_mutex_lock(&w->lock);
  bool ending = w->ending;
  pthread_mutex_unlock(&w->lock);
  return ending;
}

static void end_all(trilha_webhook *w) {
  while (w->under_way != NULL) {
    trilha_webhook_request *r = w->under_way;
    r->result.status = trilha_error_set(&r->result.error, TRILHA_CANCELLED, "WEBHOOK_CLOSED",
                                        "the webhook was closed during the send");
    forget(r);
    curl_multi_remove_handle(w->multi, r->handle->easy);
    end_request(r, false);
  }
}

/* --- what libcurl waits for ------------------------------------------------------------------------------ */

static int watch(CURL *easy, curl_socket_t s, int what, void *user, void *known) {
  trilha_webhook *w = user;
  const int events = (what == CURL_POLL_IN || what == CURL_POLL_INOUT ? POLLIN : 0) |
                     (what == CURL_POLL_OUT || what == CURL_POLL_INOUT ? POLLOUT : 0);
  return trilha_os_poller_set(w->poller, (int)s, events) ? 0 : -1;
}

static int set_timer(CURLM *multi, long in_ms, void *user) {
  trilha_webhook *w = user;
  (void)multi;
  w->timed = in_ms >= 0;
  if (w->timed) w->timer = trilha_deadline_in_ms(in_ms);
  return 0;
}

static int wait_ms(const trilha_webhook *w) {
  return w->timed ? (int)trilha_deadline_left_ms(w->timer, LOOK_MS) : LOOK_MS;
}

/* macOS reports a refused connection as POLLHUP alone, and libcurl fails a request for an error that comes alone. */
static int readiness(int events) {
  if (events == POLLHUP) events |= POLLIN | POLLOUT;
  return ((events & POLLIN) != 0 ? CURL_CSELECT_IN : 0) | ((events & POLLOUT) != 0 ? CURL_CSELECT_OUT : 0) |
         ((events & (POLLERR | POLLHUP)) != 0 ? CURL_CSELECT_ERR : 0);
}

static void turn(trilha_webhook *w) {
  struct pollfd ready[TRILHA_OS_READY_BATCH];
  int running = 0, count = trilha_os_poller_wait(w->poller, ready, wait_ms(w));
  for (int i = 0; i < count; i++)
    if (ready[i].fd == w->waker.fd)
      trilha_os_waker_clear(&w->waker);
    else
      curl_multi_socket_action(w->multi, (curl_socket_t)ready[i].fd, readiness(ready[i].revents), &running);
  if (w->timed && trilha_deadline_passed(w->timer)) {
    w->timed = false;
    curl_multi_socket_action(w->multi, CURL_SOCKET_TIMEOUT, 0, &running);
  }
}

/* --- the thread ------------------------------------------------------------------------------------------ */

static void *drive(void *user) {
  trilha_webhook *w = user;
  while (!is_ending(w)) {
    take_up(w);
    turn(w);
    finish_some(w);
  }
  take_up(w);
  end_all(w);
  return NULL;
}

void trilha_webhook_wake(const trilha_webhook *w) {
  trilha_os_wake(&w->waker);
}

trilha_status trilha_webhook_drive_begin(trilha_webhook *w, trilha_error *err) {
  w->poller = trilha_os_poller_new();
  if (w->poller != NULL) w->waker = trilha_os_waker_open();
  if (w->waker.fd < 0 || !trilha_os_poller_set(w->poller, w->waker.fd, POLLIN))
    return errno == ENOMEM ? trilha_error_no_memory(err)
                           : trilha_error_set(err, TRILHA_UNAVAILABLE, "WEBHOOK_DESCRIPTORS",
                                              "too many open files: raise the process's limit");
  curl_multi_setopt(w->multi, CURLMOPT_SOCKETFUNCTION, watch);
  curl_multi_setopt(w->multi, CURLMOPT_SOCKETDATA, w);
  curl_multi_setopt(w->multi, CURLMOPT_TIMERFUNCTION, set_timer);
  curl_multi_setopt(w->multi, CURLMOPT_TIMERDATA, w);
  w->runs = trilha_thread_start(&w->thread, drive, w) == 0;
  if (w->runs) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "WEBHOOK_THREAD", "a thread could not be started");
}

void trilha_webhook_drive_end(trilha_webhook *w) {
  if (w->runs) {
    pthread_mutex_lock(&w->lock);
    w->ending = true;
    pthread_mutex_unlock(&w->lock);
    trilha_webhook_wake(w);
    pthread_join(w->thread, NULL);
  }
  trilha_webhook_handles_free(w);
  if (w->multi != NULL) curl_multi_cleanup(w->multi); /* it takes its sockets away from the poller */
  trilha_os_poller_free(w->poller);
  trilha_os_waker_close(&w->waker);
}
