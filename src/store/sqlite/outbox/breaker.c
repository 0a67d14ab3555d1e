/* store/sqlite/outbox/breaker: reads and stores the circuit breakers of destinations and tenants. */
#include "store/sqlite/outbox/outbox.h"

typedef struct breaker_listener {
  trilha_stored_breaker_visit visit;
  void *user;
} breaker_listener;

static int64_t time_at(sqlite3_stmt *row, int column) {
  return trilha_timestamp_clamp(sqlite3_column_int64(row, column));
}

static trilha_status visit_row(sqlite3_stmt *row, void *user) {
  const breaker_listener *l = user;
  trilha_stored_breaker b = {.version = sqlite3_column_int64(row, 1),
                             .failing_since_us = time_at(row, 2),
                             .failures = sqlite3_column_int64(row, 3),
                             .lanes = sqlite3_column_int64(row, 4),
                             .opened_us = time_at(row, 5),
                             .probes = sqlite3_column_int64(row, 6),
                             .probe_us = time_at(row, 7),
                             .retry_us = time_at(row, 8),
                             .requested = sqlite3_column_int64(row, 9) != 0,
                             .now_us = trilha_clock_wall_us()};
  trilha_stored_breaker_set_error(&b, trilha_sqlite_borrow(row, 10), trilha_sqlite_borrow(row, 11));
  return l->visit(l->user, trilha_sqlite_borrow(row, 0), &b);
}

trilha_status trilha_sqlite_outbox_breakers(trilha_outbox_store *store, trilha_stored_breaker_visit visit, void *user,
                                            trilha_error *err) {
  breaker_listener listener = {visit, user};
  trilha_sqlite_reading r = {.query = trilha_sql_sqlite_outbox_breakers, .tell = visit_row, .user = &listener};
  return trilha_sqlite_outbox_read(store, &r, err);
}

/* --- a settle's breakers ------------------------------------------------------------------------------------------ */

typedef struct place {
  trilha_sqlite_connection *c;
  const char *prefix;
  int64_t destination;
} place;

static trilha_status read_breaker(const place *at, trilha_text tenant, trilha_breaker *ret, trilha_error *err) {
  enum { VERSION, STATE, SINCE, FAILURES, LANES, OPENED, PROBES, PROBE, RETRY, THROTTLED, SLOW };
  TRILHA_SQLITE_SCOPED *s = NULL;
  bool found = false;
  *ret = (trilha_breaker){.tenant_id = tenant};
  trilha_status status = trilha_sqlite_outbox_kept(at->c, at->prefix, trilha_sql_sqlite_outbox_breaker_read, &s, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(s, 1, at->destination);
  trilha_sqlite_bind(s, 2, tenant);
  status = trilha_sqlite_step(at->c, s, &found, err);
  if (status != TRILHA_OK || !found) return status;
  *ret = (trilha_breaker){.tenant_id = tenant,
                          .version = sqlite3_column_int64(s, VERSION),
                          .state = trilha_breaker_state_of(trilha_sqlite_borrow(s, STATE)),
                          .failing_since_us = time_at(s, SINCE),
                          .failures = sqlite3_column_int64(s, FAILURES),
                          .lanes = sqlite3_column_int64(s, LANES),
                          .opened_us = time_at(s, OPENED),
                          .probes = sqlite3_column_int64(s, PROBES),
                          .probe_us = time_at(s, PROBE),
                          .retry_us = time_at(s, RETRY),
                          .throttled_until_us = time_at(s, THROTTLED),
                          .slow_until_us = time_at(s, SLOW)};
  return TRILHA_OK;
}

trilha_status trilha_sqlite_outbox_breakers_read(trilha_outbox_store *store, trilha_text destination,
                                                 trilha_breaker_set *set, trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  place at = {.prefix = o->prefix};
  trilha_status status = trilha_sqlite_read_begin(o->s, trilha_deadline_in_ms(o->s->lock_timeout_ms), &at.c, err);
  if (status != TRILHA_OK) return status;
  status = trilha_sqlite_outbox_destination(at.c, o->prefix, destination, &at.destination, err);
  for (size_t i = 0; status == TRILHA_OK && i < set->count; i++)
    status = read_breaker(&at, set->items[i].tenant_id, &set->items[i], err);
  set->now_us = trilha_clock_wall_us();
  trilha_sqlite_read_end(o->s, at.c);
  return status;
}

/* Runs a statement that takes breaker_write's parameters, or the first of them. */
static trilha_status run(const place *at, const char *query, const trilha_breaker *b, int *ret_changes,
                         trilha_error *err) {
  const trilha_text texts[] = {b->tenant_id, trilha_text_of(trilha_breaker_state_name(b->state)), b->code, b->cause};
  const int64_t counts[] = {b->failures, b->lanes, b->probes};
  const int64_t times[] = {trilha_clock_wall_us(), b->failing_since_us, b->opened_us,      b->probe_us, b->retry_us,
                           b->throttled_until_us,  b->slow_until_us,    b->revive_since_us};
  TRILHA_SQLITE_SCOPED *s = NULL;
  const trilha_status status = trilha_sqlite_outbox_kept(at->c, at->prefix, query, &s, err);
  if (status != TRILHA_OK) return status;
  const int last = sqlite3_bind_parameter_count(s);
  int next = 1;
  sqlite3_bind_int64(s, next++, at->destination);
  for (size_t i = 0; i < sizeof texts / sizeof *texts && next <= last; i++) trilha_sqlite_bind(s, next++, texts[i]);
  for (size_t i = 0; i < sizeof counts / sizeof *counts && next <= last; i++) sqlite3_bind_int64(s, next++, counts[i]);
  for (size_t i = 0; i < sizeof times / sizeof *times && next <= last; i++, next++)
    if (times[i] != 0) sqlite3_bind_int64(s, next, times[i]);
  return trilha_sqlite_outbox_run(at->c, s, ret_changes, err);
}

static trilha_status write_destination(const place *at, const trilha_breaker *b, trilha_error *err) {
  const char *hold =
      b->state == TRILHA_BREAKER_HELD ? trilha_sql_sqlite_outbox_hold_write : trilha_sql_sqlite_outbox_hold_delete;
  trilha_status status = run(at, trilha_sql_sqlite_outbox_breaker_write, b, NULL, err);
  if (status == TRILHA_OK) status = run(at, hold, b, NULL, err);
  return status == TRILHA_OK && b->wake ? run(at, trilha_sql_sqlite_outbox_lanes_wake, b, NULL, err) : status;
}

static trilha_status write_tenant(const place *at, const trilha_breaker *b, trilha_error *err) {
  const bool healthy = b->state == TRILHA_BREAKER_PASSING && b->throttled_until_us == 0;
  const char *query =
      healthy ? trilha_sql_sqlite_outbox_tenant_breaker_delete : trilha_sql_sqlite_outbox_tenant_breaker_write;
  const trilha_status status = run(at, query, b, NULL, err);
  return status == TRILHA_OK && b->wake ? run(at, trilha_sql_sqlite_outbox_tenant_lanes_wake, b, NULL, err) : status;
}

trilha_status trilha_sqlite_breakers_write(trilha_sqlite_connection *c, const char *prefix, int64_t destination,
                                           trilha_breaker_set *set, trilha_error *err) {
  const place at = {c, prefix, destination};
  const trilha_breaker *end = set->items + set->count;
  trilha_status status = TRILHA_OK;
  set->stored = false;
  set->revived = 0;
  for (const trilha_breaker *b = set->items; b < end; b++) {
    trilha_breaker current;
    if (!b->changed) continue;
    status = read_breaker(&at, b->tenant_id, &current, err);
    if (status != TRILHA_OK || current.version != b->version) return status;
  }
  for (const trilha_breaker *b = set->items; status == TRILHA_OK && b < end; b++) {
    int revived = 0;
    if (!b->changed) continue;
    status = b == set->items ? write_destination(&at, b, err) : write_tenant(&at, b, err);
    if (status == TRILHA_OK && b->revive_since_us != 0)
      status = run(&at, trilha_sql_sqlite_outbox_breaker_revive, b, &revived, err);
    set->revived += revived;
  }
  set->stored = status == TRILHA_OK;
  return status;
}

/* --- throttled tenants -------------------------------------------------------------------------------------------- */

typedef struct listing {
  trilha_sqlite_connection *c;
  const char *prefix;
  const trilha_claim *claim;
  int64_t destination;
  trilha_throttled_list *list;
  trilha_arena *arena;
} listing;

static trilha_status list_tenant(const listing *l, sqlite3_stmt *row, trilha_error *err) {
  enum { TENANT, VERSION, STATE, SINCE, SLOW, PROBE_DUE, SERVED, CAN_SEND };
  if (sqlite3_column_int(row, CAN_SEND) == 0) {
    l->list->skipped++;
    return TRILHA_OK;
  }
  trilha_throttled_tenant *t = &l->list->tenants[l->list->count++];
  *t = (trilha_throttled_tenant){.version = sqlite3_column_int64(row, VERSION),
                                 .failing_since_us = time_at(row, SINCE),
                                 .served_us = sqlite3_column_int64(row, SERVED),
                                 .state = trilha_breaker_state_of(trilha_sqlite_borrow(row, STATE)),
                                 .slow = sqlite3_column_int(row, SLOW) != 0,
                                 .probe_due = sqlite3_column_int(row, PROBE_DUE) != 0};
  return trilha_sqlite_column(row, TENANT, l->arena, &t->tenant_id, err);
}

static trilha_status list_kind(const listing *l, trilha_throttled_kind kind, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *s = NULL;
  const size_t end = l->list->count + (size_t)l->claim->lanes;
  trilha_status status =
      trilha_sqlite_outbox_kept(l->c, l->prefix, trilha_sql_sqlite_outbox_throttled_tenants, &s, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(s, 1, l->destination);
  sqlite3_bind_int(s, 2, kind == TRILHA_RECOVERING);
  sqlite3_bind_int(s, 3, l->list->with_slow);
  sqlite3_bind_int64(s, 4, l->claim->started_us);
  sqlite3_bind_int64(s, 5, l->claim->failed_before_us);
  sqlite3_bind_int64(s, 6, l->list->now_us);
  sqlite3_bind_int64(s, 7, l->list->from_us[kind]);
  for (bool row = true; status == TRILHA_OK && row && l->list->count < end;) {
    status = trilha_sqlite_step(l->c, s, &row, err);
    if (status == TRILHA_OK && row) status = list_tenant(l, s, err);
  }
  return status;
}

trilha_status trilha_sqlite_outbox_throttled_tenants(trilha_outbox_store *store, const trilha_claim *claim,
                                                     trilha_throttled_list *list, trilha_arena *arena,
                                                     trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  listing l = {.prefix = o->prefix, .claim = claim, .list = list, .arena = arena};
  trilha_status status = trilha_sqlite_read_begin(o->s, trilha_deadline_in_ms(o->s->lock_timeout_ms), &l.c, err);
  if (status != TRILHA_OK) return status;
  list->now_us = trilha_clock_wall_us();
  status = trilha_sqlite_outbox_destination(l.c, l.prefix, claim->destination, &l.destination, err);
  if (status == TRILHA_OK) status = list_kind(&l, TRILHA_RECOVERING, err);
  if (status == TRILHA_OK) status = list_kind(&l, TRILHA_FAILING, err);
  trilha_sqlite_read_end(o->s, l.c);
  return status;
}
