/* relay/throttled: claims lanes of throttled tenants, as far as the worker's budget allows. */
#include <stdlib.h>

#include "base/error.h"
#include "relay/relay_internal.h"

enum { TENANTS_LISTED = 32 };

static int by_last_turn(const void *a, const void *b) {
  const trilha_throttled_tenant *x = a, *y = b;
  return (x->served_us > y->served_us) - (x->served_us < y->served_us);
}

/* Those that have waited longest come first. */
static trilha_status list_tenants(trilha_relay_round *round, const trilha_claim *claim, trilha_throttled_list *list,
                                  trilha_arena *arena, trilha_error *err) {
  trilha_outbox_store *store = round->worker->store;
  trilha_claim_schedule_begin_list(&round->schedule, list, trilha_clock_monotonic_ns());
  list->tenants = trilha_arena_array(arena, TRILHA_THROTTLED_KINDS * (size_t)claim->lanes, sizeof *list->tenants);
  if (list->tenants == NULL) return trilha_error_no_memory(err);
  const trilha_status status = store->op->throttled_tenants(store, claim, list, arena, err);
  if (status != TRILHA_OK) return status;
  trilha_claim_schedule_note_list(&round->schedule, list, trilha_clock_monotonic_ns());
  qsort(list->tenants, list->count, sizeof *list->tenants, by_last_turn);
  return TRILHA_OK;
}

/* The budget passes over a tenant only if that has a lane in flight, or if others have the credit. */
static int64_t tenants_to_list(const trilha_relay_round *round, trilha_throttled_room room) {
  const int64_t wide = room.quick > TENANTS_LISTED ? room.quick : TENANTS_LISTED;
  const int64_t enough = (room.quick > room.slow ? room.quick : room.slow) + (int64_t)round->open;
  return room.has_credit || enough > wide ? wide : enough;
}

static trilha_status claim_granted(trilha_relay_round *round, const trilha_lanes *lanes, size_t *ret_taken,
                                   trilha_error *err) {
  const int64_t now_ms = trilha_clock_monotonic_ns() / 1000000;
  const trilha_throttled_room room = trilha_budget_room(&round->budget, lanes, now_ms);
  if (room.slow + room.quick == 0) return TRILHA_OK;
  TRILHA_ARENA_SCOPED arena;
  trilha_arena_init(&arena, 0);
  trilha_claim claim = trilha_relay_claim_of(round, tenants_to_list(round, room));
  trilha_throttled_list list = {.with_slow = room.slow > 0};
  const trilha_status status = list_tenants(round, &claim, &list, &arena, err);
  if (status != TRILHA_OK) return status;
  claim.lanes = lanes->free;
  claim.grants = list.tenants;
  claim.grant_count = trilha_budget_grant(&round->budget, lanes, now_ms, list.tenants, list.count);
  claim.probe_ms = trilha_policy_probe_ms(&round->rules->policy);
  return claim.grant_count == 0 ? TRILHA_OK : trilha_relay_lease(round, &claim, ret_taken, err);
}

trilha_status trilha_relay_claim_throttled(trilha_relay_round *round, trilha_error *err) {
  const trilha_lanes lanes = trilha_relay_lanes(round);
  size_t taken = 0;
  const trilha_status status = claim_granted(round, &lanes, &taken, err);
  const int64_t now_ns = trilha_clock_monotonic_ns();
  const bool wants_idle_lanes = trilha_budget_wants_idle_lanes(&round->budget, &lanes, now_ns / 1000000);
  trilha_claim_schedule_note_throttled(&round->schedule, taken > 0, wants_idle_lanes, now_ns);
  return status;
}

trilha_status trilha_relay_claim_idle(trilha_relay_round *round, trilha_error *err) {
  trilha_lanes lanes = trilha_relay_lanes(round);
  lanes.idle = true;
  size_t taken = 0;
  const trilha_status status = claim_granted(round, &lanes, &taken, err);
  trilha_claim_schedule_note_idle(&round->schedule, taken > 0, trilha_clock_monotonic_ns());
  return status;
}
