/* consumer/kafka/handover: waits for a type's previous reader and takes the type from it. See handover.h. */
#include "consumer/kafka/handover.h"

#include "base/error.h"
#include "base/fault.h"
#include "consumer/kafka/operate.h"
#include "store/restore.h"

typedef struct readers {
  const trilha_consumer *consumer;
  const trilha_kafka_history *history;
  trilha_kafka_wait *wait;
} readers;

static uint64_t shared_with(const trilha_kafka_history *h, trilha_lease_mark group) {
  for (size_t i = 0; i < h->group_count; i++)
    if (trilha_lease_mark_equal(trilha_lease_mark_of(&h->groups[i].name, 1), group))
      return h->shared | (h->held & h->groups[i].held);
  return h->shared;
}

/* The members that feed subscriptions do not count. */
static bool is_member(trilha_lease_name lease) {
  const trilha_text subscriptions = TRILHA_TEXT(TRILHA_KAFKA_SUBSCRIPTIONS_GROUP);
  return lease.kind == TRILHA_LEASE_OF_MEMBER &&
         !trilha_lease_mark_equal(lease.group, trilha_lease_mark_of(&subscriptions, 1));
}

static bool is_in_the_way(const readers *r, trilha_lease_name lease, uint64_t type) {
  const trilha_kafka_feed *f = r->consumer->feed;
  if (!is_member(lease)) return lease.kind == TRILHA_LEASE_OF_CURSORS && f != NULL;
  if (f == NULL) return true;
  return !trilha_lease_mark_equal(lease.group, f->member.group) && (shared_with(r->history, lease.group) & type) == 0;
}

static trilha_status note_reader(void *user, const trilha_handler_row *row, trilha_error *err) {
  readers *r = user;
  if (!row->live || !trilha_text_equal(row->colonia, r->consumer->options.colonia)) return TRILHA_OK;
  const uint64_t type = trilha_kafka_type_bit(r->consumer, row->tipo);
  if (type == 0 || !is_in_the_way(r, trilha_lease_name_parse(row->grupo), type)) return TRILHA_OK;
  r->wait->types |= type;
  trilha_restore_copy_text(r->wait->holder, sizeof r->wait->holder, row->holder);
  return TRILHA_OK;
}

trilha_status trilha_kafka_await_readers(const trilha_consumer *c, const trilha_kafka_history *h,
                                         trilha_kafka_wait *ret_wait, trilha_error *err) {
  readers r = {c, h, ret_wait};
  *ret_wait = (trilha_kafka_wait){0};
  return c->store->delivery->handlers_list(c->store, trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS), note_reader, &r,
                                           err);
}

typedef struct consumer_list {
  trilha_consumer_state *items;
  size_t count;
} consumer_list;

static trilha_status describe_cursors(void *user, const trilha_handler_row *row, trilha_error *err) {
  const consumer_list *list = user;
  if (!row->live || !is_member(trilha_lease_name_parse(row->grupo))) return TRILHA_OK;
  for (trilha_consumer_state *c = list->items; c < list->items + list->count; c++)
    if (c->holder != NULL && !c->needs_repair && !c->is_subscription && strcmp(c->state, "held") != 0 &&
        trilha_text_is(row->colonia, c->colonia) && trilha_text_is(row->tipo, c->tipo))
      c->state = "standby";
  return TRILHA_OK;
}

trilha_status trilha_kafka_standby_describe(trilha_store *store, trilha_consumer_state *items, size_t count,
                                            trilha_error *err) {
  consumer_list list = {items, count};
  const bool has_both_feeds = count > 0 && items[0].kafka == NULL && items[count - 1].kafka != NULL;
  if (!has_both_feeds) return TRILHA_OK;
  return store->delivery->handlers_list(store, trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS), describe_cursors, &list,
                                        err);
}

static trilha_status park(const trilha_consumer *c, const trilha_kafka_group *from, size_t type, bool retire,
                          trilha_error *err) {
  const trilha_sql_kafka_park_params params = {
      .colonia = c->options.colonia, .grupo = from->name, .tipo = c->types[type], .retire = retire};
  trilha_status status = trilha_statement_on_log(c->store, trilha_sql_kafka_park(&params), err);
  const trilha_sql_kafka_take_over_params successor = {
      .colonia = c->options.colonia, .from_grupo = from->name, .tipo = c->types[type], .grupo = c->options.grupo};
  if (status == TRILHA_OK && TRILHA_FAULT("kafka.handover.after_park"))
    status = trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point");
  if (status == TRILHA_OK && c->feed != NULL)
    status = trilha_statement_on_log(c->store, trilha_sql_kafka_take_over(&successor), err);
  if (status != TRILHA_OK || !trilha_has_bit(from->held, type)) return status;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", c->options.colonia);
  trilha_fields_text(&fields, "tipo", c->types[type]);
  trilha_fields_text(&fields, "grupo", from->name);
  trilha_emit(&c->diagnostics, TRILHA_WARNING, "kafka.type_taken_over",
              "this consumer continues where the named group stopped with this type; if both need every event, give "
              "each its own colony",
              &fields);
  return TRILHA_OK;
}

trilha_status trilha_kafka_park_others(const trilha_kafka_history *h, uint64_t types, bool retire, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; i < h->group_count; i++)
    for (size_t type = 0; status == TRILHA_OK && type < h->consumer->options.type_count; type++)
      if (!h->groups[i].is_own && trilha_has_bit(h->groups[i].known & types, type))
        status = park(h->consumer, &h->groups[i], type, retire, err);
  return status;
}

/* A group with a known loss is not retired, so that the health checks go on reporting it. The offsets are read again
 * after parking, because a handler's transaction may have committed meanwhile. */
static trilha_status take_from_groups(trilha_kafka_feed *f, const trilha_kafka_history *h, uint64_t types,
                                      trilha_error *err) {
  TRILHA_KAFKA_HISTORY_SCOPED parked = {0};
  uint64_t elsewhere = 0;
  bool lost = false;
  for (size_t i = 0; i < h->group_count; i++)
    if (!h->groups[i].is_own) elsewhere |= h->groups[i].known & types;
  if (elsewhere == 0) return TRILHA_OK;
  trilha_status status = trilha_kafka_carry(f, h, elsewhere, &lost, err);
  if (status == TRILHA_OK) status = trilha_kafka_park_others(h, elsewhere, !lost, err);
  if (status == TRILHA_OK) status = trilha_kafka_history_load(f->consumer, &parked, err);
  return status == TRILHA_OK ? trilha_kafka_carry(f, &parked, elsewhere, &lost, err) : status;
}

trilha_status trilha_kafka_take_over(trilha_kafka_feed *f, trilha_kafka_wait *ret_wait, trilha_error *err) {
  TRILHA_KAFKA_HISTORY_SCOPED h = {0};
  if (trilha_kafka_feeds_subscriptions(f->consumer)) return TRILHA_OK;
  trilha_status status = trilha_kafka_history_load(f->consumer, &h, err);
  if (status == TRILHA_OK) status = trilha_kafka_await_readers(f->consumer, &h, ret_wait, err);
  if (status != TRILHA_OK || ret_wait->types != 0) return status;
  status = take_from_groups(f, &h, ~(h.held | h.shared), err);
  if (status == TRILHA_OK) status = trilha_kafka_begin_feed(f, UINT64_MAX, h.held, err);
  if (status == TRILHA_OK) status = trilha_kafka_read_cursors(f, err);
  return status == TRILHA_OK ? trilha_kafka_find_predecessors(f, err) : status;
}
