/* relay/throttled: claims lanes of throttled tenants, as far as the worker's budget allows. It runs before the usual
 * claim, so that a backlog of healthy tenants cannot keep a probe from being sent. */
#include "base/error.h"
#include "relay/relay_internal.h"

enum { POLL_MS = 250, TENANTS_LISTED = 32 };

void trilha_relay_claim_throttled_soon(trilha_relay_round *round) {
  round->throttled_by = trilha_deadline_in_ms(0);
  round->throttled_dry = false;
}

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

void trilha_relay_yield_to_healthy(trilha_relay_round *round) {
  round->yield_until = trilha_deadline_in_ms(TRILHA_BREAKER_PAUSE_MS_MAX);
}

/* A single lane cannot be divided. Healthy tenants get it first, except once in each pause between probes. */
static trilha_status offer_single_lane(trilha_relay_round *round, trilha_error *err) {
  if ((round->window > 1 && round->max_in_flight != 1) || round->open > 0) return TRILHA_OK;
  if (trilha_deadline_passed(round->yield_until)) {
    trilha_relay_yield_to_healthy(round);
    return TRILHA_OK;
  }
  trilha_relay_claim_soon(round);
  return trilha_relay_claim(round, err);
}

trilha_status trilha_relay_claim_throttled(trilha_relay_round *round, trilha_error *err) {
  if (!round->gate.any_throttled || trilha_relay_window_room(round) == 0 ||
      !trilha_deadline_passed(round->throttled_by))
    return TRILHA_OK;
  trilha_status status = offer_single_lane(round, err);
  if (status != TRILHA_OK || trilha_relay_window_room(round) == 0) return status;
  const trilha_lanes lanes = trilha_relay_lanes(round);
  const int64_t scan_ms = round->worker->relay->options.scan_ms;
  size_t taken = 0;
  status = claim_granted(round, &lanes, &taken, err);
  round->wants_spare = trilha_budget_wants_spare(&round->budget, &lanes, trilha_clock_monotonic_ns() / 1000000);
  round->throttled_dry = taken == 0;
  round->throttled_by = trilha_deadline_in_ms(taken > 0 ? 0 : scan_ms < POLL_MS ? scan_ms : POLL_MS);
  return status;
}

trilha_status trilha_relay_claim_spare(trilha_relay_round *round, trilha_error *err) {
  /* The usual claim stays due until a whole round of tenants has given nothing. */
  if (!round->wants_spare || trilha_deadline_passed(round->claim_by)) return TRILHA_OK;
  round->wants_spare = false;
  trilha_lanes lanes = trilha_relay_lanes(round);
  lanes.spare = true;
  size_t taken = 0;
  const trilha_status status = claim_granted(round, &lanes, &taken, err);
  if (taken > 0) trilha_relay_claim_throttled_soon(round);
  return status;
}
