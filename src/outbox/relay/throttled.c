/* relay/throttled: claims lanes of throttled tenants, as far as the worker's budget allows. */
#include "base/error.h"
#include "relay/relay_internal.h"

enum { TENANTS_LISTED = 32 };

static trilha_status claim_granted(trilha_relay_round *round, const trilha_lanes *lanes, size_t *ret_taken,
                                   trilha_error *err) {
  trilha_outbox_store *store = round->worker->store;
  const int64_t now_ms = trilha_clock_monotonic_ns() / 1000000;
  const trilha_throttled_room room = trilha_budget_room(&round->budget, lanes, now_ms);
  if (room.slow + room.quick == 0) return TRILHA_OK;
  TRILHA_ARENA_SCOPED arena;
  trilha_arena_init(&arena, 0);
  trilha_claim claim = trilha_relay_claim_of(round, room.quick > TENANTS_LISTED ? room.quick : TENANTS_LISTED);
  trilha_throttled_tenant *tenants = trilha_arena_array(&arena, 2 * (size_t)claim.lanes, sizeof *tenants);
  if (tenants == NULL) return trilha_error_no_memory(err);
  size_t count = 0;
  const trilha_status status = store->op->throttled_tenants(store, &claim, room.slow > 0, &arena, tenants, &count, err);
  if (status != TRILHA_OK) return status;
  claim.lanes = lanes->free;
  claim.grants = tenants;
  claim.grant_count = trilha_budget_grant(&round->budget, lanes, now_ms, tenants, count);
  claim.probe_ms = trilha_policy_probe_ms(&round->worker->relay->policy);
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
