/* otlp/export: the thread that sends.
 *
 * It wakes for a whole batch, for the end of an interval and for the end of the handle. One request is under way at a
 * time. If you change this: nothing that publishes may ever wait for this thread, and trilha_otlp_stop() for no longer
 * than flush_ms and the moment that libcurl needs to notice.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "base/exit.h"
#include "base/uuid.h"
#include "base/wait.h"
#include "fetch/fetch.h"
#include "otlp/otlp_internal.h"

enum { FIRST_PAUSE_MS = 1000, DROPS_TOLD_EVERY_MS = 60000 };

struct trilha_otlp {
  trilha_telemetry *telemetry;
  const trilha_diagnostics *diagnostics;
  trilha_otlp_settings settings;
  size_t enough; /* spans that are worth a request before the interval ends */

  pthread_t thread;
  bool runs;
  trilha_exit_hook exit_hook;
  pthread_mutex_t mutex; /* guards what follows */
  pthread_cond_t ended_changed;
  bool ended;
  trilha_deadline until; /* the flush's; none before the end is asked for */
  atomic_bool cut;       /* ends the request under way */
  atomic_int_fast64_t sent, failed;

  /* the thread's own */
  bool away;
  uint64_t drops_told;
  trilha_deadline tell_drops_at;
  trilha_measurements *measured;
  trilha_buffer body, answer;
};

/* --- one request ----------------------------------------------------------------------------------------------- */

static int64_t time_left_ms(trilha_otlp *o, int64_t timeout_ms) {
  pthread_mutex_lock(&o->mutex);
  int64_t left = trilha_deadline_left_ms(o->until, timeout_ms);
  pthread_mutex_unlock(&o->mutex);
  return left;
}

static void say_failed(trilha_otlp *o, const trilha_error *error) {
  atomic_fetch_add(&o->failed, 1);
  if (o->away) return;
  o->away = true;
  trilha_fields fields = {0};
  trilha_fields_error(&fields, error);
  trilha_emit(o->diagnostics, TRILHA_WARNING, "otlp.export_failed", "the telemetry collector did not accept an export",
              &fields);
}

static void say_back(trilha_otlp *o) {
  if (!o->away) return;
  o->away = false;
  trilha_emit(o->diagnostics, TRILHA_INFO, "otlp.export_restored", "the telemetry collector accepts exports again",
              NULL);
}

/* What the protocol says may be repeated; no answer at all is one of them. */
static bool may_be_repeated(unsigned status) {
  return status == 0 || status == 429 || status == 502 || status == 503 || status == 504;
}

static bool post(trilha_otlp *o, const trilha_otlp_signal *to, bool *ret_again, int64_t *ret_retry_s) {
  unsigned answered = 0;
  trilha_error error = {0};
  trilha_fetch_request request = {.url = to->url,
                                  .ca_file = to->ca_file,
                                  .client_certificate = to->client_certificate,
                                  .client_key = to->client_key,
                                  .proxy = {to->proxy, to->proxy_ca_file},
                                  .body_type = to->protobuf ? "application/x-protobuf" : "application/json",
                                  .body = trilha_buffer_text(&o->body),
                                  .headers = (const char *const *)to->headers,
                                  .header_count = to->header_count,
                                  .answer_bytes_max = TRILHA_OTLP_ANSWER_BYTES_MAX,
                                  .timeout_ms = time_left_ms(o, to->timeout_ms),
                                  .stop = &o->cut,
                                  .ret_status = &answered,
                                  .ret_retry_s = ret_retry_s};
  *ret_again = false;
  if (request.timeout_ms <= 0) return false; /* 0 would be no limit */
  trilha_buffer_clear(&o->answer);
  if (trilha_fetch(&request, &o->answer, &error) == TRILHA_OK) {
    say_back(o);
    return true;
  }
  *ret_again = may_be_repeated(answered);
  say_failed(o, &error);
  return false;
}

/* False: the end was asked for, and nothing is repeated then. */
static bool pause_before(trilha_otlp *o, unsigned tries, int64_t retry_s) {
  uint32_t random = 0;
  int64_t ms = (int64_t)FIRST_PAUSE_MS << (tries - 1);
  if (trilha_random_bytes(&random, sizeof random)) ms = ms / 2 + (int64_t)(random % (uint32_t)(ms / 2 + 1));
  if (retry_s > TRILHA_OTLP_RETRY_AFTER_S_MAX) retry_s = TRILHA_OTLP_RETRY_AFTER_S_MAX;
  if (retry_s > 0) ms = retry_s * 1000;
  return !trilha_telemetry_wait(o->telemetry, SIZE_MAX, trilha_deadline_in_ms(ms));
}

/* The body, again and again where that may help. */
static bool send_body(trilha_otlp *o, const trilha_otlp_signal *to) {
  bool again = true;
  int64_t retry_s = 0;
  if (o->body.failed != TRILHA_OK || (to->protobuf && !trilha_otlp_to_protobuf(&o->body))) return false;
  for (unsigned tries = 1; again; tries++) {
    if (post(o, to, &again, &retry_s)) return true;
    if (tries == TRILHA_OTLP_TRIES_MAX || (again && !pause_before(o, tries, retry_s))) return false;
  }
  return false;
}

/* --- spans and numbers -------------------------------------------------------------------------------------------- */

static void send_batch(trilha_otlp *o, trilha_ended_span **spans, size_t count) {
  trilha_buffer_clear(&o->body);
  trilha_otlp_write_spans(&o->settings.resource, spans, count, &o->body);
  size_t lost = count;
  if (send_body(o, &o->settings.traces)) {
    trilha_text answer = trilha_buffer_text(&o->answer);
    int64_t rejected =
        o->settings.traces.protobuf ? trilha_otlp_rejected_protobuf(answer) : trilha_otlp_rejected(answer);
    lost = (size_t)rejected < count ? (size_t)rejected : count;
  }
  atomic_fetch_add(&o->sent, (int_fast64_t)(count - lost));
  if (lost > 0) trilha_telemetry_count_dropped(o->telemetry, lost);
  for (size_t i = 0; i < count; i++) trilha_ended_span_free(spans[i]);
}

static void send_spans(trilha_otlp *o) {
  trilha_ended_span *spans[TRILHA_OTLP_BATCH_MAX];
  size_t count;
  do {
    count = trilha_telemetry_take(o->telemetry, spans, TRILHA_OTLP_BATCH_MAX);
    if (count > 0) send_batch(o, spans, count);
  } while (count == TRILHA_OTLP_BATCH_MAX);
}

/* A process that neither published nor processed has nothing to say, and need not wait at its end to say it. */
static void send_metrics(trilha_otlp *o) {
  if (o->settings.metrics.url == NULL) return;
  trilha_telemetry_measurements(o->telemetry, o->measured);
  if (!trilha_measurements_any(o->measured)) return;
  trilha_buffer_clear(&o->body);
  trilha_otlp_write_metrics(&o->settings.resource, o->measured, atomic_load(&o->sent), trilha_clock_wall_us(),
                            &o->body);
  (void)send_body(o, &o->settings.metrics);
}

static void tell_drops(trilha_otlp *o) {
  size_t waiting;
  uint64_t dropped;
  trilha_telemetry_spans(o->telemetry, &waiting, &dropped);
  if (dropped == o->drops_told || !trilha_deadline_passed(o->tell_drops_at)) return;
  trilha_fields fields = {0};
  trilha_fields_i64(&fields, "spans", (int64_t)(dropped - o->drops_told));
  trilha_emit(o->diagnostics, TRILHA_WARNING, "otlp.spans_dropped", "spans were dropped", &fields);
  o->drops_told = dropped;
  o->tell_drops_at = trilha_deadline_in_ms(DROPS_TOLD_EVERY_MS);
}

static void *export_loop(void *user) {
  trilha_otlp *o = user;
  const int64_t spans_ms = o->settings.traces.interval_ms, metrics_ms = o->settings.metrics.interval_ms;
  trilha_deadline spans_at = trilha_deadline_in_ms(spans_ms), metrics_at = trilha_deadline_in_ms(metrics_ms);
  for (bool ending = false; !ending;) {
    ending = trilha_telemetry_wait(o->telemetry, o->enough,
                                   spans_at.monotonic_ns < metrics_at.monotonic_ns ? spans_at : metrics_at);
    bool due = ending || trilha_deadline_passed(metrics_at);
    send_spans(o);
    spans_at = trilha_deadline_in_ms(spans_ms);
    if (!due) continue;
    send_metrics(o);
    tell_drops(o);
    metrics_at = trilha_deadline_in_ms(metrics_ms);
  }
  pthread_mutex_lock(&o->mutex);
  o->ended = true;
  pthread_cond_broadcast(&o->ended_changed);
  pthread_mutex_unlock(&o->mutex);
  return NULL;
}

/* --- the start ---------------------------------------------------------------------------------------------------- */

static void finish(void *exporter);

trilha_status trilha_otlp_start(trilha_otlp_settings *settings, trilha_telemetry *telemetry,
                                const trilha_diagnostics *diagnostics, trilha_otlp **ret_otlp, trilha_error *err) {
  trilha_otlp *o = calloc(1, sizeof *o);
  if (o == NULL) return trilha_error_no_memory(err);
  trilha_cond_init(&o->ended_changed);
  pthread_mutex_init(&o->mutex, NULL);
  o->telemetry = telemetry;
  o->diagnostics = diagnostics;
  o->settings = *settings;
  *settings = (trilha_otlp_settings){0};
  o->until = TRILHA_NO_DEADLINE;
  o->tell_drops_at = trilha_deadline_in_ms(0);
  o->enough = o->settings.queue_max / 2;
  if (o->enough > TRILHA_OTLP_BATCH_MAX) o->enough = TRILHA_OTLP_BATCH_MAX;
  if (o->enough == 0) o->enough = 1;
  trilha_buffer_init(&o->body, 0);
  trilha_buffer_init(&o->answer, 0);
  o->measured = calloc(1, sizeof *o->measured);
  trilha_status status = o->measured == NULL ? trilha_error_no_memory(err) : TRILHA_OK;
  int failed = status == TRILHA_OK ? trilha_thread_start(&o->thread, export_loop, o) : 0;
  if (failed != 0) status = trilha_error_set_errno(err, TRILHA_IO, "THREAD_FAILED", failed, "spans cannot be exported");
  o->runs = status == TRILHA_OK;
  o->exit_hook = (trilha_exit_hook){.stop = finish, .user = o};
  if (o->runs) trilha_exit_add_client(&o->exit_hook);
  if (o->runs)
    *ret_otlp = o;
  else
    trilha_otlp_stop(o);
  return status;
}

void trilha_otlp_counted(trilha_otlp *o, trilha_otlp_counts *ret_counts) {
  size_t waiting;
  uint64_t dropped;
  trilha_telemetry_spans(o->telemetry, &waiting, &dropped);
  *ret_counts = (trilha_otlp_counts){.spans_waiting = (int64_t)waiting,
                                     .spans_sent = atomic_load(&o->sent),
                                     .spans_dropped = (int64_t)dropped,
                                     .requests_failed = atomic_load(&o->failed)};
}

/* --- the end ------------------------------------------------------------------------------------------------------ */

/* Up to flush_ms for what waits; then the request under way is cut. */
static void end_thread(trilha_otlp *o) {
  pthread_mutex_lock(&o->mutex);
  o->until = trilha_deadline_in_ms(o->settings.flush_ms);
  pthread_mutex_unlock(&o->mutex);
  trilha_telemetry_ask_end(o->telemetry);
  pthread_mutex_lock(&o->mutex);
  while (!o->ended && trilha_cond_wait(&o->ended_changed, &o->mutex, o->until)) continue;
  pthread_mutex_unlock(&o->mutex);
  atomic_store(&o->cut, true);
  pthread_join(o->thread, NULL);
}

static void finish(void *exporter) {
  trilha_otlp *o = exporter;
  if (!o->runs) return;
  end_thread(o);
  o->runs = false;
}

void trilha_otlp_stop(trilha_otlp *o) {
  if (o == NULL) return;
  trilha_exit_remove_client(&o->exit_hook);
  finish(o);
  trilha_otlp_settings_done(&o->settings);
  free(o->measured);
  trilha_buffer_done(&o->body);
  trilha_buffer_done(&o->answer);
  pthread_cond_destroy(&o->ended_changed);
  pthread_mutex_destroy(&o->mutex);
  free(o);
}
