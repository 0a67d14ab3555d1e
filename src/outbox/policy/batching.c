/* policy/batching: see batching.h. */
#include "policy/batching.h"

#include <stdio.h>

trilha_postponed trilha_batching_decide(const trilha_batching *batching, trilha_handler_queue queue, int64_t now_ns) {
  const bool is_long = 2 * queue.unfinished > queue.share && 4 * queue.queued > queue.share;
  if (!is_long || queue.is_urgent || now_ns >= batching->until_ns) return TRILHA_POSTPONE_NOTHING;
  /* Only a claim finds another tenant's message, or the successor in a lane that was just settled. */
  return batching->has_claimed && !batching->has_several_tenants ? TRILHA_POSTPONE_BOTH : TRILHA_POSTPONE_SETTLEMENT;
}

void trilha_batching_note_settlement(trilha_batching *batching, int64_t now_ns) {
  batching->until_ns = now_ns + TRILHA_BATCHING_MS * INT64_C(1000000);
  batching->has_claimed = false;
}

void trilha_batching_note_claim(trilha_batching *batching) {
  batching->has_claimed = true;
}

void trilha_batching_note_tenant(trilha_batching *batching, trilha_text tenant) {
  if (batching->first_tenant[0] == '\0')
    (void)snprintf(batching->first_tenant, sizeof batching->first_tenant, "%.*s", (int)tenant.size, tenant.data);
  batching->has_several_tenants |= !trilha_text_is(tenant, batching->first_tenant);
}
