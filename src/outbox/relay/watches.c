/* relay/watches: what a worker leaves to the process's watcher (store/watcher.h): each destination that has nothing
 * due, and the delayed messages. */
#include "relay/relay_internal.h"

enum {
  POLLS_PER_GAP = 4, /* in the time between two claims that found lanes */
  REST_FACTOR = 4,   /* after a round of empty claims, as a multiple of its duration */
  REST_MS_MAX = 1000
};

static int64_t least(int64_t a, int64_t b) {
  return a < b ? a : b;
}

static void wake(void *worker) {
  trilha_relay_wake_worker(worker);
}

static void begin_watch(trilha_relay_worker *w, trilha_watch *watch, trilha_watch wanted) {
  *watch = wanted;
  watch->wake = wake;
  watch->user = w;
  if (!w->relay->options.once) w->store->op->watch(w->store, watch);
}

void trilha_relay_watches_begin(trilha_relay_worker *w) {
  const trilha_relay *relay = w->relay;
  for (size_t i = 0; i < relay->options.transport_count; i++)
    begin_watch(w, &w->rounds[i].watch,
                (trilha_watch){.kind = TRILHA_QUESTION_LANES,
                               .names = &relay->transports[i].destination,
                               .name_count = 1,
                               .interval_ms = relay->poll_ms});
  begin_watch(w, &w->promotion.watch,
              (trilha_watch){.kind = TRILHA_QUESTION_DELAYED, .interval_ms = relay->options.scan_ms});
}

void trilha_relay_watches_end(trilha_relay_worker *w) {
  for (size_t i = 0; i < w->relay->options.transport_count; i++) trilha_watch_end(&w->rounds[i].watch);
  trilha_watch_end(&w->promotion.watch);
}

void trilha_relay_watches_collect(trilha_relay_worker *w) {
  for (size_t i = 0; i < w->relay->options.transport_count; i++)
    if (trilha_watch_has_fired(&w->rounds[i].watch)) trilha_relay_claim_soon(&w->rounds[i]);
  if (trilha_watch_has_fired(&w->promotion.watch)) trilha_relay_promote_soon(w);
}

/* A steady flow is polled at its own pace, so that it is delivered within milliseconds, while a single message causes
 * no further polls. A round past thousands of tenants takes many claims, and must not keep the database busy. */
void trilha_relay_await_lanes(trilha_relay_round *round, int64_t now_ns) {
  const trilha_relay *relay = round->worker->relay;
  const int64_t idle_ns = now_ns - round->busy_ns;
  const int64_t pace_ms = (idle_ns > round->gap_ns ? idle_ns : round->gap_ns) / POLLS_PER_GAP / 1000000 + 1;
  const int64_t pause_ms = least(pace_ms, round->gate.shut ? relay->options.scan_ms : relay->poll_ms);
  const int64_t rest_ms = least(REST_FACTOR * ((now_ns - round->barren_ns) / 1000000), REST_MS_MAX);
  trilha_watch_arm(&round->watch, 0, rest_ms > pause_ms && !relay->options.once ? rest_ms : pause_ms);
  round->claim_by = trilha_watch_recheck(&round->watch);
}
