/* relay/watches: what a worker leaves to the process's watcher (store/watcher.h): each destination that has nothing
 * due, and the delayed messages. */
#include "relay/relay_internal.h"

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
