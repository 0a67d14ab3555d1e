/* policy/schedule: when a worker claims lanes of one destination, and which.
 *
 * Each turn of the worker makes up to three claims, in this order:
 *
 *   claim       takes                                            is due
 *   throttled   lanes of throttled tenants, within the budget    every 250 ms, and at once while it finds lanes
 *   usual       lanes of the other tenants                       at once, until a whole round gave none or a lone one
 *   idle        the lanes still free, for recovered tenants      after the usual claim has begun to wait
 *
 * Throttled tenants go first, so that a backlog of healthy ones cannot keep a probe from being sent.
 *
 * The usual claim finds tenants by walking through all that have lanes. A walk that skips many which cannot be served
 * is followed by a rest, so that skipping has a fixed cost a second. Meanwhile the usual claim visits only the tenants
 * that gave lanes lately. The list of throttled tenants rests likewise, and meanwhile begins behind those that it
 * skipped (docs/adr/0148-a-walk-past-tenants-rests.md).
 *
 * It does no I/O and reads no clock. Times are monotonic. One thread owns it. */
#ifndef TRILHA_POLICY_SCHEDULE_H
#define TRILHA_POLICY_SCHEDULE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/text.h"
#include "store/breaker.h"

enum { TRILHA_CLAIM_SCHEDULE_TENANT_SIZE = 1024 }; /* a tenant has at most 255 characters */

/* Limits (docs/reference/limits.md). */
enum {
  TRILHA_SKIP_RATE_MAX = 1000,   /* tenants a second that one worker skips at one destination, */
  TRILHA_SKIP_REST_MS_MAX = 2000 /* unless it would have to rest for longer */
};

typedef struct trilha_claim_schedule_options {
  int64_t poll_ms;    /* the longest wait after an empty round */
  int64_t scan_ms;    /* the same while the destination allows no claim */
  bool once;          /* the worker ends when nothing is due */
  bool limits_flight; /* throttled and other tenants compete for the destination's max_in_flight */
} trilha_claim_schedule_options;

/* Consecutive usual claims that gave no lane. One claim visits only so many tenants, so a round can take several. */
typedef struct trilha_empty_round {
  bool open;
  int wraps;    /* how often it has passed the last tenant */
  bool partial; /* it has scanned a tenant only from its low-water mark */
  int64_t begun_ns;
  char begun_after[TRILHA_CLAIM_SCHEDULE_TENANT_SIZE];
} trilha_empty_round;

/* Consecutive usual claims that look for tenants, up to the last one. */
typedef struct trilha_tenant_walk {
  int64_t skipped, lanes;
  bool rests;
  bool crowded; /* the last one skipped more than a few */
  int64_t rest_until_ns;
  char rests_after[TRILHA_CLAIM_SCHEDULE_TENANT_SIZE]; /* where the next walk begins */
} trilha_tenant_walk;

/* Throttled tenants are listed in the order of their last turns, so those with nothing to send gather at the front. */
typedef struct trilha_list_marks {
  int64_t from_us[TRILHA_THROTTLED_KINDS]; /* by the database's clock */
  int64_t rest_until_ns;
} trilha_list_marks;

/* The members are private, except that `after` may be read. */
typedef struct trilha_claim_schedule {
  trilha_claim_schedule_options options;
  char after[TRILHA_CLAIM_SCHEDULE_TENANT_SIZE]; /* the usual claim begins after this tenant; "": at the first */
  trilha_empty_round empty;
  trilha_tenant_walk walk;
  trilha_list_marks marks[2];     /* of the lists without slow tenants, and with them */
  int64_t usual_ns, throttled_ns; /* when those claims are due */
  int64_t found_ns, gap_ns;       /* when the usual claim last found lanes, and how long after the time before */
  int64_t healthy_first_until_ns; /* for a worker with a single lane */
  bool usual_exhausted, throttled_exhausted; /* that claim has nothing to give */
  bool is_out;                               /* as the last usual claim reported */
  bool wants_idle_lanes, has_caught_up;
} trilha_claim_schedule;
void trilha_claim_schedule_init(trilha_claim_schedule *schedule, trilha_claim_schedule_options options, int64_t now_ns);

/* --- asking ------------------------------------------------------------------------------------------------------- */

typedef enum trilha_claim_kind {
  TRILHA_CLAIM_NONE,
  TRILHA_CLAIM_THROTTLED,
  TRILHA_CLAIM_USUAL,
  TRILHA_CLAIM_IDLE
} trilha_claim_kind;

typedef enum trilha_turn_step {
  TRILHA_TURN_BEGUN,
  TRILHA_TURN_HEALTHY_FIRST, /* the usual claim was offered the single lane */
  TRILHA_TURN_AFTER_THROTTLED,
  TRILHA_TURN_AFTER_USUAL,
  TRILHA_TURN_OVER
} trilha_turn_step;

typedef struct trilha_claim_schedule_view {
  bool has_room;      /* the worker may lease another lane */
  bool one_free_lane; /* it can have only one, and has none now */
  bool any_throttled; /* a throttled tenant has lanes */
} trilha_claim_schedule_view;

/* Returns the turn's next claim, or NONE at its end. Begin each turn with TRILHA_TURN_BEGUN in *step, and report each
 * claim's result before asking again. */
trilha_claim_kind trilha_claim_schedule_next(trilha_claim_schedule *schedule, trilha_turn_step *step,
                                             trilha_claim_schedule_view view, int64_t now_ns);
/* Call it before a usual claim reads `after`. Returns whether that claim may visit only the known tenants. */
bool trilha_claim_schedule_begin_usual(trilha_claim_schedule *schedule, int64_t now_ns);
/* Whether walks may have to rest, so that it pays to know the tenants that give lanes. */
bool trilha_claim_schedule_is_crowded(const trilha_claim_schedule *schedule);
/* Sets where a list of throttled tenants begins. Its `with_slow` is set, and the rest is zero. */
void trilha_claim_schedule_begin_list(const trilha_claim_schedule *schedule, trilha_throttled_list *list,
                                      int64_t now_ns);
/* When a worker with room has to take its next turn. */
int64_t trilha_claim_schedule_due_ns(const trilha_claim_schedule *schedule, bool any_throttled);
/* Whether the last claims have shown that nothing can be claimed now. */
bool trilha_claim_schedule_is_exhausted(const trilha_claim_schedule *schedule, bool any_throttled);
/* Whether a whole round was allowed lanes and found none, and no claim has found more than a lone one since. */
bool trilha_claim_schedule_has_caught_up(const trilha_claim_schedule *schedule);

/* --- results of claims -------------------------------------------------------------------------------------------- */

typedef struct trilha_usual_result {
  trilha_text after; /* the last tenant that it visited; "" after a whole round */
  int64_t lanes;     /* that it gave */
  int64_t skipped;   /* tenants that cannot be served */
  bool is_lone;      /* its whole round gave an idle worker one lane, which ends the round as none would */
  bool partial;      /* it scanned a tenant only from its low-water mark */
  bool is_out;       /* the destination's breaker is open */
  bool shut;         /* the destination allowed no lane */
} trilha_usual_result;

typedef struct trilha_usual_plan {
  enum {
    TRILHA_PLAN_GO_ON,  /* the next claim is due at once */
    TRILHA_PLAN_RESCAN, /* likewise, and it must ignore the low-water marks */
    TRILHA_PLAN_WAIT    /* it is due after pause_ms. A worker that watches for lanes may postpone it further */
  } action;
  int64_t pause_ms;
  int64_t rest_until_ns; /* of the walk; 0: it does not rest */
  bool known_only;       /* other tenants may have lanes, so the wait must end with the rest */
  bool partial;          /* a lane may lie before a low-water mark, so the wait must end when a full scan is due */
} trilha_usual_plan;
trilha_usual_plan trilha_claim_schedule_note_usual(trilha_claim_schedule *schedule, const trilha_usual_result *result,
                                                   int64_t now_ns);
void trilha_claim_schedule_note_list(trilha_claim_schedule *schedule, const trilha_throttled_list *list,
                                     int64_t now_ns);
/* `wants_idle_lanes`: see trilha_budget_wants_idle_lanes(). */
void trilha_claim_schedule_note_throttled(trilha_claim_schedule *schedule, bool found, bool wants_idle_lanes,
                                          int64_t now_ns);
void trilha_claim_schedule_note_idle(trilha_claim_schedule *schedule, bool found, int64_t now_ns);
/* The worker cannot claim before then, because its transport is full or its destination has no route. */
void trilha_claim_schedule_note_blocked(trilha_claim_schedule *schedule, int64_t until_ns);

/* --- other events ------------------------------------------------------------------------------------------------- */

/* A lane was settled. `throttled`: the budget paid for it. `slow`: its failure took long. */
void trilha_claim_schedule_note_settled(trilha_claim_schedule *schedule, bool throttled, bool slow, int64_t now_ns);
/* Lanes that earlier claims have passed by can be claimed now, so the round begins again. */
void trilha_claim_schedule_restart_round(trilha_claim_schedule *schedule, int64_t now_ns);
void trilha_claim_schedule_postpone_usual(trilha_claim_schedule *schedule, int64_t until_ns);
/* Makes the usual claim due by then at the latest. */
void trilha_claim_schedule_wake_usual(trilha_claim_schedule *schedule, int64_t by_ns);
void trilha_claim_schedule_wake_throttled(trilha_claim_schedule *schedule, int64_t now_ns);

#endif
