/* store/archive: what the archive needs of a database.
 *
 * The rules are in src/log/archive and in each store's queries/archive.sql and expiry.sql, whose statements have the
 * same names, parameters and results. An adapter reports the archive's boundary as each read's snapshot has it. */
#ifndef TRILHA_STORE_ARCHIVE_H
#define TRILHA_STORE_ARCHIVE_H

#include <pthread.h>
#include <stdatomic.h>

#include "store/store.h"

/* The boundary is the last sequence number that is read from the archive; 0 without one. The horizon is the last one
 * whose id has expired: up to there the database has only some events' keys. */
typedef struct trilha_archive_watch {
  pthread_mutex_t mutex; /* keeps the three consistent */
  _Atomic int64_t boundary, horizon;
  _Atomic uint64_t changes;
} trilha_archive_watch;

/* An adapter calls this for every snapshot, before it hands out a row of it. `changes` rises first: a thread that finds
 * its boundary already stored must also find the change counted. */
static inline void trilha_archive_observe(trilha_archive_watch *watch, int64_t boundary, int64_t horizon) {
  if (atomic_load(&watch->boundary) == boundary && atomic_load(&watch->horizon) == horizon) return;
  pthread_mutex_lock(&watch->mutex);
  atomic_fetch_add(&watch->changes, 1);
  atomic_store(&watch->boundary, boundary);
  atomic_store(&watch->horizon, horizon);
  pthread_mutex_unlock(&watch->mutex);
}

typedef struct trilha_archive_operations {
  /* Rows that one transaction removes while others publish; 0: a removal blocks no publisher. */
  int64_t remove_rows_beside_publishers;
  /* Called once, before the store is shared. `watch` outlives the store. */
  void (*watch)(trilha_store *store, trilha_archive_watch *watch);
} trilha_archive_operations;

#endif
