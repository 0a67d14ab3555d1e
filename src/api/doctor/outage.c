/* doctor/outage: see outage.h. */
#include "doctor/outage.h"

#include <string.h>

#include "base/text.h"
#include "trilha/cause.h"

enum { MANY_LANES = 5 };

typedef trilha_outbox_blocked_group group;

bool trilha_group_is_thrown(const group *g) {
  return g->lanes > 0 && trilha_text_is(g->state, "failing") && g->cause->error_class.data != NULL;
}

bool trilha_group_is_outage(const group *g) {
  return trilha_text_is(g->state, "held") &&
         (trilha_text_is(g->code, "BREAKER_OPEN") || trilha_text_is(g->code, "ENDPOINT_GONE"));
}

static bool mentions_any(trilha_text text, const char *const *words) {
  for (; text.size > 0 && *words != NULL; words++)
    if (memmem(text.data, text.size, *words, strlen(*words)) != NULL) return true;
  return false;
}

/* The bindings add a system error's code or a SQLSTATE to the class. */
static bool says_unreachable(const group *g) {
  static const char *const codes[] = {"DESTINATION_DOWN", "HANDLER_TIMED_OUT", "STORE_UNAVAILABLE", "STORE_TIMEOUT",
                                      NULL};
  static const char *const classes[] = {" ECONN",       " ETIMEDOUT",           " ENOTFOUND",
                                        " EAI_AGAIN",   " EHOSTUNREACH",        " ENETUNREACH",
                                        " UND_ERR_",    "TimeoutError",         "SocketException",
                                        "(socket ",     "HttpRequestException", "TimeoutException",
                                        "(SQLSTATE 08", "(SQLSTATE 57P",        NULL};
  return mentions_any(g->code, codes) || mentions_any(g->cause->error_class, classes);
}

static bool is_only_failure(trilha_blocked_groups groups, const group *g, trilha_text tenant) {
  for (const group *other = groups.items; other < groups.items + groups.count; other++) {
    const bool has_failed = other->lanes > 0 && (trilha_text_is(other->state, "failing") ||
                                                 (trilha_group_is_outage(other) && other->error_text.data != NULL));
    const bool shares_breaker =
        trilha_text_equal(other->destination, g->destination) &&
        (tenant.data == NULL || other->tenant_id.data == NULL || trilha_text_equal(other->tenant_id, tenant));
    if (other != g && has_failed && shares_breaker) return false;
  }
  return true;
}

static trilha_text if_equal(trilha_text a, trilha_text b) {
  return trilha_text_equal(a, b) ? a : (trilha_text){0};
}

static void merge(group *into, group *from) {
  static const trilha_cause several = {0};
  const bool has_failures = into->error_text.data != NULL;
  into->cause = has_failures ? &several : from->cause;
  into->message_type = has_failures ? if_equal(into->message_type, from->message_type) : from->message_type;
  if (!has_failures) into->error_text = from->error_text;
  /* Of several tenants in both groups, it is unknown which are the same. */
  const bool are_two = into->tenants + from->tenants == 2 && !trilha_text_equal(into->tenant_id, from->tenant_id);
  into->tenants = are_two ? 2 : into->tenants > from->tenants ? into->tenants : from->tenants;
  into->tenant_id = if_equal(into->tenant_id, from->tenant_id);
  if (into->since.data == NULL || trilha_text_compare(from->since, into->since) < 0) into->since = from->since;
  into->lanes += from->lanes;
  from->lanes = 0;
}

static void add_to_outage(trilha_blocked_groups groups, group *g) {
  for (group *held = groups.items; held < groups.items + groups.count; held++) {
    if (!trilha_text_equal(held->destination, g->destination) || !trilha_text_is(held->state, "held") ||
        !trilha_text_is(held->code, "BREAKER_OPEN"))
      continue;
    merge(held, g);
    return;
  }
  g->state = TRILHA_TEXT("held");
  g->code = TRILHA_TEXT("BREAKER_OPEN");
}

void trilha_outage_gather(trilha_blocked_groups groups, trilha_text destination, trilha_text tenant) {
  for (group *g = groups.items; g < groups.items + groups.count; g++) {
    if (!trilha_group_is_thrown(g) || !trilha_text_equal(g->destination, destination) ||
        (tenant.data != NULL && !trilha_text_equal(g->tenant_id, tenant)))
      continue;
    if (says_unreachable(g) || (g->lanes >= MANY_LANES && is_only_failure(groups, g, tenant))) add_to_outage(groups, g);
  }
}
