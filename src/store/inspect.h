/* store/inspect: the facts behind trilha/inspect.h. */
#ifndef TRILHA_STORE_INSPECT_H
#define TRILHA_STORE_INSPECT_H

#include "store/outbox.h"
#include "trilha/inspect.h"

typedef enum trilha_inspection {
  TRILHA_INSPECT_DATABASE,         /* needs no outbox in the store's schema */
  TRILHA_INSPECT_WAITS,            /* likewise */
  TRILHA_INSPECT_AGGREGATES,       /* one fact, "aggregates_behind" */
  TRILHA_INSPECT_AGGREGATES_SAMPLE /* the same fact */
} trilha_inspection;

/* Each takes an outbox store of its own adapter. */
trilha_status trilha_postgres_inspect(trilha_outbox_store *store, trilha_inspection what, trilha_fact_visit visit,
                                      void *user, trilha_error *err);
trilha_status trilha_sqlite_inspect(trilha_outbox_store *store, trilha_inspection what, trilha_fact_visit visit,
                                    void *user, trilha_error *err);

trilha_status trilha_postgres_check_url(trilha_text url, trilha_error *err);
trilha_status trilha_sqlite_check_url(trilha_text url, trilha_error *err);

#endif
