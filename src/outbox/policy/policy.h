/* policy: what the relay does about failed sends (docs/adr/0088-a-failure-holds-the-smallest-thing.md).
 *
 * The breakers decide what a failure costs its message, and which tenants are throttled. A worker's budget decides how
 * much a tenant may send, and its schedule (schedule.h) when it claims. None of them does I/O or reads a clock, so
 * tests/outbox/policy runs them on a virtual one. */
#ifndef TRILHA_POLICY_POLICY_H
#define TRILHA_POLICY_POLICY_H

#include "store/breaker.h"

/* Limits (docs/reference/limits.md). */
enum {
  TRILHA_BREAKER_FAILURES_MAX = 5,      /* in a row, or lanes refused in a row: then the breaker opens */
  TRILHA_BREAKER_PAUSE_MS_MAX = 4000,   /* between two probes, unless the first backoff is longer */
  TRILHA_BREAKER_HOLD_MS_MAX = 3600000, /* between two tries of one refused head */
  TRILHA_BUDGET_BURST_MAX = 1000,       /* failed requests of throttled tenants, for each worker and destination */
  TRILHA_BUDGET_RATE_MAX = 16           /* and then so many a second */
};

enum {
  TRILHA_POLICY_SLOW_MS = 1000,      /* a quicker failure is never slow */
  TRILHA_POLICY_THROTTLE_MS = 60000, /* a tenant stays throttled so long after its trouble */
  TRILHA_POLICY_RETRY_MS = 86400000, /* by default a message dies after failing for this long, */
  TRILHA_POLICY_RETRY_ATTEMPTS = 20  /* and at least this often */
};

/* --- breaker.c ---------------------------------------------------------------------------------------------------- */

typedef struct trilha_policy {
  int64_t backoff_ms, backoff_max_ms;
  int64_t attempts_max; /* 0: the time decides */
  int64_t retry_ms;     /* a configured time, in place of attempts_max; 0: none */
} trilha_policy;

typedef enum trilha_result_kind {
  TRILHA_RESULT_ACCEPTED,
  TRILHA_RESULT_REACHED,       /* the destination is up, but the send shows nothing else */
  TRILHA_RESULT_UNREACHABLE,   /* the transport cannot connect */
  TRILHA_RESULT_UNAVAILABLE,   /* no answer in time, or "try later" */
  TRILHA_RESULT_DENIED,        /* like UNAVAILABLE, but it says that the credential or the endpoint has expired */
  TRILHA_RESULT_ERROR,         /* an error that the message may have caused */
  TRILHA_RESULT_MESSAGE_ERROR, /* an error that it probably caused */
  TRILHA_RESULT_REFUSED        /* permanently, as with a bad message or a wrong secret */
} trilha_result_kind;

typedef enum trilha_hold { TRILHA_HOLD_LANE, TRILHA_HOLD_TENANT, TRILHA_HOLD_DESTINATION } trilha_hold;

typedef enum trilha_fate {
  TRILHA_FATE_COUNTED, /* the failure uses an attempt */
  TRILHA_FATE_SPARED,  /* an outage explains it */
  TRILHA_FATE_DEAD
} trilha_fate;

/* The result of one send. Times are the database's. */
typedef struct trilha_result {
  trilha_breaker *tenant; /* in the set */
  int64_t begun_us;
  trilha_result_kind kind;
  bool probe; /* its lane was claimed while its tenant or the destination was held */

  /* Of a failure. */
  bool own; /* set by trilha_policy_apply(): another message of the tenant was accepted since this one last failed */
  bool slow;
  bool of_handler; /* the application's own code failed, and no receiver */
  bool same_code;  /* as its last failure */
  bool recurs;     /* an occurrence of a schedule: it holds the later ones, whose success could make it `own` */
  trilha_text code, cause;
  int64_t retry_after_ms;
  unsigned failures_max, pause_ms; /* the transport's breaker_failures and breaker_ms; 0: the default */
  int64_t attempts;                /* that the message had used before */
  int64_t failing_since_us;        /* when it used the first */
  int64_t failed_before_us;        /* when it last failed; 0: never */
  int64_t outage_since_us;         /* the outage during which its lane was claimed; 0: none */
  uint64_t random;
  trilha_hold hold; /* what the answer asks to hold */

  /* Set by trilha_policy_apply(), for a failure. */
  trilha_fate fate;
  int64_t delay_ms;
} trilha_result;

/* Applies the results, which are in the order in which their sends began, to breakers that were just read. */
void trilha_policy_apply(const trilha_policy *policy, trilha_breaker_set *set, trilha_result *results, size_t count);
/* The longest pause between two probes. */
int64_t trilha_policy_probe_ms(const trilha_policy *policy);
/* Uniform from 0 to the first backoff, which doubles with each failure after the first, up to the maximum. */
int64_t trilha_policy_backoff_ms(const trilha_policy *policy, int64_t failures, uint64_t random);

/* --- budget.c ----------------------------------------------------------------------------------------------------- */

enum {
  TRILHA_BUDGET_BUCKETS = 64,
  TRILHA_BUDGET_REMEMBERED = 256 /* tenants without a lane in flight */
};

typedef struct trilha_account trilha_account;

/* One worker's, for one destination. Zero it, and set run_ms if needed. Times are monotonic, and above 0. */
typedef struct trilha_budget {
  int64_t run_ms; /* of a run that is to end: it has one burst, for this long. 0: the budget refills */

  int64_t spent_millis; /* of the burst, in thousandths of a request */
  int64_t refilled_ms, first_spent_ms;
  int64_t wary_until_ms; /* after a slow failure */
  trilha_account *accounts[TRILHA_BUDGET_BUCKETS];
  size_t account_count;
} trilha_budget;
void trilha_budget_done(trilha_budget *budget);

/* A worker's lanes. */
typedef struct trilha_lanes {
  int64_t window;       /* most under lease */
  int64_t free;         /* of those */
  int64_t share;        /* most of one tenant */
  int64_t tenant_bytes; /* most payload of one tenant; 0: no limit */
  int64_t concurrency;  /* most that a slow receiver is sent at once */
  bool destination_out; /* the destination's breaker is open */
  bool idle;            /* the free lanes are idle: the tenants that are not throttled have taken what they want */
} trilha_lanes;

/* Returns how many lanes a tenant that is not throttled may take now, and writes the exceptions. `shares` has room for
 * the window and TRILHA_BUDGET_REMEMBERED more. Its names are borrowed until the next call of this module. */
int64_t trilha_budget_shares(trilha_budget *budget, const trilha_lanes *lanes, int64_t now_ms,
                             trilha_tenant_share *shares, size_t *ret_count);

/* The lanes that throttled tenants may take now. Both are 0 if the budget could pay for none. */
typedef struct trilha_throttled_room {
  int64_t slow, quick;
  bool has_credit; /* some tenant can pay for requests itself */
} trilha_throttled_room;
trilha_throttled_room trilha_budget_room(trilha_budget *budget, const trilha_lanes *lanes, int64_t now_ms);
/* Whether a tenant that has recovered is held back only by the lanes that are kept for the unthrottled. */
bool trilha_budget_wants_idle_lanes(trilha_budget *budget, const trilha_lanes *lanes, int64_t now_ms);
/* Deals lanes to these tenants in turn. Moves those that got any to the front, and returns how many they are. */
size_t trilha_budget_grant(trilha_budget *budget, const trilha_lanes *lanes, int64_t now_ms,
                           trilha_throttled_tenant *tenants, size_t count);

/* One lane under lease. */
typedef struct trilha_ticket {
  trilha_account *account;
  int64_t bytes; /* of its payloads */
  enum { TRILHA_PAID_NOTHING, TRILHA_PAID_BY_BUDGET, TRILHA_PAID_BY_CREDIT } paid;
  bool retry;
} trilha_ticket;
/* `throttled` is the grant under which it was claimed, or NULL. Returns false if memory is out. */
bool trilha_budget_take(trilha_budget *budget, trilha_text tenant, const trilha_throttled_tenant *throttled, bool retry,
                        int64_t now_ms, trilha_ticket *ret_ticket) TRILHA_MUST_USE;
/* Call it once, when the lane's messages are read. */
void trilha_ticket_note_bytes(trilha_ticket *ticket, int64_t bytes);

typedef enum trilha_lane_use {
  TRILHA_LANE_UNUSED, /* nothing was sent */
  TRILHA_LANE_USEFUL, /* a message was accepted, or got a final answer to its first attempt */
  TRILHA_LANE_WASTED
} trilha_lane_use;
void trilha_budget_return(trilha_budget *budget, const trilha_ticket *ticket, trilha_lane_use use, int64_t now_ms);
/* Returns whether the failure is slow: it took long, and its tenant has delivered nothing lately. A delivery counts for
 * a few seconds, or until a request has hung. */
bool trilha_ticket_note_failure(const trilha_ticket *ticket, int64_t took_ms, int64_t now_ms);
/* Returns true for the first slow failure in a while. */
bool trilha_budget_note_slow(trilha_budget *budget, const trilha_ticket *ticket, int64_t now_ms);

/* The tenant was asked to wait, so the lanes that were claimed until now must send no more. Any clock will do. */
void trilha_ticket_hold(const trilha_ticket *ticket, int64_t now);
bool trilha_ticket_is_held(const trilha_ticket *ticket, int64_t claimed);

#endif
