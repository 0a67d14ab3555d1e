/* story/spares: see spares.h. */
#include "story/spares.h"

#include "outbox/outbox.h"
#include "store/operator.h"

void trilha_spares_init(trilha_spare_outboxes *spares) {
  spares->count = 0;
  pthread_mutex_init(&spares->mutex, NULL);
}

void trilha_spares_done(trilha_spare_outboxes *spares) {
  while (spares->count > 0) trilha_outbox_close(spares->items[--spares->count].outbox);
  pthread_mutex_destroy(&spares->mutex);
}

trilha_status trilha_spares_take(trilha_spare_outboxes *spares, const trilha_outbox_options *where,
                                 trilha_outbox **ret_outbox, trilha_error *err) {
  trilha_outbox *spare = NULL;
  pthread_mutex_lock(&spares->mutex);
  for (size_t i = 0; spare == NULL && where->url != NULL && i < spares->count; i++) {
    if (strcmp(spares->items[i].url, where->url) != 0) continue;
    spare = spares->items[i].outbox;
    spares->items[i] = spares->items[--spares->count];
  }
  pthread_mutex_unlock(&spares->mutex);
  if (spare == NULL) return trilha_outbox_open(where, ret_outbox, err);
  trilha_status status = where->schema == NULL ? TRILHA_OK : trilha_outbox_schema_check(where->schema, err);
  if (status == TRILHA_OK) status = spare->store->op->statements->switch_outbox(spare->store, where->schema, err);
  if (status == TRILHA_OK)
    *ret_outbox = spare;
  else
    trilha_outbox_close(spare);
  return status;
}

void trilha_spares_give(trilha_spare_outboxes *spares, const char *url, trilha_outbox *take_outbox) {
  pthread_mutex_lock(&spares->mutex);
  const bool keeps =
      take_outbox->store->op->statements->switch_outbox != NULL && spares->count < TRILHA_STORY_THREADS_MAX;
  if (keeps) {
    spares->items[spares->count].url = url;
    spares->items[spares->count++].outbox = take_outbox;
  }
  pthread_mutex_unlock(&spares->mutex);
  if (!keeps) trilha_outbox_close(take_outbox);
}
