/* doctor/example: see example.h. */
#include "doctor/example.h"

#include "trilha/cause.h"
#include "trilha/outbox_browse.h"

typedef struct example {
  trilha_finding_about *about;
  trilha_arena *arena;
  trilha_text type, aggregate_type, aggregate_key, tenant;
  int64_t failures;
} example;

static trilha_text keep(const example *e, trilha_text text) {
  return text.data == NULL ? text : trilha_text_of(trilha_arena_copy(e->arena, text));
}

static trilha_status note_lane(void *user, const trilha_outbox_lane *lane) {
  example *e = user;
  e->type = keep(e, lane->message_type);
  e->aggregate_type = keep(e, lane->aggregate_type);
  e->aggregate_key = keep(e, lane->aggregate_key);
  e->tenant = keep(e, lane->tenant_id);
  e->about->message_id = keep(e, lane->message_id);
  if (lane->cause == NULL) return TRILHA_OK;
  e->about->error_class = keep(e, lane->cause->error_class);
  e->about->error_location = keep(e, lane->cause->location);
  return TRILHA_OK;
}

/* A lane's own count leaves out the failures during an outage. */
static trilha_status note_attempt(void *user, const trilha_outbox_attempt *attempt) {
  example *e = user;
  if (trilha_text_equal(attempt->destination, e->about->destination) && attempt->attempt > e->failures)
    e->failures = attempt->attempt;
  return TRILHA_OK;
}

static void describe(trilha_doctor *d, trilha_extra which, const example *e) {
  trilha_doctor_extra(d, which, "{|For example, }`%.*s`", "{|Por exemplo, }`%.*s`", TEXT_ARGUMENTS(e->type));
  if (which == TRILHA_EXTRA_PUBLIC_EXAMPLE)
    trilha_doctor_extra(d, which, " %.*s", " %.*s", TEXT_ARGUMENTS(d->about.message_id));
  else
    trilha_doctor_extra(d, which, " for %.*s/%.*s", " de %.*s/%.*s", TEXT_ARGUMENTS(e->aggregate_type),
                        TEXT_ARGUMENTS(e->aggregate_key));
  if (!trilha_text_is(e->tenant, "default"))
    trilha_doctor_extra(d, which, " (%.*s)", " (%.*s)", TEXT_ARGUMENTS(e->tenant));
  trilha_doctor_extra(d, which, " failed", " falhou");
  if (e->failures == 1) trilha_doctor_extra(d, which, " once", " uma vez");
  if (e->failures > 1) trilha_doctor_extra(d, which, " %lld times", " %lld vezes", (long long)e->failures);
}

bool trilha_doctor_add_example(trilha_doctor *d, const trilha_outbox_blocked_group *group) {
  /* A failure that used no attempt leaves its message pending. */
  static const char *const dead[] = {"DeadLettered", NULL}, *const failing[] = {"Failed", "Pending", "Dispatching",
                                                                                NULL};
  example e = {.about = &d->about, .arena = &d->standings.texts};
  trilha_outbox_lanes_filter filter = {.tenant_id = group->tenant_id,
                                       .destination = group->destination,
                                       .error_code = group->error_code,
                                       .limit = 1,
                                       .by_place = true,
                                       .cause = group->cause->id};
  if (filter.tenant_id.data == NULL) filter.tenant_id = d->about.tenant;
  for (const char *const *status = group->dead > 0 ? dead : failing; d->about.message_id.data == NULL; status++) {
    filter.status = trilha_text_of(*status);
    if (*status == NULL || filter.error_code.data == NULL ||
        trilha_outbox_lanes(d->outbox, &filter, note_lane, &e, NULL) != TRILHA_OK)
      return false;
  }
  (void)!trilha_outbox_attempts(d->outbox, d->about.message_id, note_attempt, &e, NULL);
  describe(d, TRILHA_EXTRA_EXAMPLE, &e);
  describe(d, TRILHA_EXTRA_PUBLIC_EXAMPLE, &e);
  return true;
}

void trilha_doctor_add_thrower(trilha_doctor *d) {
  const trilha_extra which = d->about.cause_id.data != NULL ? TRILHA_EXTRA_THROWER : TRILHA_EXTRA_EXAMPLE;
  if (d->about.error_class.size == 0) return;
  if (which == TRILHA_EXTRA_EXAMPLE && d->extras[which].size == 0) trilha_doctor_extra(d, which, "Cause", "Causa");
  trilha_doctor_extra(d, which, ": %.*s", ": %.*s", TEXT_ARGUMENTS(d->about.error_class));
  if (d->about.error_location.size > 0)
    trilha_doctor_extra(d, which, " in %.*s", " em %.*s", TEXT_ARGUMENTS(d->about.error_location));
}
