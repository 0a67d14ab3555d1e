/* policy/schedule: see schedule.h. */
#include "policy/schedule.h"

#include <stdio.h>
#include <string.h>

#include "policy/bounds.h"
#include "policy/policy.h"

enum {
  THROTTLED_POLL_MS = 250,
  POLLS_PER_GAP = 4, /* in the time between two claims that found lanes */
  REST_FACTOR = 4,   /* after a round of empty claims, as a multiple of its duration */
  REST_MS_MAX = 1000,
  FREE_SKIPS = 32,       /* of one list, or of a walk in an outage */
  FREE_WALK_SKIPS = 128, /* of another walk: the watcher's polls skip so many for about what the rate allows */
  SKIPS_PER_LANE = 8     /* cost less than the lane's delivery, so they are free too */
};
static const int64_t NS_PER_MS = 1000000;

void trilha_claim_schedule_init(trilha_claim_schedule *schedule, trilha_claim_schedule_options options,
                                int64_t now_ns) {
  *schedule = (trilha_claim_schedule){.options = options, .found_ns = now_ns};
}

/* --- asking ------------------------------------------------------------------------------------------------------- */

static void put_healthy_first(trilha_claim_schedule *s, int64_t now_ns) {
  s->healthy_first_until_ns = now_ns + TRILHA_BREAKER_PAUSE_MS_MAX * NS_PER_MS;
}

/* A single lane cannot be divided. Healthy tenants get it first, except once in each pause between probes. */
static bool offers_lane_to_healthy(trilha_claim_schedule *s, int64_t now_ns) {
  if (now_ns < s->healthy_first_until_ns) return true;
  put_healthy_first(s, now_ns);
  return false;
}

trilha_claim_kind trilha_claim_schedule_next(trilha_claim_schedule *s, trilha_turn_step *step,
                                             trilha_claim_schedule_view view, int64_t now_ns) {
  const bool throttled_due = view.any_throttled && view.has_room && now_ns >= s->throttled_ns;
  if (*step == TRILHA_TURN_BEGUN && throttled_due && view.one_free_lane && offers_lane_to_healthy(s, now_ns)) {
    *step = TRILHA_TURN_HEALTHY_FIRST;
    trilha_claim_schedule_wake_usual(s, now_ns);
    return TRILHA_CLAIM_USUAL;
  }
  if (*step < TRILHA_TURN_AFTER_THROTTLED && throttled_due) {
    *step = TRILHA_TURN_AFTER_THROTTLED;
    return TRILHA_CLAIM_THROTTLED;
  }
  if (*step < TRILHA_TURN_AFTER_USUAL && view.has_room && now_ns >= s->usual_ns) {
    *step = TRILHA_TURN_AFTER_USUAL;
    return TRILHA_CLAIM_USUAL;
  }
  const bool idle_due = *step < TRILHA_TURN_OVER && s->wants_idle_lanes && now_ns < s->usual_ns;
  *step = TRILHA_TURN_OVER;
  if (idle_due) s->wants_idle_lanes = false;
  return idle_due ? TRILHA_CLAIM_IDLE : TRILHA_CLAIM_NONE;
}

bool trilha_claim_schedule_begin_usual(trilha_claim_schedule *s, int64_t now_ns) {
  if (!s->walk.rests || now_ns < s->walk.rest_until_ns) return s->walk.rests;
  s->walk.rests = s->empty.open = false;
  memcpy(s->after, s->walk.rests_after, strlen(s->walk.rests_after) + 1);
  return false;
}

bool trilha_claim_schedule_is_crowded(const trilha_claim_schedule *s) {
  return s->walk.crowded;
}

void trilha_claim_schedule_begin_list(const trilha_claim_schedule *s, trilha_throttled_list *list, int64_t now_ns) {
  const trilha_list_marks *marks = &s->marks[list->with_slow];
  if (now_ns < marks->rest_until_ns) memcpy(list->from_us, marks->from_us, sizeof list->from_us);
}

int64_t trilha_claim_schedule_due_ns(const trilha_claim_schedule *s, bool any_throttled) {
  return any_throttled ? least(s->usual_ns, s->throttled_ns) : s->usual_ns;
}

bool trilha_claim_schedule_is_exhausted(const trilha_claim_schedule *s, bool any_throttled) {
  return s->usual_exhausted && (!any_throttled || s->throttled_exhausted);
}

bool trilha_claim_schedule_has_caught_up(const trilha_claim_schedule *s) {
  return s->has_caught_up;
}

/* --- results of claims -------------------------------------------------------------------------------------------- */

static void advance(trilha_claim_schedule *s, const trilha_usual_result *result, int64_t now_ns) {
  trilha_empty_round *empty = &s->empty;
  if (!empty->open) {
    empty->partial = false;
    empty->wraps = 0;
    empty->begun_ns = now_ns;
    memcpy(empty->begun_after, s->after, strlen(s->after) + 1);
  }
  empty->open = result->lanes == 0 || result->is_lone;
  empty->partial |= result->partial;
  empty->wraps += trilha_text_compare(result->after, trilha_text_of(s->after)) <= 0;
  if (result->after.data == s->after) return; /* a claim without room stays where it was */
  snprintf(s->after, sizeof s->after, "%.*s", (int)result->after.size, result->after.data);
}

/* One claim can pass both the round's beginning and the last tenant. */
static bool has_come_round(const trilha_claim_schedule *s) {
  const bool has_passed_beginning = s->empty.wraps > (strcmp(s->after, s->empty.begun_after) < 0);
  return s->empty.open && (s->after[0] == '\0' || has_passed_beginning);
}

/* While the destination accepts nothing, a scan is unlikely to find a healthy tenant. */
static int64_t rest_ns_after(const trilha_claim_schedule *s, int64_t skipped) {
  if (skipped <= FREE_SKIPS || s->options.once) return 0;
  const int64_t rate = s->is_out ? TRILHA_SKIP_RATE_MAX / 2 : TRILHA_SKIP_RATE_MAX;
  return least(skipped * 1000 / rate, TRILHA_SKIP_REST_MS_MAX) * NS_PER_MS;
}

static int64_t rest_ns_after_walk(const trilha_claim_schedule *s, int64_t skipped) {
  return skipped <= FREE_WALK_SKIPS && !s->is_out ? 0 : rest_ns_after(s, skipped);
}

/* A walk that has found lanes ends at the last tenant, and any other when it has come round. */
static void walk_on(trilha_claim_schedule *s, const trilha_usual_result *result, bool wrapped, int64_t now_ns) {
  trilha_tenant_walk *walk = &s->walk;
  walk->skipped += result->skipped;
  walk->lanes += result->lanes;
  if (!has_come_round(s) && !(wrapped && walk->lanes > 0)) return;
  const int64_t rest_ns = rest_ns_after_walk(s, walk->skipped - SKIPS_PER_LANE * walk->lanes);
  walk->crowded = rest_ns_after_walk(s, walk->skipped) > 0;
  walk->skipped = walk->lanes = 0;
  walk->rests = rest_ns > 0;
  walk->rest_until_ns = now_ns + rest_ns;
  memcpy(walk->rests_after, s->after, strlen(s->after) + 1);
  if (walk->rests && !has_come_round(s)) s->empty.open = false;
}

/* A steady flow is polled at its own pace, so that it is delivered within milliseconds, while a single message causes
 * no further polls. A round past thousands of tenants takes many claims, and must not keep the database busy. */
static int64_t pause_ms_after_round(const trilha_claim_schedule *s, bool shut, int64_t now_ns) {
  const int64_t idle_ns = now_ns - s->found_ns;
  const int64_t pace_ms = (idle_ns > s->gap_ns ? idle_ns : s->gap_ns) / POLLS_PER_GAP / NS_PER_MS + 1;
  const int64_t pause_ms = least(pace_ms, shut ? s->options.scan_ms : s->options.poll_ms);
  const int64_t rest_ms = least(REST_FACTOR * ((now_ns - s->empty.begun_ns) / NS_PER_MS), REST_MS_MAX);
  return rest_ms > pause_ms && !s->options.once && !s->walk.rests ? rest_ms : pause_ms;
}

trilha_usual_plan trilha_claim_schedule_note_usual(trilha_claim_schedule *s, const trilha_usual_result *result,
                                                   int64_t now_ns) {
  const bool known_only = s->walk.rests, wrapped = trilha_text_compare(result->after, trilha_text_of(s->after)) <= 0;
  s->is_out = result->is_out;
  advance(s, result, now_ns);
  if (!known_only && !result->shut) walk_on(s, result, wrapped, now_ns);
  if (result->lanes > 0) {
    s->gap_ns = now_ns - s->found_ns;
    s->found_ns = now_ns;
  }
  s->usual_exhausted = false;
  s->has_caught_up = !result->shut && has_come_round(s);
  s->usual_ns = now_ns;
  if (!result->shut && !has_come_round(s)) return (trilha_usual_plan){.action = TRILHA_PLAN_GO_ON};
  const bool partial = s->empty.partial && !result->shut;
  s->empty.open = false;
  s->usual_exhausted = !partial;
  if (partial && s->options.once) return (trilha_usual_plan){.action = TRILHA_PLAN_RESCAN};
  const int64_t pause_ms = pause_ms_after_round(s, result->shut, now_ns);
  s->usual_ns = now_ns + pause_ms * NS_PER_MS;
  return (trilha_usual_plan){.action = TRILHA_PLAN_WAIT,
                             .pause_ms = pause_ms,
                             .rest_until_ns = s->walk.rests ? s->walk.rest_until_ns : 0,
                             .known_only = known_only,
                             .partial = partial};
}

/* No mark hides a tenant that has just had its turn, since its lane's next message may follow. But when many fail at
 * once, every list would read them all again. One whose message is accepted recovers, and that mark finds it. */
void trilha_claim_schedule_note_list(trilha_claim_schedule *s, const trilha_throttled_list *list, int64_t now_ns) {
  trilha_list_marks *marks = &s->marks[list->with_slow];
  if (list->from_us[TRILHA_FAILING] == 0) marks->rest_until_ns = now_ns + rest_ns_after(s, list->skipped);
  const int64_t lately_us = list->now_us - THROTTLED_POLL_MS * INT64_C(1000);
  marks->from_us[TRILHA_RECOVERING] = lately_us;
  marks->from_us[TRILHA_FAILING] =
      list->skipped > FREE_SKIPS ? list->now_us : most(lately_us, list->from_us[TRILHA_FAILING]);
  for (const trilha_throttled_tenant *t = list->tenants; t < list->tenants + list->count; t++) {
    int64_t *from_us = &marks->from_us[t->state == TRILHA_BREAKER_PASSING ? TRILHA_RECOVERING : TRILHA_FAILING];
    *from_us = least(*from_us, t->served_us);
  }
}

void trilha_claim_schedule_note_throttled(trilha_claim_schedule *s, bool found, bool wants_idle_lanes, int64_t now_ns) {
  s->wants_idle_lanes = wants_idle_lanes;
  s->throttled_exhausted = !found;
  s->throttled_ns = now_ns + (found ? 0 : least(s->options.scan_ms, THROTTLED_POLL_MS) * NS_PER_MS);
}

void trilha_claim_schedule_note_idle(trilha_claim_schedule *s, bool found, int64_t now_ns) {
  if (found) trilha_claim_schedule_wake_throttled(s, now_ns);
}

void trilha_claim_schedule_note_blocked(trilha_claim_schedule *s, int64_t until_ns) {
  s->usual_exhausted = true;
  s->has_caught_up = false;
  s->usual_ns = until_ns;
}

/* --- other events ------------------------------------------------------------------------------------------------- */

/* There is room again, and the lane may have gone on. A usual claim takes nothing of throttled tenants, so their lanes
 * cause none, unless the two kinds of tenants compete for a limit or the run is about to end. */
void trilha_claim_schedule_note_settled(trilha_claim_schedule *s, bool throttled, bool slow, int64_t now_ns) {
  const bool both = s->options.limits_flight || s->options.once;
  if (slow) put_healthy_first(s, now_ns);
  if (both || !throttled) trilha_claim_schedule_wake_usual(s, now_ns);
  if (both || throttled) trilha_claim_schedule_wake_throttled(s, now_ns);
}

void trilha_claim_schedule_restart_round(trilha_claim_schedule *s, int64_t now_ns) {
  s->usual_exhausted = s->empty.open = false;
  trilha_claim_schedule_wake_usual(s, now_ns);
}

void trilha_claim_schedule_postpone_usual(trilha_claim_schedule *s, int64_t until_ns) {
  s->usual_ns = until_ns;
}

void trilha_claim_schedule_wake_usual(trilha_claim_schedule *s, int64_t by_ns) {
  s->usual_ns = least(s->usual_ns, by_ns);
}

void trilha_claim_schedule_wake_throttled(trilha_claim_schedule *s, int64_t now_ns) {
  s->throttled_ns = now_ns;
  s->throttled_exhausted = false;
}
