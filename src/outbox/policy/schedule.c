/* policy/schedule: see schedule.h. */
#include "policy/schedule.h"

#include <stdio.h>
#include <string.h>

#include "policy/policy.h"

enum {
  THROTTLED_POLL_MS = 250,
  POLLS_PER_GAP = 4, /* in the time between two claims that found lanes */
  REST_FACTOR = 4,   /* after a round of empty claims, as a multiple of its duration */
  REST_MS_MAX = 1000
};
static const int64_t NS_PER_MS = 1000000;

static int64_t least(int64_t a, int64_t b) {
  return a < b ? a : b;
}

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
    empty->partial = empty->wrapped = false;
    empty->begun_ns = now_ns;
    memcpy(empty->begun_after, s->after, strlen(s->after) + 1);
  }
  empty->open = !result->found;
  empty->partial |= result->partial;
  empty->wrapped |= trilha_text_compare(result->after, trilha_text_of(s->after)) <= 0;
  if (result->after.data == s->after) return; /* a claim without room stays where it was */
  snprintf(s->after, sizeof s->after, "%.*s", (int)result->after.size, result->after.data);
}

static bool has_come_round(const trilha_claim_schedule *s) {
  return s->empty.open && (s->after[0] == '\0' || (s->empty.wrapped && strcmp(s->after, s->empty.begun_after) >= 0));
}

/* A steady flow is polled at its own pace, so that it is delivered within milliseconds, while a single message causes
 * no further polls. A round past thousands of tenants takes many claims, and must not keep the database busy. */
static int64_t pause_ms_after_round(const trilha_claim_schedule *s, bool shut, int64_t now_ns) {
  const int64_t idle_ns = now_ns - s->found_ns;
  const int64_t pace_ms = (idle_ns > s->gap_ns ? idle_ns : s->gap_ns) / POLLS_PER_GAP / NS_PER_MS + 1;
  const int64_t pause_ms = least(pace_ms, shut ? s->options.scan_ms : s->options.poll_ms);
  const int64_t rest_ms = least(REST_FACTOR * ((now_ns - s->empty.begun_ns) / NS_PER_MS), REST_MS_MAX);
  return rest_ms > pause_ms && !s->options.once ? rest_ms : pause_ms;
}

trilha_usual_plan trilha_claim_schedule_note_usual(trilha_claim_schedule *s, const trilha_usual_result *result,
                                                   int64_t now_ns) {
  advance(s, result, now_ns);
  if (result->found) {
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
  return (trilha_usual_plan){.action = TRILHA_PLAN_WAIT, .pause_ms = pause_ms, .partial = partial};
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

/* There is room again, and the lane may have gone on. A usual claim walks past every throttled tenant, so their lanes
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
