/* relay: builds that differ in the classes of one name. A message runs those of the build that takes it. */
#include "relay/classes.h"

/* The module "a" is now "b". */
#define RENAMED_MODULE \
  MOVED_LISTENER("b", "Billing", "a"), ITEM(RETIRED, PLACED, "b", "Shop.SendMail", .formerly = TRILHA_TEXT("a"))

static void waiting_messages_go_on_without_a_class_that_was_rolled_back(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  build *added = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  enqueue(w, PLACED, "k");
  run_and_end(w, added, old);
  assert_string_equal(deliver(w, old, "a"), "a:k1 a:k2 ");
  assert_int_equal(count(w, "outbox_lane") + count(w, "outbox_debt") + count(w, "outbox_move") +
                       count(w, "outbox_transition") + count(w, "outbox_destination WHERE name LIKE 'a-%'"),
                   0);
}

static void builds_with_renamed_classes_take_each_others_messages(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  build *before = DECLARE(w, BILLING, MAIL), *after = DECLARE(w, LISTENER("a", "Letters"), LISTENER("a", "Invoices"));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, before, "a"), "a:k1 ");
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, after, "a"), "a:k2 ");
  enqueue(w, PLACED, "k");
  run_and_end(w, after, before);
  assert_string_equal(deliver(w, before, "a"), "a:k3 ");
  assert_int_equal(count(w, "outbox_lane") + count(w, "outbox_move") + count(w, "outbox_transition"), 0);
}

static void a_rollback_follows_classes_that_were_renamed_while_they_all_moved(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  build *before = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  add_route(w, "b");
  build *moved = DECLARE(w, MOVED_LISTENER("b", "Letters", "a"), MOVED_LISTENER("b", "Invoices", "a"));
  end_build(w, before, moved);
  remove_route(w, "a");
  enqueue(w, PLACED, "k");
  const build *back = DECLARE(w, BILLING, MAIL);
  end_build(w, moved, back);
  assert_int_equal(count(w, "outbox_declared WHERE move IS NULL"), 0);
  assert_string_equal(deliver(w, back, "b"), "");
  assert_one_waits(w);
  assert_string_equal(deliver(w, back, "a"), "a:k1 ");
  assert_string_equal(deliver(w, back, "b"), "b:k2 ");
}

static void a_move_needs_its_line_also_if_another_process_runs_the_former_destination(void **state) {
  world *w = *state;
  const trilha_declared billing = ITEM(OTHER, PLACED, "a", "Billing", );
  end_build(w, start_without_mail(w), NULL);
  DECLARE(w, BILLING, MAIL);
  assert_needs_line(w, billing, (trilha_declared)LISTENER("z", "Shop.SendMail"), "give its former name");
  DECLARE(w, billing, ITEM(OTHER, PLACED, "a", "Shop.SendMail", ), LISTENER("z", "Shop.SendMail"));
}

static void a_retired_handler_gets_what_was_enqueued_while_an_older_build_lived(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  build *before = DECLARE(w, BILLING, MAIL);
  assert_string_equal(deliver(w, before, "z"), "");
  build *retiring = DECLARE(w, BILLING, RETIRED_MAIL);
  enqueue(w, PLACED, "k");
  end_build(w, before, retiring);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, retiring, "a"), "a:k1 a:k2[Shop.SendMail>] ");

  before = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, retiring, "a"), "a:k3 ");
  end_build(w, before, retiring);
  enqueue(w, PLACED, "k");
  const build *without = DECLARE(w, BILLING);
  run_and_end(w, retiring, without);
  assert_string_equal(deliver(w, without, "a"), "a:k4 ");
  assert_int_equal(count(w, "outbox_transition"), 0);
}

/* k1 was enqueued before Mail's end, and k2 after it. */
static void retire_mail_with_backlog(world *w) {
  end_build(w, start_without_mail(w), NULL);
  build *before = DECLARE(w, BILLING, MAIL), *retiring = DECLARE(w, BILLING, RETIRED_MAIL);
  enqueue(w, PLACED, "k");
  run_and_end(w, before, retiring);
  enqueue(w, PLACED, "k");
  await_next_millisecond();
  run_and_end(w, retiring, NULL);
}

static void a_retired_class_that_is_renamed_needs_its_line_and_keeps_its_end(void **state) {
  world *w = *state;
  retire_mail_with_backlog(w);
  assert_needs_line(w, (trilha_declared)BILLING, (trilha_declared)ITEM(RETIRED, PLACED, "a", "Letters", ),
                    "renamedFrom: \"Shop.SendMail\"");
  const build *renamed =
      DECLARE(w, LISTENER("a", "Invoices"), ITEM(RETIRED, PLACED, "a", "Letters", WAS("Shop.SendMail")));
  assert_string_equal(deliver(w, renamed, "a"), "a:k1 a:k2[Letters>] ");
}

static void a_retired_handler_keeps_its_end_when_its_module_is_renamed(void **state) {
  world *w = *state;
  retire_mail_with_backlog(w);
  add_route(w, "b");
  DECLARE(w, RENAMED_MODULE);
  remove_route(w, "a");
  enqueue(w, PLACED, "m");
  await_next_millisecond();
  const build *restarted = DECLARE(w, RENAMED_MODULE);
  assert_string_equal(deliver(w, restarted, "a"), "a:k1 a:k2[Shop.SendMail>] ");
  assert_string_equal(deliver(w, restarted, "b"), "b:m1[Shop.SendMail>] ");
}

static void a_handler_that_retires_while_its_module_is_renamed_ends_with_the_last_older_build(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  build *before = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  run_and_end(w, before, NULL);
  add_route(w, "b");
  const build *renamed = DECLARE(w, RENAMED_MODULE);
  remove_route(w, "a");
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, renamed, "a"), "a:k1 ");
  assert_string_equal(deliver(w, renamed, "b"), "b:k2[Shop.SendMail>] ");

  renamed = DECLARE(w, RENAMED_MODULE);
  before = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  run_and_end(w, before, renamed);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, renamed, "b"), "b:k3 b:k4[Shop.SendMail>] ");
}

static void a_class_that_retires_at_one_destination_goes_on_at_another(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  end_build(w, DECLARE(w, BILLING, MAIL, LISTENER("z", "Shop.SendMail")), NULL);
  const build *retiring = DECLARE(w, BILLING, RETIRED_MAIL, LISTENER("z", "Shop.SendMail"));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, retiring, "a"), "a:k1[Shop.SendMail>] ");
}

static void a_handler_that_replaces_a_retired_one_gets_all_messages_of_its_build(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  const build *before = DECLARE(w, BILLING, MAIL);
  const build *after = DECLARE(w, BILLING, RETIRED_MAIL, LISTENER("a", "Push"));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, before, "a"), "");
  const process p = start(w, after, "a");
  WAIT_UNTIL(count(w, "outbox_lane") == 0);
  stop(p);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "a:k1 ");
}

static void a_build_with_only_a_retired_handler_leaves_new_messages_to_a_later_one(void **state) {
  world *w = *state;
  build *before = DECLARE(w, MAIL, ITEM(ROUTE, PLACED, "a", "", ));
  const build *retired = DECLARE(w, RETIRED_MAIL);
  enqueue(w, PLACED, "m");
  end_build(w, before, retired);
  const build *added = DECLARE(w, BILLING, ITEM(ROUTE, PLACED, "a", "", ));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, retired, "a"), "a:m1 ");
  const process p = start(w, added, "a");
  WAIT_UNTIL(count(w, "outbox_lane") == 0);
  stop(p);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "a:m1 a:k1 ");
}

static void a_build_that_keeps_failing_at_its_start_only_delays_the_other_handlers(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "a"), "");
  pass_a_minute(w);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "a"), "a:k1 ");
}

static void a_build_that_cannot_start_again_keeps_only_what_waited_at_its_end(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  const build *b = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, b, "z"), "");
  enqueue(w, PLACED, "m");
  pass_a_minute(w);
  assert_string_equal(deliver(w, old, "a"), "a:m1 ");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(waiting_messages_go_on_without_a_class_that_was_rolled_back),
      TEST(builds_with_renamed_classes_take_each_others_messages),
      TEST(a_rollback_follows_classes_that_were_renamed_while_they_all_moved),
      TEST(a_move_needs_its_line_also_if_another_process_runs_the_former_destination),
      TEST(a_retired_handler_gets_what_was_enqueued_while_an_older_build_lived),
      TEST(a_retired_class_that_is_renamed_needs_its_line_and_keeps_its_end),
      TEST(a_retired_handler_keeps_its_end_when_its_module_is_renamed),
      TEST(a_handler_that_retires_while_its_module_is_renamed_ends_with_the_last_older_build),
      TEST(a_class_that_retires_at_one_destination_goes_on_at_another),
      TEST(a_handler_that_replaces_a_retired_one_gets_all_messages_of_its_build),
      TEST(a_build_with_only_a_retired_handler_leaves_new_messages_to_a_later_one),
      TEST(a_build_that_keeps_failing_at_its_start_only_delays_the_other_handlers),
      TEST(a_build_that_cannot_start_again_keeps_only_what_waited_at_its_end),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
