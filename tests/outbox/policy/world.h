/* tests/outbox/policy/world: an outbox, its workers and a receiver on a virtual clock, around the real policy. */
#ifndef TRILHA_TESTS_POLICY_WORLD_H
#define TRILHA_TESTS_POLICY_WORLD_H

#include "policy/policy.h"
#include "policy/schedule.h"

#define SECOND INT64_C(1000)
#define MINUTE (60 * SECOND)
#define HOUR   (60 * MINUTE)
#define DAY    (24 * HOUR)

enum { WINDOW = 16, TIMEOUT_MS = 10000, RETRY_AFTER_MS = 30000, WORKERS_MOST = 4 };

typedef enum answer { OK, ERROR_500, BUSY_503, LIMITED_429, DENIED_401, REFUSED_400, HANGS, PORT_CLOSED } answer;

/* Each is alone in its lane. Times are milliseconds since the world began. */
typedef struct message {
  int tenant, attempts;
  answer fault; /* what it always gets */
  answer last;
  bool dead, spared;
  int64_t enqueued, due, ended; /* delivered or dead; 0: neither */
  int64_t failed_us, failing_since_us;
} message;

typedef struct queue {
  size_t *items, first, end, room;
} queue;

typedef struct tenant {
  answer fault; /* what `percent` of its requests get */
  int percent;
  int64_t every, next; /* a good message so often; 0: none */
  int64_t requests, asked_until, early_requests, last_delivery;
  char name[8];
  trilha_breaker breaker;
  int64_t turn;
  queue untried, failed; /* the second is a heap by due time */
} tenant;

typedef struct request {
  size_t message;
  int64_t ends;
  trilha_ticket ticket;
  trilha_result result;
} request;

typedef struct worker {
  trilha_budget budget;
  trilha_claim_schedule schedule;
  request requests[WINDOW];
  int open, after;
  bool any_throttled; /* as its last claim or settlement reported */
  int64_t next_turn;
} worker;

typedef struct world {
  trilha_policy policy;
  int64_t latency, now, requests, delivered, dead, turns;
  int64_t retry_after; /* of LIMITED_429 */
  int one_in;          /* one request in so many gets its tenant's fault, whatever `percent` is; 0: none */
  bool has_handlers;   /* the receiver is the application's own code */
  uint64_t random;
  trilha_breaker destination;
  message *messages;
  size_t count, room;
  tenant *tenants;
  worker workers[WORKERS_MOST];
  int tenant_count, worker_count;
} world;

/* With default settings. */
world *world_new(uint64_t seed, int tenants, int workers, int64_t latency);
void world_free(world *w);
int world_draw(world *w, int below);
void world_enqueue(world *w, int tenant, int count, answer fault);
void world_break(world *w, int tenant, answer fault, int percent);
/* As after a producer's notification. */
void world_wake(const world *w, worker *k);
void world_run(world *w, int64_t ms);
/* The longest wait of a tenant's good messages that were enqueued from then on, those still waiting included. */
int64_t world_longest_wait(const world *w, int tenant, int64_t from);

#endif
