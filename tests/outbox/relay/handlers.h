/* tests/outbox/relay/handlers: a hosted relay whose calls stay open until the test ends them, and whose statements are
 * counted. It serves the destinations `everything` and `second`, of which only the first has a route. */
#ifndef TRILHA_TESTS_RELAY_HANDLERS_H
#define TRILHA_TESTS_RELAY_HANDLERS_H

#include "relay/destination.h"
#include "relay/limits.h"
#include "relay/relay_internal.h"

#define WAIT_UNTIL(condition)                                                                            \
  for (trilha_deadline end = trilha_deadline_in_ms(PATIENCE_MS); !(condition); trilha_clock_sleep_ms(2)) \
  assert_false(trilha_deadline_passed(end))

enum { HANDLER_CALLS_MAX = 512 };

typedef struct handlers {
  trilha_outbox_operations counted; /* first, so that a store leads here */
  const trilha_outbox_operations *real;
  trilha_fixture *fixture;
  trilha_producer producer;
  trilha_relay_options options; /* for handlers_start() */
  trilha_relay_limits limits;   /* likewise */
  trilha_relay *relay;
  pthread_t thread;
  trilha_sending *calls[HANDLER_CALLS_MAX];
  atomic_int begun;
  int ended;
  atomic_int claims; /* at the first destination */
  atomic_int claimed_lanes, saved_reads, settled_lanes, settlements;
  atomic_int looks;                /* at the capacity, which precedes each claim */
  atomic_int failing_reads;        /* so many reads of a saved lane find the database unreachable */
  atomic_bool stalls, has_stalled; /* the worker waits before its next claim, as for a slow database */
  atomic_bool has_ended;
} handlers;

/* *state is a `handlers` with an outbox. */
int handlers_setup(void **state);
int handlers_teardown(void **state);
#define HANDLERS_TEST(name) cmocka_unit_test_setup_teardown(name, handlers_setup, handlers_teardown)

/* No lease, shutdown or postponement of this relay runs out during a test. */
void handlers_start(handlers *h);
void handlers_stop(handlers *h);
/* Waits for the oldest open call. */
const trilha_envelope *handlers_next(const handlers *h);
void handlers_end(handlers *h, trilha_status status);
int64_t handlers_lanes(const handlers *h, const char *condition);

#endif
