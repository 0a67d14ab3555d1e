/* policy/budget: how a worker divides its requests and lanes among the tenants of one destination.
 *
 * Requests. Those of throttled tenants are paid from one token bucket. A useful request earns its tenant credit for
 * more, so a tenant that recovers speeds up by itself, and no other tenant can spend that credit.
 *
 * Lanes. Tenants whose failures are slow share half of the lanes. Other throttled tenants get the rest of that half,
 * and at least a quarter. After a slow failure, or during the destination's outage, the worker is wary: a tenant that
 * has delivered nothing lately gets one lane, until that lane shows how the tenant fares.
 *
 * Lanes that the unthrottled tenants leave free are idle. A tenant that has recovered may borrow them. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "policy/bounds.h"
#include "policy/policy.h"

enum {
  REQUEST = 1000,       /* in thousandths */
  LOW_TOKENS = 100,     /* below this the newest messages go first, because not all can be tried soon */
  TRIED_IN_ORDER = 600, /* as they do after so many failed first attempts of one tenant */
  CREDIT_EARNED = 10,   /* so a tenant keeps its speed while one request in ten is useful */
  CREDIT_KEPT = 256,
  SLOW_RECOVERY = 16, /* useful requests in a row, before a tenant whose failures were slow has recovered */
  LATELY_MS = 5000    /* for how long a useful request counts */
};

typedef enum pace { UNTHROTTLED, QUICK, SLOW, PACES } pace;

/* Exists while its tenant has a lane in flight, and for LATELY_MS after its last. */
struct trilha_account {
  trilha_account *next;
  int64_t in_flight, retries_in_flight;
  int64_t bytes; /* of the payloads in flight */
  pace pace;
  int64_t credit, retry_credit; /* requests; of those, the ones that may be retries */
  int64_t failed_first;         /* attempts, since it is throttled */
  int64_t useful_run;           /* useful requests since the last wasted one */
  int64_t useful_until_ms, kept_until_ms;
  int64_t held_at;
  size_t size;
  char tenant[];
};

/* --- accounts ----------------------------------------------------------------------------------------------------- */

static trilha_account **link_of(trilha_budget *b, trilha_text tenant) {
  unsigned hash = 0;
  for (size_t i = 0; i < tenant.size; i++) hash = hash * 31 + (unsigned char)tenant.data[i];
  trilha_account **link = &b->accounts[hash % TRILHA_BUDGET_BUCKETS];
  while (*link != NULL && !trilha_text_equal((trilha_text){(*link)->tenant, (*link)->size}, tenant))
    link = &(*link)->next;
  return link;
}

static void close_account(trilha_budget *b, trilha_account **link) {
  trilha_account *a = *link;
  TRILHA_ASSERT(a != NULL);
  *link = a->next;
  b->account_count--;
  free(a);
}

void trilha_budget_done(trilha_budget *budget) {
  for (size_t i = 0; i < TRILHA_BUDGET_BUCKETS; i++)
    while (budget->accounts[i] != NULL) close_account(budget, &budget->accounts[i]);
}

/* Skips and closes the accounts at `link` that have lapsed. */
static trilha_account *live_account(trilha_budget *b, trilha_account **link, int64_t now_ms) {
  while (*link != NULL && (*link)->in_flight == 0 && (*link)->kept_until_ms <= now_ms) close_account(b, link);
  if (*link != NULL && (*link)->useful_until_ms <= now_ms) (*link)->credit = (*link)->retry_credit = 0;
  return *link;
}

/* The further lanes that fit the tenant's bytes, if they are as large as those in flight. */
static int64_t lanes_that_fit(const trilha_account *a, const trilha_lanes *lanes) {
  if (a->bytes == 0 || lanes->tenant_bytes == 0) return INT64_MAX;
  return (lanes->tenant_bytes - a->bytes) * a->in_flight / a->bytes;
}

/* --- tenants that are not throttled ------------------------------------------------------------------------------- */

int64_t trilha_budget_shares(trilha_budget *budget, const trilha_lanes *lanes, int64_t now_ms,
                             trilha_tenant_share *shares, size_t *ret_count) {
  const int64_t usual = lanes->destination_out || budget->wary_until_ms > now_ms ? 1 : lanes->share;
  *ret_count = 0;
  for (size_t i = 0; i < TRILHA_BUDGET_BUCKETS; i++) {
    if (budget->accounts[i] == NULL) continue;
    for (trilha_account **link = &budget->accounts[i]; live_account(budget, link, now_ms) != NULL;
         link = &(*link)->next) {
      const trilha_account *a = *link;
      /* A message that hangs again does not show how its tenant fares, so it leaves that one lane to another. */
      const int64_t on_trial = least(lanes->share, usual + (a->retries_in_flight > 0));
      const int64_t share = a->useful_until_ms > now_ms ? lanes->share : on_trial;
      const int64_t left = most(0, least(share - a->in_flight, lanes_that_fit(a, lanes)));
      if (left != usual) shares[(*ret_count)++] = (trilha_tenant_share){{a->tenant, a->size}, left};
    }
  }
  return usual;
}

/* --- throttled tenants -------------------------------------------------------------------------------------------- */

static int64_t tokens(trilha_budget *b, int64_t now_ms) {
  if (b->run_ms == 0) b->spent_millis = most(0, b->spent_millis - (now_ms - b->refilled_ms) * TRILHA_BUDGET_RATE_MAX);
  b->refilled_ms = now_ms;
  if (b->run_ms != 0 && b->first_spent_ms != 0 && now_ms - b->first_spent_ms > b->run_ms) return 0;
  return most(0, ((int64_t)TRILHA_BUDGET_BURST_MAX * REQUEST - b->spent_millis) / REQUEST);
}

typedef struct usage {
  int64_t lanes[PACES], slow_tenants, slow_bytes, credit;
  bool has_recovered[PACES]; /* some tenant has */
} usage;

static bool has_recovered(const trilha_account *a) {
  return a->useful_run >= (a->pace == SLOW ? SLOW_RECOVERY : 1);
}

/* Its lanes then count against no limit but its share, and so leave the failing tenants room for their probes. */
static bool borrows(const trilha_account *a, const trilha_lanes *lanes) {
  return lanes->idle && has_recovered(a);
}

static usage usage_of(trilha_budget *b, const trilha_lanes *lanes, int64_t now_ms) {
  usage u = {0};
  for (size_t i = 0; i < TRILHA_BUDGET_BUCKETS; i++) {
    for (trilha_account **link = &b->accounts[i]; live_account(b, link, now_ms) != NULL; link = &(*link)->next) {
      const trilha_account *a = *link;
      u.credit += a->credit;
      u.has_recovered[a->pace] |= has_recovered(a);
      if (!borrows(a, lanes)) u.lanes[a->pace] += a->in_flight;
      if (!borrows(a, lanes) && a->pace == SLOW) u.slow_bytes += a->bytes;
      u.slow_tenants += a->pace == SLOW && a->in_flight > 0;
    }
  }
  return u;
}

static int64_t part(int64_t whole, int64_t parts) {
  return most(1, whole / most(1, parts));
}

/* Slow tenants together get the bytes of one, however few lanes that takes. */
static int64_t room_for(pace p, const usage *u, const trilha_lanes *lanes) {
  if (p == SLOW && lanes->tenant_bytes != 0 && u->slow_bytes >= lanes->tenant_bytes) return 0;
  const int64_t quick = most(part(lanes->window, 2) - u->lanes[SLOW], part(lanes->window, 4));
  return most(0, (p == SLOW ? part(lanes->concurrency, 2) : quick) - u->lanes[p]);
}

trilha_throttled_room trilha_budget_room(trilha_budget *budget, const trilha_lanes *lanes, int64_t now_ms) {
  const usage u = usage_of(budget, lanes, now_ms);
  const int64_t affordable = least(lanes->free, tokens(budget, now_ms) + u.credit);
  if (lanes->idle) return (trilha_throttled_room){affordable, affordable, u.credit > 0};
  return (trilha_throttled_room){least(affordable, room_for(SLOW, &u, lanes)),
                                 least(affordable, room_for(QUICK, &u, lanes)), u.credit > 0};
}

bool trilha_budget_wants_idle_lanes(trilha_budget *budget, const trilha_lanes *lanes, int64_t now_ms) {
  const usage u = usage_of(budget, lanes, now_ms);
  return u.has_recovered[SLOW] || (u.has_recovered[QUICK] && room_for(QUICK, &u, lanes) == 0);
}

/* A tenant that only hangs leaves some lanes to one that hangs now and then. */
static int64_t share_of(const trilha_throttled_tenant *t, const usage *u, const trilha_lanes *lanes) {
  if (t->state == TRILHA_BREAKER_HELD) return 1;
  if (!t->slow) return lanes->share;
  return least(lanes->share,
               part(lanes->concurrency / 2, most(u->slow_tenants, t->state == TRILHA_BREAKER_OPEN ? 2 : 1)));
}

static const trilha_account *account_or_empty(trilha_budget *b, trilha_text tenant) {
  static const trilha_account empty;
  const trilha_account *a = *link_of(b, tenant);
  return a != NULL ? a : &empty;
}

size_t trilha_budget_grant(trilha_budget *budget, const trilha_lanes *lanes, int64_t now_ms,
                           trilha_throttled_tenant *tenants, size_t count) {
  usage u = usage_of(budget, lanes, now_ms);
  int64_t unspent = tokens(budget, now_ms), free = lanes->free;
  const bool low = unspent < LOW_TOKENS;
  for (trilha_throttled_tenant *t = tenants; t < tenants + count; t++) {
    t->lanes = t->retries = 0; /* while dealing, `retries` counts the tenant's tokens */
    u.slow_tenants += t->slow && account_or_empty(budget, t->tenant_id)->in_flight == 0;
  }
  for (int64_t before = 0; before != free;) {
    before = free;
    for (trilha_throttled_tenant *t = tenants; t < tenants + count && free > 0; t++) {
      const trilha_account *a = account_or_empty(budget, t->tenant_id);
      const pace p = t->slow ? SLOW : QUICK;
      const bool affordable = unspent > 0 || t->lanes < t->retries + a->credit;
      const bool borrowed = borrows(a, lanes) && t->state == TRILHA_BREAKER_PASSING;
      if (!affordable || a->in_flight + t->lanes >= (borrowed ? lanes->share : share_of(t, &u, lanes))) continue;
      if (t->lanes >= lanes_that_fit(a, lanes) || (!borrowed && room_for(p, &u, lanes) == 0)) continue;
      t->retries += unspent > 0;
      unspent -= unspent > 0;
      t->lanes++;
      u.lanes[p] += !borrowed;
      free--;
    }
  }
  size_t granted = 0;
  for (trilha_throttled_tenant *t = tenants; t < tenants + count; t++) {
    const trilha_account *a = account_or_empty(budget, t->tenant_id);
    const bool too_many = low || t->slow || a->failed_first > TRIED_IN_ORDER;
    t->retries = least(t->lanes, t->retries + a->retry_credit);
    t->probe = t->probe_due && t->retries > 0;
    t->newest_first = too_many && t->state != TRILHA_BREAKER_HELD; /* probes take the lanes in turn */
    if (t->lanes > 0) tenants[granted++] = *t;
  }
  return granted;
}

/* --- a lane ------------------------------------------------------------------------------------------------------- */

bool trilha_budget_take(trilha_budget *budget, trilha_text tenant, const trilha_throttled_tenant *throttled, bool retry,
                        int64_t now_ms, trilha_ticket *ret_ticket) {
  trilha_account **link = link_of(budget, tenant), *a = *link;
  if (a == NULL) {
    a = *link = calloc(1, sizeof *a + tenant.size + 1);
    if (a == NULL) return false;
    a->size = tenant.size;
    if (tenant.size > 0) memcpy(a->tenant, tenant.data, tenant.size);
    budget->account_count++;
  }
  a->in_flight++;
  a->retries_in_flight += retry;
  a->pace = throttled == NULL ? UNTHROTTLED : throttled->slow ? SLOW : QUICK;
  *ret_ticket = (trilha_ticket){.account = a, .paid = TRILHA_PAID_NOTHING, .retry = retry};
  if (throttled == NULL) {
    a->failed_first = 0;
  } else if ((retry ? a->retry_credit : a->credit) > 0) {
    ret_ticket->paid = TRILHA_PAID_BY_CREDIT;
    a->credit--;
    a->retry_credit = least(a->retry_credit - retry, a->credit);
  } else {
    ret_ticket->paid = TRILHA_PAID_BY_BUDGET;
    budget->spent_millis += REQUEST;
    if (budget->first_spent_ms == 0) budget->first_spent_ms = now_ms;
  }
  TRILHA_ASSERT(0 <= a->retry_credit && a->retry_credit <= a->credit);
  return true;
}

void trilha_ticket_note_bytes(trilha_ticket *ticket, int64_t bytes) {
  ticket->bytes = bytes;
  ticket->account->bytes += bytes;
}

void trilha_budget_return(trilha_budget *budget, const trilha_ticket *ticket, trilha_lane_use use, int64_t now_ms) {
  trilha_account *a = ticket->account;
  TRILHA_ASSERT(a->in_flight > 0);
  a->in_flight--;
  a->bytes -= ticket->bytes;
  a->retries_in_flight -= ticket->retry;
  a->kept_until_ms = now_ms + LATELY_MS;
  a->failed_first += use == TRILHA_LANE_WASTED && !ticket->retry;
  a->useful_run = use == TRILHA_LANE_WASTED ? 0 : a->useful_run + (use == TRILHA_LANE_USEFUL);
  if (use == TRILHA_LANE_USEFUL) a->useful_until_ms = now_ms + LATELY_MS;
  if (use == TRILHA_LANE_USEFUL && ticket->paid != TRILHA_PAID_NOTHING) {
    a->credit = least(a->credit + CREDIT_EARNED, CREDIT_KEPT);
    if (ticket->retry) a->retry_credit = least(a->retry_credit + CREDIT_EARNED, a->credit);
  }
  /* A useful request returns two tokens, so that many tenants which come back together are found quickly. */
  if (use != TRILHA_LANE_WASTED && ticket->paid == TRILHA_PAID_BY_BUDGET)
    budget->spent_millis = most(0, budget->spent_millis - (use == TRILHA_LANE_USEFUL ? 2 * REQUEST : REQUEST));
  if (a->in_flight == 0 && budget->account_count > TRILHA_BUDGET_REMEMBERED)
    close_account(budget, link_of(budget, (trilha_text){a->tenant, a->size}));
}

bool trilha_ticket_note_failure(const trilha_ticket *ticket, int64_t took_ms, int64_t now_ms) {
  trilha_account *a = ticket->account;
  const bool delivered_lately = a->useful_until_ms > now_ms;
  if (took_ms >= LATELY_MS) a->useful_until_ms = 0; /* or tenants that hang often could fill all lanes */
  return took_ms >= TRILHA_POLICY_SLOW_MS && !delivered_lately;
}

bool trilha_budget_note_slow(trilha_budget *budget, const trilha_ticket *ticket, int64_t now_ms) {
  const bool first = budget->wary_until_ms <= now_ms;
  budget->wary_until_ms = now_ms + TRILHA_POLICY_THROTTLE_MS;
  ticket->account->pace = SLOW;
  return first;
}

void trilha_ticket_hold(const trilha_ticket *ticket, int64_t now) {
  ticket->account->held_at = now;
}

bool trilha_ticket_is_held(const trilha_ticket *ticket, int64_t claimed) {
  return ticket->account->held_at >= claimed;
}
