/* bus/retry_reason: why events are being retried, kept from a handler's failure until a lease's holder publishes it.
 *
 * Handlers fail on any thread, and only some threads may use the store. bus->mutex guards the list. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cause.h"
#include "base/clock.h"
#include "base/uuid.h"
#include "bus/bus_internal.h"
#include "bus/retry.h"

enum {
  REASONS_MAX = 1024,
  KEPT_MS = 60000 /* beyond the wait for the next attempt */
};

struct trilha_kept_reason {
  struct trilha_kept_reason *next;
  trilha_deadline expires;
  int64_t sequence_number;
  bool own_text;
  char event_id[TRILHA_UUID_TEXT_SIZE];
  trilha_retry_reason reason;
  size_t colonia_size;
  char colonia[];
};
typedef struct trilha_kept_reason kept;

static bool is_of(const kept *k, trilha_text colonia, int64_t sequence_number) {
  return k->sequence_number == sequence_number &&
         trilha_text_equal(colonia, (trilha_text){k->colonia, k->colonia_size});
}

static void drop(kept **link) {
  kept *k = *link;
  *link = k->next;
  free(k->reason.cause);
  free(k);
}

void trilha_retry_keep_reason(trilha_bus *bus, const trilha_failed_delivery *failed, int64_t delay_ms) {
  kept *fresh = calloc(1, sizeof *fresh + failed->colonia.size);
  if (fresh == NULL) return;
  fresh->expires = trilha_deadline_in_ms(delay_ms + KEPT_MS);
  fresh->sequence_number = failed->event->sequence_number;
  fresh->own_text = failed->own_text;
  (void)snprintf(fresh->event_id, sizeof fresh->event_id, "%s", failed->event->event_id);
  trilha_deadletter_summarize(failed, fresh->reason.text, sizeof fresh->reason.text);
  fresh->reason.cause = trilha_cause_copy(failed->cause);
  fresh->colonia_size = failed->colonia.size;
  memcpy(fresh->colonia, failed->colonia.data, failed->colonia.size);
  pthread_mutex_lock(&bus->mutex);
  fresh->next = bus->reasons;
  bus->reasons = fresh;
  size_t count = 1;
  for (kept **link = &fresh->next; *link != NULL;) {
    if (count == REASONS_MAX || is_of(*link, failed->colonia, fresh->sequence_number) ||
        trilha_deadline_passed((*link)->expires)) {
      drop(link);
    } else {
      link = &(*link)->next;
      count++;
    }
  }
  pthread_mutex_unlock(&bus->mutex);
}

trilha_retry_reason trilha_retry_reason_of(trilha_bus *bus, trilha_text colonia, int64_t sequence_number) {
  trilha_retry_reason reason = {0};
  char event_id[TRILHA_UUID_TEXT_SIZE] = "";
  pthread_mutex_lock(&bus->mutex);
  const kept *k = bus->reasons;
  while (k != NULL && !is_of(k, colonia, sequence_number)) k = k->next;
  if (k != NULL) {
    reason = k->reason;
    reason.cause = trilha_cause_copy(k->reason.cause);
    if (!k->own_text) memcpy(event_id, k->event_id, sizeof event_id);
  }
  pthread_mutex_unlock(&bus->mutex);
  if (event_id[0] != '\0' && trilha_deadletter_may_be_sealed(bus->deadletter, trilha_text_of(event_id)))
    reason.text[0] = '\0';
  return reason;
}

void trilha_retry_reasons_free(trilha_bus *bus) {
  while (bus->reasons != NULL) drop(&bus->reasons);
}
