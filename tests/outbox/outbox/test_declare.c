/* outbox: routes and moves follow the builds that are alive. */
#include "outbox/declaring.h"

static void a_retired_route_stays_while_an_older_build_lives(void **state) {
  world w = begin(state);
  const trilha_declaration *older = BUILD(ITEM(HANDLER, "a", "A.on", ));
  start(&w, "old", older);
  const trilha_declared_result newer = start(&w, "new", BUILD(ITEM(RETIRED, "a", "A.on", )));
  assert_true(routes_are(&w, "a"));
  assert_int_equal(beat(&w, "new", &newer, true), TRILHA_BUILDS_IDLE);
  stop(&w, "old");
  beat(&w, "new", &newer, false);
  assert_true(routes_are(&w, ""));
  start(&w, "restarted", older);
  assert_true(routes_are(&w, "a"));
  stop(&w, "restarted");
  beat(&w, "new", &newer, false);
  assert_true(routes_are(&w, ""));
  assert_int_equal(beat(&w, "new", &newer, true), TRILHA_BUILDS_IDLE);
  end(&w);
}

static void a_silent_worker_counts_until_another_has_been_steady(void **state) {
  world w = begin(state);
  const trilha_declared_result older = start(&w, "old", BUILD(ITEM(HANDLER, "a", "A.on", )));
  const trilha_declared_result newer = start(&w, "new", BUILD(ITEM(RETIRED, "a", "A.on", )));
  silence(&w, "old");
  beat(&w, "new", &newer, false);
  assert_true(routes_are(&w, "a"));
  beat(&w, "new", &newer, true);
  assert_true(routes_are(&w, ""));
  assert_int_equal(beat(&w, "old", &older, false), TRILHA_BUILDS_DECLARE_AGAIN);
  end(&w);
}

static void a_rename_begins_when_the_last_older_build_ends_and_a_rollback_follows_it(void **state) {
  world w = begin(state);
  const trilha_declaration *older = BUILD(ITEM(HANDLER, "a", "A.on", ));
  start(&w, "old", older);
  const trilha_declared_result newer = start(&w, "new", BUILD(ITEM(HANDLER, "b", "A.on", FORMERLY("a"))));
  assert_true(runs_at(newer.placements, "b a") && trilha_text_is(newer.placements->first_name, "a"));
  assert_true(routes_are(&w, "a"));
  assert_int_equal(trilha_producer_count(&w.p, "SELECT count(*) FROM {p}outbox_destination WHERE name = 'b'"), 1);
  assert_true(runs_at(start(&w, "restarted", older).placements, "a"));
  stop(&w, "old");
  stop(&w, "restarted");
  let_starts_expire(&w);
  beat(&w, "new", &newer, false);
  assert_true(routes_are(&w, "b"));
  const trilha_declared_result back = start(&w, "back", older);
  stop(&w, "new");
  beat(&w, "back", &back, true);
  assert_true(runs_at(back.placements, "a b") && trilha_text_is(back.placements->first_name, "a"));
  assert_true(routes_are(&w, "b"));
  end(&w);
}

static void a_rename_that_is_given_up_leaves_nothing(void **state) {
  world w = begin(state);
  const trilha_declared_result older = start(&w, "old", BUILD(ITEM(HANDLER, "a", "A.on", )));
  declare(&w, BUILD(ITEM(HANDLER, "b", "A.on", FORMERLY("a"))));
  let_starts_expire(&w);
  beat(&w, "old", &older, false);
  assert_true(routes_are(&w, "a"));
  assert_int_equal(trilha_producer_count(&w.p, "SELECT count(*) FROM {p}outbox_move"), 0);
  assert_int_equal(trilha_producer_count(&w.p, "SELECT count(*) FROM {p}outbox_transition"), 0);
  assert_true(refuses(&w, BUILD(ITEM(HANDLER, "b", "A.on", )), "HANDLER_RENAMED", "formerly: 'a'"));
  end(&w);
}

static void a_finished_move_costs_nothing_and_keeps_the_first_name(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(HANDLER, "a", "A.on", )));
  stop(&w, "1");
  start(&w, "2", BUILD(ITEM(HANDLER, "b", "A.on", FORMERLY("a"))));
  stop(&w, "2");
  assert_true(refuses(&w, BUILD(ITEM(HANDLER, "c", "A.on", )), "HANDLER_RENAMED", "formerly: 'b'"));
  assert_true(runs_at(start(&w, "3", BUILD(ITEM(HANDLER, "c", "C.on", FORMERLY("b")))).placements, "c a b"));
  stop(&w, "3");
  let_moves_settle(&w);
  const trilha_declared_result last = start(&w, "4", BUILD(ITEM(HANDLER, "c", "D.on", )));
  assert_true(runs_at(last.placements, "c") && trilha_text_is(last.placements->first_name, "a"));
  assert_true(routes_are(&w, "c"));
  assert_int_equal(trilha_producer_count(&w.p, "SELECT count(*) FROM {p}outbox_transition"), 0);
  assert_true(
      refuses(&w, BUILD(ITEM(HANDLER, "c", "D.on", ), ITEM(HANDLER, "a", "E.on", )), "HANDLER_NAME_TAKEN", "E.on"));
  end(&w);
}

static void a_handler_can_move_back(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(HANDLER, "a", "A.on", )));
  stop(&w, "1");
  const trilha_declaration *second = BUILD(ITEM(HANDLER, "b", "A.on", FORMERLY("a")));
  start(&w, "2", second);
  stop(&w, "2");
  start(&w, "3", BUILD(ITEM(HANDLER, "a", "A.on", FORMERLY("b"))));
  stop(&w, "3");
  assert_true(routes_are(&w, "a"));
  assert_true(runs_at(start(&w, "4", second).placements, "b a"));
  assert_true(routes_are(&w, "a"));
  end(&w);
}

static void a_new_place_or_a_second_name_needs_no_line(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(HANDLER, "a", "A.on", )));
  start(&w, "2", BUILD(ITEM(HANDLER, "a", "B.on", )));
  start(&w, "3", BUILD(ITEM(HANDLER, "a", "B.on", ), ITEM(HANDLER, "b", "B.on", )));
  assert_true(routes_are(&w, "a b"));
  assert_true(refuses(&w, BUILD(ITEM(HANDLER, "a", "B.on", ), ITEM(HANDLER, "c", "B.on", )), "HANDLER_RENAMED", "'b'"));
  assert_true(refuses(&w, BUILD(ITEM(HANDLER, "b", "B.on", ), ITEM(HANDLER, "c", "B.on", )), "HANDLER_RENAMED", "'a'"));
  assert_true(refuses(&w, BUILD(ITEM(HANDLER, "b", "B.on", FORMERLY("a"))), "HANDLER_NAME_TAKEN", "retire 'a'"));
  assert_true(refuses(&w, BUILD(ITEM(HANDLER, "c", "B.on", FORMERLY("a")), ITEM(HANDLER, "a", "C.on", )),
                      "HANDLER_NAME_TAKEN", "C.on"));
  end(&w);
}

static void retiring_a_name_while_its_place_gets_another_is_a_move(void **state) {
  world w = begin(state);
  start(&w, "old", BUILD(ITEM(HANDLER, "a", "A.on", )));
  const trilha_declared_result newer =
      start(&w, "new", BUILD(ITEM(RETIRED, "a", "A.on", ), ITEM(HANDLER, "b", "A.on", )));
  assert_true(runs_at(&newer.placements[0], "a") && runs_at(&newer.placements[1], "b"));
  assert_true(newer.placements[0].move.size > 0 &&
              trilha_text_equal(newer.placements[0].move, newer.placements[1].move));
  assert_true(routes_are(&w, "a"));
  stop(&w, "old");
  beat(&w, "new", &newer, false);
  assert_true(routes_are(&w, "b"));
  end(&w);
}

static void the_only_new_handler_succeeds_a_retired_one_whose_place_was_never_stored(void **state) {
  world w = begin(state);
  CHECK(trilha_outbox_route_add(w.outbox, TRILHA_TEXT("paid"), TRILHA_TEXT("a"), &err));
  const trilha_declaration *newer = BUILD(ITEM(RETIRED, "a", "A.on", ), ITEM(HANDLER, "b", "B.on", ));
  assert_true(trilha_text_is(start(&w, "new", newer).placements[1].first_name, "a"));
  assert_true(routes_are(&w, "b"));
  end(&w);
}

static void a_process_that_only_enqueues_adds_the_current_route_and_removes_none(void **state) {
  world w = begin(state);
  const trilha_declaration older = {ITEMS(ITEM(HANDLER, "a", "A.on", )), .only_enqueues = true};
  trilha_declaration newer = {ITEMS(ITEM(HANDLER, "b", "A.on", FORMERLY("a"))), .only_enqueues = true};
  declare(&w, &older);
  declare(&w, &newer);
  declare(&w, &(trilha_declaration){ITEMS(ITEM(RETIRED, "a", "A.on", )), .only_enqueues = true});
  assert_true(routes_are(&w, "a"));
  assert_int_equal(trilha_producer_count(&w.p, "SELECT count(*) FROM {p}outbox_build"), 0);
  newer.only_enqueues = false;
  start(&w, "new", &newer);
  declare(&w, &older);
  assert_true(routes_are(&w, "b"));
  end(&w);
}

static void a_migration_waits_for_live_builds_and_an_operator_does_not(void **state) {
  world w = begin(state);
  const trilha_declaration older = {ITEMS(ITEM(LISTENER, "a", "A", ), ITEM(ROUTE, "a", "", )),
                                    .routes = TRILHA_ROUTES_RESTORE};
  assert_int_equal(start(&w, "early", &older).missing_count, 1);
  CHECK(trilha_outbox_route_add(w.outbox, TRILHA_TEXT("paid"), TRILHA_TEXT("a"), &err));
  CHECK(trilha_outbox_route_remove(w.outbox, TRILHA_TEXT("paid"), TRILHA_TEXT("a"), &err));
  assert_true(routes_are(&w, ""));
  assert_int_equal(start(&w, "old", &older).missing_count, 0);
  remove_as_a_migration(&w, "a");
  assert_true(routes_are(&w, "a"));
  const trilha_declared_result newer = start(&w, "new", &(trilha_declaration){.routes = TRILHA_ROUTES_RESTORE});
  stop(&w, "early");
  stop(&w, "old");
  beat(&w, "new", &newer, false);
  assert_true(routes_are(&w, ""));
  start(&w, "restarted", &older);
  assert_true(routes_are(&w, "a"));
  stop(&w, "restarted");
  beat(&w, "new", &newer, false);
  assert_true(routes_are(&w, ""));
  end(&w);
}

static void one_of_a_destinations_handlers_moves_and_the_others_stay(void **state) {
  world w = begin(state);
  const trilha_declaration *older =
      BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "a", "B", ), ITEM(ROUTE, "a", "", ));
  start(&w, "1", older);
  stop(&w, "1");
  assert_true(
      refuses(&w, BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "b", "B", )), "HANDLER_RENAMED", "B got paid"));
  const trilha_declared_result newer = start(&w, "2",
                                             BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "b", "B2", FORMERLY("a")),
                                                   ITEM(ROUTE, "a", "", ), ITEM(ROUTE, "b", "", )));
  assert_true(runs_at(&newer.placements[0], "a") && runs_at(&newer.placements[1], "b a"));
  assert_null(newer.placements[0].move.data);
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "c", "A", ), ITEM(LISTENER, "b", "B2", FORMERLY("a"))),
                      "HANDLER_RENAMED", "A got paid"));
  const trilha_declared_result back = start(&w, "3", older);
  assert_true(runs_at(&back.placements[0], "a") && runs_at(&back.placements[1], "a b"));
  assert_true(routes_are(&w, "a b"));
  end(&w);
}

static void without_the_right_to_change_routes_a_build_learns_what_an_operator_must_do(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(HANDLER, "a", "A.on", )));
  stop(&w, "1");
  const trilha_declaration newer = {ITEMS(ITEM(HANDLER, "b", "A.on", FORMERLY("a"))), .routes = TRILHA_ROUTES_KEEP};
  trilha_declared_result result = start(&w, "2", &newer);
  assert_true(result.missing_count == 1 && trilha_text_is(result.missing->destination, "b"));
  assert_int_equal(result.surplus_count, 0);
  assert_true(routes_are(&w, "a"));
  CHECK(trilha_outbox_route_add(w.outbox, TRILHA_TEXT("paid"), TRILHA_TEXT("b"), &err));
  result = start(&w, "3", &newer);
  assert_true(result.missing_count == 0 && result.surplus_count == 1 &&
              trilha_text_is(result.surplus->destination, "a"));
  assert_true(routes_are(&w, "a b"));
  end(&w);
}

static void a_rename_with_another_pattern_is_refused(void **state) {
  world w = begin(state);
  CHECK(trilha_outbox_route_add(w.outbox, TRILHA_TEXT("p*"), TRILHA_TEXT("a"), &err));
  assert_true(refuses(&w, BUILD(ITEM(HANDLER, "b", "A.on", FORMERLY("a"))), "HANDLER_RENAMED", "has p*"));
  assert_true(refuses(&w, BUILD(ITEM(HANDLER, "b", "A.on", FORMERLY("b"))), "DESTINATION_INVALID", "itself"));
  assert_true(runs_at(start(&w, "1", BUILD(ITEM(HANDLER, "b", "A.on", FORMERLY("never")))).placements, "b"));
  trilha_declared wider = ITEM(HANDLER, "c", "A.on", );
  wider.type_pattern = TRILHA_TEXT("*");
  assert_true(refuses(&w, BUILD(wider), "HANDLER_RENAMED", "'b' has paid"));
  wider.name = TRILHA_TEXT("b");
  start(&w, "2", BUILD(wider));
  end(&w);
}

static void two_handlers_cannot_both_succeed_one(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(HANDLER, "a", "A.on", )));
  assert_true(refuses(&w, BUILD(ITEM(HANDLER, "b", "A.on", FORMERLY("a")), ITEM(HANDLER, "c", "C.on", FORMERLY("a"))),
                      "HANDLER_NAME_TAKEN", "only one"));
  start(&w, "2", BUILD(ITEM(HANDLER, "b", "A.on", FORMERLY("a")), ITEM(HANDLER, "c", "C.on", )));
  assert_true(routes_are(&w, "a c"));
  end(&w);
}

static void another_application_may_have_a_class_of_the_same_name(void **state) {
  world w = begin(state);
  const trilha_declaration *other = BUILD(ITEM(HANDLER, "b", "A.on", ));
  const trilha_handler_declaration served = {
      .destination = TRILHA_TEXT("b"), .guarantee = TRILHA_TEXT("durable"), .worker = TRILHA_TEXT("undeclared")};
  start(&w, "1", BUILD(ITEM(HANDLER, "a", "A.on", )));
  CHECK(trilha_outbox_route_add(w.outbox, TRILHA_TEXT("paid"), TRILHA_TEXT("b"), &err));
  assert_true(refuses(&w, other, "HANDLER_RENAMED", "another application"));
  CHECK(w.outbox->store->op->handler_declare(w.outbox->store, &served, &err));
  assert_true(runs_at(start(&w, "2", other).placements, "b"));
  assert_true(routes_are(&w, "a b"));
  end(&w);
}

/* Neither application has the producer's routes, so neither can name the other's destination. */
static void two_readers_of_an_outbox_may_have_the_same_listener(void **state) {
  world w = begin(state);
  const trilha_declaration *other = BUILD(ITEM(LISTENER, "b", "Index", ));
  const trilha_handler_declaration served = {
      .destination = TRILHA_TEXT("b"), .guarantee = TRILHA_TEXT("durable"), .worker = TRILHA_TEXT("undeclared")};
  CHECK(trilha_outbox_route_add(w.outbox, TRILHA_TEXT("paid"), TRILHA_TEXT("a"), &err));
  CHECK(trilha_outbox_route_add(w.outbox, TRILHA_TEXT("paid"), TRILHA_TEXT("b"), &err));
  start(&w, "1", BUILD(ITEM(LISTENER, "a", "Index", ), ITEM(LISTENER, "a", "Mail", )));
  assert_true(refuses(&w, other, "HANDLER_RENAMED", "another application"));
  CHECK(w.outbox->store->op->handler_declare(w.outbox->store, &served, &err));
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "b", "Index", ), ITEM(ROUTE, "b", "", )), "HANDLER_RENAMED", "Index"));
  assert_true(runs_at(start(&w, "2", other).placements, "b"));
  assert_true(
      refuses(&w, BUILD(ITEM(LISTENER, "b", "Index", ), ITEM(LISTENER, "b", "Mail", )), "HANDLER_RENAMED", "Mail"));
  end(&w);
}

static void an_outbox_that_is_newer_than_a_rename_allows_its_rollback(void **state) {
  world w = begin(state);
  const trilha_declaration *older = BUILD(ITEM(HANDLER, "a", "A.on", ));
  const trilha_declaration *newer = BUILD(ITEM(HANDLER, "b", "A.on", FORMERLY("a")));
  const trilha_declared_result first = start(&w, "new", newer);
  assert_true(runs_at(first.placements, "b"));
  declare(&w, older);
  let_starts_expire(&w);
  beat(&w, "new", &first, false);
  const trilha_declared_result back = start(&w, "back", older);
  assert_true(runs_at(back.placements, "a b") && trilha_text_is(back.placements->first_name, "b"));
  assert_true(routes_are(&w, "b"));
  stop(&w, "new");
  beat(&w, "back", &back, false);
  assert_true(routes_are(&w, "a"));
  stop(&w, "back");
  assert_true(runs_at(start(&w, "again", newer).placements, "b a"));
  assert_true(routes_are(&w, "b"));
  end(&w);
}

static void an_outbox_that_is_newer_than_a_listeners_move_allows_its_rollback(void **state) {
  world w = begin(state);
  CHECK(trilha_outbox_route_add(w.outbox, TRILHA_TEXT("paid"), TRILHA_TEXT("b"), &err));
  start(&w, "new", BUILD(ITEM(LISTENER, "b", "A", FORMERLY("a")), ITEM(ROUTE, "b", "", )));
  stop(&w, "new");
  const trilha_declared_result back = start(&w, "back", BUILD(ITEM(LISTENER, "a", "A", ), ITEM(ROUTE, "a", "", )));
  assert_true(runs_at(back.placements, "a b"));
  end(&w);
}

static void a_former_name_is_served_while_a_route_that_went_late_has_left_messages(void **state) {
  world w = begin(state);
  const trilha_declaration newer = {ITEMS(ITEM(HANDLER, "b", "A.on", FORMERLY("a"))), .routes = TRILHA_ROUTES_KEEP};
  trilha_message message = trilha_producer_message("acme", "1");
  trilha_enqueued enqueued;
  message.message_type = TRILHA_TEXT("paid");
  start(&w, "1", BUILD(ITEM(HANDLER, "a", "A.on", )));
  stop(&w, "1");
  CHECK(trilha_outbox_route_add(w.outbox, TRILHA_TEXT("paid"), TRILHA_TEXT("b"), &err));
  start(&w, "2", &newer);
  let_moves_settle(&w);
  trilha_producer_run(&w.p, w.p.pg != NULL ? "BEGIN" : "BEGIN IMMEDIATE");
  CHECK(trilha_producer_enqueue(&w.p, &message, &enqueued, &err));
  trilha_producer_run(&w.p, "COMMIT");
  CHECK(trilha_outbox_route_remove(w.outbox, TRILHA_TEXT("paid"), TRILHA_TEXT("a"), &err));
  assert_true(runs_at(declare(&w, &newer).placements, "b a"));
  end(&w);
}

static void a_rename_is_refused_after_a_process_that_only_enqueued(void **state) {
  world w = begin(state);
  declare(&w, &(trilha_declaration){ITEMS(ITEM(HANDLER, "a", "A.on", )), .only_enqueues = true});
  assert_true(refuses(&w, BUILD(ITEM(HANDLER, "b", "A.on", )), "HANDLER_RENAMED", "formerly: 'a'"));
  assert_true(runs_at(start(&w, "1", BUILD(ITEM(HANDLER, "b", "A.on", FORMERLY("a")))).placements, "b a"));
  end(&w);
}

static void a_rename_together_with_its_method_is_refused(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(HANDLER, "a", "A.bill", )));
  assert_true(refuses(&w, BUILD(ITEM(HANDLER, "b", "A.charge", )), "HANDLER_RENAMED", "formerly: 'a'"));
  assert_true(routes_are(&w, "a"));
  start(&w, "2", BUILD(ITEM(HANDLER, "c", "AB.bill", )));
  start(&w, "3", BUILD(ITEM(RETIRED, "a", "A.bill", ), ITEM(HANDLER, "b", "A.charge", )));
  assert_true(routes_are(&w, "a b c"));
  end(&w);
}

static void an_outbox_that_is_newer_than_a_retirement_allows_its_rollback(void **state) {
  world w = begin(state);
  const trilha_declaration *newer = BUILD(ITEM(RETIRED, "a", "A.bill", ), ITEM(HANDLER, "b", "A.charge", ));
  start(&w, "new", newer);
  start(&w, "second", newer);
  assert_true(routes_are(&w, "b"));
  assert_true(runs_at(start(&w, "back", BUILD(ITEM(HANDLER, "a", "A.bill", ))).placements, "a"));
  assert_true(routes_are(&w, "a b"));
  end(&w);
}

static void a_name_that_runs_beside_a_renamed_handler_cannot_succeed_it(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(HANDLER, "a", "A.on", )));
  stop(&w, "1");
  const trilha_declared_result renamed = start(&w, "2", BUILD(ITEM(HANDLER, "b", "A.on", FORMERLY("a"))));
  let_starts_expire(&w);
  beat(&w, "2", &renamed, false);
  stop(&w, "2");
  start(&w, "3", BUILD(ITEM(HANDLER, "c", "C.on", )));
  assert_true(routes_are(&w, "b c"));
  assert_true(refuses(&w, BUILD(ITEM(HANDLER, "c", "C.on", FORMERLY("b"))), "HANDLER_NAME_TAKEN", "or they run twice"));
  end(&w);
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(a_retired_route_stays_while_an_older_build_lives),
      TEST(a_silent_worker_counts_until_another_has_been_steady),
      TEST(a_rename_begins_when_the_last_older_build_ends_and_a_rollback_follows_it),
      TEST(a_rename_that_is_given_up_leaves_nothing),
      TEST(a_finished_move_costs_nothing_and_keeps_the_first_name),
      TEST(a_handler_can_move_back),
      TEST(a_new_place_or_a_second_name_needs_no_line),
      TEST(retiring_a_name_while_its_place_gets_another_is_a_move),
      TEST(the_only_new_handler_succeeds_a_retired_one_whose_place_was_never_stored),
      TEST(a_process_that_only_enqueues_adds_the_current_route_and_removes_none),
      TEST(a_migration_waits_for_live_builds_and_an_operator_does_not),
      TEST(one_of_a_destinations_handlers_moves_and_the_others_stay),
      TEST(without_the_right_to_change_routes_a_build_learns_what_an_operator_must_do),
      TEST(a_rename_with_another_pattern_is_refused),
      TEST(two_handlers_cannot_both_succeed_one),
      TEST(another_application_may_have_a_class_of_the_same_name),
      TEST(two_readers_of_an_outbox_may_have_the_same_listener),
      TEST(an_outbox_that_is_newer_than_a_rename_allows_its_rollback),
      TEST(an_outbox_that_is_newer_than_a_listeners_move_allows_its_rollback),
      TEST(a_former_name_is_served_while_a_route_that_went_late_has_left_messages),
      TEST(a_rename_is_refused_after_a_process_that_only_enqueued),
      TEST(a_rename_together_with_its_method_is_refused),
      TEST(an_outbox_that_is_newer_than_a_retirement_allows_its_rollback),
      TEST(a_name_that_runs_beside_a_renamed_handler_cannot_succeed_it),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
