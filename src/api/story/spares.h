/* story/spares: lets one request use an open SQLite file for all of its outboxes. Module header. Thread-safe.
 *
 * Each new connection parses the whole file's schema, so opening every module's outbox takes quadratic time. A
 * PostgreSQL outbox is simply opened and closed, because its sessions are pooled. */
#ifndef TRILHA_STORY_SPARES_H
#define TRILHA_STORY_SPARES_H

#include <pthread.h>

#include "story/story.h"

typedef struct trilha_spare_outboxes {
  pthread_mutex_t mutex;
  struct {
    const char *url; /* borrowed */
    trilha_outbox *outbox;
  } items[TRILHA_STORY_THREADS_MAX];
  size_t count;
} trilha_spare_outboxes;

void trilha_spares_init(trilha_spare_outboxes *spares);
void trilha_spares_done(trilha_spare_outboxes *spares);
/* Works like trilha_outbox_open(). The calls may differ only in the URL and the schema. */
trilha_status trilha_spares_take(trilha_spare_outboxes *spares, const trilha_outbox_options *where,
                                 trilha_outbox **ret_outbox, trilha_error *err) TRILHA_MUST_USE;
void trilha_spares_give(trilha_spare_outboxes *spares, const char *url, trilha_outbox *take_outbox);

#endif
