/* view/quota_holders: read from an outbox. */
#include "view/quota_holders.h"

#include <string.h>

#include "base/error.h"
#include "base/text.h"

static trilha_status keep(void *user, const trilha_outbox_quota *q) {
  trilha_quota_holders *h = user;
  if (q->tenant_id.data == NULL || h->count == TRILHA_QUOTA_HOLDERS_MAX) return TRILHA_OK;
  trilha_outbox_quota kept = *q;
  kept.destination.data = trilha_arena_copy(&h->arena, q->destination);
  kept.tenant_id.data = trilha_arena_copy(&h->arena, q->tenant_id);
  if (kept.destination.data == NULL || kept.tenant_id.data == NULL) return TRILHA_NO_MEMORY;
  h->all[h->count++] = kept;
  return TRILHA_OK;
}

trilha_status trilha_quota_holders_read(trilha_outbox *outbox, trilha_quota_holders *holders, trilha_error *err) {
  trilha_error own = {0};
  trilha_status status = trilha_outbox_quotas(outbox, keep, holders, &own);
  if (status == TRILHA_NO_MEMORY && own.status == TRILHA_OK) return trilha_error_no_memory(err);
  return status == TRILHA_OK ? TRILHA_OK : trilha_error_copy(err, &own);
}

void trilha_quota_holders_done(trilha_quota_holders *holders) {
  trilha_arena_done(&holders->arena);
}
