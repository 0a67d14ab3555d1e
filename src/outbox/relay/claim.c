/* relay/claim: lanes that are due come under lease, and their messages are read. Nothing is sent before both
 * transactions are over (specification 001, rule 7). */
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/fault.h"
#include "relay/relay_internal.h"

void trilha_relay_put(trilha_relay_queue *queue, trilha_sending *lane) {
  lane->next = NULL;
  if (queue->tail == NULL)
    queue->head = lane;
  else
    queue->tail->next = lane;
  queue->tail = lane;
  queue->count++;
}

trilha_sending *trilha_relay_take(trilha_relay_queue *queue) {
  trilha_sending *lane = queue->head;
  if (lane == NULL) return NULL;
  queue->head = lane->next;
  if (queue->head == NULL) queue->tail = NULL;
  queue->count--;
  return lane;
}

/* --- a group ----------------------------------------------------------------------------------------------- */

static void free_group(trilha_relay_group *group) {
  trilha_arena_done(&group->arena);
  free(group->leases);
  free(group->lanes);
  free(group);
}

/* While a backlog lasts one group's memory is the next one's: pages that are given back to the system and taken again
 * for each claim were a fifth of a relay's time. */
static void put_group_by(trilha_relay_round *round, trilha_relay_group *group) {
  if (round->spare != NULL || round->window < group->room || round->window == TRILHA_RELAY_LANES_FIRST) {
    free_group(group);
    return;
  }
  trilha_arena_reset(&group->arena);
  round->spare = group;
}

void trilha_relay_forget_spare(trilha_relay_round *round) {
  if (round->spare != NULL) free_group(round->spare);
  round->spare = NULL;
}

void trilha_relay_close_lane(trilha_sending *lane) {
  trilha_relay_round *round = lane->round;
  trilha_relay_group *group = lane->group;
  if (lane->answer != NULL) trilha_relay_drop_answer(lane);
  round->open--;
  if (--group->open > 0) return;
  trilha_relay_window_judge(round, group);
  put_group_by(round, group);
}

static trilha_relay_group *make_group(trilha_relay_round *round, size_t lanes) {
  trilha_relay_group *spare = round->spare;
  if (spare != NULL && lanes <= spare->room) {
    round->spare = NULL;
    *spare = (trilha_relay_group){
        .arena = spare->arena, .leases = spare->leases, .lanes = spare->lanes, .room = spare->room};
    return spare;
  }
  trilha_relay_forget_spare(round);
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
static bool is_fresh(const reading *r, const trilha_outbox_row *row) {
  int64_t claimed_us = r->group->leases[row->lane].until_us - r->lease_ms * 1000;
  return row->created_at_us > claimed_us - TRILHA_RELAY_FRESH_MS * INT64_C(1000);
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
  lane->messages[lane->count] = *row; /* its texts live as long as the group */
  if (lane->count == 0 && is_fresh(r, row)) r->group->fresh = true;
  r->group->bytes += row->payload.size;
  lane->count++;
  return TRILHA_OK;
}

/* --- claiming ------------------------------------------------------------------------------------------------ */

/* Where the next claim begins, and whether the last ones came round without a lane: a claim looks at only so many
 * tenants. */
static void follow(trilha_relay_round *round, size_t lanes, trilha_text after) {
  if (!round->barren) {
    round->floored = round->wrapped = false;
    memcpy(round->barren_from, round->after, sizeof round->barren_from);
  }
  round->barren = lanes == 0;
  round->floored = round->floored || round->floors.floored;
  round->wrapped = round->wrapped || trilha_text_compare(after, trilha_text_of(round->after)) <= 0;
  snprintf(round->after, sizeof round->after, "%.*s", (int)after.size, after.data);
}

static bool came_round(const trilha_relay_round *round) {
  bool all = round->after[0] == '\0' || (round->wrapped && strcmp(round->after, round->barren_from) >= 0);
  return round->barren && all;
}

static void note_quota(trilha_relay *relay, unsigned quota) {
  unsigned least = atomic_load(&relay->tenant_lanes);
  while ((least == 0 || quota < least) && !atomic_compare_exchange_weak(&relay->tenant_lanes, &least, quota)) {
  }
}

/* What fails from here on is left to the next run: else one lane would fall due again while another is tried. */
static void note_first_lease(trilha_relay *relay, const trilha_lane_lease *first) {
  int64_t none = 0, begun_us = first->until_us - relay->options.lease_ms * INT64_C(1000);
  atomic_compare_exchange_strong(&relay->first_lease_us, &none, begun_us);
}

/* A lane that never failed is the best probe: it passes if only the failed messages are at fault. */
static bool prefers_untried(const trilha_relay_round *round) {
  return (round->gate.shut || round->gate.probe) && round->gate.failing && !round->probes_any;
}

static trilha_status lease(trilha_relay_round *round, trilha_relay_group *group, size_t lanes, trilha_error *err) {
  const trilha_relay_options *o = &round->worker->relay->options;
  trilha_outbox_store *store = round->worker->store;
  trilha_deadline end = trilha_deadline_in_ms(o->lease_ms);
  trilha_text after = {0};
  trilha_claim asked = {.destination = round->transport->destination,
                        .owner = trilha_text_of(round->worker->relay->owner),
                        .after = trilha_text_of(round->after),
                        .lanes = (int64_t)lanes,
                        .quota = trilha_relay_quota(round),
                        .lease_ms = o->lease_ms,
                        .failed_before_us = atomic_load(&round->worker->relay->first_lease_us),
                        .ret_gate = &round->gate};
  group->untried_only = prefers_untried(round);
  if (group->untried_only) asked.failed_before_us = 1;
  trilha_relay_floors_give(&round->floors, &asked);
  note_quota(round->worker->relay, (unsigned)asked.quota);
  group->begun_ns = trilha_clock_monotonic_ns();
  trilha_status status = store->op->claim(store, &asked, &group->arena, group->leases, &group->count, &after, err);
  if (status != TRILHA_OK) return status;
  if (o->once && group->count > 0) note_first_lease(round->worker->relay, &group->leases[0]);
  follow(round, group->count, after);
  for (size_t i = 0; i < group->count; i++)
    group->lanes[i] = (trilha_sending){
        .round = round, .group = group, .lease = &group->leases[i], .lease_end = end, .probe = round->gate.probe};
  return TRILHA_OK;
}

/* A transport that sends a run in one request gains from long ones. Few lanes get them, so memory stays bounded. */
static size_t run_for(const trilha_relay_round *round, size_t lanes) {
  const trilha_relay *relay = round->worker->relay;
  const size_t share = TRILHA_RELAY_CLAIM_MESSAGES / lanes;
  if (!round->extends || !relay->run_grows || share <= relay->options.run) return relay->options.run;
  return share < TRILHA_RELAY_RUN_MAX ? share : TRILHA_RELAY_RUN_MAX;
}

static trilha_status fill(trilha_relay_round *round, trilha_relay_group *group, trilha_error *err) {
  const trilha_relay_options *o = &round->worker->relay->options;
  trilha_outbox_store *store = round->worker->store;
  reading r = {.group = group, .lease_ms = o->lease_ms};
  if (group->count == 0) return TRILHA_OK;
  group->run = run_for(round, group->count);
  if (TRILHA_FAULT("relay.claim.after"))
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point relay.claim.after");
  const trilha_status status = trilha_relay_note_refusals(round, group->lanes, group->count, err);
  if (status != TRILHA_OK) return status;
  return store->op->fetch(store, round->transport->destination, group->leases, group->count, (int64_t)group->run,
                          TRILHA_RELAY_RUN_BYTES_MAX, &group->arena, keep_message, &r, err);
}

/* A lane is begun with its first message, or ended: what kills its workers is not tried for ever, and where there is
 * nothing (its producer has not committed) there is nothing to send. */
static void enter(trilha_sending *lane) {
  const trilha_relay_options *o = &lane->round->worker->relay->options;
  lane->outcome = (trilha_lane_outcome){
      .lease = lane->lease, .next_sequence = lane->lease->head_sequence, .drained = lane->count < lane->group->run};
  lane->round->open++;
  if (lane->lease->attempts >= o->attempts_max) {
    trilha_error_set(
        &lane->result.error, TRILHA_TIMEOUT, "LEASES_RAN_OUT",
        "no attempt is left after %lld of %lld: the last attempt's lease expired, or the limit was lowered",
        (long long)lane->lease->attempts, (long long)o->attempts_max);
    trilha_relay_fail(lane, TRILHA_TIMEOUT, lane->lease->attempts);
    trilha_relay_finish(lane);
  } else if (lane->count == 0) {
    trilha_relay_finish(lane);
  } else {
    trilha_relay_put(&lane->round->waiting, lane);
  }
}

/* Sleeping grows with the idleness, so that a busy relay answers in milliseconds and an idle one costs little. */
int64_t trilha_relay_idle_pause_ms(int64_t idle_ms, int64_t scan_ms) {
  int64_t pause = idle_ms / TRILHA_RELAY_IDLE_SHARE;
  if (pause < 1) pause = 1;
  return pause < scan_ms ? pause : scan_ms;
}

/* After a whole round without a lane: a relay that ends when nothing is due looks from the first lanes at once, others
 * when it is time. */
static void plan_after_nothing(trilha_relay_round *round, int64_t now) {
  const trilha_relay_options *o = &round->worker->relay->options;
  round->dry = !round->floored;
  round->floors.all_first = o->once && round->floored;
  round->claim_by = trilha_deadline_in_ms(
      round->floors.all_first ? 0 : trilha_relay_idle_pause_ms((now - round->busy_ns) / 1000000, o->scan_ms));
  if (round->floored)
    round->claim_by = trilha_deadline_earlier(round->claim_by, trilha_relay_floors_next(&round->floors));
}

static void plan_next(trilha_relay_round *round, size_t lanes, bool untried_only) {
  int64_t now = trilha_clock_monotonic_ns();
  if (lanes > 0) round->busy_ns = now;
  if (lanes > 0 || round->gate.shut) round->probes_any = false;
  round->dry = false;
  round->claim_by = trilha_deadline_in_ms(0);
  if (round->gate.shut)
    round->floored = false; /* no tenant has anything to give */
  else if (!came_round(round))
    return;
  round->barren = false;
  if (untried_only && !round->gate.shut)
    round->probes_any = round->floors.all_first = true; /* at once, and from before the lanes that were passed by */
  else
    plan_after_nothing(round, now);
}

static size_t room_in(trilha_relay_round *round) {
  const trilha_transport *transport = round->transport;
  size_t room = round->window > round->open ? round->window - round->open : 0;
  if (room == 0 || transport->capacity == NULL) return room;
  int64_t again_ms = 0;
  size_t most = transport->capacity(transport->user, &again_ms);
  round->wide = most >= TRILHA_RELAY_WIDE_CAPACITY && most != SIZE_MAX; /* which only means "not held" */
  most = most > round->waiting.count ? most - round->waiting.count : 0;
  if (most == 0) { /* lanes stay where they are: nothing is attempted */
    int64_t scan = round->worker->relay->options.scan_ms;
    round->dry = true;
    round->claim_by = trilha_deadline_in_ms(again_ms < 1 ? 1 : again_ms < scan ? again_ms : scan);
  }
  return room < most ? room : most;
}

trilha_status trilha_relay_claim(trilha_relay_round *round, trilha_error *err) {
  if (!trilha_deadline_passed(round->claim_by)) return TRILHA_OK;
  size_t lanes = room_in(round);
  if (lanes == 0) return TRILHA_OK;
  trilha_relay_group *group = make_group(round, lanes);
  if (group == NULL) return trilha_error_no_memory(err);
  trilha_status status = lease(round, group, lanes, err);
  bool untried_only = group->untried_only;
  if (status == TRILHA_OK) status = fill(round, group, err);
  if (status == TRILHA_OK) trilha_relay_store_answered(round->worker);
  if (status != TRILHA_OK) round->worker->outage.with_lanes = group->count > 0;
  if (status != TRILHA_OK || group->count == 0) {
    free_group(group); /* the leases of what could not be read run out */
    trilha_relay_forget_spare(round);
    if (status != TRILHA_OK) return status;
    plan_next(round, 0, untried_only);
    return trilha_relay_resume(round, err);
  }
  size_t count = group->count;
  group->open = count;
  group->window = round->window;
  for (size_t i = 0; i < count; i++) enter(&group->lanes[i]);
  plan_next(round, count, untried_only);
  return trilha_relay_resume(round, err);
}
