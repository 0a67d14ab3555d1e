/* store/delayed: delayed messages in the caller's own transaction. The arguments have passed outbox/delayed.h. */
#ifndef TRILHA_STORE_DELAYED_H
#define TRILHA_STORE_DELAYED_H

#include "trilha/delayed.h"

/* A trilha_delay as the adapters take it. */
typedef struct trilha_due {
  bool absolute;
  int64_t at_us;    /* if absolute: a whole millisecond */
  int64_t delay_ms; /* otherwise */
  trilha_text key;
} trilha_due;

trilha_status trilha_postgres_enqueue_delayed(struct pg_conn *pg, const char *schema, const trilha_message *message,
                                              const trilha_due *due, trilha_delayed *ret_delayed,
                                              trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sqlite_enqueue_delayed(struct sqlite3 *db, const char *schema, const trilha_message *message,
                                            const trilha_due *due, trilha_delayed *ret_delayed,
                                            trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_postgres_cancel_delayed(struct pg_conn *pg, const char *schema, trilha_text tenant_id,
                                             trilha_text key, trilha_cancel_outcome *ret_outcome,
                                             trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sqlite_cancel_delayed(struct sqlite3 *db, const char *schema, trilha_text tenant_id,
                                           trilha_text key, trilha_cancel_outcome *ret_outcome,
                                           trilha_error *err) TRILHA_MUST_USE;

#endif
