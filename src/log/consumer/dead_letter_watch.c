/* consumer/dead_letter_watch: calls a colony back when it has pending dead letters. It polls the store, so it also sees
 * the rows that other processes write. Its thread owns the watch's state and runs the callback, with no lock held. */
#include <stdlib.h>

#include "base/error.h"
#include "consumer/consumer_internal.h"

enum { INTERVAL_MS = 1000, STORE_MS = 10000 };

struct trilha_dead_letter_watch {
  trilha_store *store;
  trilha_diagnostics diagnostics;
  trilha_dead_letters_callback callback;
  void *user;
  trilha_periodic task;
  trilha_interval interval;
  int64_t count, id_sum; /* of the rows that the callback has acknowledged */
  bool failing;          /* the last poll failed, and that was logged */
  char colonia[];
};

static trilha_interval poll_once(void *user) {
  trilha_dead_letter_watch *w = user;
  trilha_error error = {0};
  int64_t count = 0, id_sum = 0;
  trilha_status status = w->store->delivery->dead_letters_count(
      w->store, trilha_text_of(w->colonia), trilha_deadline_in_ms(STORE_MS), &count, &id_sum, &error);
  if (status != TRILHA_OK && !w->failing) {
    trilha_fields fields = {0};
    trilha_fields_string(&fields, "colonia", w->colonia);
    trilha_fields_error(&fields, &error);
    trilha_emit(&w->diagnostics, TRILHA_WARNING, "dlq.watch_failed",
                "pending dead letters cannot be counted; the watch keeps trying", &fields);
  }
  w->failing = status != TRILHA_OK;
  if (w->failing || (count == w->count && id_sum == w->id_sum)) return w->interval;
  if (count == 0 || w->callback(w->user, w->colonia, count) == TRILHA_OK) {
    w->count = count;
    w->id_sum = id_sum;
  }
  return w->interval;
}

trilha_status trilha_dead_letter_poll_start(const trilha_reprocessor *r, trilha_text colonia, unsigned interval_ms,
                                            trilha_dead_letters_callback callback, void *user,
                                            trilha_dead_letter_watch **ret_watch, trilha_error *err) {
  trilha_status status = trilha_bus_check_name(colonia, "colonia", TRILHA_COLONIA_CHARS_MAX, err);
  if (status != TRILHA_OK) return status;
  trilha_dead_letter_watch *w = calloc(1, sizeof *w + colonia.size + 1);
  if (w == NULL) return trilha_error_no_memory(err);
  w->store = r->store;
  w->diagnostics = *r->diagnostics;
  w->callback = callback;
  w->user = user;
  memcpy(w->colonia, colonia.data, colonia.size);
  w->interval.ms = interval_ms == 0 ? INTERVAL_MS : interval_ms;
  trilha_periodic_init(&w->task, poll_once, w);
  status = trilha_periodic_start(&w->task, w->interval.ms, "dead letters cannot be watched", err);
  if (status == TRILHA_OK)
    *ret_watch = w;
  else
    trilha_dead_letter_poll_stop(w);
  return status;
}

void trilha_dead_letter_poll_stop(trilha_dead_letter_watch *take_watch) {
  if (take_watch == NULL) return;
  trilha_periodic_done(&take_watch->task);
  free(take_watch);
}
