/* tests/outbox/policy/world: the claims and settles below follow the stores' SQL. The relay's schedule decides when to
 * claim. */
#include "world.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"

enum { POLL_MS = 100, SCAN_MS = 1000, LISTED = 32 }; /* the relay's defaults on PostgreSQL */
static const int64_t NS_PER_MS = 1000000;

static int64_t us_of(int64_t ms) {
  return (ms + DAY) * 1000;
}

static uint64_t next_random(world *w) {
  w->random = w->random * UINT64_C(6364136223846793005) + 1;
  return w->random >> 24;
}

int world_draw(world *w, int below) {
  return (int)(next_random(w) % (uint64_t)below);
}

static void *grown(void *items, size_t *room, size_t size) {
  *room = 2 * *room + 8;
  void *more = realloc(items, *room * size);
  TRILHA_ASSERT(more != NULL);
  return more;
}

world *world_new(uint64_t seed, int tenants, int workers, int64_t latency) {
  world *w = malloc(sizeof *w);
  TRILHA_ASSERT(w != NULL);
  *w = (world){.policy = {.backoff_ms = SECOND, .backoff_max_ms = 5 * MINUTE},
               .latency = latency,
               .retry_after = RETRY_AFTER_MS,
               .now = 1,
               .random = seed,
               .tenants = calloc((size_t)tenants, sizeof *w->tenants),
               .tenant_count = tenants,
               .worker_count = workers};
  TRILHA_ASSERT(w->tenants != NULL);
  for (int i = 0; i < workers; i++)
    trilha_claim_schedule_init(&w->workers[i].schedule,
                               (trilha_claim_schedule_options){.poll_ms = POLL_MS, .scan_ms = SCAN_MS}, 0);
  for (int i = 0; i < tenants; i++) {
    snprintf(w->tenants[i].name, sizeof w->tenants[i].name, "%hu", (unsigned short)i);
    w->tenants[i].breaker.tenant_id = trilha_text_of(w->tenants[i].name);
    w->tenants[i].next = world_draw(w, 1000);
  }
  return w;
}

void world_free(world *w) {
  for (int i = 0; i < w->worker_count; i++) trilha_budget_done(&w->workers[i].budget);
  for (int i = 0; i < w->tenant_count; i++) {
    free(w->tenants[i].untried.items);
    free(w->tenants[i].failed.items);
  }
  free(w->tenants);
  free(w->messages);
  free(w);
}

/* --- lanes -------------------------------------------------------------------------------------------------------- */

static int64_t due_at(const world *w, const queue *q, size_t i) {
  return i < q->end ? w->messages[q->items[i]].due : INT64_MAX;
}

static void swap(queue *q, size_t a, size_t b) {
  const size_t kept = q->items[a];
  q->items[a] = q->items[b];
  q->items[b] = kept;
}

static void sift_up(const world *w, queue *q, size_t i) {
  for (; i > 0 && due_at(w, q, i) < due_at(w, q, (i - 1) / 2); i = (i - 1) / 2) swap(q, i, (i - 1) / 2);
}

static size_t take_failed(const world *w, queue *q) {
  swap(q, 0, --q->end);
  for (size_t i = 0, child = 1; child < q->end; i = child, child = 2 * i + 1) {
    child += due_at(w, q, child + 1) < due_at(w, q, child);
    if (due_at(w, q, child) >= due_at(w, q, i)) break;
    swap(q, i, child);
  }
  return q->items[q->end];
}

static void put(world *w, size_t id, int64_t due) {
  message *m = &w->messages[id];
  queue *q = m->failed_us == 0 ? &w->tenants[m->tenant].untried : &w->tenants[m->tenant].failed;
  m->due = due;
  if (q->end == q->room) q->items = grown(q->items, &q->room, sizeof *q->items);
  q->items[q->end++] = id;
  if (m->failed_us != 0) sift_up(w, q, q->end - 1);
}

static bool has_due(const world *w, const tenant *t) {
  return t->untried.first < t->untried.end || due_at(w, &t->failed, 0) <= w->now;
}

static size_t take_first(const world *w, tenant *t) {
  if (due_at(w, &t->failed, 0) < due_at(w, &t->untried, t->untried.first)) return take_failed(w, &t->failed);
  return t->untried.items[t->untried.first++];
}

void world_enqueue(world *w, int of, int count, answer fault) {
  for (int i = 0; i < count; i++) {
    if (w->count == w->room) w->messages = grown(w->messages, &w->room, sizeof *w->messages);
    w->messages[w->count] = (message){.tenant = of, .fault = fault, .enqueued = w->now};
    put(w, w->count++, w->now);
  }
}

void world_break(world *w, int of, answer fault, int percent) {
  w->tenants[of].fault = fault;
  w->tenants[of].percent = percent;
}

/* --- claims ------------------------------------------------------------------------------------------------------- */

static void send_message(world *w, worker *k, size_t id, const trilha_throttled_tenant *grant) {
  static const trilha_result results[] = {
      [OK] = {.kind = TRILHA_RESULT_ACCEPTED},
      [ERROR_500] = {.kind = TRILHA_RESULT_ERROR},
      [BUSY_503] = {.kind = TRILHA_RESULT_UNAVAILABLE},
      [LIMITED_429] = {.kind = TRILHA_RESULT_UNAVAILABLE, .hold = TRILHA_HOLD_TENANT},
      [DENIED_401] = {.kind = TRILHA_RESULT_DENIED},
      [REFUSED_400] = {.kind = TRILHA_RESULT_REFUSED},
      [HANGS] = {.kind = TRILHA_RESULT_UNAVAILABLE},
      [PORT_CLOSED] = {.kind = TRILHA_RESULT_UNREACHABLE}};
  message *m = &w->messages[id];
  tenant *t = &w->tenants[m->tenant];
  const bool rare = w->one_in != 0 && world_draw(w, w->one_in) == 0;
  const answer a = rare || world_draw(w, 100) < t->percent ? t->fault : m->fault;
  const trilha_breaker *b = trilha_breaker_is_outage(t->breaker.state) ? &t->breaker : &w->destination;
  const int64_t took = a == HANGS ? TIMEOUT_MS : w->latency + world_draw(w, 5);
  TRILHA_ASSERT(k->open < WINDOW);
  request *r = &k->requests[k->open++];
  *r = (request){.message = id, .ends = w->now + took, .result = results[a]};
  if (a == LIMITED_429) r->result.retry_after_ms = w->retry_after;
  r->result.begun_us = us_of(w->now);
  r->result.probe = t->breaker.state == TRILHA_BREAKER_HELD || w->destination.state == TRILHA_BREAKER_HELD;
  r->result.attempts = m->attempts;
  r->result.failing_since_us = m->failing_since_us;
  r->result.failed_before_us = m->failed_us;
  r->result.outage_since_us = trilha_breaker_is_outage(b->state) ? b->failing_since_us : 0;
  r->result.same_code = a == m->last;
  r->result.of_handler = w->has_handlers;
  m->last = a;
  r->result.random = next_random(w);
  TRILHA_ASSERT(trilha_budget_take(&k->budget, t->breaker.tenant_id, grant, m->failed_us != 0, w->now, &r->ticket));
  if (w->destination.state == TRILHA_BREAKER_HELD) w->destination.probe_us = us_of(w->now + 30 * SECOND);
  t->early_requests += w->now < t->asked_until;
  t->requests++;
  w->requests++;
}

static bool is_shut(const world *w) {
  return w->destination.probe_us > us_of(w->now);
}

static bool may_send(const world *w, const worker *k) {
  return k->open < WINDOW && !is_shut(w);
}

static trilha_lanes lanes_of(const world *w, const worker *k) {
  return (trilha_lanes){.window = WINDOW,
                        .free = WINDOW - k->open,
                        .share = WINDOW / 2,
                        .concurrency = WINDOW,
                        .destination_out = trilha_breaker_is_outage(w->destination.state)};
}

static bool any_throttled(const world *w) {
  for (const tenant *t = w->tenants; t < w->tenants + w->tenant_count; t++)
    if (t->breaker.throttled_until_us > us_of(w->now)) return true;
  return false;
}

/* One claim visits all tenants, unless it runs out of lanes. */
static void claim_usual(world *w, worker *k) {
  const int open = k->open;
  trilha_usual_result result = {.after = TRILHA_TEXT(""), .shut = is_shut(w)};
  trilha_tenant_share shares[WINDOW + TRILHA_BUDGET_REMEMBERED];
  const trilha_lanes lanes = lanes_of(w, k);
  size_t count = 0;
  const int64_t usual = trilha_budget_shares(&k->budget, &lanes, w->now, shares, &count);
  for (int visits = 0; visits < w->tenant_count && may_send(w, k); visits++) {
    k->after = (k->after + 1) % w->tenant_count;
    tenant *t = &w->tenants[k->after];
    int64_t share = usual;
    if (t->breaker.throttled_until_us > us_of(w->now)) continue;
    for (size_t i = 0; i < count; i++)
      if (trilha_text_equal(shares[i].tenant_id, t->breaker.tenant_id)) share = shares[i].lanes;
    for (; share > 0 && may_send(w, k) && has_due(w, t); share--) send_message(w, k, take_first(w, t), NULL);
  }
  result.lanes = k->open > open;
  k->any_throttled = any_throttled(w);
  (void)trilha_claim_schedule_note_usual(&k->schedule, &result, w->now * NS_PER_MS);
}

/* `version` carries the tenant's number. */
static size_t list_throttled(const world *w, bool with_slow, trilha_throttled_tenant list[LISTED + 1]) {
  size_t count = 0;
  for (const tenant *t = w->tenants; t < w->tenants + w->tenant_count; t++) {
    const trilha_breaker *b = &t->breaker;
    const bool probe_due = b->probe_us <= us_of(w->now), slow = b->slow_until_us != 0;
    if (b->throttled_until_us <= us_of(w->now) || b->retry_us > us_of(w->now) || (slow && !with_slow)) continue;
    if (b->state == TRILHA_BREAKER_HELD && !probe_due) continue;
    if (!has_due(w, t) && !(probe_due && trilha_breaker_is_outage(b->state) && t->failed.end > 0)) continue;
    size_t at = count;
    for (; at > 0 && w->tenants[list[at - 1].version].turn > t->turn; at--) list[at] = list[at - 1];
    list[at] = (trilha_throttled_tenant){
        .tenant_id = b->tenant_id, .version = t - w->tenants, .state = b->state, .slow = slow, .probe_due = probe_due};
    count += count < LISTED;
  }
  return count;
}

static void claim_granted(world *w, worker *k, const trilha_throttled_tenant *g) {
  tenant *t = &w->tenants[g->version];
  queue *q = &t->untried;
  int64_t taken = 0;
  if (t->breaker.state == TRILHA_BREAKER_HELD && !g->probe) return;
  t->turn = ++w->turns;
  if (g->probe) t->breaker.probe_us = us_of(w->now + trilha_policy_probe_ms(&w->policy));
  for (; taken < g->lanes - (g->probe && g->lanes > 1) && q->first < q->end && may_send(w, k); taken++)
    send_message(w, k, g->newest_first ? q->items[--q->end] : q->items[q->first++], g);
  for (int64_t i = 0; i < g->retries && taken < g->lanes && has_due(w, t) && may_send(w, k); i++, taken++)
    send_message(w, k, take_first(w, t), g);
  if (taken == 0 && g->probe && trilha_breaker_is_outage(g->state) && t->failed.end > 0)
    send_message(w, k, take_failed(w, &t->failed), g);
}

static void claim_throttled(world *w, worker *k, bool idle) {
  trilha_throttled_tenant list[LISTED + 1];
  trilha_lanes lanes = lanes_of(w, k);
  const int open = k->open;
  lanes.idle = idle;
  const trilha_throttled_room room = trilha_budget_room(&k->budget, &lanes, w->now);
  const size_t count = room.slow + room.quick == 0 ? 0
                                                   : trilha_budget_grant(&k->budget, &lanes, w->now, list,
                                                                         list_throttled(w, room.slow > 0, list));
  for (size_t i = 0; i < count && may_send(w, k); i++) claim_granted(w, k, &list[i]);
  if (idle)
    trilha_claim_schedule_note_idle(&k->schedule, k->open > open, w->now * NS_PER_MS);
  else
    trilha_claim_schedule_note_throttled(
        &k->schedule, k->open > open, trilha_budget_wants_idle_lanes(&k->budget, &lanes, w->now), w->now * NS_PER_MS);
}

static void claim(world *w, worker *k) {
  for (trilha_turn_step step = TRILHA_TURN_BEGUN;;) {
    const trilha_claim_schedule_view view = {.has_room = k->open < WINDOW, .any_throttled = k->any_throttled};
    const trilha_claim_kind kind = trilha_claim_schedule_next(&k->schedule, &step, view, w->now * NS_PER_MS);
    if (kind == TRILHA_CLAIM_NONE) return;
    if (kind == TRILHA_CLAIM_USUAL)
      claim_usual(w, k);
    else
      claim_throttled(w, k, kind == TRILHA_CLAIM_IDLE);
  }
}

/* --- settles ------------------------------------------------------------------------------------------------------ */

/* The breaker is that of the tenants from `first` to before `end`. */
static trilha_breaker store(world *w, trilha_breaker b, int first, int end) {
  for (size_t id = 0; b.revive_since_us != 0 && w->dead > 0 && id < w->count; id++) {
    message *m = &w->messages[id];
    const int64_t since_us = b.revive_since_us - (m->attempts == 1 && !m->spared ? 1000000 : 0);
    if (!m->dead || m->tenant < first || m->tenant >= end || m->failed_us < since_us) continue;
    if (m->failed_us < b.revive_since_us) m->failed_us = b.revive_since_us;
    m->dead = false;
    m->ended = 0;
    m->attempts--;
    w->dead--;
    put(w, id, w->now);
  }
  for (int of = first; b.wake && of < end; of++) {
    queue *q = &w->tenants[of].failed;
    for (size_t i = 0; i < q->end; i++) {
      message *m = &w->messages[q->items[i]];
      if (m->due > w->now && (m->spared || m->attempts == 0)) m->due = m->failed_us / 1000 - DAY;
      sift_up(w, q, i);
    }
  }
  b.wake = b.changed = false;
  b.revive_since_us = 0;
  return b;
}

/* Before the destination's breaker and the tenant's are stored. */
static void note_settled(const world *w, worker *k, const request *r, const trilha_breaker breakers[2]) {
  const int64_t now_ns = w->now * NS_PER_MS;
  trilha_claim_schedule_note_settled(&k->schedule, r->ticket.paid != TRILHA_PAID_NOTHING, r->result.slow, now_ns);
  if (trilha_breaker_is_outage(w->destination.state) && breakers[0].state == TRILHA_BREAKER_PASSING)
    trilha_claim_schedule_wake_usual(&k->schedule, now_ns);
  if (!(breakers[0].changed || breakers[1].changed) || breakers[1].throttled_until_us == 0) return;
  k->any_throttled = true;
  trilha_claim_schedule_wake_throttled(&k->schedule, now_ns);
}

static void settle(world *w, worker *k, request r) {
  message *m = &w->messages[r.message];
  tenant *t = &w->tenants[m->tenant];
  trilha_breaker breakers[] = {w->destination, t->breaker};
  trilha_breaker_set set = {.items = breakers, .count = 2, .now_us = us_of(w->now)};
  const bool accepted = r.result.kind == TRILHA_RESULT_ACCEPTED;
  const bool useful = accepted || (r.result.kind == TRILHA_RESULT_REFUSED && !r.ticket.retry);
  const int64_t took = (set.now_us - r.result.begun_us) / 1000;
  r.result.slow = !accepted && trilha_ticket_note_failure(&r.ticket, took, w->now);
  if (r.result.slow) trilha_budget_note_slow(&k->budget, &r.ticket, w->now);
  if (r.result.retry_after_ms > 0) t->asked_until = w->now + r.result.retry_after_ms;
  r.result.tenant = &breakers[1];
  trilha_policy_apply(&w->policy, &set, &r.result, 1);
  note_settled(w, k, &r, breakers);
  w->destination = store(w, breakers[0], 0, w->tenant_count);
  t->breaker = store(w, breakers[1], m->tenant, m->tenant + 1);
  trilha_budget_return(&k->budget, &r.ticket, useful ? TRILHA_LANE_USEFUL : TRILHA_LANE_WASTED, w->now);
  if (accepted) {
    m->ended = t->last_delivery = w->now;
    w->delivered++;
    return;
  }
  m->failed_us = set.now_us;
  if (m->attempts == 0) m->failing_since_us = set.now_us;
  m->attempts += r.result.fate != TRILHA_FATE_SPARED;
  m->dead = r.result.fate == TRILHA_FATE_DEAD;
  if (!m->dead) m->spared = r.result.fate == TRILHA_FATE_SPARED;
  w->dead += m->dead;
  if (m->dead)
    m->ended = w->now;
  else
    put(w, r.message, w->now + r.result.delay_ms);
}

/* Returns the time of its next turn. */
static int64_t take_turn(world *w, worker *k) {
  int kept = 0;
  for (int i = 0; i < k->open; i++) {
    if (k->requests[i].ends <= w->now)
      settle(w, k, k->requests[i]);
    else
      k->requests[kept++] = k->requests[i];
  }
  k->open = kept;
  claim(w, k);
  int64_t next =
      k->open < WINDOW ? trilha_claim_schedule_due_ns(&k->schedule, k->any_throttled) / NS_PER_MS : INT64_MAX;
  for (int i = 0; i < k->open; i++) next = k->requests[i].ends < next ? k->requests[i].ends : next;
  return next;
}

void world_wake(const world *w, worker *k) {
  trilha_claim_schedule_wake_usual(&k->schedule, w->now * NS_PER_MS);
  trilha_claim_schedule_wake_throttled(&k->schedule, w->now * NS_PER_MS);
  k->next_turn = w->now;
}

void world_run(world *w, int64_t ms) {
  for (const int64_t end = w->now + ms; w->now < end;) {
    int64_t next = end;
    for (tenant *t = w->tenants; t < w->tenants + w->tenant_count; t++) {
      if (t->every == 0) continue;
      if (t->next <= w->now) {
        world_enqueue(w, (int)(t - w->tenants), 1, OK);
        t->next = w->now + t->every;
      }
      if (t->next < next) next = t->next;
    }
    for (worker *k = w->workers; k < w->workers + w->worker_count; k++) {
      while (k->next_turn <= w->now) k->next_turn = take_turn(w, k);
      if (k->next_turn < next) next = k->next_turn;
    }
    w->now = next;
  }
}

int64_t world_longest_wait(const world *w, int of, int64_t from) {
  int64_t longest = 0;
  for (const message *m = w->messages; m < w->messages + w->count; m++) {
    const int64_t waited = (m->ended == 0 || m->dead ? w->now : m->ended) - m->enqueued;
    if (m->tenant == of && m->fault == OK && m->enqueued >= from && waited > longest) longest = waited;
  }
  return longest;
}
