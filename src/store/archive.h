/* store/archive: what the archive needs of a database. Room: store (ports). Module header.
 *
 * The rules are in src/log/archive and in each store's queries/archive.sql, whose statements have the same names,
 * parameters and results. An adapter runs them, and reports the archive's boundary as each read's snapshot has it. */
#ifndef TRILHA_STORE_ARCHIVE_H
#define TRILHA_STORE_ARCHIVE_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/sql.h"
#include "store/store.h"

enum { TRILHA_ARCHIVE_COLUMNS_MAX = 16 }; /* of a statement's result */

/* A parameter or a column. NULL is an absent text, and the number 0. */
typedef struct trilha_archive_value {
  bool is_text; /* of a parameter */
  int64_t number;
  trilha_text text;
} trilha_archive_value;

typedef enum trilha_archive_access {
  TRILHA_ARCHIVE_READ,
  TRILHA_ARCHIVE_WRITE,
  TRILHA_ARCHIVE_WRITE_UNSYNCED, /* may be lost, as a whole, in a power failure */
  TRILHA_ARCHIVE_ALTER           /* changes the schema */
} trilha_archive_access;

typedef struct trilha_archive_statement {
  const char *name;
  trilha_archive_access access;
  const trilha_archive_value *parameters;
  size_t parameter_count;
  /* Called for each row; the texts live for the call, which must not use the store. May be NULL. */
  trilha_status (*visit)(void *user, const trilha_archive_value *columns, trilha_error *err);
  void *user;
} trilha_archive_statement;

/* The boundary is the last sequence number that is read from the archive; 0 without one. */
typedef struct trilha_archive_watch {
  pthread_mutex_t mutex; /* makes the two a pair */
  _Atomic int64_t boundary;
  _Atomic uint64_t changes;
} trilha_archive_watch;

/* An adapter calls this for every snapshot, before it hands out a row of it. `changes` rises first: a thread that finds
 * its boundary already stored must also find the change counted. */
static inline void trilha_archive_observe(trilha_archive_watch *watch, int64_t boundary) {
  if (atomic_load(&watch->boundary) == boundary) return;
  pthread_mutex_lock(&watch->mutex);
  atomic_fetch_add(&watch->changes, 1);
  atomic_store(&watch->boundary, boundary);
  pthread_mutex_unlock(&watch->mutex);
}

typedef struct trilha_archive_operations {
  /* Rows that one transaction removes while others publish; 0: a removal blocks no publisher. */
  int64_t remove_rows_beside_publishers;
  /* Called once, before the store is shared. `watch` outlives the store. */
  void (*watch)(trilha_store *store, trilha_archive_watch *watch);
  /* One transaction. */
  trilha_status (*run)(trilha_store *store, const trilha_archive_statement *statement, trilha_deadline deadline,
                       trilha_error *err);
  /* After TRILHA_OK no running program of release 0.1.0, which would skip archived events, can read the log. */
  trilha_status (*exclude_older)(trilha_store *store, trilha_deadline deadline, trilha_error *err);
} trilha_archive_operations;

static inline const char *trilha_archive_statement_text(const trilha_sql_query *queries, size_t count,
                                                        const char *name) {
  for (size_t i = 0; i < count; i++)
    if (strcmp(queries[i].name, name) == 0) return queries[i].sql;
  return NULL;
}

#endif
