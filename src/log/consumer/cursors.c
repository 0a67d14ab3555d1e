/* consumer/cursors: where a consumer begins, and stopping it when a cursor was lost or does not fit the log. */
#include "base/error.h"
#include "consumer/consumer_internal.h"
#include "consumer/kafka/handover.h"
#include "store/operator.h"
#include "trilha/private/bindings.h"

static trilha_deadline soon(void) {
  return trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS);
}

static bool has_explicit_start(const trilha_consumer *c) {
  return c->options.from == TRILHA_FROM_START || c->options.from == TRILHA_FROM_SEQUENCE;
}

static trilha_status read_cursors(trilha_consumer *c, trilha_cursor *cursors, trilha_error *err) {
  for (size_t i = 0; i < c->options.type_count; i++) cursors[i] = (trilha_cursor){.tipo = c->types[i]};
  return c->store->delivery->cursors_read(c->store, c->options.colonia, cursors, c->options.type_count, soon(), err);
}

/* --- problems --------------------------------------------------------------------------------------------------- */

static void add_cursor(trilha_fields *fields, const trilha_consumer *c, const trilha_cursor *cursor) {
  trilha_fields_text(fields, "colonia", c->options.colonia);
  trilha_fields_text(fields, "tipo", cursor->tipo);
  trilha_fields_i64(fields, "last_sequence", cursor->last_sequence);
  trilha_fields_i64(fields, "resume_after", cursor->resume_after);
}

static trilha_status report(const trilha_consumer *c, const trilha_cursor *cursor, trilha_error *err) {
  static const struct {
    const char *code, *text;
  } problems[] = {[TRILHA_CURSOR_LOST] = {"CURSOR_LOST", "was deleted"},
                  [TRILHA_CURSOR_AHEAD] = {"CURSOR_AHEAD", "is beyond the end of the log"},
                  [TRILHA_CURSOR_DIVERGED] = {"CURSOR_DIVERGED", "is past events that it never saw"}};
  trilha_error own = {0};
  trilha_error_set(&own, TRILHA_CORRUPT, problems[cursor->problem].code,
                   "the cursor of %.*s (at %lld) %s, so events would be skipped; to resume after event %lld, run: "
                   "`trilha consumers repair --colony %.*s --reason TEXT`",
                   (int)cursor->tipo.size, cursor->tipo.data, (long long)cursor->last_sequence,
                   problems[cursor->problem].text, (long long)cursor->resume_after, (int)c->options.colonia.size,
                   c->options.colonia.data);
  trilha_fields fields = {0};
  add_cursor(&fields, c, cursor);
  trilha_fields_error(&fields, &own);
  trilha_emit(&c->diagnostics, TRILHA_ERROR, "consumer.cursor_invalid",
              "a cursor is missing or inconsistent with the log; the consumer stops", &fields);
  return trilha_error_copy(err, &own);
}

trilha_status trilha_consumer_check_cursors(trilha_consumer *c, trilha_error *err) {
  trilha_cursor cursors[TRILHA_CONSUMER_TYPES_MAX];
  trilha_status status = read_cursors(c, cursors, err);
  for (size_t i = 0; i < c->options.type_count && status == TRILHA_OK; i++)
    if (cursors[i].problem != TRILHA_CURSOR_FITS) status = report(c, &cursors[i], err);
  return status;
}

/* Deleting a cursor and starting with an explicit position is how an operator consumes a type again. */
static bool may_seed_again(const trilha_consumer *c, const trilha_cursor *cursor) {
  return cursor->problem == TRILHA_CURSOR_LOST && has_explicit_start(c) && !c->has_begun;
}

/* --- seeding ---------------------------------------------------------------------------------------------------- */

static void warn_of_lost_cursors(const trilha_consumer *c) {
  for (size_t i = 0; i < c->options.type_count; i++) {
    if (c->positions[i].problem != TRILHA_CURSOR_LOST) continue;
    trilha_fields fields = {0};
    add_cursor(&fields, c, &c->positions[i]);
    trilha_emit(&c->diagnostics, TRILHA_WARNING, "consumer.cursor_reseeded",
                "a cursor was deleted; it restarts at the consumer's configured start position", &fields);
  }
}

/* An explicit position is an operator's choice and is audited; the end of the log is not. */
static trilha_status store_seeds(trilha_consumer *c, const trilha_lease *lease, const trilha_cursor *cursors,
                                 size_t count, trilha_error *err) {
  TRILHA_BUFFER_SCOPED metadata;
  trilha_buffer_init(&metadata, 0);
  trilha_buffer_add_format(&metadata, "{\"last_sequence\":\"%lld\",\"cursors\":%zu}", (long long)cursors->last_sequence,
                           count);
  const trilha_audit_row audit = {.entity = TRILHA_TEXT("Consumer"),
                                  .entity_id = c->options.colonia,
                                  .change_type = TRILHA_TEXT("Created"),
                                  .action = TRILHA_TEXT("trilha.consumer.positioned"),
                                  .user = trilha_text_of(c->holder),
                                  .metadata = trilha_buffer_text(&metadata)};
  trilha_status status = trilha_buffer_check(&metadata, err);
  if (status != TRILHA_OK) return status;
  return c->store->delivery->cursors_seed(c->store, lease, cursors, count, has_explicit_start(c) ? &audit : NULL,
                                          soon(), err);
}

/* In a detached copy of a database, production's configuration must not deliver production's events. */
static trilha_status skip_inherited(trilha_consumer *c, trilha_cursor *cursors, size_t count, trilha_error *err) {
  int64_t inherited = 0;
  const trilha_statement_call call = trilha_sql_log_inherited_into(&inherited);
  trilha_status status = c->options.from == TRILHA_FROM_NOW ? TRILHA_OK : trilha_statement_on_log(c->store, call, err);
  if (status != TRILHA_OK || cursors->last_sequence >= inherited) return status;
  for (size_t i = 0; i < count; i++) cursors[i].last_sequence = inherited;
  trilha_fields fields = {0};
  add_cursor(&fields, c, cursors);
  trilha_emit(&c->diagnostics, TRILHA_WARNING, "consumer.inherited_skipped",
              "this database is a detached copy; a new cursor starts after the events that it inherited", &fields);
  return TRILHA_OK;
}

/* One bit for each of c->positions that has no cursor. */
static uint64_t absent_types(const trilha_consumer *c) {
  uint64_t absent = 0;
  for (size_t i = 0; i < c->options.type_count; i++) absent |= (uint64_t)!c->positions[i].present << i;
  return absent;
}

/* Creates the cursors that c->positions lacks; c->mark is the end of the log. */
static trilha_status seed(trilha_consumer *c, const trilha_lease *lease, trilha_error *err) {
  const int64_t log_end = c->mark.sequence_number;
  int64_t sequence = c->options.from == TRILHA_FROM_NOW ? log_end : 0;
  if (c->options.from == TRILHA_FROM_SEQUENCE) sequence = c->options.from_sequence - 1;
  /* A failover may have shortened the log since the startup. */
  if (c->options.from == TRILHA_FROM_STARTUP)
    sequence = c->options.from_sequence <= log_end ? c->options.from_sequence - 1 : log_end;
  trilha_cursor absent[TRILHA_CONSUMER_TYPES_MAX];
  size_t count = 0;
  for (size_t i = 0; i < c->options.type_count; i++)
    if (!c->positions[i].present) absent[count++] = (trilha_cursor){.tipo = c->types[i], .last_sequence = sequence};
  if (count == 0) return TRILHA_OK;
  if (sequence > log_end)
    return trilha_error_set(err, TRILHA_USAGE, "CONSUMER_OPTION_INVALID",
                            "cannot start at event %lld: the log ends at %lld", (long long)sequence + 1,
                            (long long)log_end);
  trilha_status status = skip_inherited(c, absent, count, err);
  if (status == TRILHA_OK) status = trilha_kafka_place_new_cursors(c, absent, count, err);
  if (status == TRILHA_OK) status = store_seeds(c, lease, absent, count, err);
  if (status != TRILHA_OK) return status;
  warn_of_lost_cursors(c);
  return read_cursors(c, c->positions, err);
}

trilha_status trilha_consumer_seed_missing(trilha_consumer *c, trilha_error *err) {
  const trilha_delivery_operations *op = c->store->delivery;
  const trilha_lease none = {.colonia = c->options.colonia, .grupo = c->options.grupo};
  if (c->feed != NULL) return TRILHA_OK;
  trilha_status status = read_cursors(c, c->positions, err);
  const uint64_t absent = absent_types(c);
  if (status != TRILHA_OK || absent == 0) return status;
  /* The lease's holder decides about a cursor that was lost. */
  for (size_t i = 0; i < c->options.type_count; i++)
    if (c->positions[i].problem == TRILHA_CURSOR_LOST) return TRILHA_OK;
  c->mark = (trilha_log_mark){0};
  status = op->cursors_prepare(c->store, c->options.colonia, soon(), err);
  if (status == TRILHA_OK) status = op->log_verify(c->store, &c->mark, soon(), err);
  if (status == TRILHA_OK) status = seed(c, &none, err);
  if (status == TRILHA_OK) c->seeded_early |= absent;
  return status;
}

trilha_status trilha_consumer_read_positions(trilha_consumer *c, trilha_error *err) {
  for (size_t i = 0; i < c->options.type_count; i++) c->moves[i] = (trilha_cursor){0};
  c->move_count = 0;
  /* After a failover or a pause of this process, another may hold the lease long before a renewal shows that. */
  c->mark = (trilha_log_mark){.lease = &c->lease};
  /* The mark first: if the log goes back after the cursors were checked, the next page notices. */
  trilha_status status = c->store->delivery->log_verify(c->store, &c->mark, soon(), err);
  if (status == TRILHA_OK) status = read_cursors(c, c->positions, err);
  for (size_t i = 0; i < c->options.type_count && status == TRILHA_OK; i++)
    if (c->positions[i].problem != TRILHA_CURSOR_FITS && !may_seed_again(c, &c->positions[i]))
      status = report(c, &c->positions[i], err);
  const uint64_t seeded = absent_types(c) | c->seeded_early;
  for (size_t i = 0; i < c->options.type_count; i++) c->everything[i] = (seeded >> i & 1) != 0 && has_explicit_start(c);
  if (status == TRILHA_OK) status = seed(c, &c->lease, err);
  if (status == TRILHA_OK) c->seeded_early = 0;
  c->has_begun |= status == TRILHA_OK;
  return status;
}
