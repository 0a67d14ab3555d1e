/* outbox/blocked: merges the waiting lanes into groups that have one reason and one remedy. */
#include <stdlib.h>

#include "base/error.h"
#include "outbox/waits.h"
#include "trilha/browse.h"

enum { TENANTS_NAMED = 10 };

/* A group, or before the merge one row of facts. */
typedef struct group {
  trilha_outbox_blocked_group shown;
  trilha_cause cause;
  trilha_text cause_key, type_key; /* what keeps it apart from others, beside its destination, reason, state and code */
  trilha_text breaker_code;
  bool has_failed;
} group;

static bool is_of_tenant(trilha_wait_reason reason) {
  return reason == TRILHA_WAIT_TENANT_PAUSED || reason == TRILHA_WAIT_TENANT_OUTAGE;
}

/* An operator can discard by cause in a copy, and while no worker runs. So those reasons keep the causes apart. */
static bool shows_head(const trilha_wait *w) {
  if (w->reason == TRILHA_WAIT_NO_HANDLER) return !trilha_text_is(w->facts.held, "ROUTE_REMOVED");
  return !trilha_text_is(w->facts.state, "untried") && !trilha_wait_is_outage(w->reason) &&
         (w->reason == TRILHA_WAIT_COPY || w->reason == TRILHA_WAIT_NO_WORKER || w->reason >= TRILHA_WAIT_DEAD);
}

static trilha_text hold_of(const trilha_wait *w) {
  if (w->reason == TRILHA_WAIT_COPY) return TRILHA_TEXT("COPY_HELD");
  if (w->reason == TRILHA_WAIT_NO_WORKER || w->reason == TRILHA_WAIT_RATE_LIMIT) return (trilha_text){0};
  if (w->reason == TRILHA_WAIT_HANDLER_MOVING) return w->facts.error_code;
  return w->facts.held.data != NULL ? w->facts.held : TRILHA_TEXT("BREAKER_OPEN");
}

static group group_of(const trilha_wait *w, bool by_cause) {
  const trilha_sql_waits_row *f = &w->facts;
  const bool is_dead = trilha_text_is(f->state, "dead"), of_head = shows_head(w);
  const bool of_breaker = trilha_wait_is_outage(w->reason) || trilha_text_is(hold_of(w), "ENDPOINT_GONE");
  const bool has_tenant = f->held.data != NULL || !trilha_text_is(f->state, "untried");
  group g = {.shown = {.destination = f->destination,
                       .state = trilha_text_of(!of_head  ? "held"
                                               : is_dead ? "dead"
                                                         : "failing"),
                       .code = of_head ? f->error_code : hold_of(w),
                       .lanes = f->lanes,
                       .since = of_breaker && f->breaker_since.data != NULL ? f->breaker_since : f->since,
                       .error_text = f->error_text,
                       .tenants = has_tenant,
                       .tenant_id = has_tenant ? f->tenant_id : (trilha_text){0},
                       .message_type = f->message_type,
                       .wait_reason = w->reason,
                       .dead = is_dead ? f->lanes : 0,
                       .error_code = f->error_code},
             .breaker_code = of_breaker ? f->breaker_code : (trilha_text){0},
             .has_failed = is_dead || trilha_text_is(f->state, "failed")};
  if (of_head || of_breaker) g.shown.next_at = of_breaker ? f->probe_at : f->next_at;
  /* A message that its handler has only postponed uses no attempt, and is no fault. */
  if (f->used_attempts || (f->error_class.data != NULL && f->held.data != NULL)) g.shown.failing_since = f->since;
  if (of_head || (of_breaker && g.has_failed)) g.cause = (trilha_cause){f->cause, f->error_class, f->error_location};
  if (of_head && by_cause) g.cause_key = f->cause;
  if (of_head && w->reason == TRILHA_WAIT_NO_HANDLER) g.type_key = f->message_type;
  return g;
}

static int by_key(const group *a, const group *b) {
  const trilha_text x[] = {a->shown.destination, a->shown.state, a->shown.code, a->cause_key, a->type_key};
  const trilha_text y[] = {b->shown.destination, b->shown.state, b->shown.code, b->cause_key, b->type_key};
  for (size_t i = 0; i < sizeof x / sizeof x[0]; i++)
    if (!trilha_text_equal(x[i], y[i])) return trilha_text_compare(x[i], y[i]);
  return (int)a->shown.wait_reason - (int)b->shown.wait_reason;
}

static int by_key_and_tenant(const void *a, const void *b) {
  const int order = by_key(a, b);
  return order != 0 ? order
                    : trilha_text_compare(((const group *)a)->shown.tenant_id, ((const group *)b)->shown.tenant_id);
}

static int by_state_and_size(const void *a, const void *b) {
  const trilha_outbox_blocked_group *x = a, *y = b;
  if (!trilha_text_equal(x->state, y->state)) return trilha_text_compare(x->state, y->state);
  return x->lanes != y->lanes ? (x->lanes > y->lanes ? -1 : 1) : by_key_and_tenant(a, b);
}

static trilha_text if_equal(trilha_text a, trilha_text b) {
  return trilha_text_equal(a, b) ? a : (trilha_text){0};
}

static trilha_text earlier(trilha_text a, trilha_text b) {
  return a.data == NULL || (b.data != NULL && trilha_text_compare(b, a) < 0) ? b : a;
}

/* Of several failures behind a breaker, the group shows the last. */
static void merge_failure(group *into, const group *from) {
  trilha_outbox_blocked_group *g = &into->shown;
  const bool is_same = trilha_text_equal(g->error_code, from->shown.error_code);
  if (!into->has_failed || (!is_same && trilha_text_equal(from->shown.error_code, from->breaker_code))) {
    g->error_code = from->shown.error_code;
    g->error_text = from->shown.error_text;
  }
  const bool agree = is_same && trilha_text_equal(into->cause.id, from->cause.id);
  into->cause = !into->has_failed ? from->cause : agree ? into->cause : (trilha_cause){0};
  g->message_type = !into->has_failed ? from->shown.message_type : if_equal(g->message_type, from->shown.message_type);
  into->has_failed = true;
}

static void merge(group *into, const group *from, bool is_other_tenant) {
  trilha_outbox_blocked_group *g = &into->shown;
  if (from->has_failed) merge_failure(into, from);
  g->lanes += from->shown.lanes;
  g->dead += from->shown.dead;
  g->since = earlier(g->since, from->shown.since);
  g->failing_since = earlier(g->failing_since, from->shown.failing_since);
  g->next_at = earlier(g->next_at, from->shown.next_at);
  g->tenants += is_other_tenant;
  g->tenant_id = if_equal(g->tenant_id, from->shown.tenant_id);
}

/* Returns how many groups are left at the start of `all`. */
static size_t merge_all(group *all, size_t count) {
  size_t last = 0, named = 0;
  qsort(all, count, sizeof *all, by_key_and_tenant);
  trilha_text tenant = all[0].shown.tenant_id;
  for (size_t i = 1; i < count; i++) {
    const bool is_same = by_key(&all[last], &all[i]) == 0;
    const bool is_other_tenant = !trilha_text_equal(tenant, all[i].shown.tenant_id);
    tenant = all[i].shown.tenant_id;
    if (!is_same) named = 0;
    if (is_same && !(is_other_tenant && is_of_tenant(all[i].shown.wait_reason) && named++ < TENANTS_NAMED))
      merge(&all[last], &all[i], is_other_tenant);
    else
      all[++last] = all[i];
  }
  return last + 1;
}

static trilha_status visit_groups(group *all, size_t count, bool by_cause, trilha_outbox_blocked_visit visit,
                                  void *user) {
  trilha_status status = TRILHA_OK;
  count = merge_all(all, count);
  qsort(all, count, sizeof *all, by_state_and_size);
  for (group *g = all; status == TRILHA_OK && g < all + count && g < all + TRILHA_BROWSE_ROWS_MAX; g++) {
    char text[TRILHA_OUTBOX_NOTICE_SIZE];
    if (!g->has_failed && g->breaker_code.data != NULL) g->shown.error_code = g->breaker_code;
    g->shown.error_text = trilha_outbox_advise_on_hidden(g->shown.error_text, text);
    g->shown.cause = by_cause ? &g->cause : NULL;
    status = visit(user, &g->shown);
  }
  return status;
}

trilha_status trilha_outbox_blocked(trilha_outbox *outbox, const trilha_outbox_blocked_filter *filter,
                                    trilha_outbox_blocked_visit visit, void *user, trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  const trilha_outbox_blocked_filter f = filter != NULL ? *filter : (trilha_outbox_blocked_filter){0};
  trilha_waits waits = {0};
  TRILHA_BUFFER_SCOPED groups = {0};
  trilha_status status = trilha_waits_read(outbox, f.tenant_id, f.heads_max, &waits, error);
  const trilha_wait *rows = (const void *)waits.rows.data;
  for (size_t i = 0; status == TRILHA_OK && i < waits.rows.size / sizeof *rows; i++) {
    if (f.tenant_id.data != NULL && !trilha_text_equal(f.tenant_id, rows[i].facts.tenant_id)) continue;
    const group one = group_of(&rows[i], f.by_cause);
    if (rows[i].reason != TRILHA_WAIT_NONE) trilha_buffer_append(&groups, &one, sizeof one);
    status = trilha_buffer_check(&groups, error);
  }
  if (status == TRILHA_OK && groups.size > 0)
    status = visit_groups((void *)groups.data, groups.size / sizeof(group), f.by_cause, visit, user);
  trilha_waits_done(&waits);
  return status;
}
