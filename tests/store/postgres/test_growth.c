/* store/postgres/growth: the pool's size under bursts and under steady work, on a virtual clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "store/postgres/growth.h"

#define MS INT64_C(1000000)

enum { BASE = TRILHA_PG_BASE_SIZE, CROWD = 20 };

typedef struct pool {
  trilha_pg_growth growth;
  unsigned open;
  int64_t now_ms;
} pool;

static void pass(pool *p, trilha_pg_waiting waiting, int64_t ms) {
  p->now_ms += ms;
  trilha_pg_growth_update(&p->growth, waiting, p->now_ms * MS);
}

/* Serves as many of the callers as it can, for `use_ms`. Returns how many had to wait. */
static unsigned serve(pool *p, unsigned callers, trilha_pg_waiting kind, int64_t use_ms) {
  while (callers > p->open && trilha_pg_growth_decide(&p->growth, p->open, false)) p->open++;
  const unsigned left = callers > p->open ? callers - p->open : 0;
  pass(p, left > 0 ? kind : TRILHA_PG_NOBODY_WAITS, use_ms);
  return left;
}

/* Each caller uses a connection once. */
static void burst(pool *p, unsigned callers, trilha_pg_waiting kind, int64_t use_ms) {
  while (callers > 0) callers = serve(p, callers, kind, use_ms);
}

static void a_burst_of_short_uses_opens_no_further_connection(void **state) {
  for (int64_t use_ms = 1; use_ms <= 30; use_ms++) {
    pool p = {0};
    burst(&p, CROWD, TRILHA_PG_STEADY_WORK_WAITS, use_ms);
    assert_int_equal(p.open, BASE);
  }
}

static void bursts_with_pauses_between_them_never_add_up(void **state) {
  pool p = {0};
  for (int i = 0; i < 1000; i++) {
    burst(&p, CROWD, TRILHA_PG_STEADY_WORK_WAITS, 30);
    pass(&p, TRILHA_PG_NOBODY_WAITS, 2000);
  }
  assert_int_equal(p.open, BASE);
}

static void bursts_in_quick_succession_add_up(void **state) {
  pool p = {0};
  for (int i = 0; i < 30; i++) {
    burst(&p, CROWD, TRILHA_PG_STEADY_WORK_WAITS, 2);
    pass(&p, TRILHA_PG_NOBODY_WAITS, 10);
  }
  assert_int_equal(p.open, BASE + 1);
}

static void the_burst_of_a_start_opens_no_further_connection_even_if_it_is_slow(void **state) {
  pool start = {0}, steady = {0};
  burst(&start, CROWD, TRILHA_PG_FIRST_USES_WAIT, 200);
  burst(&steady, CROWD, TRILHA_PG_STEADY_WORK_WAITS, 200);
  assert_int_equal(start.open, BASE);
  assert_true(steady.open > BASE);
}

static void steady_work_gets_a_connection_every_200_ms_until_nobody_waits(void **state) {
  enum { BUSY = 6 };
  pool p = {0};
  while (p.now_ms < 10000) {
    const int64_t expected = BASE + p.now_ms / 200;
    serve(&p, BUSY, TRILHA_PG_STEADY_WORK_WAITS, 2);
    assert_int_equal(p.open, expected < BUSY ? expected : BUSY);
  }
}

static void a_slow_statement_is_replaced_and_an_urgent_caller_served_without_pressure(void **state) {
  trilha_pg_growth growth = {0};
  assert_false(trilha_pg_growth_decide(&growth, BASE, false));
  assert_true(trilha_pg_growth_decide(&growth, BASE - 1, false));
  assert_true(trilha_pg_growth_decide(&growth, BASE, true));
}

static void other_delays_add_up_to_one_connection(void **state) {
  trilha_pg_growth growth = {0};
  for (int i = 0; i < 20; i++) {
    assert_false(trilha_pg_growth_decide(&growth, BASE, false));
    trilha_pg_growth_add_delay(&growth, 10 * MS);
  }
  assert_true(trilha_pg_growth_decide(&growth, BASE, false));
  assert_false(trilha_pg_growth_decide(&growth, BASE + 1, false));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_burst_of_short_uses_opens_no_further_connection),
      cmocka_unit_test(bursts_with_pauses_between_them_never_add_up),
      cmocka_unit_test(bursts_in_quick_succession_add_up),
      cmocka_unit_test(the_burst_of_a_start_opens_no_further_connection_even_if_it_is_slow),
      cmocka_unit_test(steady_work_gets_a_connection_every_200_ms_until_nobody_waits),
      cmocka_unit_test(a_slow_statement_is_replaced_and_an_urgent_caller_served_without_pressure),
      cmocka_unit_test(other_delays_add_up_to_one_connection),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
