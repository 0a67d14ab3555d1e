/* view/quota_holders: the tenants that hold their quota of a destination, as the API and the program
 * tell them beside how the destination stands. */
#ifndef TRILHA_VIEW_QUOTA_HOLDERS_H
#define TRILHA_VIEW_QUOTA_HOLDERS_H

#include "base/arena.h"
#include "trilha/outbox.h"

enum { TRILHA_QUOTA_HOLDERS_MAX = 100 }; /* as the library's own */

typedef struct trilha_quota_holders {
  trilha_arena arena; /* the texts */
  trilha_outbox_quota all[TRILHA_QUOTA_HOLDERS_MAX];
  size_t count;
} trilha_quota_holders;

/* Into one that is all zero; read before the rows that they are shown in, and given back by the second whatever came of
 * it. */
trilha_status trilha_quota_holders_read(trilha_outbox *outbox, trilha_quota_holders *holders,
                                        trilha_error *err) TRILHA_MUST_USE;
void trilha_quota_holders_done(trilha_quota_holders *holders);

#endif
