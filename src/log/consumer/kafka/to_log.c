/* consumer/kafka/to_log: a consumer of the log continues where its colony stopped in Kafka.
 *
 * Offsets do not translate into a cursor, but the handled ids do. The cursor passes the events at the start that were
 * handled, and each later one is stored as finished ahead, as a concurrent consumer would have left it. */
#include "base/error.h"
#include "bus/import.h"
#include "consumer/kafka/handover.h"
#include "json/json.h"

static trilha_deadline soon(void) {
  return trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS);
}

typedef struct page {
  unsigned char ids[TRILHA_CONSUMER_PAGE_ROWS][16];
  int64_t sequences[TRILHA_CONSUMER_PAGE_ROWS];
  bool failed[TRILHA_CONSUMER_PAGE_ROWS]; /* it has a dead letter, which finishing the event would resolve */
  bool handled[TRILHA_CONSUMER_PAGE_ROWS];
  size_t count;
  bool has_own; /* one of them was published here, and is no copy for a dead letter */
} page;

static trilha_status take_event(void *user, const trilha_due_row *row, trilha_error *err) {
  page *p = user;
  memcpy(p->ids[p->count], row->event->event_id, sizeof *p->ids);
  p->sequences[p->count] = row->event->sequence_number;
  p->failed[p->count++] = row->attempts > 0;
  p->has_own |= !trilha_is_imported(row->event);
  return TRILHA_OK;
}

static trilha_status next_page(trilha_consumer *c, trilha_cursor *after, page *p, trilha_error *err) {
  int64_t scanned_to = 0;
  *p = (page){0};
  const trilha_status status =
      c->store->delivery->events_due(c->store, c->options.colonia, after, 1, &c->mark, TRILHA_CONSUMER_PAGE_ROWS,
                                     soon(), take_event, p, &scanned_to, err);
  if (p->count > 0) after->last_sequence = p->sequences[p->count - 1];
  return status;
}

/* Without all the ids, an event of this log after the cursor would be either repeated or skipped. */
static trilha_status refuse_if_events_follow(trilha_consumer *c, trilha_cursor after, trilha_error *err) {
  page p;
  trilha_status status;
  do status = next_page(c, &after, &p, err);
  while (status == TRILHA_OK && p.count > 0 && !p.has_own);
  if (status != TRILHA_OK || !p.has_own) return status;
#define CAUSE "the colony last read %s from Kafka, and the store does not have the ids of all events handled there; "
  if (!after.present)
    return trilha_error_set(
        err, TRILHA_USAGE, "KAFKA_PROGRESS_UNKNOWN",
        CAUSE
        "start it with the first event that it may not have handled: `trilha consume --from NUMBER`, "
        "or the option `from`",
        after.tipo.data);
  return trilha_error_set(err, TRILHA_USAGE, "KAFKA_PROGRESS_UNKNOWN",
                          CAUSE
                          "name an event up to which it has handled all: `trilha consumers move --colony %s --type %s "
                          "--after NUMBER --reason TEXT`",
                          after.tipo.data, c->options.colonia.data, after.tipo.data);
#undef CAUSE
}

trilha_status trilha_kafka_place_new_cursors(trilha_consumer *c, trilha_cursor *cursors, size_t count,
                                             trilha_error *err) {
  TRILHA_KAFKA_HISTORY_SCOPED h = {0};
  trilha_kafka_fed fed;
  trilha_status status = trilha_kafka_fed_load(c, &fed, err);
  /* Members of 0.3.0 recorded no feed. A cursor at the end of the log would skip what they left unread. */
  if (status == TRILHA_OK && c->options.from != TRILHA_FROM_START) status = trilha_kafka_history_load(c, &h, err);
  for (size_t i = 0; status == TRILHA_OK && i < h.group_count; i++) fed.positioned |= h.groups[i].held;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    const size_t type = trilha_consumer_type(c, cursors[i].tipo.data);
    const trilha_cursor began = {cursors[i].tipo, fed.log_sequence[type]};
    if (!trilha_has_bit(fed.positioned, type) || c->positions[type].problem == TRILHA_CURSOR_LOST) continue;
    if (trilha_has_bit(fed.ids_complete, type))
      cursors[i] = began;
    else if (c->options.from != TRILHA_FROM_SEQUENCE)
      status = refuse_if_events_follow(c, began, err);
  }
  return status;
}

static trilha_status find_handled(const trilha_kafka_history *h, size_t type, page *p, trilha_error *err) {
  trilha_store *store = h->consumer->store;
  const trilha_kafka_ids ids = {(const unsigned char(*)[16])p->ids, p->sequences, p->count};
  bool seen[TRILHA_CONSUMER_PAGE_ROWS];
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < h->group_count; i++) {
    const trilha_kafka_partition group = {h->consumer->options.colonia, h->groups[i].name};
    if (!trilha_has_bit(h->groups[i].known, type)) continue;
    status = store->delivery->kafka->seen(store, &group, &ids, seen, err);
    for (size_t k = 0; status == TRILHA_OK && k < p->count; k++) p->handled[k] |= seen[k];
  }
  return status;
}

/* Moves the cursor to the last success among the page's first `count` events. */
static trilha_status advance(trilha_consumer *c, trilha_cursor *cursor, const page *p, size_t count,
                             trilha_error *err) {
  while (count > 0 && p->failed[count - 1]) count--;
  if (count == 0) return TRILHA_OK;
  cursor->last_sequence = p->sequences[count - 1];
  const trilha_status status =
      c->store->delivery->cursors_advance(c->store, &c->lease, cursor, 1, &p->ids[count - 1], 1, soon(), err);
  c->lease.writes += status == TRILHA_OK;
  return status;
}

static void open_item(trilha_buffer *list, trilha_text tipo, int64_t sequence_number) {
  trilha_buffer_add_string(list, list->size == 0 ? "[[" : "],[");
  trilha_json_write_string(list, tipo);
  trilha_buffer_add_format(list, ",%lld", (long long)sequence_number);
}

static trilha_status finish_ahead(trilha_consumer *c, const trilha_cursor *cursor, const page *p, trilha_error *err) {
  TRILHA_BUFFER_SCOPED cursors = {0};
  TRILHA_BUFFER_SCOPED rows = {0};
  for (size_t i = 0; i < p->count; i++) {
    if (!p->handled[i] || p->failed[i] || p->sequences[i] <= cursor->last_sequence) continue;
    char id[TRILHA_UUID_TEXT_SIZE];
    trilha_uuid_format(p->ids[i], id);
    open_item(&rows, cursor->tipo, p->sequences[i]);
    trilha_buffer_add_format(&rows, ",\"%s\",1,0", id);
  }
  if (rows.size == 0) return trilha_buffer_check(&rows, err);
  open_item(&cursors, cursor->tipo, cursor->last_sequence);
  trilha_buffer_add_string(&cursors, "]]");
  trilha_buffer_add_string(&rows, "]]");
  const trilha_sql_window_store_params params = {.lease = c->lease,
                                                 .writes = c->lease.writes,
                                                 .cursors = trilha_buffer_text(&cursors),
                                                 .rows = trilha_buffer_text(&rows),
                                                 .committed = TRILHA_TEXT("[]")};
  int64_t stored = -1;
  const trilha_statement_call call = trilha_sql_window_store_into(&params, &stored);
  trilha_status status = trilha_buffer_check(&rows, err);
  if (status == TRILHA_OK) status = trilha_buffer_check(&cursors, err);
  if (status == TRILHA_OK) status = trilha_statement_on_log(c->store, call, err);
  if (status == TRILHA_OK && stored < 0) status = trilha_consumer_lease_lost(err);
  c->lease.writes += status == TRILHA_OK;
  return status;
}

static trilha_status carry_type(trilha_consumer *c, const trilha_kafka_history *h, size_t type, trilha_error *err) {
  const trilha_sql_kafka_feed_end_params params = {.colonia = c->options.colonia, .tipo = c->types[type]};
  const trilha_statement_call end = trilha_sql_kafka_feed_end(&params);
  trilha_cursor *cursor = &c->positions[type], read = *cursor;
  trilha_status status = TRILHA_OK;
  page p;
  c->everything[type] = false;
  for (bool has_gap = false; status == TRILHA_OK && !trilha_consumer_must_end(c);) {
    status = next_page(c, &read, &p, err);
    if (status == TRILHA_OK && p.count == 0) return trilha_statement_on_log(c->store, end, err);
    if (status == TRILHA_OK) status = find_handled(h, type, &p, err);
    size_t passed = 0;
    while (!has_gap && passed < p.count && (p.handled[passed] || p.failed[passed])) passed++;
    has_gap = passed < p.count;
    if (status == TRILHA_OK) status = advance(c, cursor, &p, passed, err);
    if (status == TRILHA_OK) status = finish_ahead(c, cursor, &p, err);
  }
  return status;
}

static trilha_status await_members(trilha_consumer *c, trilha_error *err) {
  trilha_kafka_wait wait;
  trilha_status status = trilha_kafka_await_readers(c, NULL, &wait, err);
  if (status != TRILHA_OK || wait.types == 0) return status;
  trilha_kafka_log_standing_by(c, wait.holder);
  atomic_store(&c->resumed, true);
  while (status == TRILHA_OK && wait.types != 0 && !trilha_consumer_must_end(c)) {
    trilha_consumer_pause(c, c->options.lease_ms / 10);
    status = trilha_kafka_await_readers(c, NULL, &wait, err);
  }
  atomic_store(&c->resumed, false);
  return status;
}

trilha_status trilha_kafka_return_to_log(trilha_consumer *c, trilha_error *err) {
  TRILHA_KAFKA_HISTORY_SCOPED h = {0};
  trilha_kafka_fed fed = {0};
  trilha_status status = await_members(c, err);
  if (status == TRILHA_OK) status = trilha_kafka_fed_load(c, &fed, err);
  if (status != TRILHA_OK || fed.types == 0 || trilha_consumer_must_end(c)) return status;
  for (size_t i = 0; status == TRILHA_OK && i < c->options.type_count; i++)
    if (trilha_has_bit(fed.positioned & ~fed.ids_complete & ~fed.cursor_moved, i))
      status = refuse_if_events_follow(c, c->positions[i], err);
  if (status == TRILHA_OK) status = trilha_kafka_history_load(c, &h, err);
  if (status == TRILHA_OK) status = trilha_kafka_park_others(&h, fed.types, false, err);
  if (status == TRILHA_OK) status = trilha_consumer_begin_turn(c, err);
  for (size_t i = 0; status == TRILHA_OK && i < c->options.type_count; i++)
    if (trilha_has_bit(fed.types, i)) status = carry_type(c, &h, i, err);
  return status;
}
