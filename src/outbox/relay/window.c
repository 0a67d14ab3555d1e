/* relay/window: how many lanes a worker has in flight for one destination, unless that is configured.
 *
 * A claim and a settlement cost nearly the same for one lane and for a hundred, so the window grows while it is in full
 * use and its lanes are settled quickly. A tenant's share grows with it. It shrinks for a slow destination, whose lanes
 * other workers could take, and when a fresh message overtakes a backlog, since it would wait for a large batch. */
#include "policy/bounds.h"
#include "relay/relay_internal.h"

void trilha_relay_window_init(trilha_relay_round *round) {
  const trilha_relay *relay = round->worker->relay;
  round->window = relay->lanes_grow ? TRILHA_RELAY_LANES_FIRST : relay->options.lanes;
}

/* A crash costs every leased lane an attempt, and a waiting lane would occupy a configured quota. */
void trilha_relay_window_allow(trilha_relay *relay, unsigned lanes) {
  if (relay->lanes_grow && relay->quota_grows && relay->policy.attempts_max == 0 && relay->options.lanes < lanes)
    relay->options.lanes = lanes;
}

unsigned trilha_relay_quota(const trilha_relay_round *round) {
  const trilha_relay *relay = round->worker->relay;
  if (!relay->quota_grows || round->window < TRILHA_RELAY_LANES_FIRST) return relay->options.tenant_quota;
  return (unsigned)(round->window * TRILHA_RELAY_TENANT_LANES / TRILHA_RELAY_LANES_FIRST);
}

unsigned trilha_relay_quota_to_tell(trilha_relay *relay) {
  unsigned told = atomic_exchange(&relay->tenant_lanes, 0);
  return told > 0 ? told : relay->options.tenant_quota;
}

/* A lane occupies the same fraction of a shrunk window as of that in which it was claimed. Otherwise a tenant that
 * hangs with half of a large window would fill a small one, and stop all others. Prefetching adds no calls, so it
 * makes no lane lighter. */
static size_t weight_in(const trilha_relay_round *round, size_t window) {
  return round->worker->relay->options.lanes / (window < TRILHA_RELAY_LANES_MAX ? window : TRILHA_RELAY_LANES_MAX);
}

size_t trilha_relay_window_room(const trilha_relay_round *round) {
  const size_t weight = weight_in(round, round->window), scaled = (round->load + weight - 1) / weight;
  const size_t occupied = scaled < round->open ? scaled : round->open;
  const size_t room = round->window > occupied ? round->window - occupied : 0, fit = trilha_relay_memory_room(round);
  return room < fit ? room : fit;
}

int trilha_relay_share_room(const trilha_relay_round *round) {
  return (int)least((int64_t)trilha_relay_window_room(round),
                    (int64_t)trilha_relay_quota(round) - (int64_t)round->open);
}

/* Under a limit that counts all workers, only a claim can tell. */
bool trilha_relay_is_idle(const trilha_relay_round *round, int lanes) {
  const trilha_relay *relay = round->worker->relay;
  return trilha_claim_schedule_has_caught_up(&round->schedule) && relay->quota_grows && !relay->options.once &&
         !trilha_relay_is_limited(round) && !round->gate.failing && !round->gate.any_throttled &&
         round->budget.wary_until_ms <= trilha_clock_monotonic_ns() / 1000000 &&
         trilha_relay_share_room(round) >= lanes;
}

void trilha_relay_window_note_close(trilha_relay_round *round, const trilha_relay_group *group) {
  round->closed++;
  round->load -= weight_in(round, group->window);
}

void trilha_relay_window_note_claim(trilha_relay_round *round, trilha_relay_group *group) {
  const int64_t took_ns = trilha_clock_monotonic_ns() - group->begun_ns;
  if (round->claims++ == 0 || took_ns < round->fastest_claim_ns) round->fastest_claim_ns = took_ns;
  /* The previous claim counts too: a tenant with a backlog is missing from this one if its share is in flight. */
  const int64_t backlog_ms = group->oldest_ms > round->oldest_ms ? group->oldest_ms : round->oldest_ms;
  group->overtakes = group->fresh && backlog_ms - group->youngest_ms >= TRILHA_RELAY_FRESH_MS;
  group->claim_ns = took_ns;
  group->window = round->window;
  group->closed_before = round->closed;
  round->oldest_ms = group->oldest_ms;
  round->load += group->count * weight_in(round, group->window);
  if (round->window > TRILHA_RELAY_LANES_MAX && group->bytes > TRILHA_RELAY_BATCH_BYTES_AIM)
    round->window = TRILHA_RELAY_LANES_MAX; /* before the next claim prefetches as much again */
}

/* Behind a pool, twice the lanes take twice as long. Without STEADY the window would swing, and leave the pool idle. */
typedef enum pace { QUICK, STEADY, SLOW } pace;

/* With a distant database no batch meets the fixed limit, although that is where large ones gain most. The first claim
 * alone says nothing about the distance, because it prepares statements. */
static pace pace_of(const trilha_relay_round *round, const trilha_relay_group *group) {
  const int64_t took_ns = trilha_clock_monotonic_ns() - group->begun_ns;
  const int64_t usual_ns = TRILHA_RELAY_QUICK_MS * INT64_C(1000000);
  const int64_t distant_ns = round->claims > 1 ? TRILHA_RELAY_QUICK_CLAIMS * round->fastest_claim_ns : 0;
  const int64_t quick_ns = distant_ns > usual_ns ? distant_ns : usual_ns;
  if (took_ns > usual_ns * TRILHA_RELAY_WIDE_PATIENCE) return SLOW;
  if (took_ns <= quick_ns || round->wide) return QUICK;
  return took_ns <= 2 * quick_ns && round->window <= TRILHA_RELAY_LANES_MAX ? STEADY : SLOW;
}

static bool has_slow_call(const trilha_relay_round *round, int64_t now_ns) {
  for (const trilha_sending *lane = round->calls; lane != NULL; lane = lane->older_call)
    if (now_ns - lane->group->begun_ns > TRILHA_RELAY_PREFETCH_MS * INT64_C(1000000)) return true;
  return false;
}

/* Lanes are prefetched only for handlers that are all about as quick as the database. */
static bool may_double(const trilha_relay_round *round, const trilha_relay_group *group) {
  enum { CLAIM_TIMES = 4 };
  if (round->window < TRILHA_RELAY_LANES_MAX) return true;
  if (round->rules->policy.attempts_max != 0) return false; /* as in trilha_relay_window_allow() */
  if (round->window >= round->worker->relay->options.lanes) return false;
  if (round->send_heads != NULL) return round->window < TRILHA_RELAY_BATCHED_LANES;
  const int64_t now_ns = trilha_clock_monotonic_ns();
  return round->in_process && now_ns - group->begun_ns <= CLAIM_TIMES * group->claim_ns &&
         !has_slow_call(round, now_ns);
}

void trilha_relay_window_judge(trilha_relay_round *round, const trilha_relay_group *group) {
  if (!round->worker->relay->lanes_grow || group->window != round->window) return;
  /* Claims are small when lanes finish one by one, so all lanes that finished meanwhile count. Hanging ones do not. */
  const uint64_t used = round->closed - group->closed_before;
  const bool oversized = group->fresh && TRILHA_RELAY_OVERSIZED * used < round->window;
  const pace batch = pace_of(round, group);
  if (group->overtakes) {
    round->window = TRILHA_RELAY_LANES_FIRST;
    round->small_until = trilha_deadline_in_ms(TRILHA_RELAY_FRESH_MS);
  } else if (oversized || batch == SLOW || group->bytes > TRILHA_RELAY_BATCH_BYTES_AIM) {
    round->window = round->window / 2 > TRILHA_RELAY_LANES_FIRST ? round->window / 2 : TRILHA_RELAY_LANES_FIRST;
  } else if (batch == QUICK && 2 * used >= round->window && trilha_deadline_passed(round->small_until)) {
    if (may_double(round, group)) round->window *= 2;
  }
}
