/* store/postgres/setup: duties and migration scripts. Module header (for src/api/lib only).
 */
#ifndef TRILHA_STORE_POSTGRES_SETUP_H
#define TRILHA_STORE_POSTGRES_SETUP_H

#include "store/script.h"
#include "store/store.h"

typedef struct trilha_duty_change {
  const char *outbox; /* the checked name of an outbox's schema; NULL: the log */
  trilha_text role;
  trilha_text duty; /* absent, when revoking: every duty */
  bool revoke;
} trilha_duty_change;

/* Connects, grants or revokes, and disconnects. NOT_FOUND (ROLE_UNKNOWN); DENIED for a role that is not the owner. */
trilha_status trilha_postgres_set_duty(const trilha_store_options *options, const trilha_duty_change *change,
                                       trilha_error *err) TRILHA_MUST_USE;

trilha_script_source trilha_postgres_script_source(bool outbox);

#endif
