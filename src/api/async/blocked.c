/* async/blocked: notices a caller that starts no handlers, because its event loop or thread pool is blocked.
 *
 * A delivery that has not begun proves nothing, since it may wait for a free slot. So while one waits, a ping is posted
 * among the items. A caller that leaves the ping there for a second is blocked until it takes items again. Its relays
 * then claim nothing, and the deliveries that have not begun go back to the outbox, for other processes.
 *
 * A caller that is always slow must still deliver, so each withdrawal doubles the wait before the next. */
#include "async/async_internal.h"

enum { DOUBLINGS = 10 };
static const int64_t PING_NS = 250000000, BLOCKED_NS = 1000000000;

void trilha_async_watch_start(trilha_async *async, trilha_async_delivery *delivery) {
  delivery->offered_ns = trilha_clock_monotonic_ns();
  trilha_async_supervise_at(async, delivery->offered_ns + PING_NS);
}

void trilha_async_note_start(trilha_async *async, const trilha_async_delivery *delivery) {
  if (delivery->started_ns != 0 && delivery->started_ns - delivery->offered_ns < BLOCKED_NS)
    async->ping.withdrawals = 0;
}

static int64_t silence_ns(const trilha_async *async, int64_t now_ns) {
  const int64_t posted_ns = async->ping.posted_ns;
  if (posted_ns == 0) return 0;
  return now_ns - (posted_ns > async->caller_seen_ns ? posted_ns : async->caller_seen_ns);
}

int64_t trilha_async_blocked_ms(const trilha_async *async) {
  if (async->ping.posted_ns == 0) return 0;
  const int64_t silent_ns = silence_ns(async, trilha_clock_monotonic_ns());
  return silent_ns < BLOCKED_NS ? 0 : silent_ns / 1000000;
}

/* The node is part of the trilha_async. */
static void release_ping(trilha_async_node *node) {
  (void)node;
}

static void post_ping(trilha_async *async, int64_t now_ns) {
  async->ping.node = (trilha_async_node){.release = release_ping};
  async->ping.posted_ns = now_ns;
  async->ping.logged = false;
  trilha_async_post(async, &async->ping.node);
  trilha_async_wake(async);
}

int64_t trilha_async_check_caller(trilha_async *async, int64_t now_ns, trilha_async_ended *ended) {
  trilha_async_ping *ping = &async->ping;
  const bool withdraws = silence_ns(async, now_ns) >= BLOCKED_NS << ping->withdrawals;
  bool any_waits = false;
  for (trilha_async_delivery *d = async->heads, *next; d != NULL; d = next) {
    next = d->next_head;
    if (d->offered_ns == 0 || d->started_ns != 0) continue;
    any_waits = true;
    if (withdraws)
      trilha_async_abandon(async, d, TRILHA_ASYNC_CANCELLED, ended);
    else if (ping->posted_ns == 0 && now_ns - d->offered_ns >= PING_NS)
      post_ping(async, now_ns);
  }
  if (any_waits && withdraws && ping->withdrawals < DOUBLINGS) ping->withdrawals++;
  return any_waits ? now_ns + PING_NS : INT64_MAX;
}
