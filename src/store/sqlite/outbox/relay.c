/* store/sqlite/outbox/relay: fetch, renew, settle. Each is one transaction of the file's only writer, so a look
 * and what follows from it cannot be parted. Times are the wall clock of this machine, which all processes of the file
 * share. */
#include "base/uuid.h"
#include "store/sqlite/outbox/outbox.h"

static const int64_t LANE_ASIDE_US = INT64_C(253402214400000000); /* 9999-12-31: until its hold ends */

/* --- fetch ------------------------------------------------------------------------------------------------------- */

static void copy_id(sqlite3_stmt *row, int column, char out[TRILHA_UUID_TEXT_SIZE]) {
  const char *text = (const char *)sqlite3_column_text(row, column);
  out[0] = '\0';
  if (text != NULL && strlen(text) == TRILHA_UUID_TEXT_SIZE - 1) memcpy(out, text, TRILHA_UUID_TEXT_SIZE);
}

static trilha_status read_row(sqlite3_stmt *row, trilha_arena *arena, trilha_outbox_row *out, trilha_error *err) {
  out->aggregate_sequence = sqlite3_column_int64(row, 0);
  copy_id(row, 1, out->message_id);
  copy_id(row, 6, out->correlation_id);
  copy_id(row, 7, out->causation_id);
  out->occurred_at_us = trilha_timestamp_clamp(sqlite3_column_int64(row, 9));
  out->revision = sqlite3_column_int64(row, 11);
  out->created_at_us = sqlite3_column_int64(row, 13);
  out->id_revision = sqlite3_column_int64(row, 14);
  static const int columns[] = {2, 3, 4, 5, 8, 10, 12};
  trilha_text *const texts[] = {&out->company_id,  &out->message_type, &out->version, &out->origin,
                                &out->traceparent, &out->payload,      &out->held_by};
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < sizeof texts / sizeof *texts; i++)
    status = trilha_sqlite_column(row, columns[i], arena, texts[i], err);
  return status;
}

typedef struct fetching {
  trilha_sqlite_connection *c;
  const char *prefix;
  int64_t destination, outbox_id;
  trilha_fetch_limits limits;
  int64_t bytes; /* of the payloads so far */
  bool guarded, renumbered, in_transition;
  trilha_arena *arena;
  trilha_outbox_row_visit visit;
  void *user;
} fetching;

static void bind_lane(const fetching *f, sqlite3_stmt *s, const trilha_lane_lease *lease) {
  sqlite3_bind_int64(s, 1, f->destination);
  sqlite3_bind_int64(s, 2, lease->aggregate_id);
  sqlite3_bind_int64(s, 3, lease->head_sequence);
}

static trilha_status read_sent(const fetching *f, const trilha_lane_lease *lease, int64_t sequence, int64_t *ret_sent,
                               trilha_error *err) {
  TRILHA_SQLITE_SCOPED *find = NULL;
  bool any = false;
  trilha_status status = trilha_sqlite_outbox_kept(f->c, f->prefix, trilha_sql_sqlite_outbox_sent_sequence, &find, err);
  if (status != TRILHA_OK) return status;
  bind_lane(f, find, lease);
  sqlite3_bind_int64(find, 3, sequence);
  status = trilha_sqlite_value(f->c, find, ret_sent, &any, err);
  if (!any) *ret_sent = 0;
  return status;
}

static trilha_status fetch_lane(fetching *f, size_t lane, const trilha_lane_lease *lease, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *previous = NULL, *fetch = NULL;
  trilha_outbox_row message = {
      .lane = lane, .guarded = f->guarded, .in_transition = f->in_transition, .outbox_id = f->outbox_id};
  bool row = false;
  int64_t bytes = 0;
  trilha_status status = trilha_sqlite_outbox_kept(f->c, f->prefix, trilha_sql_sqlite_outbox_previous, &previous, err);
  if (status == TRILHA_OK)
    status = trilha_sqlite_outbox_kept(f->c, f->prefix, trilha_sql_sqlite_outbox_fetch, &fetch, err);
  if (status != TRILHA_OK) return status;
  bind_lane(f, previous, lease);
  bind_lane(f, fetch, lease);
  sqlite3_bind_int64(fetch, 4, f->limits.run);
  sqlite3_bind_int64(previous, 4, lease->token);
  status = trilha_sqlite_value(f->c, previous, &message.previous_sequence, &row, err);
  if (status == TRILHA_OK && f->renumbered)
    status = read_sent(f, lease, message.previous_sequence, &message.sent_previous, err);
  if (status == TRILHA_OK && row) status = trilha_sqlite_step(f->c, fetch, &row, err);
  for (bool first = true; status == TRILHA_OK && row; first = false) {
    bytes += sqlite3_column_bytes(fetch, 10);
    if (!first && bytes > f->limits.run_bytes) break;
    status = read_row(fetch, f->arena, &message, err);
    if (status == TRILHA_OK && f->renumbered)
      status = read_sent(f, lease, message.aggregate_sequence, &message.sent_sequence, err);
    if (status == TRILHA_OK) status = f->visit(f->user, &message, err);
    message.sent_previous = message.sent_sequence;
    message.previous_sequence = message.aggregate_sequence;
    f->bytes += (int64_t)message.payload.size;
    /* SQLite reads a payload to tell its size: where another like this one would not fit, none is read in vain. */
    if (bytes + (int64_t)message.payload.size > f->limits.run_bytes || f->bytes >= f->limits.bytes) break;
    if (status == TRILHA_OK) status = trilha_sqlite_step(f->c, fetch, &row, err);
  }
  return status;
}

static trilha_status look_for_guard(fetching *f, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *look = NULL;
  int64_t one = 0;
  trilha_status status =
      trilha_sqlite_outbox_kept(f->c, f->prefix, trilha_sql_sqlite_outbox_service_guarded, &look, err);
  return status == TRILHA_OK ? trilha_sqlite_value(f->c, look, &one, &f->guarded, err) : status;
}

static trilha_status read_numbering(fetching *f, trilha_text destination, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *look = NULL;
  bool row = false;
  trilha_status status = trilha_sqlite_outbox_kept(f->c, f->prefix, trilha_sql_sqlite_outbox_numbering, &look, err);
  if (status == TRILHA_OK) trilha_sqlite_bind(look, 1, destination);
  if (status == TRILHA_OK) status = trilha_sqlite_step(f->c, look, &row, err);
  if (status != TRILHA_OK || !row) return status;
  f->outbox_id = sqlite3_column_int64(look, 0);
  f->renumbered = sqlite3_column_int(look, 1) != 0;
  f->in_transition = sqlite3_column_int(look, 2) != 0;
  sqlite3_reset(look);
  return TRILHA_OK;
}

trilha_status trilha_sqlite_outbox_fetch(trilha_outbox_store *store, trilha_text destination,
                                         const trilha_lane_lease *leases, size_t count, trilha_fetch_limits limits,
                                         trilha_arena *arena, trilha_outbox_row_visit visit, void *user,
                                         trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  fetching f = {.prefix = o->prefix, .limits = limits, .arena = arena, .visit = visit, .user = user};
  trilha_status status = trilha_sqlite_read_begin(o->s, trilha_deadline_in_ms(o->s->lock_timeout_ms), &f.c, err);
  if (status != TRILHA_OK) return status;
  status = trilha_sqlite_outbox_destination(f.c, o->prefix, destination, &f.destination, err);
  if (status == TRILHA_OK) status = look_for_guard(&f, err);
  if (status == TRILHA_OK) status = read_numbering(&f, destination, err);
  for (size_t i = 0; status == TRILHA_OK && i < count && f.bytes < limits.bytes; i++)
    status = fetch_lane(&f, i, &leases[i], err);
  trilha_sqlite_read_end(o->s, f.c);
  return status;
}

/* --- renew, settle ----------------------------------------------------------------------------------------------- */

static trilha_status renew_in(trilha_sqlite_connection *c, const char *prefix, trilha_text destination,
                              const trilha_lane_lease *lease_now, int64_t until_us, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *renew = NULL;
  int64_t number = 0;
  int changes = 0;
  trilha_status status = trilha_sqlite_outbox_destination(c, prefix, destination, &number, err);
  if (status == TRILHA_OK) status = trilha_sqlite_outbox_kept(c, prefix, trilha_sql_sqlite_outbox_renew, &renew, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(renew, 1, number);
  sqlite3_bind_int64(renew, 2, lease_now->aggregate_id);
  sqlite3_bind_int64(renew, 3, lease_now->token);
  sqlite3_bind_int64(renew, 4, until_us);
  status = trilha_sqlite_outbox_run(c, renew, &changes, err);
  if (status != TRILHA_OK || changes == 1) return status;
  return trilha_error_set(err, TRILHA_CONFLICT, "LEASE_LOST", "another worker has taken over the lane's lease");
}

trilha_status trilha_sqlite_outbox_renew(trilha_outbox_store *store, trilha_text destination,
                                         trilha_lane_lease *lease_now, int64_t lease_ms, trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  trilha_sqlite_connection *c = NULL;
  trilha_status status = trilha_sqlite_outbox_begin(o, &c, err);
  if (status != TRILHA_OK) return status;
  int64_t until_us = trilha_clock_wall_us() + lease_ms * 1000;
  status = trilha_sqlite_outbox_end(o, renew_in(c, o->prefix, destination, lease_now, until_us, err), err);
  if (status == TRILHA_OK) lease_now->until_us = until_us;
  return status;
}

/* *ret_parked false: messages are left for the lane, or the lease is lost. */
static trilha_status try_park(trilha_sqlite_connection *c, const char *prefix, int64_t destination,
                              trilha_lane_outcome *outcome, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *left = NULL, *park = NULL;
  int64_t one = 0;
  bool any = true;
  int changes = 0;
  trilha_status status = trilha_sqlite_outbox_kept(c, prefix, trilha_sql_sqlite_outbox_left, &left, err);
  if (status == TRILHA_OK) status = trilha_sqlite_outbox_kept(c, prefix, trilha_sql_sqlite_outbox_park, &park, err);
  if (status != TRILHA_OK) return status;
  sqlite3_stmt *const both[] = {left, park};
  for (size_t i = 0; i < 2; i++) {
    sqlite3_bind_int64(both[i], 1, destination);
    sqlite3_bind_int64(both[i], 2, outcome->lease->aggregate_id);
  }
  sqlite3_bind_int64(left, 3, outcome->next_sequence);
  sqlite3_bind_int64(park, 3, outcome->lease->token);
  status = trilha_sqlite_value(c, left, &one, &any, err);
  if (status != TRILHA_OK || any) return status;
  status = trilha_sqlite_outbox_run(c, park, &changes, err);
  outcome->parked = outcome->settled = status == TRILHA_OK && changes == 1;
  return status;
}

/* Whatever the destination acknowledged of a lane that was settled. */
static trilha_status note_delivered(trilha_sqlite_connection *c, const char *prefix, int64_t destination,
                                    int64_t now_us, const trilha_lane_outcome *outcome, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *delivered = NULL;
  if (!outcome->settled || outcome->next_sequence <= outcome->lease->head_sequence) return TRILHA_OK;
  trilha_status status = trilha_sqlite_outbox_kept(c, prefix, trilha_sql_sqlite_outbox_delivered, &delivered, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(delivered, 1, outcome->lease->aggregate_id);
  sqlite3_bind_int64(delivered, 2, destination);
  sqlite3_bind_int64(delivered, 3, outcome->lease->head_sequence);
  sqlite3_bind_int64(delivered, 4, outcome->next_sequence - 1);
  sqlite3_bind_int64(delivered, 5, now_us);
  return trilha_sqlite_outbox_run(c, delivered, NULL, err);
}

/* Whether another path still has the type of the message at which the lane stopped. */
static trilha_status is_held(trilha_sqlite_connection *c, const char *prefix, const trilha_lane_outcome *outcome,
                             bool *ret_held, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *look = NULL;
  *ret_held = false;
  if (outcome->kind != TRILHA_LANE_HELD || trilha_text_is(outcome->code, "HANDLER_MOVING")) return TRILHA_OK;
  const bool by_copy = trilha_text_is(outcome->code, "COPY_HELD");
  const char *query = by_copy ? trilha_sql_sqlite_outbox_copy_unanswered : trilha_sql_sqlite_outbox_held_by;
  trilha_status status = trilha_sqlite_outbox_kept(c, prefix, query, &look, err);
  if (status != TRILHA_OK) return status;
  if (!by_copy) sqlite3_bind_int64(look, 1, outcome->lease->aggregate_id);
  if (!by_copy) sqlite3_bind_int64(look, 2, outcome->next_sequence);
  return trilha_sqlite_step(c, look, ret_held, err);
}

/* A lane that was put aside is woken by whoever ends its hold; else it is due now, or after its pause. */
static int64_t due_after(const trilha_lane_outcome *outcome, bool aside, int64_t now_us) {
  if (aside) return LANE_ASIDE_US;
  return now_us + outcome->delay_ms * 1000;
}

static trilha_status message_stands(trilha_sqlite_connection *c, const char *prefix, const trilha_lane_outcome *outcome,
                                    bool *ret_stands, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *look = NULL;
  *ret_stands = outcome->last == NULL || outcome->last->message_id[0] == '\0'; /* a malformed id names nothing */
  if (*ret_stands) return TRILHA_OK;
  trilha_status status = trilha_sqlite_outbox_kept(c, prefix, trilha_sql_sqlite_outbox_message_stands, &look, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(look, 1, outcome->lease->aggregate_id);
  sqlite3_bind_int64(look, 2, outcome->last->aggregate_sequence);
  trilha_sqlite_bind(look, 3, trilha_text_of(outcome->last->message_id));
  return trilha_sqlite_step(c, look, ret_stands, err);
}

static trilha_status note_attempt(trilha_sqlite_connection *c, const char *prefix, int64_t destination, int64_t now_us,
                                  const trilha_lane_outcome *outcome, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *add = NULL;
  const trilha_status status = trilha_sqlite_outbox_kept(c, prefix, trilha_sql_sqlite_outbox_attempt_add, &add, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(add, 1, destination);
  sqlite3_bind_int64(add, 2, outcome->lease->aggregate_id);
  sqlite3_bind_int64(add, 3, outcome->next_sequence);
  sqlite3_bind_int64(add, 4, outcome->lease->token);
  sqlite3_bind_int64(add, 5, now_us);
  trilha_sqlite_bind(add, 6, outcome->code);
  trilha_sqlite_bind(add, 7, outcome->text);
  for (int i = 0; i < TRILHA_CAUSE_COLUMNS; i++) trilha_sqlite_bind(add, 8 + i, trilha_cause_column(outcome->cause, i));
  return trilha_sqlite_outbox_run(c, add, NULL, err);
}

static trilha_status settle_one(trilha_sqlite_connection *c, const char *prefix, int64_t destination, int64_t now_us,
                                trilha_lane_outcome *outcome, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *settle = NULL;
  const bool failed = trilha_outcome_is_failure(outcome->kind), has_cause = trilha_outcome_has_cause(outcome->kind);
  bool stands = false, aside = false;
  int changes = 0;
  outcome->settled = outcome->parked = false;
  trilha_status status = message_stands(c, prefix, outcome, &stands, err);
  if (status != TRILHA_OK || !stands) return status;
  status = is_held(c, prefix, outcome, &aside, err);
  if (status == TRILHA_OK && outcome->kind == TRILHA_LANE_DRAINED)
    status = try_park(c, prefix, destination, outcome, err);
  if (status == TRILHA_OK && failed) status = note_attempt(c, prefix, destination, now_us, outcome, err);
  if (status != TRILHA_OK || outcome->parked) return status;
  status = trilha_sqlite_outbox_kept(c, prefix, trilha_sql_sqlite_outbox_settle, &settle, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(settle, 1, destination);
  sqlite3_bind_int64(settle, 2, outcome->lease->aggregate_id);
  sqlite3_bind_int64(settle, 3, outcome->lease->token);
  trilha_sqlite_bind(settle, 4, outcome->kind == TRILHA_LANE_DEAD ? TRILHA_TEXT("X") : TRILHA_TEXT("R"));
  sqlite3_bind_int64(settle, 5, outcome->next_sequence);
  sqlite3_bind_int64(settle, 6, failed && outcome->kind != TRILHA_LANE_SPARED ? 1 : 0);
  sqlite3_bind_int64(settle, 7, due_after(outcome, aside, now_us));
  trilha_sqlite_bind(settle, 8, has_cause ? outcome->code : (trilha_text){0});
  trilha_sqlite_bind(settle, 9, has_cause ? outcome->text : (trilha_text){0});
  if (failed)
    sqlite3_bind_int64(settle, 10, now_us);
  else
    sqlite3_bind_null(settle, 10);
  status = trilha_sqlite_outbox_run(c, settle, &changes, err);
  outcome->settled = status == TRILHA_OK && changes == 1;
  return status;
}

trilha_status trilha_sqlite_outbox_settle(trilha_outbox_store *store, trilha_text destination,
                                          trilha_lane_outcome *outcomes, size_t count, trilha_breaker_set *set,
                                          trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  trilha_sqlite_connection *c = NULL;
  int64_t number = 0;
  trilha_status status = trilha_sqlite_outbox_begin(o, &c, err);
  if (status != TRILHA_OK) return status;
  int64_t now_us = trilha_clock_wall_us();
  status = trilha_sqlite_outbox_destination(c, o->prefix, destination, &number, err);
  if (status == TRILHA_OK && set != NULL) status = trilha_sqlite_breakers_write(c, o->prefix, number, set, err);
  for (size_t i = 0; status == TRILHA_OK && (set == NULL || set->stored) && i < count; i++) {
    status = settle_one(c, o->prefix, number, now_us, &outcomes[i], err);
    if (status == TRILHA_OK) status = note_delivered(c, o->prefix, number, now_us, &outcomes[i], err);
  }
  return trilha_sqlite_outbox_end(o, status, err);
}
