/* store/sqlite/outbox/claim: leases due lanes to a worker, in one write transaction. */
#include "base/error.h"
#include "base/suspects.h"
#include "store/sqlite/outbox/outbox.h"

typedef struct claiming {
  trilha_sqlite_connection *c;
  const char *prefix;
  const trilha_claim *claim;
  int64_t destination, now_us, lanes;
  trilha_claim_gate gate;
  bool paused;                /* by an operator, a restore or crashes */
  bool is_full;               /* its limits allow no lane */
  bool any_state;             /* some tenant has a breaker or is paused */
  bool has_breaker;           /* the tenant whose turn it is */
  bool is_waiting, is_barred; /* that tenant's first lane is in a backoff or a hold; it is paused, throttled or
                                 has used up its rate */
  trilha_arena *arena;
  trilha_lane_lease *leases;
  size_t count;
} claiming;

/* Absent: there is none behind `after`. */
static trilha_status next_tenant(claiming *k, trilha_text after, trilha_text *ret_tenant, trilha_error *err) {
  enum { TENANT, DUE, IS_LEASED };
  TRILHA_SQLITE_SCOPED *find = NULL;
  bool row = false;
  trilha_status status = trilha_sqlite_outbox_kept(k->c, k->prefix, trilha_sql_sqlite_outbox_next_tenant, &find, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(find, 1, k->destination);
  trilha_sqlite_bind(find, 2, after);
  status = trilha_sqlite_step(k->c, find, &row, err);
  *ret_tenant = (trilha_text){0};
  if (status != TRILHA_OK || !row) return status;
  k->is_waiting = sqlite3_column_int64(find, DUE) > k->now_us && sqlite3_column_int(find, IS_LEASED) == 0;
  return trilha_sqlite_column(find, TENANT, k->arena, ret_tenant, err);
}

/* Binds the destination, the tenant and the time as ?1 to ?3. */
static trilha_status prepare(claiming *k, const char *query, trilha_text tenant, sqlite3_stmt **ret,
                             trilha_error *err) {
  const trilha_status status = trilha_sqlite_outbox_kept(k->c, k->prefix, query, ret, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(*ret, 1, k->destination);
  trilha_sqlite_bind(*ret, 2, tenant);
  sqlite3_bind_int64(*ret, 3, k->now_us);
  return TRILHA_OK;
}

static int64_t least(int64_t a, int64_t b) {
  return a < b ? a : b;
}

/* Lowers *room to the value of a query that takes the claim's limits. The tenant '' stands for all. */
static trilha_status obey(claiming *k, const char *query, trilha_text tenant, int64_t *room, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *s = NULL;
  int64_t allowed = 0;
  bool row = false;
  trilha_status status = prepare(k, query, tenant, &s, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(s, 4, k->claim->limits.json);
  if (sqlite3_bind_parameter_count(s) > 4) sqlite3_bind_int(s, 5, tenant.size == 0 && k->claim->grant_count > 0);
  status = trilha_sqlite_value(k->c, s, &allowed, &row, err);
  *room = least(*room, allowed);
  return status;
}

/* As outbox_limits_room on PostgreSQL. */
static trilha_status obey_limits(claiming *k, int64_t *room, trilha_error *err) {
  const trilha_claim_limits *limits = &k->claim->limits;
  trilha_status status = TRILHA_OK;
  if (limits->spans_leases) status = obey(k, trilha_sql_sqlite_outbox_shared_room, TRILHA_TEXT(""), room, err);
  if (status == TRILHA_OK && limits->has_rate && !limits->per_tenant)
    status = obey(k, trilha_sql_sqlite_outbox_rate_room, TRILHA_TEXT(""), room, err);
  return status;
}

static trilha_status charge_rate(claiming *k, trilha_text tenant, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *forget = NULL, *charge = NULL;
  if (!k->claim->limits.per_tenant) tenant = TRILHA_TEXT("");
  trilha_status status = prepare(k, trilha_sql_sqlite_outbox_rate_forget, tenant, &forget, err);
  if (status == TRILHA_OK) status = trilha_sqlite_outbox_run(k->c, forget, NULL, err);
  if (status == TRILHA_OK) status = prepare(k, trilha_sql_sqlite_outbox_rate_charge, tenant, &charge, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(charge, 4, k->claim->limits.json);
  sqlite3_bind_int(charge, 5, k->claim->grant_count > 0);
  return trilha_sqlite_outbox_run(k->c, charge, NULL, err);
}

/* Lowers *share to what the claim's room, the quota, the rate, a pause and a throttle leave the tenant. */
static trilha_status limit_share(claiming *k, trilha_text tenant, int64_t *share, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *state = NULL, *count = NULL;
  trilha_status status = TRILHA_OK;
  int64_t in_flight = 0;
  bool row = false;
  *share = least(*share, k->lanes - (int64_t)k->count);
  k->is_barred = false;
  if (k->any_state) {
    status = prepare(k, trilha_sql_sqlite_outbox_tenant_state, tenant, &state, err);
    if (status == TRILHA_OK) status = trilha_sqlite_step(k->c, state, &row, err);
    if (status != TRILHA_OK) return status;
    k->has_breaker = sqlite3_column_type(state, 1) != SQLITE_NULL;
    const bool paused = sqlite3_column_int(state, 0) != 0, throttled = sqlite3_column_int(state, 1) != 0;
    k->is_barred = paused || (throttled && k->claim->grant_count == 0 && k->claim->suspect == 0);
    if (k->is_barred) *share = 0;
  }
  if (k->claim->limits.per_tenant && *share > 0) {
    status = obey(k, trilha_sql_sqlite_outbox_rate_room, tenant, share, err);
    k->is_barred = *share <= 0;
  }
  if (status != TRILHA_OK || k->claim->quota == 0 || *share <= 0) return status;
  status = prepare(k, trilha_sql_sqlite_outbox_in_flight, tenant, &count, err);
  if (status == TRILHA_OK) status = trilha_sqlite_value(k->c, count, &in_flight, &row, err);
  *share = least(*share, k->claim->quota - in_flight);
  return status;
}

static trilha_status read_due(claiming *k, sqlite3_stmt *due, trilha_lane_lease *out, trilha_error *err) {
  *out = (trilha_lane_lease){.aggregate_id = sqlite3_column_int64(due, 0),
                             .head_sequence = sqlite3_column_int64(due, 4),
                             .attempts = sqlite3_column_int64(due, 5),
                             .until_us = k->now_us + k->claim->lease_ms * 1000,
                             .failed_us = sqlite3_column_int64(due, 6),
                             .has_breaker = k->has_breaker};
  if (out->attempts > 0) {
    out->failing_since_us = trilha_timestamp_clamp(sqlite3_column_int64(due, 7));
    out->expired_leases = sqlite3_column_int64(due, 8);
  }
  trilha_status status = trilha_sqlite_column(due, 1, k->arena, &out->tenant_id, err);
  if (status == TRILHA_OK) status = trilha_sqlite_column(due, 2, k->arena, &out->aggregate_type, err);
  if (status == TRILHA_OK) status = trilha_sqlite_column(due, 3, k->arena, &out->aggregate_key, err);
  if (status == TRILHA_OK && out->failed_us != 0)
    status = trilha_sqlite_column(due, 9, k->arena, &out->error_code, err);
  return status;
}

static trilha_status lease(claiming *k, trilha_lane_lease *l, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *fence = NULL, *put = NULL;
  bool any = false;
  trilha_status status = trilha_sqlite_outbox_kept(k->c, k->prefix, trilha_sql_sqlite_outbox_fence, &fence, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(fence, 1, k->now_us);
  status = trilha_sqlite_step(k->c, fence, &any, err);
  if (status != TRILHA_OK) return status;
  l->token = sqlite3_column_int64(fence, 0);
  status = trilha_sqlite_execute(k->c, fence, err); /* to its end: an UPDATE with RETURNING is done then */
  if (status == TRILHA_OK)
    status = trilha_sqlite_outbox_kept(k->c, k->prefix, trilha_sql_sqlite_outbox_lease, &put, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(put, 1, k->destination);
  sqlite3_bind_int64(put, 2, l->aggregate_id);
  trilha_sqlite_bind(put, 3, k->claim->owner);
  sqlite3_bind_int64(put, 4, l->token);
  sqlite3_bind_int64(put, 5, l->until_us);
  sqlite3_bind_int64(put, 6, l->expired_leases);
  status = trilha_sqlite_outbox_run(k->c, put, NULL, err);
  return status == TRILHA_OK && k->claim->limits.has_rate ? charge_rate(k, l->tenant_id, err) : status;
}

/* Leases up to `share` of the lanes that `query` selects, or none if one of them has an expired lease. */
static trilha_status take(claiming *k, const char *query, trilha_text tenant, int64_t share, trilha_error *err) {
  enum { IS_EXPIRED = 10 };
  size_t first = k->count;
  if (share <= 0) return TRILHA_OK;
  TRILHA_SQLITE_SCOPED *due = NULL;
  bool row = false;
  trilha_status status = prepare(k, query, tenant, &due, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(due, 5, k->claim->failed_before_us);
  status = trilha_sqlite_step(k->c, due, &row, err);
  while (status == TRILHA_OK && row) {
    if (sqlite3_column_int(due, IS_EXPIRED) != 0) {
      k->gate.any_expired = true;
      k->count = first;
      return TRILHA_OK;
    }
    status = read_due(k, due, &k->leases[k->count], err);
    if (status != TRILHA_OK) return status;
    const bool is_suspect = k->leases[k->count].expired_leases >= TRILHA_CRASHES_BEFORE_ISOLATION;
    k->gate.any_suspect |= is_suspect;
    if (is_suspect && k->claim->limits.has_rate && k->claim->grant_count == 0) { /* it needs the room */
      k->count = first;
      k->lanes = (int64_t)first;
      return TRILHA_OK;
    }
    k->count += !is_suspect;
    if ((int64_t)(k->count - first) == share) break;
    status = trilha_sqlite_step(k->c, due, &row, err);
  }
  sqlite3_reset(due);
  /* Only now: the scan's own index is what changes. */
  for (size_t i = first; status == TRILHA_OK && i < k->count; i++) status = lease(k, &k->leases[i], err);
  return status;
}

static trilha_status claim_of(claiming *k, trilha_text tenant, trilha_error *err) {
  const trilha_claim *claim = k->claim;
  int64_t share = claim->share != 0 ? claim->share : claim->lanes;
  for (size_t i = 0; i < claim->share_count; i++)
    if (trilha_text_equal(claim->shares[i].tenant_id, tenant)) share = claim->shares[i].lanes;
  const size_t before = k->count;
  trilha_status status = k->is_waiting ? TRILHA_OK : limit_share(k, tenant, &share, err);
  const bool skips = k->is_waiting || k->is_barred;
  if (status == TRILHA_OK && !skips) status = take(k, trilha_sql_sqlite_outbox_due, tenant, share, err);
  k->gate.skipped += skips;
  const int64_t taken = (int64_t)(k->count - before);
  const trilha_tenant_look look = {{tenant, INT64_MIN, INT64_MIN}, taken, .more = !skips && taken >= share};
  if (status == TRILHA_OK && claim->crowded) claim->looked(claim->user, &look);
  return status;
}

/* As outbox_claim_suspect on PostgreSQL. */
static trilha_status claim_suspect(claiming *k, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *find = NULL;
  bool row = false;
  int64_t share = 1;
  trilha_status status = prepare(k, trilha_sql_sqlite_outbox_suspect, (trilha_text){0}, &find, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(find, 4, k->claim->suspect);
  status = trilha_sqlite_step(k->c, find, &row, err);
  if (status != TRILHA_OK || !row) return status;
  status = read_due(k, find, k->leases, err);
  sqlite3_reset(find);
  if (status == TRILHA_OK) status = limit_share(k, k->leases->tenant_id, &share, err);
  if (status != TRILHA_OK || share <= 0) return status;
  k->leases->has_breaker = k->has_breaker;
  k->count = 1;
  return lease(k, k->leases, err);
}

/* Records a throttled tenant's turn, as a probe or not. *ret_taken is false if its breaker does not allow that. */
static trilha_status take_turn(claiming *k, const trilha_throttled_tenant *g, bool probe, bool *ret_taken,
                               trilha_error *err) {
  TRILHA_SQLITE_SCOPED *s = NULL;
  int changes = 0;
  const char *query = probe ? trilha_sql_sqlite_outbox_tenant_probed : trilha_sql_sqlite_outbox_tenant_served;
  trilha_status status = prepare(k, query, g->tenant_id, &s, err);
  if (status != TRILHA_OK) return status;
  if (probe) sqlite3_bind_int64(s, 4, g->version);
  if (probe) sqlite3_bind_int64(s, 5, k->claim->probe_ms);
  status = trilha_sqlite_outbox_run(k->c, s, &changes, err);
  *ret_taken = changes == 1;
  return status;
}

/* As outbox_claim_granted on PostgreSQL. */
static trilha_status claim_granted(claiming *k, const trilha_throttled_tenant *g, trilha_error *err) {
  bool probe = false, served = false;
  int64_t share = g->lanes;
  trilha_status status = g->probe ? take_turn(k, g, true, &probe, err) : TRILHA_OK;
  if (status == TRILHA_OK && !probe) status = take_turn(k, g, false, &served, err);
  if (status == TRILHA_OK) status = limit_share(k, g->tenant_id, &share, err);
  if (status != TRILHA_OK || !(probe || served) || share <= 0) return status;
  const int64_t first = (int64_t)k->count, end = first + share, untried_end = end - (probe && share > 1);
  if (!g->newest_first)
    status = take(k, trilha_sql_sqlite_outbox_oldest_untried, g->tenant_id, untried_end - first, err);
  if (status == TRILHA_OK)
    status = take(k, trilha_sql_sqlite_outbox_newest_untried, g->tenant_id, untried_end - (int64_t)k->count, err);
  if (status == TRILHA_OK)
    status = take(k, trilha_sql_sqlite_outbox_due, g->tenant_id, least(end - (int64_t)k->count, g->retries), err);
  if (status == TRILHA_OK && (int64_t)k->count == first && probe && trilha_breaker_is_outage(g->state))
    status = take(k, trilha_sql_sqlite_outbox_next_in_backoff, g->tenant_id, 1, err);
  return status;
}

static bool may_visit(const claiming *k, int64_t visits) {
  const bool goes_far = (k->any_state || k->gate.skipped > 0) && k->claim->lanes < 128;
  return (int64_t)k->count < k->lanes && visits < (goes_far ? 256 : 2 * k->claim->lanes) && !k->gate.any_expired;
}

/* The names are copied, because a tenant that gives nothing may be forgotten at once. */
static trilha_status claim_known(claiming *k, trilha_text *ret_after, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  size_t at = 0;
  for (; status == TRILHA_OK && at < k->claim->known_count && may_visit(k, (int64_t)at); at++) {
    const trilha_text name = k->claim->known[at].tenant_id;
    *ret_after = (trilha_text){trilha_arena_copy(k->arena, name), name.size};
    status = ret_after->data == NULL ? trilha_error_no_memory(err) : claim_of(k, *ret_after, err);
  }
  if (at == k->claim->known_count && (int64_t)k->count < k->lanes) *ret_after = TRILHA_TEXT("");
  return status;
}

/* Tenants take turns, as on PostgreSQL: see outbox_claim in sql/postgres/routines. */
static trilha_status claim_round(claiming *k, trilha_text *ret_after, trilha_error *err) {
  if (k->claim->known_only) return claim_known(k, ret_after, err);
  bool wrapped = k->claim->after.size == 0;
  trilha_text tenant = k->claim->after;
  trilha_status status = TRILHA_OK;
  for (int64_t visits = 0; status == TRILHA_OK && may_visit(k, visits);) {
    status = next_tenant(k, tenant, &tenant, err);
    if (status != TRILHA_OK) break;
    bool round =
        wrapped && k->claim->after.size > 0 && tenant.data != NULL && trilha_text_compare(tenant, k->claim->after) > 0;
    if (tenant.data == NULL || round) {
      tenant = TRILHA_TEXT("");
      if (wrapped) break;
      wrapped = true;
      continue;
    }
    visits++;
    status = claim_of(k, tenant, err);
  }
  *ret_after = tenant;
  return status;
}

/* Sets the destination's number, the time and the gate. */
static trilha_status read_gate(claiming *k, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *gate = NULL;
  bool row = false;
  k->now_us = trilha_clock_wall_us();
  trilha_status status = trilha_sqlite_outbox_destination(k->c, k->prefix, k->claim->destination, &k->destination, err);
  if (status == TRILHA_OK)
    status = trilha_sqlite_outbox_kept(k->c, k->prefix, trilha_sql_sqlite_outbox_gate, &gate, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(gate, 1, k->destination);
  status = trilha_sqlite_step(k->c, gate, &row, err);
  if (status != TRILHA_OK || !row) return status;
  enum { STOPPED, FAILING_SINCE, OPENED, PROBE, RETRY, PROBED, ANY_STATE, CRASH_PAUSE };
  const bool held = sqlite3_column_type(gate, PROBED) != SQLITE_NULL;
  const bool just_started = sqlite3_column_int64(gate, PROBED) < k->claim->started_us;
  const int64_t probe_us = sqlite3_column_int64(gate, just_started ? RETRY : PROBE);
  const int64_t since_us = sqlite3_column_int64(gate, FAILING_SINCE);
  k->paused = sqlite3_column_int64(gate, STOPPED) != 0 || sqlite3_column_int64(gate, CRASH_PAUSE) > k->now_us;
  k->gate.shut = k->paused || (held && probe_us > k->now_us);
  k->gate.probe = held && !k->gate.shut;
  k->gate.failing = since_us != 0;
  k->gate.outage_since_us = sqlite3_column_int64(gate, OPENED) != 0 ? since_us : 0;
  k->any_state = sqlite3_column_int(gate, ANY_STATE) != 0;
  return TRILHA_OK;
}

static trilha_status look_for_throttled(claiming *k, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *look = NULL;
  const trilha_status status = prepare(k, trilha_sql_sqlite_outbox_any_throttled, (trilha_text){0}, &look, err);
  return status == TRILHA_OK ? trilha_sqlite_step(k->c, look, &k->gate.any_throttled, err) : status;
}

static trilha_status look_for_expired(claiming *k, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *look = NULL;
  const trilha_status status = prepare(k, trilha_sql_sqlite_outbox_any_expired, (trilha_text){0}, &look, err);
  return status == TRILHA_OK ? trilha_sqlite_step(k->c, look, &k->gate.any_expired, err) : status;
}

static trilha_status look_in(claiming *k, bool *ret_due, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *look = NULL;
  int64_t one = 0;
  trilha_status status = read_gate(k, err);
  if (status == TRILHA_OK && k->any_state) status = look_for_throttled(k, err);
  /* Found later, an expired lease would begin another pause, or use up a tenant's probe. */
  if (status == TRILHA_OK && (k->paused || (k->claim->grant_count > 0 && !k->gate.shut)))
    status = look_for_expired(k, err);
  if (status != TRILHA_OK || k->gate.shut || k->gate.any_expired) return status;
  int64_t room = 1;
  status = obey_limits(k, &room, err);
  k->is_full = room <= 0;
  if (status != TRILHA_OK || k->is_full) return status;
  *ret_due = k->claim->grant_count > 0; /* a probe need not be due */
  if (*ret_due || (k->claim->known_only && k->claim->known_count == 0)) return TRILHA_OK;
  status = trilha_sqlite_outbox_kept(k->c, k->prefix, trilha_sql_sqlite_outbox_anything_due, &look, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(look, 1, k->destination);
  sqlite3_bind_int64(look, 2, k->now_us);
  return trilha_sqlite_value(k->c, look, &one, ret_due, err);
}

static trilha_status limit_in_flight(claiming *k, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *s = NULL;
  int64_t room = 0;
  bool row = false;
  trilha_status status = prepare(k, trilha_sql_sqlite_outbox_room_in_flight, (trilha_text){0}, &s, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(s, 2, k->claim->max_in_flight);
  sqlite3_bind_int(s, 4, k->claim->grant_count > 0);
  status = trilha_sqlite_value(k->c, s, &room, &row, err);
  k->lanes = least(k->lanes, room);
  return status;
}

static trilha_status note_probe(claiming *k, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *breaker = NULL, *hold = NULL;
  trilha_status status = prepare(k, trilha_sql_sqlite_outbox_probe_taken, (trilha_text){0}, &breaker, err);
  if (status == TRILHA_OK) status = prepare(k, trilha_sql_sqlite_outbox_hold_probed, (trilha_text){0}, &hold, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(breaker, 4, k->leases[0].until_us);
  status = trilha_sqlite_outbox_run(k->c, breaker, NULL, err);
  return status == TRILHA_OK ? trilha_sqlite_outbox_run(k->c, hold, NULL, err) : status;
}

static trilha_status claim_in(claiming *k, trilha_text *ret_after, trilha_error *err) {
  const trilha_claim *claim = k->claim;
  trilha_status status = read_gate(k, err);
  if (status != TRILHA_OK || k->gate.shut) return status;
  k->lanes = k->gate.probe ? 1 : claim->lanes;
  if (claim->max_in_flight != 0) status = limit_in_flight(k, err);
  if (status == TRILHA_OK) status = obey_limits(k, &k->lanes, err);
  if (status == TRILHA_OK && claim->grant_count == 0)
    status = claim->suspect != 0 ? claim_suspect(k, err) : claim_round(k, ret_after, err);
  for (size_t i = 0; status == TRILHA_OK && i < claim->grant_count && (int64_t)k->count < k->lanes; i++)
    status = claim_granted(k, &claim->grants[i], err);
  return status == TRILHA_OK && k->gate.probe && k->count > 0 ? note_probe(k, err) : status;
}

/* An idle relay takes no writer's lock and waits for no producer: readers and the writer do not meet. */
static trilha_status anything_due(trilha_sqlite_outbox *o, claiming *k, bool *ret_due, trilha_error *err) {
  trilha_status status = trilha_sqlite_read_begin(o->s, trilha_deadline_in_ms(o->s->lock_timeout_ms), &k->c, err);
  if (status != TRILHA_OK) return status;
  status = look_in(k, ret_due, err);
  trilha_sqlite_read_end(o->s, k->c);
  return status;
}

trilha_status trilha_sqlite_outbox_claim(trilha_outbox_store *store, const trilha_claim *claim, trilha_arena *arena,
                                         trilha_lane_lease *leases, size_t *ret_count, trilha_text *ret_after,
                                         trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  claiming k = {.prefix = o->prefix, .claim = claim, .arena = arena, .leases = leases};
  bool due = false;
  *ret_after = TRILHA_TEXT("");
  trilha_status status = anything_due(o, &k, &due, err);
  if (status == TRILHA_OK && due) status = trilha_sqlite_outbox_begin(o, &k.c, err);
  if (status == TRILHA_OK && due) status = trilha_sqlite_outbox_end(o, claim_in(&k, ret_after, err), err);
  if (status != TRILHA_OK) return status;
  *ret_count = k.count;
  if (k.gate.shut || k.is_full) *ret_after = claim->after;
  if (claim->ret_gate != NULL) *claim->ret_gate = k.gate;
  return TRILHA_OK;
}
