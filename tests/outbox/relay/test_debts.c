/* relay: what is owed to a handler whose build has ended, while its destination's other handlers go on. */
#include "outbox/outbox.h"
#include "relay/builds.h"
#include "store/operator.h"
#include "trilha/inspect.h"

#define BILLING      LISTENER("a", "Billing")
#define MAIL         LISTENER("a", "Shop.SendMail")
#define RETIRED_MAIL ITEM(RETIRED, PLACED, "a", "Shop.SendMail", )
#define LETTERS      ITEM(LISTENER, PLACED, "a", "Letters", .former_place = TRILHA_TEXT("Shop.SendMail"))
#define SECOND_MAIL  LISTENER("a", "Shop.SendMailV2")
/* Billing in a build that was compiled later. */
#define LATER_BILLING    ITEM(LISTENER, PLACED, "a", "Billing", .fingerprint = TRILHA_TEXT("later"))
#define MAIL_WAS(former) ITEM(LISTENER, PLACED, "a", "Shop.SendMail", .former_place = TRILHA_TEXT(former))
/* The module "a" is now "b". */
#define RENAMED_MODULE \
  MOVED_LISTENER("b", "Billing", "a"), ITEM(RETIRED, PLACED, "b", "Shop.SendMail", .formerly = TRILHA_TEXT("a"))

/* Its relay runs and ends without a delivery. */
static void run_and_end(world *w, build *b, const build *survivor) {
  assert_string_equal(deliver(w, b, "z"), "");
  end_build(w, b, survivor);
}

static build *start_without_mail(world *w) {
  add_route(w, "a");
  CHECKED(trilha_outbox_route_add(w->outbox, TRILHA_TEXT("unused"), TRILHA_TEXT("z"), error));
  return DECLARE(w, BILLING);
}

/* k1 and k2 waited when the build with Mail ended. */
static const build *roll_back_with_backlog(world *w) {
  const build *old = start_without_mail(w);
  build *b = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  enqueue(w, PLACED, "k");
  run_and_end(w, b, old);
  return old;
}

static trilha_status keep_owed(void *user, const trilha_route_obstacle *obstacle) {
  if (obstacle->kind == TRILHA_ROUTE_OWED || obstacle->kind == TRILHA_ROUTE_OWED_UNPLACED)
    trilha_buffer_add_format(user, "%.*s at %.*s", (int)obstacle->former.size, obstacle->former.data,
                             (int)obstacle->destination.size, obstacle->destination.data);
  return TRILHA_OK;
}

static void await_owed_finding(world *w, const build *b, const char *expected) {
  const process p = start(w, b, "z");
  WAIT_UNTIL(count(w, "outbox_worker WHERE build <> ''") == 1);
  TRILHA_BUFFER_SCOPED found = {0};
  CHECKED(trilha_inspect_route_obstacles(w->outbox, keep_owed, &found, error));
  assert_string_equal(trilha_buffer_text(&found).data, expected);
  stop(p);
  keep_builds(w);
}

static void a_returning_handler_gets_what_waited_at_its_end_before_newer_messages(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[owed] a:k3 ");
  await_owed_finding(w, old, "Shop.SendMail at " OWN_NAME);

  const build *again = DECLARE(w, BILLING, MAIL);
  assert_non_null(strstr(again->text.data, "\"name\":\"" OWN_NAME "\""));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, again, "a"), "");
  assert_one_waits(w);
  assert_string_equal(deliver(w, again, "o"), "o:k1 o:k2 ");
  assert_string_equal(deliver(w, again, "a"), "a:k4 ");
  assert_int_equal(count(w, "outbox_debt"), 0);
}

static void a_handler_that_returns_before_its_messages_are_sent_gets_them_with_the_others(void **state) {
  world *w = *state;
  roll_back_with_backlog(w);
  assert_string_equal(deliver(w, DECLARE(w, BILLING, MAIL), "ao"), "a:k1 a:k2 ");
}

static void an_owed_message_waits_until_the_shared_destination_has_finished_it(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  w->refused = "a:k2";
  w->refusal = TRILHA_INVALID;
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] ");
  w->refused = NULL;
  const build *again = DECLARE(w, BILLING, MAIL);
  assert_string_equal(deliver(w, again, "o"), "o:k1 ");
  assert_one_waits(w);
  trilha_producer_run(&w->producer, trilha_test_store_is_postgres()
                                        ? "UPDATE {p}outbox_lane SET state = 'R', due_at = now() WHERE attempts > 0"
                                        : "UPDATE {p}outbox_lane SET state = 'R', due_us = 0 WHERE attempts > 0");
  assert_string_equal(deliver(w, again, "a"), "a:k2[owed] ");
  assert_string_equal(deliver(w, again, "o"), "o:k2 ");
}

static void a_second_rollback_adds_to_the_debt(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[owed] a:k3 ");
  build *again = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  run_and_end(w, again, old);
  assert_string_equal(deliver(w, old, "a"), "a:k4[owed] ");
  assert_string_equal(deliver(w, DECLARE(w, BILLING, MAIL), "ao"), "o:k1 o:k2 o:k4 ");
}

static void a_debt_follows_a_renamed_class_and_never_a_renamed_neighbour(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[owed] ");
  assert_null(strstr(DECLARE(w, LISTENER("a", "Invoices"))->text.data, OWN_NAME));
  const build *again = DECLARE(w, LISTENER("a", "Invoices"), LETTERS);
  assert_non_null(
      strstr(again->text.data, "\"Letters\",\"lineage\":\"Shop.SendMail\",\"role\":\"listener\",\"move\":\"" OWN_NAME));
  assert_string_equal(deliver(w, again, "o"), "o:k1 o:k2 ");
}

static void assert_needs_line(world *w, trilha_declared billing, trilha_declared added, const char *line) {
  const trilha_declaration declaration = {.items = (const trilha_declared[]){billing, added}, .count = 2};
  trilha_declared_result result;
  trilha_error error = {0};
  assert_int_equal(trilha_outbox_declare(w->outbox, &declaration, &w->arena, &result, &error), TRILHA_CONFLICT);
  assert_non_null(strstr(error.text, line));
}

static void assert_needs_line_or_retired_mail(world *w, trilha_declared billing, trilha_declared added) {
  assert_needs_line(w, billing, added, "renamedFrom: \"Shop.SendMail\"");
}

static void a_new_class_does_not_take_what_an_absent_handler_is_owed(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[owed] ");
  assert_needs_line_or_retired_mail(w, (trilha_declared)BILLING, (trilha_declared)LISTENER("a", "Push"));
  assert_string_equal(deliver(w, DECLARE(w, BILLING, RETIRED_MAIL, LISTENER("a", "Push")), "o"), "o:k1 o:k2 ");
}

/* The build that renamed the module started only once, so the outbox knows Mail only under the former name. */
static void a_new_class_does_not_take_the_debt_of_a_handler_in_a_renamed_module(void **state) {
  world *w = *state;
  const trilha_declared billing = MOVED_LISTENER("b", "Billing", "a");
  end_build(w, start_without_mail(w), NULL);
  end_build(w, DECLARE(w, BILLING, MAIL), NULL);
  add_route(w, "b");
  build *renamed = DECLARE(w, billing, MOVED_LISTENER("b", "Shop.SendMail", "a"));
  remove_route(w, "a");
  trilha_producer_run(&w->producer, trilha_test_store_is_postgres()
                                        ? "UPDATE {p}outbox_move SET since = since - interval '2 h' WHERE step > 0"
                                        : "UPDATE {p}outbox_move SET since_us = since_us - 7200000000 WHERE step > 0");
  enqueue(w, PLACED, "k");
  run_and_end(w, renamed, DECLARE(w, billing));
  assert_int_equal(count(w, "outbox_debt"), 1);
  assert_needs_line_or_retired_mail(w, billing, (trilha_declared)MOVED_LISTENER("b", "Push", "a"));
}

static void a_handler_that_is_added_after_a_deletion_is_owed_its_own_backlog(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  end_build(w, DECLARE(w, BILLING, LISTENER("a", "Deleted")), NULL);
  end_build(w, DECLARE(w, LATER_BILLING), NULL);
  build *added = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  const build *first = DECLARE(w, BILLING, LISTENER("a", "Deleted"));
  run_and_end(w, added, first);
  assert_string_equal(deliver(w, first, "a"), "a:k1[owed] ");
}

static void a_class_that_takes_a_deleted_handlers_name_with_its_line_leaves_no_debt(void **state) {
  world *w = *state;
  const trilha_declared second = LISTENER("a", "Shop.SendMailV2");
  const trilha_declared renamed = ITEM(LISTENER, PLACED, "a", "Shop.SendMail", .former_place = second.place);
  end_build(w, start_without_mail(w), NULL);
  end_build(w, DECLARE(w, BILLING, MAIL), NULL);
  end_build(w, DECLARE(w, BILLING, RETIRED_MAIL, second), NULL);
  build *before = DECLARE(w, BILLING, second), *after = DECLARE(w, BILLING, renamed);
  enqueue(w, PLACED, "k");
  run_and_end(w, before, after);
  assert_string_equal(deliver(w, after, "a"), "a:k1 ");
  const build *restarted = DECLARE(w, BILLING, MAIL), *back = DECLARE(w, BILLING, second);
  enqueue(w, PLACED, "k");
  run_and_end(w, after, back);
  assert_string_equal(deliver(w, restarted, "a"), "a:k2 ");
  assert_int_equal(count(w, "outbox_debt"), 0);
}

/* Shop.SendMailV2 has replaced Shop.SendMail, which is deleted. */
static build *replace_mail(world *w) {
  end_build(w, start_without_mail(w), NULL);
  end_build(w, DECLARE(w, BILLING, MAIL), NULL);
  end_build(w, DECLARE(w, BILLING, RETIRED_MAIL, SECOND_MAIL), NULL);
  return DECLARE(w, BILLING, SECOND_MAIL);
}

static void a_new_build_with_a_deleted_handlers_name_needs_a_line_and_a_rollback_does_not(void **state) {
  world *w = *state;
  build *second = replace_mail(w);
  assert_needs_line(w, (trilha_declared)LATER_BILLING, (trilha_declared)MAIL, "renamedFrom: \"Shop.SendMailV2\"");
  const build *back = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  run_and_end(w, second, back);
  assert_int_equal(count(w, "outbox_debt WHERE place = 'Shop.SendMailV2'"), 1);
}

static void a_deleted_handler_that_names_itself_returns_in_a_new_build(void **state) {
  world *w = *state;
  build *second = replace_mail(w);
  assert_needs_line_or_retired_mail(w, (trilha_declared)LATER_BILLING, (trilha_declared)MAIL);
  const build *reverted = DECLARE(w, LATER_BILLING, MAIL_WAS("Shop.SendMail"));
  enqueue(w, PLACED, "k");
  run_and_end(w, second, reverted);
  assert_int_equal(count(w, "outbox_debt WHERE place = 'Shop.SendMailV2'"), 1);
}

static void a_class_that_takes_the_name_of_an_owed_handler_leaves_it_its_debt(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  build *both = DECLARE(w, BILLING, MAIL, SECOND_MAIL), *second = DECLARE(w, BILLING, SECOND_MAIL);
  enqueue(w, PLACED, "m");
  run_and_end(w, both, second);
  assert_string_equal(deliver(w, second, "a"), "a:m1[owed] ");
  assert_needs_line(w, (trilha_declared)LATER_BILLING, (trilha_declared)MAIL, "renamedFrom: \"Shop.SendMailV2\"");
  build *renamed = DECLARE(w, LATER_BILLING, MAIL_WAS("Shop.SendMailV2"));
  assert_null(strstr(renamed->text.data, OWN_NAME));
  enqueue(w, PLACED, "k");
  run_and_end(w, second, renamed);
  assert_string_equal(deliver(w, renamed, "a"), "a:k1 ");
  assert_string_equal(deliver(w, DECLARE(w, BILLING, MAIL, SECOND_MAIL), "o"), "o:m1 ");
}

static void a_retired_handler_keeps_its_end_when_its_successor_takes_its_name(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  end_build(w, DECLARE(w, BILLING, MAIL), NULL);
  for (int round = 0; round < 2; round++) {
    build *retiring = DECLARE(w, BILLING, RETIRED_MAIL, SECOND_MAIL);
    if (round > 0) end_build(w, retiring - 1, retiring);
    const build *renamed = DECLARE(w, LATER_BILLING, MAIL_WAS("Shop.SendMailV2"));
    enqueue(w, PLACED, round == 0 ? "k" : "m");
    assert_string_equal(deliver(w, retiring, "a"), round == 0 ? "a:k1[Shop.SendMail>] " : "a:m1[Shop.SendMail>] ");
    enqueue(w, PLACED, "n");
    run_and_end(w, retiring, renamed);
    assert_string_equal(deliver(w, renamed, "a"), round == 0 ? "a:n1 " : "a:n2 ");
  }
  assert_int_equal(count(w, "outbox_debt"), 0);
}

/* The builds hand a waiting message to each other, and only Mail's or its successor's class runs for it. */
static void assert_have_the_same_handlers(world *w, build *ending, const build *next) {
  enqueue(w, PLACED, "k");
  run_and_end(w, ending, next);
  assert_int_equal(count(w, "outbox_debt"), 0);
  assert_string_equal(deliver(w, next, "a"), "a:k1 ");
}

static void a_class_that_is_renamed_at_one_of_its_destinations_is_the_same_handler_there(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  build *before = DECLARE(w, BILLING, MAIL, LISTENER("z", "Shop.SendMail"));
  assert_have_the_same_handlers(w, before, DECLARE(w, BILLING, SECOND_MAIL, LISTENER("z", "Shop.SendMail")));
}

static void a_class_of_another_destination_needs_a_line_to_replace_a_handler(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  build *before = DECLARE(w, MAIL, LISTENER("z", "Letters"));
  assert_needs_line_or_retired_mail(w, (trilha_declared)LISTENER("z", "Letters"),
                                    (trilha_declared)LISTENER("a", "Letters"));
  assert_have_the_same_handlers(w, before, DECLARE(w, LETTERS, LISTENER("z", "Letters")));
}

static void a_class_that_takes_a_running_neighbours_name_with_its_line_stays_the_same_handler(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  build *both = DECLARE(w, BILLING, MAIL, SECOND_MAIL), *renamed = DECLARE(w, BILLING, MAIL_WAS("Shop.SendMailV2"));
  enqueue(w, PLACED, "k");
  run_and_end(w, both, renamed);
  assert_int_equal(count(w, "outbox_debt WHERE lineage = 'Shop.SendMail'"), 1);
  assert_int_equal(count(w, "outbox_debt"), 1);
}

static void a_line_that_has_served_does_not_name_a_later_handler(void **state) {
  world *w = *state;
  trilha_declared rebuilt = LETTERS;
  rebuilt.fingerprint = TRILHA_TEXT("later");
  end_build(w, DECLARE(w, MAIL), NULL);
  end_build(w, DECLARE(w, LETTERS), NULL);
  end_build(w, DECLARE(w, LETTERS, MAIL), NULL);
  assert_non_null(strstr(DECLARE(w, rebuilt)->text.data, "\"Letters\",\"lineage\":\"Shop.SendMail\""));
}

static void a_line_that_is_older_than_the_outbox_does_not_name_a_later_handler(void **state) {
  world *w = *state;
  end_build(w, DECLARE(w, MAIL, LETTERS), NULL);
  DECLARE(w, LETTERS);
  DECLARE(w, MAIL, LETTERS);
  assert_int_equal(count(w, "outbox_declared WHERE place = 'Letters' AND lineage = 'Shop.SendMail'"), 2);
}

static void a_line_that_has_served_does_not_name_a_neighbour_that_took_the_name(void **state) {
  world *w = *state;
  end_build(w, DECLARE(w, BILLING, MAIL), NULL);
  end_build(w, DECLARE(w, BILLING, LETTERS), NULL);
  end_build(w, DECLARE(w, MAIL_WAS("Billing"), LETTERS), NULL);
  const build *reverted = DECLARE(w, LATER_BILLING, LETTERS);
  assert_non_null(strstr(reverted->text.data, "\"Letters\",\"lineage\":\"Shop.SendMail\""));
}

static void two_classes_cannot_swap_their_names(void **state) {
  world *w = *state;
  DECLARE(w, BILLING, MAIL);
  assert_needs_line(
      w, (trilha_declared)ITEM(LISTENER, PLACED, "a", "Billing", .former_place = TRILHA_TEXT("Shop.SendMail")),
      (trilha_declared)MAIL_WAS("Billing"), "needs another class name");
}

static void a_class_needs_a_line_if_its_former_name_is_at_a_destination_that_never_declared(void **state) {
  world *w = *state;
  const trilha_declared elsewhere = ITEM(OTHER, PLACED, "z", "Shop.SendMail", );
  end_build(w, start_without_mail(w), NULL);
  build *before = DECLARE(w, BILLING, MAIL, elsewhere);
  const trilha_declaration renamed = {.items = (const trilha_declared[]){BILLING, SECOND_MAIL, elsewhere}, .count = 3};
  trilha_declared_result result;
  trilha_error error = {0};
  assert_int_equal(trilha_outbox_declare(w->outbox, &renamed, &w->arena, &result, &error), TRILHA_CONFLICT);
  assert_non_null(strstr(error.text, "renamedFrom: \"Shop.SendMail\""));
  assert_have_the_same_handlers(w, before, DECLARE(w, BILLING, LETTERS, elsewhere));
}

static void a_move_needs_its_line_also_if_another_process_runs_the_former_destination(void **state) {
  world *w = *state;
  const trilha_declared billing = ITEM(OTHER, PLACED, "a", "Billing", );
  end_build(w, start_without_mail(w), NULL);
  DECLARE(w, BILLING, MAIL);
  assert_needs_line(w, billing, (trilha_declared)LISTENER("z", "Shop.SendMail"), "name its former name");
  DECLARE(w, billing, ITEM(OTHER, PLACED, "a", "Shop.SendMail", ), LISTENER("z", "Shop.SendMail"));
}

static void a_rolled_back_handler_that_returns_under_another_class_name_is_the_same_handler(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  run_and_end(w, DECLARE(w, BILLING, MAIL), old);
  build *renamed = DECLARE(w, BILLING, SECOND_MAIL);
  assert_have_the_same_handlers(w, renamed, DECLARE(w, BILLING, MAIL));
}

static void a_rolled_back_handler_returns_in_a_new_build_beside_a_renamed_class(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[owed] ");
  assert_string_equal(deliver(w, DECLARE(w, LISTENER("a", "Invoices"), MAIL), "o"), "o:k1 o:k2 ");
}

/* The build adds Shop.SendMail, or has it under another class name, and is rolled back to Billing alone. */
static void assert_mail_is_owed(world *w, build *b, const char *finding) {
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, b, "z"), "");
  const build *old = DECLARE(w, BILLING);
  end_build(w, b, old);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] ");
  await_owed_finding(w, old, finding);
  assert_string_equal(deliver(w, declare(w, b->items, b->count), "o"), "o:k1 ");
}

static void a_handler_that_is_added_beside_a_renamed_class_is_owed_its_backlog(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  assert_mail_is_owed(w,
                      DECLARE(w, MAIL, ITEM(LISTENER, PLACED, "a", "Invoices", .former_place = TRILHA_TEXT("Billing"))),
                      "Shop.SendMail at " OWN_NAME);
}

static void a_rollback_over_a_rename_and_an_addition_owes_the_added_handler(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  end_build(w, DECLARE(w, LISTENER("a", "Invoices")), NULL);
  assert_mail_is_owed(w, DECLARE(w, MAIL, LISTENER("a", "Invoices")), "Shop.SendMail at " OWN_NAME);
}

static void of_two_classes_that_are_renamed_and_reordered_the_added_one_is_owed(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  end_build(w, DECLARE(w, BILLING, MAIL), NULL);
  assert_mail_is_owed(w, DECLARE(w, LETTERS, LISTENER("a", "Taxes")), "Letters at " OWN_NAME);
}

static void a_class_in_another_namespace_is_no_new_handler(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  assert_mail_is_owed(w, DECLARE(w, MAIL, LISTENER("a", "Shop.Billing")), "Shop.SendMail at " OWN_NAME);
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
  assert_int_equal(count(w, "outbox_debt") + count(w, "outbox_transition"), 0);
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

static void a_retired_handler_keeps_its_end_when_its_class_is_renamed(void **state) {
  world *w = *state;
  retire_mail_with_backlog(w);
  const build *renamed = DECLARE(w, BILLING, ITEM(RETIRED, PLACED, "a", "Letters", ));
  assert_string_equal(deliver(w, renamed, "a"), "a:k1 a:k2[Letters>] ");
  assert_int_equal(count(w, "outbox_debt"), 0);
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

static void a_deleted_handler_that_returns_retired_finishes_what_it_is_owed(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[owed] ");
  const build *retiring = DECLARE(w, BILLING, RETIRED_MAIL);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, retiring, "o"), "o:k1 o:k2 ");
  assert_string_equal(deliver(w, retiring, "a"), "a:k3[Shop.SendMail>] ");
  await_owed_finding(w, retiring, "");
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

static void a_retired_handler_that_is_deleted_early_is_owed_only_its_backlog(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  build *before = DECLARE(w, BILLING, MAIL), *retiring = DECLARE(w, BILLING, RETIRED_MAIL);
  enqueue(w, PLACED, "k");
  run_and_end(w, before, retiring);
  enqueue(w, PLACED, "k");
  run_and_end(w, retiring, old);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2 ");
}

static void the_grants_of_the_shared_destination_cover_what_a_handler_is_owed(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[owed] ");
  trilha_outbox_store *store = w->outbox->store;
  trilha_service_answer answer;
  trilha_service_grant grant = {.credential = TRILHA_TEXT("pg_monitor"), /* any role of the tests' login */
                                .destination = TRILHA_TEXT("a"),
                                .tenant_id = TRILHA_TEXT("acme"),
                                .operation = TRILHA_TEXT(PLACED)};
  trilha_service_grant asked = grant;
  asked.destination = TRILHA_TEXT(OWN_NAME);
  for (int grants = 1; grants >= 0; grants--) {
    CHECKED(store->op->service_set(store, grants, &grant, TRILHA_TEXT("ana"), TRILHA_TEXT("why"), &(bool){0}, error));
    CHECKED(store->op->service_may(store, &asked, 1, &answer, error));
    assert_true(answer.proven);
    assert_int_equal(answer.granted, grants);
  }
}

static void a_build_that_was_taken_for_ended_neither_repeats_nor_overtakes_what_it_is_owed(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  build *b = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  run_and_end(w, b, old);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] ");
  enqueue(w, PLACED, "k");
  b->is_live = true;
  assert_string_equal(deliver(w, b, "a"), "");
  assert_one_waits(w);
  await_owed_finding(w, b, "Shop.SendMail at " OWN_NAME);
  const build *restarted = DECLARE(w, BILLING, MAIL);
  assert_string_equal(deliver(w, restarted, "o"), "o:k1 ");
  assert_string_equal(deliver(w, restarted, "a"), "a:k2 ");
}

static void a_build_that_starts_after_the_handlers_end_owes_it_too(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  build *b = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  run_and_end(w, b, DECLARE(w, HANDLER(PAID, "z", "Unrelated")));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, DECLARE(w, BILLING), "a"), "a:k1[owed] a:k2 ");
  assert_int_equal(count(w, "outbox_ended_listener"), 0);
}

static void a_handler_that_has_moved_is_owed_what_waited_at_its_former_destination(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  build *added = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  add_route(w, "b");
  build *moved = DECLARE(w, BILLING, MOVED_LISTENER("b", "Shop.SendMail", "a"));
  run_and_end(w, added, moved);
  enqueue(w, PLACED, "k");
  const build *old = DECLARE(w, BILLING);
  run_and_end(w, moved, old);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[a>b] ");
  const build *again = DECLARE(w, BILLING, MOVED_LISTENER("b", "Shop.SendMail", "a"));
  assert_string_equal(deliver(w, again, "b"), "");
  assert_one_waits(w);
  assert_int_equal(count(w, "outbox_lane"), 2);
}

static void nothing_is_owed_for_later_messages_a_failed_start_or_a_rename(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  build *b = DECLARE(w, BILLING, MAIL);
  assert_string_equal(deliver(w, b, "a"), "");
  enqueue(w, PLACED, "k");
  end_build(w, b, old);
  end_build(w, DECLARE(w, BILLING, LISTENER("a", "Failed")), old);
  end_build(w, DECLARE(w, LATER_BILLING), old);
  run_and_end(w, DECLARE(w, LISTENER("a", "Invoices")), old);
  assert_int_equal(count(w, "outbox_debt") + count(w, "outbox_move") + count(w, "outbox_transition"), 0);
  assert_int_equal(count(w, "outbox_destination WHERE name LIKE 'a-%'"), 0);
}

/* What has happened so far is a minute longer ago, and every lane is due. */
static void pass_a_minute(const world *w) {
  static const char *const statements[][2] = {
      {"DROP TRIGGER IF EXISTS {p}outbox_message_no_update",
       "DROP TRIGGER IF EXISTS outbox_message_never_changed ON {p}outbox_message"},
      {"UPDATE {p}outbox_message SET created_us = created_us - 60000000",
       "UPDATE {p}outbox_message SET created_at = created_at - interval '1 minute'"},
      {"UPDATE {p}outbox_build SET ended_us = ended_us - 60000000 WHERE ended_us < 9223372036854775807",
       "UPDATE {p}outbox_build SET ended_at = ended_at - interval '1 minute'"},
      {"UPDATE {p}outbox_debt SET until_us = until_us - 60000000",
       "UPDATE {p}outbox_debt SET owed_until = owed_until - interval '1 minute'"},
      {"UPDATE {p}outbox_lane SET due_us = 0, failed_us = NULL",
       "UPDATE {p}outbox_lane SET due_at = now(), failed_at = NULL"}};
  for (size_t i = 0; i < sizeof statements / sizeof *statements; i++)
    trilha_producer_run(&w->producer, statements[i][trilha_test_store_is_postgres()]);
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

static void a_returning_build_that_cannot_start_keeps_only_what_it_is_owed(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "m");
  pass_a_minute(w);
  assert_string_equal(deliver(w, old, "a"), "a:m1 ");
}

static void a_successor_that_fails_at_its_start_leaves_the_handler_its_backlog(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  build *first = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, first, "z"), "");
  build *second = DECLARE(w, BILLING, MAIL, HANDLER(PAID, "z", "Unrelated"));
  end_build(w, first, old);
  pass_a_minute(w);
  assert_string_equal(deliver(w, old, "a"), "");
  end_build(w, second, old);
  pass_a_minute(w);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] ");
}

static void a_failed_successor_passes_the_backlog_on_to_a_later_rollback(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  build *first = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, first, "z"), "");
  end_build(w, first, NULL);
  end_build(w, DECLARE(w, BILLING, MAIL, HANDLER(PAID, "z", "Unrelated")), NULL);
  pass_a_minute(w);
  assert_string_equal(deliver(w, DECLARE(w, BILLING), "a"), "a:k1[owed] ");
}

static void discarding_the_owed_messages_ends_the_debt(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  build *b = DECLARE(w, BILLING, MAIL);
  const trilha_enqueued owed = enqueue(w, PLACED, "k");
  run_and_end(w, b, old);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] ");
  const trilha_outbox_operation discard = operation_on(&owed, OWN_NAME);
  CHECKED(trilha_outbox_discard(w->outbox, &discard, NULL, error));
  await_owed_finding(w, old, "");
  assert_string_equal(deliver(w, old, "a"), "");
  assert_int_equal(count(w, "outbox_debt") + count(w, "outbox_transition"), 0);
}

static void without_a_free_destination_the_owed_messages_wait_where_they_are(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  for (int64_t i = count(w, "outbox_destination"); i < TRILHA_OUTBOX_DESTINATIONS_MAX; i++) {
    char name[16];
    (void)snprintf(name, sizeof name, "other-%d", (int)i);
    CHECKED(trilha_outbox_route_add(w->outbox, TRILHA_TEXT("unused"), trilha_text_of(name), error));
  }
  CHECKED(trilha_outbox_route_add(w->outbox, TRILHA_TEXT("unused"), TRILHA_TEXT("everything"), error));
  build *b = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  run_and_end(w, b, old);
  assert_string_equal(deliver(w, old, "a"), "");
  await_owed_finding(w, old, "Shop.SendMail at a");
  const process p = start(w, DECLARE(w, BILLING, MAIL), "a");
  WAIT_UNTIL(count(w, "outbox_lane") == 0);
  stop(p);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "a:k1 ");
}

static void a_producer_that_holds_the_aggregate_only_delays_an_owed_message(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  trilha_producer other = trilha_producer_open(w->fixture, false);
  trilha_producer_run(&other, "BEGIN");
  enqueue_in(&other, PLACED, "k");
  const process p = start(w, old, "a");
  WAIT_UNTIL(count(w, "outbox_lane WHERE error_code = 'HANDLER_MOVING'") == 1);
  trilha_producer_run(&other, "COMMIT");
  WAIT_UNTIL(count(w, "outbox_lane WHERE head_sequence = 1 AND lease_token = 0") == 1 && count(w, "outbox_lane") == 1);
  stop(p);
  trilha_producer_close(&other);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "a:k1[owed] a:k2[owed] a:k3 ");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_returning_handler_gets_what_waited_at_its_end_before_newer_messages),
      TEST(a_handler_that_returns_before_its_messages_are_sent_gets_them_with_the_others),
      TEST(an_owed_message_waits_until_the_shared_destination_has_finished_it),
      TEST(a_second_rollback_adds_to_the_debt),
      TEST(a_debt_follows_a_renamed_class_and_never_a_renamed_neighbour),
      TEST(a_new_class_does_not_take_what_an_absent_handler_is_owed),
      TEST(a_new_class_does_not_take_the_debt_of_a_handler_in_a_renamed_module),
      TEST(a_handler_that_is_added_after_a_deletion_is_owed_its_own_backlog),
      TEST(a_class_that_takes_a_deleted_handlers_name_with_its_line_leaves_no_debt),
      TEST(a_new_build_with_a_deleted_handlers_name_needs_a_line_and_a_rollback_does_not),
      TEST(a_deleted_handler_that_names_itself_returns_in_a_new_build),
      TEST(a_class_that_takes_the_name_of_an_owed_handler_leaves_it_its_debt),
      TEST(a_retired_handler_keeps_its_end_when_its_successor_takes_its_name),
      TEST(a_class_that_is_renamed_at_one_of_its_destinations_is_the_same_handler_there),
      TEST(a_class_of_another_destination_needs_a_line_to_replace_a_handler),
      TEST(a_class_that_takes_a_running_neighbours_name_with_its_line_stays_the_same_handler),
      TEST(a_line_that_has_served_does_not_name_a_later_handler),
      TEST(a_line_that_is_older_than_the_outbox_does_not_name_a_later_handler),
      TEST(a_line_that_has_served_does_not_name_a_neighbour_that_took_the_name),
      TEST(two_classes_cannot_swap_their_names),
      TEST(a_class_needs_a_line_if_its_former_name_is_at_a_destination_that_never_declared),
      TEST(a_move_needs_its_line_also_if_another_process_runs_the_former_destination),
      TEST(a_rolled_back_handler_that_returns_under_another_class_name_is_the_same_handler),
      TEST(a_rolled_back_handler_returns_in_a_new_build_beside_a_renamed_class),
      TEST(a_handler_that_is_added_beside_a_renamed_class_is_owed_its_backlog),
      TEST(a_rollback_over_a_rename_and_an_addition_owes_the_added_handler),
      TEST(of_two_classes_that_are_renamed_and_reordered_the_added_one_is_owed),
      TEST(a_class_in_another_namespace_is_no_new_handler),
      TEST(a_retired_handler_gets_what_was_enqueued_while_an_older_build_lived),
      TEST(a_retired_handler_keeps_its_end_when_its_class_is_renamed),
      TEST(a_retired_handler_keeps_its_end_when_its_module_is_renamed),
      TEST(a_handler_that_retires_while_its_module_is_renamed_ends_with_the_last_older_build),
      TEST(a_class_that_retires_at_one_destination_goes_on_at_another),
      TEST(a_deleted_handler_that_returns_retired_finishes_what_it_is_owed),
      TEST(a_handler_that_replaces_a_retired_one_gets_all_messages_of_its_build),
      TEST(a_build_with_only_a_retired_handler_leaves_new_messages_to_a_later_one),
      TEST(a_retired_handler_that_is_deleted_early_is_owed_only_its_backlog),
      TEST(the_grants_of_the_shared_destination_cover_what_a_handler_is_owed),
      TEST(a_build_that_was_taken_for_ended_neither_repeats_nor_overtakes_what_it_is_owed),
      TEST(a_build_that_starts_after_the_handlers_end_owes_it_too),
      TEST(a_handler_that_has_moved_is_owed_what_waited_at_its_former_destination),
      TEST(nothing_is_owed_for_later_messages_a_failed_start_or_a_rename),
      TEST(a_build_that_keeps_failing_at_its_start_only_delays_the_other_handlers),
      TEST(a_build_that_cannot_start_again_keeps_only_what_waited_at_its_end),
      TEST(a_returning_build_that_cannot_start_keeps_only_what_it_is_owed),
      TEST(a_successor_that_fails_at_its_start_leaves_the_handler_its_backlog),
      TEST(a_failed_successor_passes_the_backlog_on_to_a_later_rollback),
      TEST(discarding_the_owed_messages_ends_the_debt),
      TEST(without_a_free_destination_the_owed_messages_wait_where_they_are),
      ON_POSTGRES(TEST(a_producer_that_holds_the_aggregate_only_delays_an_owed_message)),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
