/* relay/claim: lanes that are due come under lease, and their messages are read. Nothing is sent before both
 * transactions are over (specification 001, rule 7). */
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/fault.h"
#include "relay/relay_internal.h"

enum { QUEUE_LOOK_MS = 5 }; /* nothing tells the worker that a handler has begun its call */

/* --- a group ----------------------------------------------------------------------------------------------- */

static void free_group(trilha_relay_group *group) {
  trilha_arena_done(&group->arena);
  trilha_arena_done(&group->fetched);
  free(group->leases);
  free(group->lanes);
  free(group);
}

/* While a backlog lasts one group's memory is the next one's: pages that are given back to the system and taken again
 * for each claim were a fifth of a relay's time. */
static void put_group_by(trilha_relay_round *round, trilha_relay_group *group) {
  if (round->cached != NULL || round->window < group->room || round->window == TRILHA_RELAY_LANES_FIRST) {
    free_group(group);
    return;
  }
  trilha_arena_reset(&group->arena);
  trilha_arena_reset(&group->fetched);
  round->cached = group;
}

void trilha_relay_free_cached_group(trilha_relay_round *round) {
  if (round->cached != NULL) free_group(round->cached);
  round->cached = NULL;
}

void trilha_relay_close_lane(trilha_sending *lane) {
  trilha_relay_round *round = lane->round;
  trilha_relay_group *group = lane->group;
  trilha_relay_set_state(lane, TRILHA_LANE_CLOSED);
  if (lane->isolated) trilha_relay_end_isolation(lane);
  if (lane->answer != NULL || lane->cause != NULL) trilha_relay_drop_answer(lane);
  trilha_budget_return(&round->budget, &lane->ticket, trilha_relay_use_of(lane), round->settled_ms);
  trilha_relay_memory_release(lane);
  round->open--;
  trilha_relay_window_note_close(round, group);
  if (--group->open > 0) return;
  trilha_suspects_leave();
  trilha_relay_window_judge(round, group);
  put_group_by(round, group);
}

static trilha_relay_group *make_group(trilha_relay_round *round, size_t lanes) {
  trilha_relay_group *cached = round->cached;
  if (cached != NULL && lanes <= cached->room) {
    round->cached = NULL;
    *cached = (trilha_relay_group){.arena = cached->arena,
                                   .fetched = cached->fetched,
                                   .leases = cached->leases,
                                   .lanes = cached->lanes,
                                   .room = cached->room};
    return cached;
  }
  trilha_relay_free_cached_group(round);
  trilha_relay_group *group = calloc(1, sizeof *group);
  if (group == NULL) return NULL;
  group->room = lanes;
  group->leases = calloc(lanes, sizeof *group->leases);
  group->lanes = calloc(lanes, sizeof *group->lanes);
  if (group->leases != NULL && group->lanes != NULL) return group;
  free_group(group);
  return NULL;
}

/* --- reading what is to be sent ------------------------------------------------------------------------------ */

typedef struct reading {
  trilha_relay_group *group;
  int64_t lease_ms;
} reading;

/* By the database's clock: the lease began when the lane was claimed. */
static void note_age(const reading *r, const trilha_outbox_row *head) {
  trilha_relay_group *group = r->group;
  const trilha_lane_lease *lease = &group->leases[head->lane];
  const int64_t age_ms = (lease->until_us - head->created_at_us) / 1000 - r->lease_ms;
  if (lease->failed_us == 0 && age_ms > group->oldest_ms) group->oldest_ms = age_ms;
  if (age_ms >= TRILHA_RELAY_FRESH_MS) return;
  if (!group->fresh || age_ms < group->youngest_ms) group->youngest_ms = age_ms;
  group->fresh = true;
}

static trilha_status keep_message(void *user, const trilha_outbox_row *row, trilha_error *err) {
  const reading *r = user;
  trilha_arena *arena = &r->group->arena;
  trilha_sending *lane = &r->group->lanes[row->lane];
  if (lane->count == r->group->run) return TRILHA_OK;
  const size_t usual = lane->round->worker->relay->options.run;
  if (lane->count == 0 || lane->count == usual) {
    trilha_outbox_row *more = trilha_arena_array(arena, lane->count == 0 ? usual : r->group->run, sizeof *more);
    if (more == NULL) return trilha_error_no_memory(err);
    if (lane->count > 0) memcpy(more, lane->messages, lane->count * sizeof *more);
    lane->messages = more;
  }
  lane->messages[lane->count] = *row; /* its texts live as long as the lane */
  if (lane->count == 0) note_age(r, row);
  r->group->in_transition |= row->in_transition;
  r->group->bytes += row->payload.size;
  lane->count++;
  return TRILHA_OK;
}

/* --- claiming ------------------------------------------------------------------------------------------------ */

/* While the worker waits, its watch finds the lanes that fall due. */
static void plan_next(trilha_relay_round *round, size_t lanes, trilha_text after) {
  const trilha_usual_result result = {.after = after,
                                      .lanes = (int64_t)lanes,
                                      .is_lone = lanes == 1 && after.size == 0 && trilha_relay_is_idle(round, 2),
                                      .skipped = round->gate.skipped,
                                      .is_out = round->gate.outage_since_us != 0,
                                      .partial = round->floors.floored,
                                      .shut = round->gate.shut};
  const trilha_usual_plan plan =
      trilha_claim_schedule_note_usual(&round->schedule, &result, trilha_clock_monotonic_ns());
  trilha_batching_note_claim(&round->batching);
  if (plan.action == TRILHA_PLAN_RESCAN) round->floors.all_first = true;
  if (plan.action != TRILHA_PLAN_WAIT) return;
  trilha_watch_arm(&round->watch, 0, plan.pause_ms);
  if (plan.rest_until_ns != 0) trilha_watch_skip_question(&round->watch, plan.rest_until_ns);
  trilha_claim_schedule_postpone_usual(&round->schedule, trilha_watch_recheck(&round->watch).monotonic_ns);
  if (plan.known_only) trilha_claim_schedule_wake_usual(&round->schedule, plan.rest_until_ns);
  if (!plan.partial) return;
  /* A claim without room visits no tenant, so a full look that is due stays due. */
  const int64_t full_look_ns = trilha_relay_floors_next(&round->floors).monotonic_ns;
  const int64_t soonest_ns = trilha_relay_is_limited(round) ? trilha_deadline_in_ms(plan.pause_ms).monotonic_ns : 0;
  trilha_claim_schedule_wake_usual(&round->schedule, full_look_ns > soonest_ns ? full_look_ns : soonest_ns);
}

static void note_quota(trilha_relay *relay, unsigned quota) {
  unsigned least = atomic_load(&relay->tenant_lanes);
  while ((least == 0 || quota < least) && !atomic_compare_exchange_weak(&relay->tenant_lanes, &least, quota)) {
  }
}

/* What fails from here on is left to the next run: else one lane would fall due again while another is tried. */
static void note_first_lease(const trilha_relay_round *round, const trilha_lane_lease *first) {
  int64_t none = 0, begun_us = first->until_us - round->rules->lease_ms * 1000;
  atomic_compare_exchange_strong(&round->worker->relay->first_lease_us, &none, begun_us);
}

trilha_claim trilha_relay_claim_of(trilha_relay_round *round, int64_t lanes) {
  trilha_relay *relay = round->worker->relay;
  return (trilha_claim){.destination = round->transport->destination,
                        .owner = trilha_text_of(relay->owner),
                        .after = trilha_text_of(round->schedule.after),
                        .lanes = lanes,
                        .quota = relay->quota_grows ? 0 : relay->options.tenant_quota,
                        .lease_ms = round->rules->lease_ms,
                        .failed_before_us = trilha_relay_failed_before_us(round),
                        .ret_gate = &round->gate,
                        .max_in_flight = round->rules->max_in_flight,
                        .limits = round->rules->claim,
                        .started_us = round->worker->started_us};
}

static trilha_status lease(trilha_relay_round *round, trilha_relay_group *group, const trilha_claim *asked,
                           trilha_error *err) {
  const trilha_relay_options *o = &round->worker->relay->options;
  trilha_outbox_store *store = round->worker->store;
  trilha_deadline end = trilha_deadline_in_ms(round->rules->lease_ms);
  trilha_text after = {0};
  const bool was_shut = round->gate.shut;
  group->begun_ns = trilha_clock_monotonic_ns();
  trilha_status status = store->op->claim(store, asked, &group->arena, group->leases, &group->count, &after, err);
  if (status != TRILHA_OK) return status;
  trilha_relay_route_found(round);
  if (round->gate.shut && !was_shut) trilha_relay_log_crash_pause(round);
  if (o->once && group->count > 0) note_first_lease(round, &group->leases[0]);
  if (round->gate.any_suspect && round->isolation.aggregate_id == 0) trilha_relay_look_for_suspect(round);
  if (group->count > 0) round->served_ns = group->begun_ns;
  if (asked->grant_count == 0 && asked->suspect == 0)
    plan_next(round, group->count, trilha_relay_next_tenant_after(round, group, after));
  for (size_t i = 0; i < group->count; i++)
    group->lanes[i] = (trilha_sending){.round = round,
                                       .group = group,
                                       .lease = &group->leases[i],
                                       .lease_end = end,
                                       .claimed_us = group->leases[i].until_us - asked->lease_ms * 1000,
                                       .probe = round->gate.probe,
                                       .isolated = asked->suspect != 0,
                                       .outage_since_us = round->gate.outage_since_us};
  return TRILHA_OK;
}

static const trilha_throttled_tenant *grant_of(const trilha_claim *asked, trilha_text tenant) {
  for (size_t i = 0; i < asked->grant_count; i++)
    if (trilha_text_equal(asked->grants[i].tenant_id, tenant)) return &asked->grants[i];
  return NULL;
}

/* Enters the group's lanes in the worker's budget: all of them, or none. */
static trilha_status charge(trilha_relay_round *round, trilha_relay_group *group, const trilha_claim *asked,
                            trilha_error *err) {
  const int64_t now_ms = group->begun_ns / 1000000;
  for (size_t i = 0; i < group->count; i++) {
    trilha_sending *lane = &group->lanes[i];
    const trilha_throttled_tenant *grant = grant_of(asked, lane->lease->tenant_id);
    if (grant != NULL && trilha_breaker_is_outage(grant->state)) {
      lane->outage_since_us = grant->failing_since_us;
      lane->probe |= grant->state == TRILHA_BREAKER_HELD;
    }
    if (trilha_budget_take(&round->budget, lane->lease->tenant_id, grant, lane->lease->failed_us != 0, now_ms,
                           &lane->ticket))
      continue;
    while (i-- > 0) trilha_budget_return(&round->budget, &group->lanes[i].ticket, TRILHA_LANE_UNUSED, now_ms);
    return trilha_error_no_memory(err);
  }
  return TRILHA_OK;
}

/* A transport that sends a run in one request gains from long ones. Few lanes get them, so memory stays bounded. */
static size_t run_for(const trilha_relay_round *round, size_t lanes) {
  const trilha_relay *relay = round->worker->relay;
  const size_t share = TRILHA_RELAY_CLAIM_MESSAGES / lanes;
  if (round->rules->claim.has_rate) return 2; /* the second only shows whether the lane has more */
  if (!round->extends || !relay->run_grows || share <= relay->options.run) return relay->options.run;
  return share < TRILHA_RELAY_RUN_MAX ? share : TRILHA_RELAY_RUN_MAX;
}

static trilha_status fill(trilha_relay_round *round, trilha_relay_group *group, trilha_error *err) {
  trilha_outbox_store *store = round->worker->store;
  reading r = {.group = group, .lease_ms = round->rules->lease_ms};
  if (group->count == 0) return TRILHA_OK;
  group->run = run_for(round, group->count);
  if (TRILHA_FAULT("relay.claim.after"))
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point relay.claim.after");
  const trilha_fetch_limits limits = {.run = (int64_t)group->run,
                                      .run_bytes = TRILHA_RELAY_RUN_BYTES_MAX,
                                      .bytes = trilha_relay_memory_reserve(round, group)};
  const trilha_status status = store->op->fetch(store, round->transport->destination, group->leases, group->count,
                                                limits, &group->fetched, keep_message, &r, err);
  trilha_relay_memory_unreserve(limits.bytes);
  group->is_cut = (int64_t)group->bytes >= limits.bytes;
  return status;
}

/* A lane is begun with its first message, or ended: what kills its workers is not tried for ever, and where there is
 * nothing (its producer has not committed) there is nothing to send. */
static void enter(trilha_sending *lane, bool sends) {
  lane->outcome =
      (trilha_lane_outcome){.lease = lane->lease,
                            .next_sequence = lane->lease->head_sequence,
                            .kind = lane->count < lane->group->run ? TRILHA_LANE_DRAINED : TRILHA_LANE_RELEASED};
  lane->round->open++;
  trilha_relay_shorten_suspect_run(lane);
  if (lane->round->rules->claim.has_rate && lane->count > 1) lane->count = 1; /* the claim has counted one */
  if (lane->count == 0 && lane->group->is_cut) sends = false;
  if (!sends) lane->outcome.kind = TRILHA_LANE_RELEASED;
  if (!sends || trilha_relay_fail_if_exhausted(lane) || lane->count == 0) {
    trilha_relay_finish(lane);
    return;
  }
  trilha_relay_log_if_suspect(lane);
  trilha_relay_await_turn(lane);
}

static void enter_group(trilha_relay_round *round, trilha_relay_group *group, bool sends) {
  group->open = group->count;
  trilha_suspects_enter_anyway();
  if (group->lanes->isolated) round->isolation.lane = group->lanes;
  trilha_relay_memory_hold(round, group);
  trilha_relay_window_note_claim(round, group);
  if (trilha_relay_may_postpone(round))
    for (size_t i = 0; i < group->count; i++) trilha_batching_note_tenant(&round->batching, group->leases[i].tenant_id);
  for (size_t i = 0; i < group->count; i++) enter(&group->lanes[i], sends);
}

static size_t room_in(trilha_relay_round *round) {
  const trilha_transport *transport = round->transport;
  size_t room = trilha_relay_window_room(round);
  if (room == 0) return 0;
  int64_t again_ms = 0;
  size_t most = transport->capacity == NULL ? SIZE_MAX : transport->capacity(transport->user, &again_ms);
  round->wide = most >= TRILHA_RELAY_WIDE_CAPACITY && most != SIZE_MAX; /* which only means "not held" */
  round->in_process = round->worker->relay->hosted && most != SIZE_MAX; /* its webhooks report no limit */
  most = most > round->waiting.count ? most - round->waiting.count : 0;
  const size_t queue_room = trilha_relay_queue_room(round);
  if (queue_room < most) {
    most = queue_room;
    again_ms = QUEUE_LOOK_MS;
  }
  if (most == 0) { /* lanes stay where they are: nothing is attempted */
    int64_t scan = round->worker->relay->options.scan_ms;
    trilha_watch_arm(&round->watch, 0, scan);
    trilha_claim_schedule_note_blocked(&round->schedule, trilha_deadline_in_ms(again_ms < 1      ? 1
                                                                               : again_ms < scan ? again_ms
                                                                                                 : scan)
                                                             .monotonic_ns);
  }
  return room < most ? room : most;
}

trilha_lanes trilha_relay_lanes(trilha_relay_round *round) {
  const trilha_relay *relay = round->worker->relay;
  const trilha_transport *transport = round->transport;
  int64_t concurrency = relay->lanes_grow ? TRILHA_RELAY_LANES_FIRST : relay->options.lanes;
  if (transport->begin == NULL && transport->at_once < concurrency) concurrency = transport->at_once;
  if (round->rules->max_in_flight != 0 && round->rules->max_in_flight < concurrency)
    concurrency = round->rules->max_in_flight;
  trilha_lanes lanes = {.window = (int64_t)round->window,
                        .free = (int64_t)room_in(round),
                        .share = trilha_relay_quota(round),
                        .concurrency = concurrency,
                        .destination_out = round->gate.outage_since_us != 0};
  trilha_relay_memory_divide(round, &lanes);
  return lanes;
}

trilha_status trilha_relay_lease(trilha_relay_round *round, const trilha_claim *claim, size_t *ret_count,
                                 trilha_error *err) {
  trilha_relay_group *group = make_group(round, (size_t)claim->lanes);
  if (group == NULL) return trilha_error_no_memory(err);
  trilha_status status = lease(round, group, claim, err);
  if (status == TRILHA_OK) status = fill(round, group, err);
  if (status == TRILHA_OK) status = trilha_relay_place(round, group, err);
  if (status == TRILHA_OK) status = charge(round, group, claim, err);
  if (status == TRILHA_OK) trilha_relay_store_answered(round->worker);
  if (status != TRILHA_OK) round->worker->outage.with_lanes = group->count > 0;
  if (status != TRILHA_OK || group->count == 0) {
    free_group(group); /* the leases of what could not be read run out */
    trilha_relay_free_cached_group(round);
    return status;
  }
  *ret_count = group->count;
  enter_group(round, group, true);
  if (!trilha_relay_trusts_group(round->worker, group)) trilha_relay_give_back(round);
  return TRILHA_OK;
}

static bool is_same_lease(const trilha_lane_lease *a, const trilha_lane_lease *b) {
  return a->token == b->token && a->until_us == b->until_us;
}

/* A producer that repeats a message's id fails, and its reservation leads to the first message's lease. */
static bool holds(const trilha_relay_round *round, const trilha_lane_lease *lease) {
  bool found = false;
  for (const trilha_sending *l = round->calls; l != NULL; l = l->older_call) found |= is_same_lease(l->lease, lease);
  for (const trilha_sending *l = round->waiting.head; l != NULL; l = l->next) found |= is_same_lease(l->lease, lease);
  for (const trilha_sending *l = round->finished.head; l != NULL; l = l->next) found |= is_same_lease(l->lease, lease);
  return found;
}

/* Without memory the text stays absent, and the relay settles. */
static void describe_saved_lease(trilha_sending *lane) {
  const trilha_lane_lease *lease = lane->lease;
  char text[96];
  (void)snprintf(text, sizeof text, "{%lld,%lld,%lld,%lld}", (long long)lease->aggregate_id, (long long)lease->token,
                 (long long)lease->place, (long long)lease->until_us);
  const char *copy = trilha_arena_copy(&lane->group->arena, trilha_text_of(text));
  if (copy != NULL) lane->saved_lease = trilha_text_of(copy);
}

trilha_status trilha_relay_take_saved_lane(trilha_relay_round *round, const trilha_relay_reservation *reservation,
                                           bool sends, trilha_error *err) {
  const trilha_relay *relay = round->worker->relay;
  trilha_outbox_store *store = round->worker->store;
  trilha_relay_group *group = make_group(round, 1);
  if (group == NULL) return trilha_error_no_memory(err);
  reading r = {.group = group, .lease_ms = round->rules->lease_ms};
  group->count = 1;
  group->run = relay->options.run;
  group->begun_ns = reservation->begun_ns;
  group->lanes[0] = (trilha_sending){
      .round = round, .group = group, .lease = group->leases, .lease_end = {group->begun_ns + r.lease_ms * 1000000}};
  trilha_saved_lane saved = {.destination = round->transport->destination,
                             .owner = trilha_text_of(relay->owner),
                             .message_id = reservation->message_id,
                             .lease_ms = r.lease_ms,
                             .server_us = round->gate.server_us,
                             .ret_lease = group->leases};
  if (reservation->report != NULL && reservation->message != NULL &&
      !trilha_deadline_passed(reservation->report_trusted_until)) {
    saved.report = trilha_text_of(reservation->report);
    saved.given = trilha_text_of(reservation->message);
  }
  trilha_status status = store->op->read_saved_lane(store, &saved, &group->arena, err);
  const bool is_new = status == TRILHA_OK && saved.is_found && !holds(round, group->leases);
  if (is_new) status = keep_message(&r, &saved.head, err);
  if (is_new && status == TRILHA_OK) status = trilha_relay_place(round, group, err);
  if (is_new && status == TRILHA_OK) status = charge(round, group, &(trilha_claim){0}, err);
  if (is_new && status == TRILHA_OK) {
    if (!group->in_transition) describe_saved_lease(group->lanes); /* else its settlement may wake other lanes */
    enter_group(round, group, sends && saved.is_free && trilha_relay_trusts_group(round->worker, group));
  } else {
    free_group(group);
    trilha_relay_claim_soon(round);
  }
  return status;
}

void trilha_relay_claim_soon(trilha_relay_round *round) {
  trilha_claim_schedule_wake_usual(&round->schedule, trilha_clock_monotonic_ns());
}

void trilha_relay_rescan(trilha_relay_round *round) {
  round->floors.all_first = true;
  trilha_claim_schedule_restart_round(&round->schedule, trilha_clock_monotonic_ns());
}

/* A batch's lanes finish together. Smaller claims keep several under way, so that one is settled and the next claimed
 * while the log stores another. */
static int64_t lanes_to_claim(const trilha_relay_round *round, const trilha_lanes *lanes) {
  enum { BATCH = TRILHA_RELAY_BATCHED_LANES / 4 }; /* two fit in one tenant's share */
  return round->send_heads != NULL && lanes->free > BATCH ? BATCH : lanes->free;
}

static trilha_status claim_usual(trilha_relay_round *round, trilha_error *err) {
  trilha_watch_disarm(&round->watch);
  const trilha_lanes lanes = trilha_relay_lanes(round);
  if (lanes.free == 0) return TRILHA_OK;
  const bool known_only = trilha_claim_schedule_begin_usual(&round->schedule, trilha_clock_monotonic_ns());
  trilha_claim asked = trilha_relay_claim_of(round, lanes_to_claim(round, &lanes));
  asked.known_only = known_only;
  asked.crowded = trilha_claim_schedule_is_crowded(&round->schedule);
  trilha_relay_floors_give(&round->floors, &asked);
  asked.shares = round->shares;
  asked.share =
      trilha_budget_shares(&round->budget, &lanes, round->floors.begun_ns / 1000000, round->shares, &asked.share_count);
  trilha_relay_divide_rate(round, &asked);
  note_quota(round->worker->relay, (unsigned)lanes.share);
  size_t count = 0;
  return trilha_relay_lease(round, &asked, &count, err);
}

static trilha_claim_schedule_view view_of(const trilha_relay_round *round) {
  return (trilha_claim_schedule_view){
      .has_room = trilha_relay_window_room(round) > 0,
      .one_free_lane = (round->window <= 1 || round->rules->max_in_flight == 1) && round->open == 0,
      .any_throttled = round->gate.any_throttled};
}

static trilha_status claim_as_scheduled(trilha_relay_round *round, trilha_error *err) {
  trilha_turn_step step = TRILHA_TURN_BEGUN;
  trilha_status status = TRILHA_OK;
  while (status == TRILHA_OK) {
    switch (trilha_claim_schedule_next(&round->schedule, &step, view_of(round), trilha_clock_monotonic_ns())) {
      case TRILHA_CLAIM_THROTTLED:
        status = trilha_relay_claim_throttled(round, err);
        break;
      case TRILHA_CLAIM_USUAL:
        status = claim_usual(round, err);
        break;
      case TRILHA_CLAIM_IDLE:
        status = trilha_relay_claim_idle(round, err);
        break;
      case TRILHA_CLAIM_NONE:
        return TRILHA_OK;
    }
    if (status == TRILHA_OK && round->gate.any_expired) return trilha_relay_end_expired_leases(round, err);
  }
  return status;
}

/* A round that has to yield may have a suspect that should go first. */
trilha_status trilha_relay_claim(trilha_relay_round *round, trilha_error *err) {
  const bool yielded = round->yields;
  round->yields = round->isolation.holds_round || !trilha_suspects_enter();
  if (round->yields && !yielded) trilha_relay_look_for_suspect(round);
  if (round->yields) return TRILHA_OK;
  const trilha_status status = claim_as_scheduled(round, err);
  trilha_suspects_leave();
  return status;
}
