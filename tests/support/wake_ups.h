/* Hears an outbox's notifications through a watch that nothing else fires. */
#ifndef TRILHA_TESTS_WAKE_UPS_H
#define TRILHA_TESTS_WAKE_UPS_H

#include <stdlib.h>

#include "store/outbox.h"
#include "store/watcher.h"

typedef struct wake_ups {
  trilha_outbox_store *store;
  trilha_watch watch;
} wake_ups;

static inline void wake_ups_expect(wake_ups *w) {
  trilha_watch_arm(&w->watch, 0, w->watch.interval_ms - 1); /* the full interval would end on a shared tick */
}

static inline wake_ups *wake_ups_of(trilha_outbox_store *take_store) {
  wake_ups *w = malloc(sizeof *w);
  if (w == NULL) abort();
  *w = (wake_ups){take_store, {.kind = TRILHA_QUESTION_DELAYED, .interval_ms = 3600000}};
  w->store->op->watch(w->store, &w->watch);
  wake_ups_expect(w);
  return w;
}

/* Whether one comes within `ms`, or has come since the last one. */
static inline bool wake_ups_next(wake_ups *w, int64_t ms) {
  if (!trilha_watch_wait(&w->watch, ms)) return false;
  trilha_watch_disarm(&w->watch);
  wake_ups_expect(w);
  return true;
}

static inline void wake_ups_close(wake_ups *take_w) {
  trilha_watch_end(&take_w->watch);
  take_w->store->op->close(take_w->store);
  free(take_w);
}

#endif
