/* store/operator: the statements that differ only in their SQL, so that one function of each adapter runs them all.
 *
 * Each has a section of the same name in sql/STORE/queries/, with the same parameters and columns on both stores.
 * sql/README.md describes their declarations, from which store/statements.h is generated. */
#ifndef TRILHA_STORE_OPERATOR_H
#define TRILHA_STORE_OPERATOR_H

#include "base/owner_file.h"
#include "store/archive.h"
#include "store/outbox.h"
#include "store/statements.h"

enum { TRILHA_STATEMENT_MS = 30000 };

typedef struct trilha_event_key {
  int64_t sequence_number;
  unsigned char event_id[16];
} trilha_event_key;

typedef struct trilha_operator_operations {
  /* Each call is one transaction. */
  trilha_status (*on_log)(trilha_store *store, const trilha_statement_call *call, trilha_error *err);
  trilha_status (*on_outbox)(trilha_outbox_store *store, const trilha_statement_call *call, trilha_error *err);
  /* Visits these events in the order given. */
  trilha_status (*events)(trilha_store *store, const trilha_event_key *keys, size_t count, trilha_event_visit visit,
                          void *user, trilha_error *err);
  /* May be NULL. */
  trilha_status (*clean_files)(trilha_store *log, trilha_outbox_store *outbox, bool scrub, trilha_error *err);
  /* Of whichever is not NULL, and borrowed from it. */
  trilha_database_address (*address)(trilha_store *log, trilha_outbox_store *outbox);
  /* Likewise, for trilha_log_addresses() and trilha_outbox_addresses(). May be NULL. */
  const char *(*addresses)(trilha_store *log, trilha_outbox_store *outbox);
  /* Makes an idle handle that of another outbox in its database. After a failure, close it. May be NULL. */
  trilha_status (*switch_outbox)(trilha_outbox_store *store, const char *schema, trilha_error *err);
} trilha_operator_operations;

/* The addresses by which this process reaches the database of a log or an outbox, as a JSON array. The database tells a
 * copy by them (sql/postgres/routines/core/addresses.sql). Absent on SQLite. */
static inline trilha_text trilha_log_addresses(trilha_store *log) {
  const trilha_operator_operations *op = log->op->statements;
  return trilha_text_of(op->addresses == NULL ? NULL : op->addresses(log, NULL));
}

static inline trilha_text trilha_outbox_addresses(trilha_outbox_store *outbox) {
  const trilha_operator_operations *op = outbox->op->statements;
  return trilha_text_of(op->addresses == NULL ? NULL : op->addresses(NULL, outbox));
}

/* On SQLite, checkpoints and truncates the WAL of a log or an outbox, so that no older version of a page stays in
 * either file. With `scrub` it also overwrites the file's unused space, and writers wait while it reads the whole file.
 * UNAVAILABLE (STORE_BUSY) while another connection's transaction prevents it. */
static inline trilha_status trilha_clean_log_files(trilha_store *log, bool scrub, trilha_error *err) {
  const trilha_operator_operations *op = log->op->statements;
  return op->clean_files == NULL ? TRILHA_OK : op->clean_files(log, NULL, scrub, err);
}
static inline trilha_status trilha_clean_outbox_files(trilha_outbox_store *outbox, bool scrub, trilha_error *err) {
  const trilha_operator_operations *op = outbox->op->statements;
  return op->clean_files == NULL ? TRILHA_OK : op->clean_files(NULL, outbox, scrub, err);
}

static inline trilha_status trilha_statement_run(trilha_store *store, trilha_statement_call call, trilha_error *err) {
  return store->op->statements->on_log(store, &call, err);
}
/* For texts that a user gave. Both first check that every text is UTF-8 without U+0000: USAGE (FILTER_INVALID). */
trilha_status trilha_statement_on_log(trilha_store *store, trilha_statement_call call,
                                      trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_statement_on_outbox(trilha_outbox_store *store, trilha_statement_call call,
                                         trilha_error *err) TRILHA_MUST_USE;

/* Rewrites a UUID in lower case; an absent text stays absent. USAGE (FILTER_INVALID). */
trilha_status trilha_uuid_filter(trilha_text text, const char *name, char formatted[37], trilha_text *ret_id,
                                 trilha_error *err) TRILHA_MUST_USE;
/* The rows of a page: 100 for 0, and at most TRILHA_BROWSE_ROWS_MAX. */
int64_t trilha_page_rows(int64_t asked);

#endif
