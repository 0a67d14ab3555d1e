/* The watcher's decisions, on a virtual clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "store/watcher.h"

#define MS INT64_C(1000000)
enum { WATCHES = 20, INTERVAL_MS = 100 };

static int64_t now_ns;
static struct world {
  trilha_watcher watcher;
  trilha_watch watches[WATCHES];
  int64_t next_ns;
  int64_t with_news, slow; /* a watch's number is its index */
  void (*meanwhile)(void);
  int polls, asked[WATCHES];
  bool fails, disconnected;
} w;

static int64_t virtual_clock(void) {
  return now_ns;
}

static void wake_adapter(void *user) {
  w.next_ns = now_ns;
}

static bool ask(void *user, trilha_question *questions, size_t count) {
  void (*meanwhile)(void) = w.meanwhile;
  w.polls++;
  for (trilha_question *q = questions; q < questions + count; q++) {
    w.asked[q->number]++;
    q->yes = q->number == w.with_news;
    q->spent_us = q->number == w.slow ? 50000 : 10;
  }
  w.meanwhile = NULL;
  if (meanwhile != NULL) meanwhile();
  return !w.fails;
}

static void pass(int64_t ms) {
  const int64_t end_ns = now_ns + ms * MS;
  while (w.next_ns <= end_ns) {
    if (w.next_ns > now_ns) now_ns = w.next_ns;
    w.next_ns = trilha_watcher_poll(&w.watcher, w.disconnected ? NULL : ask, NULL).monotonic_ns;
  }
  now_ns = end_ns;
}

static void find_nothing(int i) {
  trilha_watch_disarm(&w.watches[i]);
  trilha_watch_arm(&w.watches[i], i, INTERVAL_MS);
}

static unsigned fired(void) {
  unsigned bits = 0;
  for (unsigned i = 0; i < WATCHES; i++) bits |= (unsigned)trilha_watch_has_fired(&w.watches[i]) << i;
  return bits;
}

/* Ten consumers and ten destinations, which become idle one after another. */
static int set_up(void **state) {
  w = (struct world){.with_news = -1, .slow = -1};
  now_ns = 1000 * MS;
  trilha_watcher_init(&w.watcher, wake_adapter, NULL);
  w.watcher.clock_ns = virtual_clock;
  for (int i = 0; i < WATCHES; i++) {
    w.watches[i].kind = i < 10 ? TRILHA_QUESTION_EVENTS : TRILHA_QUESTION_LANES;
    w.watches[i].interval_ms = INTERVAL_MS;
    trilha_watcher_attach(&w.watcher, &w.watches[i], i < 10 ? NULL : i < 19 ? "billing" : "stock");
    find_nothing(i);
    pass(1);
  }
  return 0;
}

static int tear_down(void **state) {
  for (int i = 0; i < WATCHES; i++) trilha_watch_end(&w.watches[i]);
  assert_false(trilha_watcher_has_watches(&w.watcher));
  trilha_watcher_done(&w.watcher);
  return 0;
}

static void idle_watches_share_one_poll_and_news_fires_only_its_watch(void **state) {
  pass(10000);
  assert_int_equal(w.polls, 100);
  assert_int_equal(fired(), 0);
  w.with_news = 12;
  pass(INTERVAL_MS);
  assert_int_equal(fired(), 1U << 12);
}

static void a_notification_asks_at_once_and_only_about_its_outbox(void **state) {
  w.with_news = 12;
  trilha_watcher_notify(&w.watcher, "billing");
  pass(0);
  assert_int_equal(w.polls, 1);
  assert_int_equal(w.asked[0] + w.asked[19], 0);
  assert_int_equal(fired(), 1U << 12);
}

static void a_notification_for_a_single_watch_needs_no_question(void **state) {
  trilha_watcher_notify(&w.watcher, "stock");
  pass(0);
  assert_int_equal(w.polls, 0);
  assert_int_equal(fired(), 1U << 19);
}

static void a_notified_question_about_delayed_messages_joins_the_next_poll(void **state) {
  w.watches[18].kind = TRILHA_QUESTION_DELAYED;
  w.watches[18].interval_ms = 60000;
  trilha_watch_arm(&w.watches[18], 18, 60000);
  for (int i = 10; i < 18; i++) trilha_watch_disarm(&w.watches[i]);
  trilha_watcher_notify(&w.watcher, "billing");
  pass(1000);
  assert_int_equal(w.polls, 10);
  assert_int_equal(w.asked[18], 1);
  assert_int_equal(fired(), 0);
  for (int i = 0; i < WATCHES; i++)
    if (i != 18) trilha_watch_disarm(&w.watches[i]);
  w.with_news = 18;
  trilha_watcher_notify(&w.watcher, "billing");
  pass(INTERVAL_MS);
  assert_int_equal(fired(), 1U << 18);
}

static void a_notification_during_the_owners_read_is_kept_and_one_before_it_is_not(void **state) {
  trilha_watch_disarm(&w.watches[3]);
  trilha_watch_disarm(&w.watches[4]);
  trilha_watcher_notify(&w.watcher, NULL);
  pass(0);
  trilha_watch_arm(&w.watches[3], 3, INTERVAL_MS);
  find_nothing(4);
  assert_int_equal(fired(), 1U << 3);
}

static void publish(void) {
  w.with_news = 5;
  trilha_watcher_notify(&w.watcher, NULL);
}

static void a_notification_during_a_poll_causes_another(void **state) {
  w.meanwhile = publish;
  trilha_watcher_notify(&w.watcher, NULL);
  pass(0);
  assert_int_equal(fired(), 1U << 5);
}

static void move_on(void) {
  find_nothing(1);
  trilha_watch_end(&w.watches[2]);
}

static void a_late_answer_leaves_alone_a_watch_that_was_armed_again_or_ended(void **state) {
  w.fails = true;
  w.meanwhile = move_on;
  trilha_watcher_notify(&w.watcher, NULL);
  pass(0);
  assert_int_equal(fired(), 0x3ffU & ~6U);
}

static void after_a_failed_poll_the_owners_poll_for_a_while(void **state) {
  w.fails = true;
  for (int tick = 0; tick < TRILHA_WATCH_FAILED_MS / INTERVAL_MS; tick++) {
    pass(INTERVAL_MS);
    assert_int_equal(fired(), (1U << WATCHES) - 1);
    for (int i = 0; i < WATCHES; i++) find_nothing(i);
  }
  assert_int_equal(w.polls, 1);
  w.fails = false;
  pass(INTERVAL_MS);
  assert_int_equal(fired(), 0);
}

static void without_a_connection_intervals_and_notifications_fire(void **state) {
  w.disconnected = true;
  pass(INTERVAL_MS);
  assert_int_equal(fired(), (1U << WATCHES) - 1);
  for (int i = 0; i < WATCHES; i++) find_nothing(i);
  trilha_watcher_notify(&w.watcher, NULL);
  assert_int_equal(fired(), 0x3ff);
}

static void a_question_that_stays_slow_is_left_to_its_owner(void **state) {
  w.slow = 15;
  for (int tick = 0; tick < 100; tick++) {
    pass(INTERVAL_MS);
    assert_int_equal(fired(), tick < 2 ? 0 : 1U << 15);
    find_nothing(15);
  }
  assert_int_equal(w.asked[15], 2);
  w.slow = -1;
  pass(INTERVAL_MS);
  find_nothing(15);
  pass(1000);
  assert_int_equal(fired(), 0);
}

static void a_short_first_pause_grows_to_the_interval(void **state) {
  trilha_watch_arm(&w.watches[10], 10, 2);
  pass(2);
  assert_int_equal(w.asked[10], 1);
  pass(1000);
  assert_in_range(w.polls, 15, 30);
  w.polls = 0;
  pass(1000);
  assert_int_equal(w.polls, 10);
}

static void an_owner_reads_although_every_answer_is_no(void **state) {
  find_nothing(0);
  find_nothing(1);
  assert_int_not_equal(trilha_watch_recheck(&w.watches[0]).monotonic_ns,
                       trilha_watch_recheck(&w.watches[1]).monotonic_ns);
  pass(TRILHA_WATCH_RECHECK_MS - 1);
  assert_false(trilha_watch_is_due(&w.watches[0]));
  pass(1 + TRILHA_WATCH_JITTER_MS);
  assert_true(trilha_watch_is_due(&w.watches[0]));
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
  const struct CMUnitTest tests[] = {
      CASE(idle_watches_share_one_poll_and_news_fires_only_its_watch),
      CASE(a_notification_asks_at_once_and_only_about_its_outbox),
      CASE(a_notification_for_a_single_watch_needs_no_question),
      CASE(a_notified_question_about_delayed_messages_joins_the_next_poll),
      CASE(a_notification_during_the_owners_read_is_kept_and_one_before_it_is_not),
      CASE(a_notification_during_a_poll_causes_another),
      CASE(a_late_answer_leaves_alone_a_watch_that_was_armed_again_or_ended),
      CASE(after_a_failed_poll_the_owners_poll_for_a_while),
      CASE(without_a_connection_intervals_and_notifications_fire),
      CASE(a_question_that_stays_slow_is_left_to_its_owner),
      CASE(a_short_first_pause_grows_to_the_interval),
      CASE(an_owner_reads_although_every_answer_is_no),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
