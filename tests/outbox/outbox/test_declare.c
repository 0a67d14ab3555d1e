/* outbox: routes and moves follow the builds that are alive. */
#include "outbox/declaring.h"

static void let_starts_expire(world *w) {
  trilha_producer_run(&w->p, w->p.pg != NULL ? "UPDATE {p}outbox_build SET starts_until = 'epoch'"
                                             : "UPDATE {p}outbox_build SET starts_us = 1");
}

static void silence(world *w, const char *worker) {
  char sql[160];
  snprintf(sql, sizeof sql, "UPDATE {p}outbox_worker SET %s WHERE worker = '%s'",
           w->p.pg != NULL ? "expected_by = 'epoch'" : "expected_us = 1", worker);
  trilha_producer_run(&w->p, sql);
}

static void let_moves_settle(world *w) {
  trilha_producer_run(&w->p, w->p.pg != NULL
                                 ? "UPDATE {p}outbox_move SET since = since - interval '2 h' WHERE step > 0"
                                 : "UPDATE {p}outbox_move SET since_us = since_us - 7200000000 WHERE step > 0");
}

static trilha_status add_name(void *user, trilha_text type_pattern, trilha_text destination) {
  (void)type_pattern;
  trilha_buffer_add_format(user, " %.*s", (int)destination.size, destination.data);
  return TRILHA_OK;
}

static bool lists(trilha_buffer *names, const char *expected) {
  const char *found = names->size > 0 ? names->data + 1 : "";
  const bool equal = strcmp(found, expected) == 0;
  if (!equal) print_error("'%s' is not '%s'\n", found, expected);
  return equal;
}

static bool routes_are(world *w, const char *expected) {
  TRILHA_BUFFER_SCOPED names = {0};
  CHECK(trilha_outbox_routes(w->outbox, add_name, &names, &err));
  return lists(&names, expected);
}

static bool runs_at(const trilha_placement *placement, const char *expected) {
  TRILHA_BUFFER_SCOPED names = {0};
  for (size_t i = 0; i < placement->count; i++) (void)add_name(&names, (trilha_text){0}, placement->runs_at[i]);
  return lists(&names, expected);
}

static bool refuses(world *w, const trilha_declaration *declaration, const char *code, const char *part) {
  const char *rows =
      "SELECT (SELECT count(*) FROM {p}outbox_declared) + (SELECT count(*) FROM {p}outbox_move) + "
      "(SELECT count(*) FROM {p}outbox_known_handler) + (SELECT count(*) FROM {p}outbox_route_history)";
  const int64_t before = trilha_producer_count(&w->p, rows);
  trilha_declared_result result;
  trilha_error err = {0};
  const bool refused = trilha_outbox_declare(w->outbox, declaration, &w->arena, &result, &err) != TRILHA_OK &&
                       strcmp(err.code, code) == 0 && strstr(err.text, part) != NULL;
  if (!refused) print_error("%s: %s\n", err.code, err.text);
  return refused && trilha_producer_count(&w->p, rows) == before;
}

static void remove_as_a_migration(world *w, const char *name) {
  char sql[160];
  snprintf(sql, sizeof sql,
           w->p.pg != NULL
               ? "SELECT {p}outbox_route_remove('paid', '%s')"
               : "INSERT INTO {p}outbox_route_remove (type_pattern, destination_name) VALUES ('paid', '%s')",
           name);
  trilha_producer_run(&w->p, sql);
}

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

static void a_class_that_may_have_become_either_of_two_needs_its_line(void **state) {
  world w = begin(state);
  const trilha_declaration *older = BUILD(ITEM(LISTENER, "a", "A", ));
  start(&w, "1", older);
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "a", "A2", ), ITEM(LISTENER, "a", "B", )), "HANDLER_AMBIGUOUS",
                      "renamedFrom: \"A\""));
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "a", "A2", WAS("Typo")), ITEM(LISTENER, "a", "B", )),
                      "HANDLER_AMBIGUOUS", "renamedFrom: \"A\""));
  start(&w, "2", BUILD(ITEM(LISTENER, "a", "A2", WAS("A")), ITEM(LISTENER, "a", "B", )));
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "a", "C", )), "HANDLER_AMBIGUOUS", "\"B\" or \"A2\""));
  start(&w, "back", older);
  start(&w, "without the line", BUILD(ITEM(LISTENER, "a", "A2", ), ITEM(LISTENER, "a", "B", )));
  end(&w);
}

static void an_outbox_that_is_newer_than_a_class_rename_allows_its_rollback(void **state) {
  world w = begin(state);
  start(&w, "new", BUILD(ITEM(LISTENER, "a", "B", ), ITEM(LISTENER, "a", "A2", WAS("A"))));
  start(&w, "back", BUILD(ITEM(LISTENER, "a", "A", )));
  assert_int_equal(trilha_producer_count(&w.p, "SELECT count(DISTINCT lineage) FROM {p}outbox_declared"), 2);
  end(&w);
}

static void a_replaced_class_can_return_beside_its_replacement(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(LISTENER, "a", "A", )));
  stop(&w, "1");
  start(&w, "2", BUILD(ITEM(LISTENER, "a", "B", )));
  for (int starts = 0; starts < 2; starts++) declare(&w, BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "a", "B", )));
  assert_int_equal(trilha_producer_count(&w.p, "SELECT count(*) FROM {p}outbox_declared WHERE lineage = 'A'"), 2);
  assert_int_equal(trilha_producer_count(&w.p, "SELECT count(*) FROM {p}outbox_declared WHERE place = 'A'"), 1);
  assert_int_equal(trilha_producer_count(&w.p, "SELECT count(DISTINCT lineage) FROM {p}outbox_declared"), 2);
  end(&w);
}

static void a_destination_keeps_its_inbox_until_its_handlers_have_retired(void **state) {
  world w = begin(state);
  const trilha_declaration *older = BUILD(ITEM(LISTENER, "a", "A", INBOX("budget")));
  const trilha_declaration *other = BUILD(ITEM(LISTENER, "a", "Stock.A", INBOX("stock")));
  start(&w, "1", older);
  stop(&w, "1");
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "a", "A", INBOX("stock"))), "HANDLER_INBOX_CHANGED", "'budget'"));
  assert_true(refuses(&w, other, "HANDLER_INBOX_CHANGED", "RenamedFrom"));
  start(&w, "2", BUILD(ITEM(RETIRED, "a", "A", INBOX("budget"))));
  stop(&w, "2");
  start(&w, "3", other);
  start(&w, "back", older);
  end(&w);
}

static void a_new_handler_cannot_take_the_class_name_that_its_neighbour_gives_up(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(LISTENER, "a", "A", ), ITEM(ROUTE, "a", "", )));
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "a", "B", WAS("A")), ITEM(LISTENER, "a", "A", )), "HANDLER_NAME_TAKEN",
                      "another class name"));
  start(&w, "2", BUILD(ITEM(LISTENER, "a", "B", WAS("A")), ITEM(LISTENER, "a", "C", )));
  end(&w);
}

static void a_handler_cannot_move_to_another_inbox(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(LISTENER, "a", "A", INBOX("budget")), ITEM(ROUTE, "a", "", )));
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "b", "A", INBOX("stock"), FORMERLY("a"))), "HANDLER_INBOX_CHANGED",
                      "'a' has its inbox in the module 'budget'"));
  start(&w, "2", BUILD(ITEM(LISTENER, "b", "A", INBOX("budget"), FORMERLY("a"))));
  end(&w);
}

static void classes_that_are_renamed_together_while_one_moves_need_a_line(void **state) {
  world w = begin(state);
  const trilha_declaration *older =
      BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "a", "B", ), ITEM(ROUTE, "a", "", ));
  start(&w, "1", older);
  stop(&w, "1");
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "a", "B2", ), ITEM(LISTENER, "b", "A2", FORMERLY("a"))),
                      "HANDLER_AMBIGUOUS", "classes are B2, A2"));
  start(&w, "2",
        BUILD(ITEM(LISTENER, "a", "B2", ), ITEM(LISTENER, "b", "A2", FORMERLY("a"), WAS("A")), ITEM(ROUTE, "b", "", )));
  const trilha_declared_result back = start(&w, "back", older);
  assert_true(runs_at(&back.placements[0], "a b") && runs_at(&back.placements[1], "a"));
  assert_true(
      refuses(&w, BUILD(ITEM(LISTENER, "a", "B3", ), ITEM(LISTENER, "a", "A3", )), "HANDLER_AMBIGUOUS", "renamedFrom"));
  end(&w);
}

static void classes_that_move_together_keep_their_moves_when_they_are_renamed(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "a", "B", ), ITEM(ROUTE, "a", "", )));
  stop(&w, "1");
  const trilha_declaration *moved = BUILD(ITEM(LISTENER, "b", "A2", FORMERLY("a"), WAS("A")),
                                          ITEM(LISTENER, "b", "B2", FORMERLY("a")), ITEM(ROUTE, "b", "", ));
  start(&w, "2", moved);
  start(&w, "3", BUILD(ITEM(LISTENER, "b", "A3", FORMERLY("a"), WAS("A2")), ITEM(LISTENER, "b", "B3", FORMERLY("a"))));
  start(&w, "back", moved);
  assert_int_equal(trilha_producer_count(&w.p, "SELECT count(DISTINCT move) FROM {p}outbox_move"), 2);
  end(&w);
}

static void two_renamed_classes_need_a_line_so_that_a_later_move_stays_with_its_handler(void **state) {
  world w = begin(state);
  const trilha_declaration *first =
      BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "a", "B", ), ITEM(ROUTE, "a", "", ));
  start(&w, "1", first);
  stop(&w, "1");
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "a", "B2", ), ITEM(LISTENER, "a", "A2", )), "HANDLER_AMBIGUOUS",
                      "renamedFrom: \"B\" or \"A\""));
  start(&w, "2", BUILD(ITEM(LISTENER, "a", "B2", WAS("B")), ITEM(LISTENER, "a", "A2", )));
  stop(&w, "2");
  start(&w, "3", BUILD(ITEM(LISTENER, "a", "B2", ), ITEM(LISTENER, "b", "A2", FORMERLY("a")), ITEM(ROUTE, "b", "", )));
  const trilha_declared_result back = start(&w, "back", first);
  assert_true(runs_at(&back.placements[0], "a b") && runs_at(&back.placements[1], "a"));
  end(&w);
}

static bool has_lineage(const trilha_declared_result *result, const char *place, const char *lineage) {
  char members[160];
  snprintf(members, sizeof members, "\"place\":\"%s\",\"lineage\":\"%s\"", place, lineage);
  return strstr(result->build.data, members) != NULL;
}

static void classes_in_another_namespace_need_no_line_in_any_order(void **state) {
  world w = begin(state);
  start(&w, "1",
        BUILD(ITEM(LISTENER, "a", "Shop.Mail.On", ), ITEM(LISTENER, "a", "Shop.Tax.On", ),
              ITEM(LISTENER, "a", "Shop.Log`1[Shop.Paid]", ), ITEM(LISTENER, "a", "Shop.Stock", )));
  const trilha_declared_result renamed =
      start(&w, "2",
            BUILD(ITEM(LISTENER, "a", "Acme.Depot", ), ITEM(LISTENER, "a", "Log`1[Acme.Paid]", ),
                  ITEM(LISTENER, "a", "Acme.Tax.On", ), ITEM(LISTENER, "a", "Acme.Web.Mail.On", )));
  assert_true(has_lineage(&renamed, "Acme.Web.Mail.On", "Shop.Mail.On"));
  assert_true(has_lineage(&renamed, "Acme.Tax.On", "Shop.Tax.On"));
  assert_true(has_lineage(&renamed, "Log`1[Acme.Paid]", "Shop.Log`1[Shop.Paid]"));
  assert_true(has_lineage(&renamed, "Acme.Depot", "Shop.Stock"));
  end(&w);
}

static void generic_classes_in_another_namespace_are_told_by_their_arguments_and_nested_names(void **state) {
  world w = begin(state);
  start(&w, "1",
        BUILD(ITEM(LISTENER, "a", "S.Copy`2[S.Paid,S.Orders]", ), ITEM(LISTENER, "a", "S.Copy`2[S.Paid,S.Sums]", ),
              ITEM(LISTENER, "a", "S.On`1+Mail[S.Paid]", ), ITEM(LISTENER, "a", "S.On`1+Tax[S.Paid]", )));
  const trilha_declared_result renamed =
      start(&w, "2",
            BUILD(ITEM(LISTENER, "a", "T.On`1+Tax[T.Settled]", ), ITEM(LISTENER, "a", "T.On`1+Mail[T.Settled]", ),
                  ITEM(LISTENER, "a", "T.Copy`2[T.Paid,T.Sums]", ), ITEM(LISTENER, "a", "T.Copy`2[T.Paid,Orders]", )));
  assert_true(has_lineage(&renamed, "T.Copy`2[T.Paid,Orders]", "S.Copy`2[S.Paid,S.Orders]"));
  assert_true(has_lineage(&renamed, "T.Copy`2[T.Paid,T.Sums]", "S.Copy`2[S.Paid,S.Sums]"));
  assert_true(has_lineage(&renamed, "T.On`1+Mail[T.Settled]", "S.On`1+Mail[S.Paid]"));
  assert_true(has_lineage(&renamed, "T.On`1+Tax[T.Settled]", "S.On`1+Tax[S.Paid]"));
  end(&w);
}

static void a_class_at_two_destinations_is_renamed_at_both(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(LISTENER, "a", "Audit", ), ITEM(LISTENER, "b", "Audit", )));
  const trilha_declared_result renamed =
      start(&w, "2", BUILD(ITEM(LISTENER, "a", "Log", ), ITEM(LISTENER, "b", "Log", )));
  assert_false(has_lineage(&renamed, "Log", "Log"));
  start(&w, "with one line",
        BUILD(ITEM(LISTENER, "a", "Trail", WAS("Log")), ITEM(LISTENER, "a", "Mail", ), ITEM(LISTENER, "b", "Trail", )));
  assert_int_equal(trilha_producer_count(&w.p, "SELECT count(*) FROM {p}outbox_declared WHERE lineage = 'Audit'"), 6);
  end(&w);
}

static void a_class_that_was_replaced_at_one_destination_cannot_be_joined_by_its_replacement(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(LISTENER, "a", "Audit", ), ITEM(LISTENER, "b", "Audit", ), ITEM(ROUTE, "a", "", )));
  start(&w, "2", BUILD(ITEM(LISTENER, "a", "Log", ), ITEM(LISTENER, "b", "Audit", )));
  assert_true(refuses(&w, BUILD(ITEM(LISTENER, "b", "Log", FORMERLY("a")), ITEM(LISTENER, "b", "Audit", )),
                      "HANDLER_NAME_TAKEN", "another destination"));
  start(&w, "3", BUILD(ITEM(LISTENER, "c", "Log", FORMERLY("a")), ITEM(LISTENER, "b", "Audit", )));
  end(&w);
}

static void a_new_class_at_the_former_destination_does_not_hide_a_move_without_its_line(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(LISTENER, "a", "Audit", ), ITEM(ROUTE, "a", "", )));
  assert_true(
      refuses(&w, BUILD(ITEM(LISTENER, "a", "Log", ), ITEM(LISTENER, "b", "Audit", )), "HANDLER_RENAMED", "'a'"));
  start(&w, "2", BUILD(ITEM(LISTENER, "a", "Log", WAS("Audit")), ITEM(LISTENER, "b", "Audit", )));
  end(&w);
}

static void a_build_whose_class_never_ran_here_starts_once_either_build_has_the_line(void **state) {
  world w = begin(state);
  const trilha_declaration *older = BUILD(ITEM(LISTENER, "a", "A", ));
  start(&w, "new", BUILD(ITEM(LISTENER, "a", "B", ), ITEM(LISTENER, "a", "A2", )));
  assert_true(refuses(&w, older, "HANDLER_AMBIGUOUS", "renamedFrom: \"B\" or \"A2\""));
  const trilha_declared_result edited =
      declare(&w, &(trilha_declaration){ITEMS(ITEM(LISTENER, "a", "A", WAS("A2"))), .dry_run = true});
  assert_true(runs_at(edited.placements, "a"));
  start(&w, "with the line", BUILD(ITEM(LISTENER, "a", "B", ), ITEM(LISTENER, "a", "A2", WAS("A"))));
  const trilha_declared_result back = start(&w, "back", older);
  assert_true(has_lineage(&back, "A", "A2"));
  end(&w);
}

static void a_build_that_renamed_and_moved_a_class_and_started_once_can_return(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(LISTENER, "a", "A", ), ITEM(ROUTE, "a", "", )));
  stop(&w, "1");
  const trilha_declaration *second = BUILD(ITEM(LISTENER, "b", "A2", FORMERLY("a")), ITEM(ROUTE, "b", "", ));
  start(&w, "2", second);
  remove_as_a_migration(&w, "a");
  stop(&w, "2");
  start(&w, "3", BUILD(ITEM(LISTENER, "b", "A3", FORMERLY("a"), WAS("A")), ITEM(LISTENER, "b", "C", )));
  const trilha_declared_result back = start(&w, "back", second);
  assert_true(has_lineage(&back, "A2", "A"));
  end(&w);
}

/* No replica starts between the beginning of the move and the next release. */
static void a_class_that_is_renamed_right_after_its_move_is_the_same_handler(void **state) {
  world w = begin(state);
  start(&w, "1", BUILD(ITEM(LISTENER, "a", "A", ), ITEM(LISTENER, "b", "X", ), ITEM(ROUTE, "a", "", )));
  const trilha_declared_result moved = start(
      &w, "2", BUILD(ITEM(LISTENER, "b", "A", FORMERLY("a")), ITEM(LISTENER, "b", "X", ), ITEM(ROUTE, "b", "", )));
  stop(&w, "1");
  beat(&w, "2", &moved, false);
  const trilha_declared_result renamed = start(&w, "3", BUILD(ITEM(LISTENER, "b", "A2", ), ITEM(LISTENER, "b", "X", )));
  assert_true(has_lineage(&renamed, "A2", "A") && runs_at(&renamed.placements[0], "b a"));
  end(&w);
}

static void a_new_class_does_not_take_the_move_of_a_deleted_handler(void **state) {
  world w = begin(state);
  const trilha_declaration *added = BUILD(ITEM(LISTENER, "a", "X", ), ITEM(LISTENER, "a", "C", ));
  start(&w, "1", BUILD(ITEM(LISTENER, "a", "X", ), ITEM(LISTENER, "a", "A", ), ITEM(ROUTE, "a", "", )));
  stop(&w, "1");
  start(&w, "2", BUILD(ITEM(LISTENER, "a", "X", ), ITEM(LISTENER, "b", "A", FORMERLY("a")), ITEM(ROUTE, "b", "", )));
  stop(&w, "2");
  assert_true(refuses(&w, added, "HANDLER_AMBIGUOUS", "retired: true"));
  start(&w, "3", BUILD(ITEM(LISTENER, "a", "X", )));
  const trilha_declared_result result = start(&w, "4", added);
  assert_true(has_lineage(&result, "C", "C") && runs_at(&result.placements[1], "a"));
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
      TEST(a_class_that_may_have_become_either_of_two_needs_its_line),
      TEST(an_outbox_that_is_newer_than_a_class_rename_allows_its_rollback),
      TEST(a_replaced_class_can_return_beside_its_replacement),
      TEST(a_destination_keeps_its_inbox_until_its_handlers_have_retired),
      TEST(a_new_handler_cannot_take_the_class_name_that_its_neighbour_gives_up),
      TEST(a_handler_cannot_move_to_another_inbox),
      TEST(classes_that_are_renamed_together_while_one_moves_need_a_line),
      TEST(classes_that_move_together_keep_their_moves_when_they_are_renamed),
      TEST(two_renamed_classes_need_a_line_so_that_a_later_move_stays_with_its_handler),
      TEST(classes_in_another_namespace_need_no_line_in_any_order),
      TEST(generic_classes_in_another_namespace_are_told_by_their_arguments_and_nested_names),
      TEST(a_class_at_two_destinations_is_renamed_at_both),
      TEST(a_class_that_was_replaced_at_one_destination_cannot_be_joined_by_its_replacement),
      TEST(a_new_class_at_the_former_destination_does_not_hide_a_move_without_its_line),
      TEST(a_build_whose_class_never_ran_here_starts_once_either_build_has_the_line),
      TEST(a_build_that_renamed_and_moved_a_class_and_started_once_can_return),
      TEST(a_class_that_is_renamed_right_after_its_move_is_the_same_handler),
      TEST(a_new_class_does_not_take_the_move_of_a_deleted_handler),
      TEST(without_the_right_to_change_routes_a_build_learns_what_an_operator_must_do),
      TEST(a_rename_with_another_pattern_is_refused),
      TEST(two_handlers_cannot_both_succeed_one),
      TEST(another_application_may_have_a_class_of_the_same_name),
      TEST(two_readers_of_an_outbox_may_have_the_same_listener),
      TEST(an_outbox_that_is_newer_than_a_rename_allows_its_rollback),
      TEST(an_outbox_that_is_newer_than_a_listeners_move_allows_its_rollback),
      TEST(a_former_name_is_served_while_a_route_that_went_late_has_left_messages),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
