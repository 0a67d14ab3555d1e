/* outbox: a handler is its name. Its classes matter only while one of them moves, and can only refuse a start. */
#include "outbox/declaring.h"

#define ROUTE(name)     ITEM(ROUTE, name, "", )
#define REACHES(module) .other_inboxes = TRILHA_TEXT("other\n" module "\n")

static int64_t moves(world *w) {
  return trilha_producer_count(&w->p, "SELECT count(DISTINCT move) FROM {p}outbox_move");
}

static void enqueue(world *w, const char *type) {
  trilha_message message = trilha_producer_message("acme", "1");
  trilha_enqueued enqueued;
  message.message_type = trilha_text_of(type);
  trilha_producer_run(&w->p, w->p.pg != NULL ? "BEGIN" : "BEGIN IMMEDIATE");
  CHECK(trilha_producer_enqueue(&w->p, &message, &enqueued, &err));
  trilha_producer_run(&w->p, "COMMIT");
}

static void deploy(world *w, const trilha_declaration *declaration) {
  start(w, "replica", declaration);
  stop(w, "replica");
}

/* Each build has some of the classes A to F, and starts beside the one before it. */
static void classes_of_one_name_change_without_a_line_in_any_history(void **state) {
  world w = begin(state);
  uint64_t random = 1;
  for (int deployment = 0; deployment < 40; deployment++) {
    random = random * 6364136223846793005U + 1442695040888963407U;
    const uint64_t chosen = 1 + (random >> 33) % 63;
    trilha_declared items[7] = {ROUTE("a")};
    trilha_declaration declaration = {.items = items, .count = 1};
    for (int i = 0; i < 6; i++) {
      if ((chosen >> i & 1) == 0) continue;
      items[declaration.count] = (trilha_declared)ITEM(LISTENER, "a", "", INBOX("shop"));
      items[declaration.count++].place = (trilha_text){&"ABCDEF"[i], 1};
    }
    stop(&w, deployment % 2 == 0 ? "even" : "odd");
    const trilha_declared_result result = start(&w, deployment % 2 == 0 ? "even" : "odd", &declaration);
    for (size_t i = 1; i < declaration.count; i++) assert_true(runs_at(&result.placements[i], "a"));
  }
  assert_true(routes_are(&w, "a") && moves(&w) == 0);
  end(&w);
}

static void a_name_that_keeps_its_number_of_classes_has_not_lost_its_handler(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(LISTENER, "a", "Audit", ), ROUTE("a")));
  start(&w, "2", BUILD(ITEM(LISTENER, "a", "Log", ), ITEM(LISTENER, "b", "Audit", )));
  assert_int_equal(moves(&w), 0);
  end(&w);
}

static void a_new_name_is_refused_while_a_live_build_keeps_a_route_that_a_migration_removed(void **state) {
  world w = begin(state);
  start(&w, "old", BUILD(ITEM(LISTENER, "a", "Sales.Bill", ), ROUTE("a")));
  start(&w, "another application", BUILD(ITEM(LISTENER, "c", "Index", ), ROUTE("c")));
  remove_as_a_migration(&w, "a");
  assert_true(
      refuses(&w, BUILD(ITEM(LISTENER, "b", "Billing.Bill", ), ROUTE("b")), "HANDLER_RENAMED", "formerly: 'a'"));
  assert_true(
      refuses(&w, BUILD(ITEM(LISTENER, "c", "Index", ), ITEM(LISTENER, "c", "Bill", )), "HANDLER_RENAMED", "'a'"));
  start(&w, "the other again", BUILD(ITEM(LISTENER, "c", "Search", ), ROUTE("c")));
  start(&w, "replaces", BUILD(ITEM(RETIRED, "a", "Sales.Bill", INBOX("sales")), ITEM(LISTENER, "b", "Billing.Bill", )));
  start(&w, "a third application", BUILD(ITEM(LISTENER, "d", "Mail", )));
  end(&w);
}

static void a_removed_route_refuses_a_new_name_only_while_a_message_of_its_type_waits(void **state) {
  world w = begin(state);
  const trilha_declaration added = {ITEMS(ITEM(LISTENER, "b", "Billing.Bill", )), .dry_run = true};
  deploy(&w, BUILD(ITEM(LISTENER, "a", "Sales.Bill", ), ROUTE("a")));
  CHECK(trilha_outbox_route_add(w.outbox, TRILHA_TEXT("other"), TRILHA_TEXT("a"), &err));
  enqueue(&w, "other");
  remove_as_a_migration(&w, "a");
  declare(&w, &added);
  CHECK(trilha_outbox_route_add(w.outbox, TRILHA_TEXT("paid"), TRILHA_TEXT("a"), &err));
  enqueue(&w, "paid");
  remove_as_a_migration(&w, "a");
  assert_true(routes_are(&w, "a") && refuses(&w, &added, "HANDLER_RENAMED", "Sales.Bill got paid as 'a'"));
  end(&w);
}

static void a_new_name_may_come_with_another_handlers_move(void **state) {
  world w = begin(state);
  start(&w, "old", BUILD(ITEM(LISTENER, "a", "A", ), ROUTE("a")));
  remove_as_a_migration(&w, "a");
  start(&w, "new", BUILD(ITEM(LISTENER, "c", "C", ), ITEM(LISTENER, "b", "A2", FORMERLY("a"))));
  assert_int_equal(moves(&w), 1);
  end(&w);
}

static void a_moving_class_with_names_of_its_own_is_renamed_without_a_line(void **state) {
  world w = begin(state);
  const trilha_declaration *older = BUILD(ITEM(LISTENER, "a", "A", ), ROUTE("a"));
  deploy(&w, older);
  deploy(&w, BUILD(ITEM(LISTENER, "b", "A2", FORMERLY("a")), ROUTE("b")));
  assert_true(runs_at(start(&w, "3", BUILD(ITEM(LISTENER, "b", "A3", ), ROUTE("b"))).placements, "b a"));
  assert_true(runs_at(start(&w, "back", older).placements, "a b"));
  assert_int_equal(moves(&w), 1);
  end(&w);
}

static void renamed_classes_that_part_need_a_line(void **state) {
  world w = begin(state);
  const trilha_declaration *older = BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "a", "B", ), ROUTE("a"));
  deploy(&w, older);
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "a", "B2", ), ITEM(LISTENER, "b", "A2", FORMERLY("a"))),
                      "HANDLER_AMBIGUOUS", "renamedFrom: \"B\" or \"A\""));
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "a", "B2", ), ITEM(LISTENER, "b", "A2", FORMERLY("a"), WAS("Typo"))),
                      "HANDLER_AMBIGUOUS", "A2 is unknown"));
  start(&w, "2", BUILD(ITEM(LISTENER, "a", "B2", ), ITEM(LISTENER, "b", "A2", FORMERLY("a"), WAS("A")), ROUTE("b")));
  const trilha_declared_result back = start(&w, "back", older);
  assert_true(runs_at(&back.placements[0], "a b") && runs_at(&back.placements[1], "a"));
  end(&w);
}

/* No replica starts between the beginning of the move and the next release. */
static void a_class_that_is_renamed_on_its_way_to_a_shared_name_needs_a_line_until_it_has_arrived(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "b", "X", ), ROUTE("a"), ROUTE("b")));
  const trilha_declared_result moved =
      start(&w, "2", BUILD(ITEM(LISTENER, "b", "A", FORMERLY("a")), ITEM(LISTENER, "b", "X", ), ROUTE("b")));
  remove_as_a_migration(&w, "a");
  stop(&w, "1");
  beat(&w, "2", &moved, false);
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "b", "A2", ), ITEM(LISTENER, "b", "X", )), "HANDLER_AMBIGUOUS",
                      "renamedFrom: \"A\"."));
  const trilha_declared_result renamed =
      start(&w, "3", BUILD(ITEM(LISTENER, "b", "A2", WAS("A")), ITEM(LISTENER, "b", "X2", )));
  assert_true(runs_at(&renamed.placements[0], "b a") && runs_at(&renamed.placements[1], "b"));
  let_moves_settle(&w);
  for (int release = 4; release <= 5; release++) {
    const trilha_declared later = ITEM(LISTENER, "b", "A4", FORMERLY("a")),
                          last = ITEM(LISTENER, "b", "A5", FORMERLY("a"));
    assert_true(runs_at(declare(&w, BUILD(release == 4 ? later : last, ITEM(LISTENER, "b", "X", ))).placements, "b"));
  }
  assert_int_equal(moves(&w), 1);
  end(&w);
}

static void a_renamed_class_does_not_leave_a_shared_name_a_second_time(void **state) {
  world w = begin(state);
  deploy(&w, BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "a", "Y", ), ITEM(LISTENER, "b", "X", ), ROUTE("a")));
  deploy(&w, BUILD(ITEM(LISTENER, "b", "A", FORMERLY("a")), ITEM(LISTENER, "a", "Y", ), ITEM(LISTENER, "b", "X", ),
                   ROUTE("b")));
  let_moves_settle(&w);
  assert_true(refuses(
      &w, BUILD(ITEM(LISTENER, "b", "A2", FORMERLY("a")), ITEM(LISTENER, "a", "Y", ), ITEM(LISTENER, "b", "X", )),
      "HANDLER_AMBIGUOUS", "renamedFrom: \"A\""));
  deploy(&w, BUILD(ITEM(LISTENER, "b", "A2", ), ITEM(LISTENER, "a", "Y", ), ITEM(LISTENER, "b", "X", )));
  assert_int_equal(moves(&w), 1);
  end(&w);
}

static void a_new_class_at_a_former_name_does_not_join_the_move_of_a_renamed_one(void **state) {
  world w = begin(state);
  deploy(&w, BUILD(ITEM(LISTENER, "a", "A", ), ROUTE("a")));
  remove_as_a_migration(&w, "a");
  deploy(&w, BUILD(ITEM(LISTENER, "b", "A", FORMERLY("a")), ROUTE("b")));
  let_moves_settle(&w);
  for (int starts = 0; starts < 2; starts++) {
    const trilha_declared_result result =
        declare(&w, BUILD(ITEM(LISTENER, "b", "A2", ), ITEM(LISTENER, "a", "New", ), ROUTE("a"), ROUTE("b")));
    assert_true(runs_at(&result.placements[0], "b") && runs_at(&result.placements[1], "a"));
  }
  end(&w);
}

static void a_class_that_is_renamed_with_its_second_move_needs_a_line_and_a_rollback_follows_it(void **state) {
  world w = begin(state);
  const trilha_declaration *second = BUILD(ITEM(LISTENER, "b", "A", FORMERLY("a")), ROUTE("b"));
  deploy(&w, BUILD(ITEM(LISTENER, "a", "A", ), ROUTE("a")));
  remove_as_a_migration(&w, "a");
  deploy(&w, second);
  let_moves_settle(&w);
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "c", "A2", FORMERLY("b")), ROUTE("c")), "HANDLER_AMBIGUOUS", "\"A\""));
  deploy(&w, BUILD(ITEM(LISTENER, "c", "A2", FORMERLY("b"), WAS("A")), ROUTE("c")));
  assert_true(runs_at(declare(&w, second).placements, "b a c"));
  end(&w);
}

static void a_backlog_at_the_new_name_does_not_keep_the_former_module_alive(void **state) {
  world w = begin(state);
  deploy(&w, BUILD(ITEM(LISTENER, "a", "A", INBOX("sales")), ROUTE("a")));
  remove_as_a_migration(&w, "a");
  deploy(&w, BUILD(ITEM(LISTENER, "b", "A", INBOX("billing"), FORMERLY("a"), REACHES("sales")), ROUTE("b")));
  const trilha_declaration *alone = BUILD(ITEM(LISTENER, "b", "A", INBOX("billing")), ROUTE("b"));
  assert_true(refuses(&w, alone, "HANDLER_INBOX_CHANGED", "module 'sales'"));
  enqueue(&w, "paid");
  let_moves_settle(&w);
  trilha_producer_run(&w.p, w.p.pg != NULL ? "DROP TRIGGER outbox_message_never_changed ON {p}outbox_message"
                                           : "DROP TRIGGER {p}outbox_message_no_update");
  trilha_producer_run(&w.p, w.p.pg != NULL ? "UPDATE {p}outbox_message SET created_at = created_at - interval '2 h'"
                                           : "UPDATE {p}outbox_message SET created_us = created_us - 7200000000");
  const trilha_declared_result result = declare(&w, alone);
  assert_true(runs_at(result.placements, "b a") && result.placements->former_inbox.data == NULL);
  end(&w);
}

static void a_new_class_that_names_itself_does_not_take_the_move_of_a_deleted_one(void **state) {
  world w = begin(state);
  deploy(&w, BUILD(ITEM(LISTENER, "a", "X", ), ITEM(LISTENER, "a", "A", ), ROUTE("a")));
  deploy(&w, BUILD(ITEM(LISTENER, "a", "X", ), ITEM(LISTENER, "b", "A", FORMERLY("a")), ROUTE("b")));
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "a", "X", ), ITEM(LISTENER, "a", "C", )), "HANDLER_AMBIGUOUS",
                      "new class, write renamedFrom: \"C\""));
  const trilha_declared_result result =
      start(&w, "3", BUILD(ITEM(LISTENER, "a", "X", ), ITEM(LISTENER, "a", "C", WAS("C"))));
  assert_true(runs_at(&result.placements[1], "a"));
  end(&w);
}

static void a_rollback_finds_its_class_in_a_move_whose_first_start_failed(void **state) {
  world w = begin(state);
  const trilha_declaration *older = BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "a", "B", ), ROUTE("a"));
  const trilha_declaration *newer =
      BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "b", "B2", FORMERLY("a")), ROUTE("b"));
  const trilha_declared_result first = start(&w, "old", older);
  declare(&w, newer);
  let_starts_expire(&w);
  beat(&w, "old", &first, false);
  assert_int_equal(moves(&w), 0);
  const trilha_declared_result second = start(&w, "new", newer);
  stop(&w, "old");
  beat(&w, "new", &second, false);
  assert_true(runs_at(&start(&w, "back", older).placements[1], "a b"));
  end(&w);
}

static void classes_that_move_together_keep_their_moves_when_they_are_renamed(void **state) {
  world w = begin(state);
  deploy(&w, BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "a", "B", ), ROUTE("a")));
  const trilha_declaration *moved =
      BUILD(ITEM(LISTENER, "b", "A2", FORMERLY("a")), ITEM(LISTENER, "b", "B2", FORMERLY("a")), ROUTE("b"));
  start(&w, "2", moved);
  start(
      &w, "3",
      BUILD(ITEM(LISTENER, "b", "A3", FORMERLY("a"), WAS("A2")), ITEM(LISTENER, "b", "B3", FORMERLY("a"), WAS("B2"))));
  start(&w, "back", moved);
  assert_int_equal(moves(&w), 2);
  end(&w);
}

static void a_line_may_stay_while_a_later_class_takes_the_name_in_it(void **state) {
  world w = begin(state);
  deploy(&w, BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "a", "X", ), ROUTE("a")));
  deploy(&w, BUILD(ITEM(LISTENER, "a", "B", WAS("A")), ITEM(LISTENER, "a", "X", )));
  for (int starts = 0; starts < 2; starts++) {
    declare(&w, BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "a", "B", WAS("A"))));
    assert_int_equal(
        trilha_producer_count(&w.p, "SELECT count(*) FROM {p}outbox_declared WHERE (place = 'B') = (lineage = 'A')"),
        2);
  }
  end(&w);
}

static void a_destination_keeps_its_inbox_until_its_handlers_have_retired(void **state) {
  world w = begin(state);
  const trilha_declaration *older = BUILD(ITEM(LISTENER, "a", "A", INBOX("budget")));
  const trilha_declaration *other = BUILD(ITEM(LISTENER, "a", "Stock.A", INBOX("stock")));
  start(&w, "1", older);
  stop(&w, "1");
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "a", "A", INBOX("stock"))), "HANDLER_INBOX_CHANGED", "'budget'"));
  assert_true(refuses(&w, other, "HANDLER_INBOX_CHANGED", "movingFrom: \"a\""));
  start(&w, "2", BUILD(ITEM(RETIRED, "a", "A", INBOX("budget"))));
  stop(&w, "2");
  start(&w, "3", other);
  start(&w, "back", older);
  end(&w);
}

static void a_handler_that_moves_to_another_module_keeps_its_former_inbox_until_the_move_has_ended(void **state) {
  world w = begin(state);
  const trilha_declaration *older = BUILD(ITEM(LISTENER, "a", "Sales.Bill", INBOX("sales")), ROUTE("a"));
  const trilha_declaration *plain = BUILD(ITEM(LISTENER, "b", "Bill", INBOX("billing"), REACHES("sales")), ROUTE("b"));
  start(&w, "old", older);
  remove_as_a_migration(&w, "a");
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "b", "Bill", INBOX("billing"), FORMERLY("a"), REACHES("stock"))),
                      "HANDLER_INBOX_CHANGED", "in one database"));
  const trilha_declared_result moved = start(
      &w, "new", BUILD(ITEM(LISTENER, "b", "Bill", INBOX("billing"), FORMERLY("a"), REACHES("sales")), ROUTE("b")));
  assert_true(runs_at(moved.placements, "b a") && trilha_text_is(moved.placements->former_inbox, "sales"));
  stop(&w, "old");
  beat(&w, "new", &moved, false);
  const trilha_declaration onward = {
      ITEMS(ITEM(LISTENER, "c", "Bill", INBOX("stock"), FORMERLY("b"), REACHES("billing"))), .dry_run = true};
  assert_true(refuses(&w, &onward, "HANDLER_INBOX_CHANGED", "still leaving 'a'"));
  assert_true(trilha_text_is(declare(&w, plain).placements->former_inbox, "sales"));
  let_moves_settle(&w);
  assert_null(declare(&w, plain).placements->former_inbox.data);
  assert_true(trilha_text_is(declare(&w, &onward).placements->former_inbox, "billing"));
  const trilha_declared_result back = declare(&w, older);
  assert_true(runs_at(back.placements, "a b") && back.placements->former_inbox.data == NULL);
  end(&w);
}

static void a_class_that_shares_its_name_leaves_its_module_in_two_steps(void **state) {
  world w = begin(state);
  const trilha_declared stays = ITEM(LISTENER, "a", "X", INBOX("sales"));
  const trilha_declaration *second =
      BUILD(stays, ITEM(LISTENER, "c", "Bill", INBOX("billing"), FORMERLY("b"), REACHES("sales")), ROUTE("c"));
  deploy(&w, BUILD(stays, ITEM(LISTENER, "a", "Bill", INBOX("sales")), ROUTE("a")));
  assert_true(refuses(&w, BUILD(stays, ITEM(LISTENER, "c", "Bill", INBOX("billing"), FORMERLY("a"), REACHES("sales"))),
                      "HANDLER_INBOX_CHANGED", "a name of its own"));
  deploy(&w, BUILD(stays, ITEM(LISTENER, "b", "Bill", INBOX("sales"), FORMERLY("a")), ROUTE("b")));
  remove_as_a_migration(&w, "b");
  CHECK(trilha_outbox_route_add(w.outbox, TRILHA_TEXT("paid"), TRILHA_TEXT("c"), &err));
  assert_true(refuses(&w, second, "HANDLER_INBOX_CHANGED", "an hour"));
  let_moves_settle(&w);
  for (int starts = 0; starts < 2; starts++)
    assert_true(trilha_text_is(declare(&w, second).placements[1].former_inbox, "sales"));
  end(&w);
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(classes_of_one_name_change_without_a_line_in_any_history),
      TEST(a_name_that_keeps_its_number_of_classes_has_not_lost_its_handler),
      TEST(a_new_name_is_refused_while_a_live_build_keeps_a_route_that_a_migration_removed),
      TEST(a_removed_route_refuses_a_new_name_only_while_a_message_of_its_type_waits),
      TEST(a_new_name_may_come_with_another_handlers_move),
      TEST(a_moving_class_with_names_of_its_own_is_renamed_without_a_line),
      TEST(renamed_classes_that_part_need_a_line),
      TEST(a_class_that_is_renamed_on_its_way_to_a_shared_name_needs_a_line_until_it_has_arrived),
      TEST(a_renamed_class_does_not_leave_a_shared_name_a_second_time),
      TEST(a_new_class_at_a_former_name_does_not_join_the_move_of_a_renamed_one),
      TEST(a_class_that_is_renamed_with_its_second_move_needs_a_line_and_a_rollback_follows_it),
      TEST(a_backlog_at_the_new_name_does_not_keep_the_former_module_alive),
      TEST(a_new_class_that_names_itself_does_not_take_the_move_of_a_deleted_one),
      TEST(a_rollback_finds_its_class_in_a_move_whose_first_start_failed),
      TEST(classes_that_move_together_keep_their_moves_when_they_are_renamed),
      TEST(a_line_may_stay_while_a_later_class_takes_the_name_in_it),
      TEST(a_destination_keeps_its_inbox_until_its_handlers_have_retired),
      TEST(a_handler_that_moves_to_another_module_keeps_its_former_inbox_until_the_move_has_ended),
      TEST(a_class_that_shares_its_name_leaves_its_module_in_two_steps),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
