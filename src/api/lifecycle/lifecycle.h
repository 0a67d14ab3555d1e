/* lifecycle: what happens to a database over its life, such as a restore. Module header. */
#ifndef TRILHA_LIFECYCLE_LIFECYCLE_H
#define TRILHA_LIFECYCLE_LIFECYCLE_H

#include "store/restore.h"

/* Applies the erasure ledger during a step, and adds to *count. */
typedef struct trilha_restore_erasures {
  trilha_status (*apply)(void *user, const trilha_restore_step *step, int64_t *count,
                         trilha_error *err); /* NULL for an outbox */
  void *user;
} trilha_restore_erasures;

/* The result is freed with trilha_restore_free(). */
trilha_status trilha_restore_new(trilha_restore_target target, trilha_restore_erasures erasures,
                                 trilha_restore **ret_restore, trilha_error *err) TRILHA_MUST_USE;

#endif
