/* policy/breaker: the state machine of a circuit breaker, and the fate of a failed message.
 *
 * Each tenant has a breaker, and so has the destination. Both count the failures since their last accepted message, by
 * the same table. The destination's recognises an outage that is spread thinly over many tenants.
 *
 * One rule keeps a smaller thing from opening the breaker of a larger one: what was already failing when something
 * beside it passed has trouble of its own. That holds for a message in its tenant, and for a tenant in its destination.
 *
 * Invariants, asserted after every transition:
 *   a breaker has the time of a first failure unless it is passing;
 *   it has the time of its opening exactly while it is open or held;
 *   a held breaker has a probe time, which is not before the time that the receiver asked for.
 * A tenant whose breaker is open or held is throttled, because only throttled tenants are probed. */
#include "base/assert.h"
#include "policy/bounds.h"
#include "policy/policy.h"

typedef enum event {
  ACCEPTED, /* a message that was sent after the first failure, and after the one that opened the breaker */
  FAILED,
  OUTAGE,  /* a failure, and there have been enough of them */
  HOLD,    /* an answer asked for it, or an outage has made the destination unreachable */
  REACHED, /* a probe got an answer that asks for no hold */
  EVENTS
} event;

#define PASSING TRILHA_BREAKER_PASSING
#define FAILING TRILHA_BREAKER_FAILING
#define OPEN    TRILHA_BREAKER_OPEN
#define HELD    TRILHA_BREAKER_HELD
/* clang-format off */
static const trilha_breaker_state NEXT[TRILHA_BREAKER_STATES][EVENTS] = {
    /*           ACCEPTED FAILED   OUTAGE HOLD  REACHED */
    [PASSING] = {PASSING, FAILING, OPEN,  HELD, PASSING},
    [FAILING] = {PASSING, FAILING, OPEN,  HELD, FAILING},
    [OPEN]    = {PASSING, OPEN,    OPEN,  HELD, OPEN},
    [HELD]    = {PASSING, HELD,    HELD,  HELD, OPEN}};
/* clang-format on */

enum {
  CHOSEN_DOUBLINGS = 4,       /* of a pause that the transport chose */
  REFUSED_BACKOFFS = 12,      /* a held refusal waits so many times the longest backoff */
  CONFIGURED_PAUSE_MS = 60000 /* a first backoff lengthens the pause between probes up to this */
};
static const int64_t THROTTLE_US = TRILHA_POLICY_THROTTLE_MS * INT64_C(1000);
static const int64_t RETRY_US = TRILHA_POLICY_RETRY_MS * INT64_C(1000);

typedef struct context {
  const trilha_policy *policy;
  trilha_breaker *destination;
  int64_t now_us;
} context;

/* --- pauses ------------------------------------------------------------------------------------------------------- */

int64_t trilha_policy_probe_ms(const trilha_policy *policy) {
  const int64_t first_ms = least(policy->backoff_ms, CONFIGURED_PAUSE_MS);
  return least(most(first_ms, TRILHA_BREAKER_PAUSE_MS_MAX), policy->backoff_max_ms);
}

int64_t trilha_policy_backoff_ms(const trilha_policy *policy, int64_t failures, uint64_t random) {
  int64_t ceiling = policy->backoff_ms;
  for (int64_t i = 1; i < failures && ceiling < policy->backoff_max_ms; i++) ceiling *= 2;
  return (int64_t)(random % (uint64_t)(least(ceiling, policy->backoff_max_ms) + 1));
}

/* As long as the outage has lasted, so that the pauses double without a count of attempts. */
static int64_t outage_pause_ms(const context *c, const trilha_breaker *b, int64_t max_ms) {
  return least(most((c->now_us - b->opened_us) / 1000, c->policy->backoff_ms), max_ms);
}

/* The usual pause counts from the start of the send, so that a timeout does not add to it. */
static int64_t next_probe_us(const context *c, const trilha_breaker *b, const trilha_result *r) {
  if (b->retry_us > c->now_us) return b->retry_us;
  if (r->pause_ms != 0) return c->now_us + ((int64_t)r->pause_ms << least(most(b->probes, 0), CHOSEN_DOUBLINGS)) * 1000;
  return most(b->retry_us, r->begun_us + outage_pause_ms(c, b, trilha_policy_probe_ms(c->policy)) * 1000);
}

/* --- transitions -------------------------------------------------------------------------------------------------- */

static void move(const context *c, trilha_breaker *b, event e, const trilha_result *r) {
  const trilha_breaker_state from = b->state;
  b->state = NEXT[from][e];
  b->changed = true;
  if (b->state == PASSING) b->failing_since_us = b->failures = b->lanes = b->retry_us = 0;
  if (b->state != PASSING && b->failing_since_us == 0)
    b->failing_since_us = most(r->begun_us, c->destination->failing_since_us);
  if (!trilha_breaker_is_outage(b->state)) b->opened_us = 0;
  if (trilha_breaker_is_outage(b->state) && b->opened_us == 0) b->opened_us = most(r->begun_us, b->failing_since_us);

  if (e == HOLD && r->retry_after_ms > 0) b->retry_us = most(b->retry_us, c->now_us + r->retry_after_ms * 1000);
  if (b->state != from) b->probes = 0;
  if (b->state == HELD) {
    b->probes += from == HELD && r->probe;
    if (from != HELD || r->probe || b->probe_us <= b->retry_us) b->probe_us = next_probe_us(c, b, r);
  } else if (b->state != from && b == c->destination) {
    b->probe_us = 0; /* a destination has a probe time only while it is held */
  } else if (b->state != from && b->state == OPEN) {
    b->probe_us = next_probe_us(c, b, r);
  }

  TRILHA_ASSERT((b->state == PASSING) == (b->failing_since_us == 0));
  TRILHA_ASSERT(trilha_breaker_is_outage(b->state) == (b->opened_us != 0));
  TRILHA_ASSERT(b->state != HELD || (b->probe_us != 0 && b->probe_us >= b->retry_us));
}

static void reach(const context *c, trilha_breaker *b, const trilha_result *r) {
  if (r->probe && b->state == HELD && b->retry_us <= c->now_us) move(c, b, REACHED, r);
}

/* Concurrent requests overtake each other. If the last one from before an outage ended it, the refusals until its
 * answer would count as their messages' own. */
static void accept_in(const context *c, trilha_breaker *b, const trilha_result *r) {
  const int64_t since_us = most(b->failing_since_us, b->opened_us);
  const bool sent_before = !r->probe && r->begun_us < since_us && since_us <= c->now_us;
  if (b->state == PASSING || sent_before || b->retry_us > c->now_us) return;
  /* Waking a destination reads all of its lanes. After a brief outage, each tenant's own probe does the job. */
  const bool brief = b == c->destination && c->now_us - b->opened_us < trilha_policy_probe_ms(c->policy) * 1000;
  b->wake |= trilha_breaker_is_outage(b->state) && !brief;
  /* It was throttled only in order to be probed. */
  if (b->state == HELD && b->failures < TRILHA_BREAKER_FAILURES_MAX) b->throttled_until_us = b->slow_until_us;
  move(c, b, ACCEPTED, r);
}

/* Whether a failure at this time was followed by an accepted message. */
static bool passed_since(const trilha_breaker *b, int64_t failed_us) {
  return failed_us != 0 && (b->state == PASSING || failed_us < b->failing_since_us);
}

static bool has_configured_end(const context *c) {
  return c->policy->attempts_max != 0 || c->policy->retry_ms != 0;
}

/* An error in a single lane may well be its message's own. Configured attempts are meant to end such a message, and
 * probes would repeat whatever a handler does before it fails. */
static bool may_be_outage(const context *c, const trilha_breaker *b, const trilha_result *r) {
  if (r->kind == TRILHA_RESULT_REFUSED) return b->lanes >= TRILHA_BREAKER_FAILURES_MAX;
  if (r->kind != TRILHA_RESULT_ERROR && r->kind != TRILHA_RESULT_MESSAGE_ERROR) return true;
  const bool widespread = b->lanes > 1 || trilha_breaker_is_outage(b->state);
  if (!has_configured_end(c)) return widespread || !r->of_handler;
  return widespread && r->kind == TRILHA_RESULT_ERROR;
}

static bool explains(const context *c, const trilha_breaker *b, const trilha_result *r) {
  return trilha_breaker_is_outage(b->state) && may_be_outage(c, b, r);
}

static bool is_last_attempt(const context *c, const trilha_result *r) {
  if (c->policy->retry_ms != 0)
    return r->failing_since_us != 0 && (c->now_us - r->failing_since_us) / 1000 >= c->policy->retry_ms;
  return c->policy->attempts_max != 0 && r->attempts + 1 >= c->policy->attempts_max;
}

/* `b` has counted the failure. */
static event event_of(const context *c, const trilha_breaker *b, const trilha_result *r) {
  const bool of_destination = b == c->destination;
  if (r->hold == (of_destination ? TRILHA_HOLD_DESTINATION : TRILHA_HOLD_TENANT)) return HOLD;
  if (r->hold != TRILHA_HOLD_LANE) return OUTAGE;
  if (!may_be_outage(c, b, r)) return FAILED;
  if (r->kind == TRILHA_RESULT_REFUSED) return OUTAGE;
  const int64_t threshold = r->failures_max != 0 ? r->failures_max : TRILHA_BREAKER_FAILURES_MAX;
  const bool unreachable = r->kind == TRILHA_RESULT_UNREACHABLE;
  const bool enough = b->state == HELD || (b->failures >= threshold && (!r->own || unreachable));
  /* Neither a high threshold nor an earlier failure lets an outage take a last attempt. */
  const bool likely = b->failures >= TRILHA_BREAKER_FAILURES_MAX || (r->kind == TRILHA_RESULT_DENIED && !r->own);
  const bool saves = is_last_attempt(c, r) && likely && !(r->own && r->kind == TRILHA_RESULT_ERROR);
  if (!enough && !saves) return FAILED;
  return of_destination && (unreachable || r->failures_max != 0 || r->pause_ms != 0) ? HOLD : OUTAGE;
}

static void fail_in(const context *c, trilha_breaker *b, const trilha_result *r) {
  const bool explained = explains(c, b, r);
  b->failures++;
  /* An operator's retry takes a lane out of the count, although its head has failed before. */
  b->lanes += r->hold == TRILHA_HOLD_LANE && (r->own || r->failed_before_us == 0 || b->lanes == 0);
  if (b->revive_since_us == 0 && r->code.size > 0) {
    b->code = r->code;
    b->cause = r->cause;
  }
  const event e = event_of(c, b, r);
  if (e != HOLD) reach(c, b, r);
  move(c, b, e, r);
  /* Messages can have died of the outage before it was recognised. */
  const bool few_attempts = c->policy->attempts_max != 0 && c->policy->attempts_max < TRILHA_BREAKER_FAILURES_MAX;
  if (!explained && explains(c, b, r) && b->revive_since_us == 0 && (r->kind == TRILHA_RESULT_REFUSED || few_attempts))
    b->revive_since_us = b->failing_since_us;
}

/* A tenant in trouble stays throttled until a minute after its next accepted message, or for a day without any send. */
static void throttle(const context *c, trilha_breaker *t, bool slow) {
  const int64_t was_until_us = t->throttled_until_us, was_slow_us = t->slow_until_us;
  if (t->throttled_until_us <= c->now_us) t->throttled_until_us = t->slow_until_us = 0;
  if (slow) t->slow_until_us = c->now_us + THROTTLE_US;
  if (slow || t->failures >= TRILHA_BREAKER_FAILURES_MAX || trilha_breaker_is_outage(t->state))
    t->throttled_until_us = most(c->now_us, t->retry_us) + RETRY_US;
  if (t->state == PASSING) t->throttled_until_us = least(t->throttled_until_us, c->now_us + THROTTLE_US);
  t->changed |= t->throttled_until_us != was_until_us || t->slow_until_us != was_slow_us;
  TRILHA_ASSERT(!trilha_breaker_is_outage(t->state) || t->throttled_until_us > c->now_us);
}

/* --- a failed message --------------------------------------------------------------------------------------------- */

/* Whether it is the second refusal of a message, with an accepted one between the two. */
static bool is_refused_again(const trilha_result *r) {
  return r->kind == TRILHA_RESULT_REFUSED && r->own;
}

static bool is_explained(const context *c, const trilha_result *r) {
  return !is_refused_again(r) && (explains(c, r->tenant, r) || explains(c, c->destination, r));
}

/* Whether it was sent during an outage that has ended since. */
static bool outlived_outage(const context *c, const trilha_result *r) {
  const bool failed_earlier = r->failed_before_us != 0 && r->failed_before_us < r->outage_since_us;
  return !failed_earlier && r->hold == TRILHA_HOLD_LANE && passed_since(r->tenant, r->outage_since_us) &&
         passed_since(c->destination, r->outage_since_us);
}

static bool is_fatal(const context *c, const trilha_result *r) {
  if (r->kind == TRILHA_RESULT_REFUSED || is_last_attempt(c, r)) return true;
  return !has_configured_end(c) && (r->own || r->recurs) && r->attempts + 1 >= TRILHA_POLICY_RETRY_ATTEMPTS &&
         r->failing_since_us != 0 && c->now_us - r->failing_since_us >= RETRY_US;
}

static void fail(const context *c, trilha_result *r) {
  trilha_breaker *d = c->destination, *t = r->tenant;
  if (r->kind == TRILHA_RESULT_REFUSED && !r->same_code) r->failed_before_us = 0; /* it is its first refusal */
  const bool outlived = outlived_outage(c, r);
  r->own = !outlived && passed_since(t, r->failed_before_us) && passed_since(d, r->failed_before_us);
  r->fate = outlived || is_explained(c, r) ? TRILHA_FATE_SPARED
            : is_fatal(c, r)               ? TRILHA_FATE_DEAD
                                           : TRILHA_FATE_COUNTED;
  /* These say nothing about the present. A first refusal is always recorded, or the next would pass for a second. */
  if (r->kind == TRILHA_RESULT_REFUSED ? r->own : outlived) {
    reach(c, d, r);
    reach(c, t, r);
    return;
  }
  if (d->state == HELD || r->hold == TRILHA_HOLD_DESTINATION || !passed_since(d, t->failing_since_us)) fail_in(c, d, r);
  if (d->state == HELD && r->hold != TRILHA_HOLD_TENANT) return;
  fail_in(c, t, r);
  if (!trilha_breaker_is_outage(t->state) && explains(c, d, r)) move(c, t, OUTAGE, r);
}

static int64_t delay_ms(const context *c, const trilha_result *r) {
  const trilha_breaker *t = r->tenant;
  const bool held = t->state == HELD || c->destination->state == HELD; /* the probes set the pace */
  if (r->fate == TRILHA_FATE_DEAD) return 0;
  if (r->fate == TRILHA_FATE_COUNTED && (!held || r->retry_after_ms > 0))
    return most(r->retry_after_ms, trilha_policy_backoff_ms(c->policy, r->attempts + 1, r->random));
  if (held || t->state != OPEN) return r->retry_after_ms;
  const int64_t longest_ms = r->kind == TRILHA_RESULT_REFUSED
                                 ? least(REFUSED_BACKOFFS * c->policy->backoff_max_ms, TRILHA_BREAKER_HOLD_MS_MAX)
                                 : outage_pause_ms(c, t, c->policy->backoff_max_ms);
  return longest_ms - (int64_t)(r->random % (uint64_t)(longest_ms / 2 + 1));
}

static bool is_failure(const trilha_result *r) {
  return r->kind != TRILHA_RESULT_ACCEPTED && r->kind != TRILHA_RESULT_REACHED;
}

void trilha_policy_apply(const trilha_policy *policy, trilha_breaker_set *set, trilha_result *results, size_t count) {
  const context c = {policy, set->items, set->now_us};
  for (trilha_result *r = results; r < results + count; r++) {
    TRILHA_ASSERT(r->tenant > set->items && r->tenant < set->items + set->count);
    if (is_failure(r)) {
      fail(&c, r);
    } else if (r->kind == TRILHA_RESULT_ACCEPTED) {
      accept_in(&c, c.destination, r);
      accept_in(&c, r->tenant, r);
    } else {
      reach(&c, c.destination, r);
      reach(&c, r->tenant, r);
    }
    throttle(&c, r->tenant, r->slow && r->kind != TRILHA_RESULT_UNREACHABLE && c.destination->state != HELD);
  }
  /* A later result can have revealed an outage, or ended it. */
  for (trilha_result *r = results; r < results + count; r++) {
    if (!is_failure(r)) continue;
    if (r->fate == TRILHA_FATE_DEAD && is_explained(&c, r)) r->fate = TRILHA_FATE_SPARED;
    r->delay_ms = delay_ms(&c, r);
  }
}
