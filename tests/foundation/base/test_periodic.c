/* base: periodic tasks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "base/periodic.h"

enum { HOUR_MS = 3600000, SHORT_MS = 30, PATIENCE_MS = 20000 };

typedef struct counter {
  trilha_periodic task;
  trilha_interval interval;
  atomic_bool blocks; /* a run lasts until this is cleared or the task stops */
  atomic_int begun, finished;
} counter;

static trilha_interval count(void *user) {
  counter *c = user;
  atomic_fetch_add(&c->begun, 1);
  while (atomic_load(&c->blocks) && !atomic_load(&c->task.stopping)) trilha_clock_sleep_ms(1);
  atomic_fetch_add(&c->finished, 1);
  return c->interval;
}

static void start(counter *c, int64_t delay_ms) {
  trilha_periodic_init(&c->task, count, c);
  assert_int_equal(trilha_periodic_start(&c->task, delay_ms, "no thread", NULL), TRILHA_OK);
}

static void await_runs(counter *c, int runs) {
  const trilha_deadline limit = trilha_deadline_in_ms(PATIENCE_MS);
  while (atomic_load(&c->begun) < runs && !trilha_deadline_passed(limit)) trilha_clock_sleep_ms(1);
  assert_true(atomic_load(&c->begun) >= runs);
}

static void assert_stays_at(counter *c, int runs) {
  await_runs(c, runs);
  trilha_clock_sleep_ms(SHORT_MS);
  assert_int_equal(atomic_load(&c->begun), runs);
}

static void runs_keep_their_delay_and_interval(void **state) {
  counter c = {.interval = {.ms = SHORT_MS}};
  const trilha_deadline earliest = trilha_deadline_in_ms(INT64_C(3) * SHORT_MS);
  start(&c, SHORT_MS);
  await_runs(&c, 3);
  assert_true(trilha_deadline_passed(earliest));
  trilha_periodic_done(&c.task);
}

static void an_overdue_run_starts_at_once(void **state) {
  counter c = {.interval = {.ms = -1}};
  start(&c, 0);
  await_runs(&c, 3);
  trilha_periodic_done(&c.task);
}

static void a_run_can_be_the_last(void **state) {
  counter c = {.interval = {.never = true}};
  start(&c, 0);
  assert_stays_at(&c, 1);
  assert_true(trilha_periodic_stop(&c.task));
  trilha_periodic_done(&c.task);
}

static void wake_ups_during_a_run_cause_one_more(void **state) {
  counter c = {.interval = {.ms = HOUR_MS}, .blocks = true};
  start(&c, 0);
  await_runs(&c, 1);
  for (int i = 0; i < 3; i++) trilha_periodic_wake(&c.task, false);
  atomic_store(&c.blocks, false);
  assert_stays_at(&c, 2);
  trilha_periodic_done(&c.task);
}

static void only_an_urgent_wake_up_skips_the_shortest_interval(void **state) {
  counter c = {.interval = {.ms = HOUR_MS, .woken_ms = HOUR_MS}};
  start(&c, 0);
  await_runs(&c, 1);
  trilha_periodic_wake(&c.task, false);
  assert_stays_at(&c, 1);
  trilha_periodic_wake(&c.task, true);
  trilha_periodic_wake(&c.task, false);
  assert_stays_at(&c, 2);
  trilha_periodic_done(&c.task);
}

static void a_stop_waits_for_the_run_and_the_task_starts_again_once(void **state) {
  counter c = {.interval = {.ms = HOUR_MS}, .blocks = true};
  start(&c, 0);
  await_runs(&c, 1);
  assert_true(trilha_periodic_stop(&c.task));
  assert_int_equal(atomic_load(&c.finished), 1);
  assert_false(trilha_periodic_stop(&c.task));
  atomic_store(&c.blocks, false);
  for (int i = 0; i < 2; i++) assert_int_equal(trilha_periodic_start(&c.task, 0, "no thread", NULL), TRILHA_OK);
  assert_stays_at(&c, 2);
  trilha_periodic_done(&c.task);
}

static void a_forked_child_releases_its_copy_and_the_parent_goes_on(void **state) {
  counter c = {.interval = {.ms = HOUR_MS}};
  int status = -1;
  start(&c, 0);
  assert_stays_at(&c, 1);
  const pid_t child = fork();
  if (child == 0) {
    alarm(PATIENCE_MS / 1000);
    const bool was_running = trilha_periodic_stop(&c.task);
    trilha_periodic_done(&c.task);
    /* An exit would have the leak checkers report the parent's thread. */
    execlp(was_running ? "false" : "true", was_running ? "false" : "true", (char *)NULL);
    _exit(1);
  }
  assert_int_equal(waitpid(child, &status, 0), child);
  assert_int_equal(status, 0);
  trilha_periodic_wake(&c.task, false);
  await_runs(&c, 2);
  trilha_periodic_done(&c.task);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(runs_keep_their_delay_and_interval),
      cmocka_unit_test(an_overdue_run_starts_at_once),
      cmocka_unit_test(a_run_can_be_the_last),
      cmocka_unit_test(wake_ups_during_a_run_cause_one_more),
      cmocka_unit_test(only_an_urgent_wake_up_skips_the_shortest_interval),
      cmocka_unit_test(a_stop_waits_for_the_run_and_the_task_starts_again_once),
      cmocka_unit_test(a_forked_child_releases_its_copy_and_the_parent_goes_on),
  };
  return cmocka_run_group_tests_name("base", tests, NULL, NULL);
}
