/* relay tests: the classes that share the destination "a". */
#ifndef TRILHA_TESTS_RELAY_CLASSES_H
#define TRILHA_TESTS_RELAY_CLASSES_H

#include "relay/builds.h"

#define BILLING      LISTENER("a", "Billing")
#define MAIL         LISTENER("a", "Shop.SendMail")
#define RETIRED_MAIL ITEM(RETIRED, PLACED, "a", "Shop.SendMail", )
#define WAS(place)   .former_place = TRILHA_TEXT(place)

/* Its relay runs and ends without a delivery. */
static inline void run_and_end(world *w, build *b, const build *survivor) {
  assert_string_equal(deliver(w, b, "z"), "");
  end_build(w, b, survivor);
}

static inline build *start_without_mail(world *w) {
  add_route(w, "a");
  CHECKED(trilha_outbox_route_add(w->outbox, TRILHA_TEXT("unused"), TRILHA_TEXT("z"), error));
  return DECLARE(w, BILLING);
}

/* What has happened so far is a minute longer ago, and every lane is due. */
static inline void pass_a_minute(const world *w) {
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

static inline void assert_needs_line(world *w, trilha_declared billing, trilha_declared added, const char *line) {
  const trilha_declaration declaration = {.items = (const trilha_declared[]){billing, added}, .count = 2};
  trilha_declared_result result;
  trilha_error error = {0};
  assert_int_equal(trilha_outbox_declare(w->outbox, &declaration, &w->arena, &result, &error), TRILHA_CONFLICT);
  assert_non_null(strstr(error.text, line));
}

#endif
