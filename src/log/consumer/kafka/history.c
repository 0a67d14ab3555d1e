/* consumer/kafka/history: loads what the store knows about a consumer's types in Kafka. */
#include "base/error.h"
#include "consumer/kafka/handover.h"

uint64_t trilha_kafka_type_bit(const trilha_consumer *c, trilha_text tipo) {
  for (size_t i = 0; i < c->options.type_count; i++)
    if (trilha_text_equal(c->types[i], tipo)) return (uint64_t)1 << i;
  return 0;
}

bool trilha_kafka_feeds_subscriptions(const trilha_consumer *c) {
  return c->feed != NULL && trilha_text_is(c->options.grupo, TRILHA_KAFKA_SUBSCRIPTIONS_GROUP);
}

/* Rows come by group. NULL: no memory. */
static trilha_kafka_group *group_named(trilha_kafka_history *h, trilha_text name) {
  if (h->group_count > 0 && trilha_text_equal(h->groups[h->group_count - 1].name, name))
    return &h->groups[h->group_count - 1];
  const trilha_kafka_group group = {
      .name = {trilha_arena_copy(&h->arena, name), name.size},
      .is_own = h->consumer->feed != NULL && trilha_text_equal(name, h->consumer->options.grupo)};
  trilha_buffer_append(&h->group_memory, &group, sizeof group);
  h->groups = (trilha_kafka_group *)(void *)h->group_memory.data;
  return group.name.data == NULL || h->group_memory.failed != TRILHA_OK ? NULL : &h->groups[h->group_count++];
}

static trilha_status take_offset(void *user, const trilha_sql_kafka_type_offsets_row *row, trilha_error *err) {
  trilha_kafka_history *h = user;
  if (trilha_text_is(row->grupo, TRILHA_KAFKA_SUBSCRIPTIONS_GROUP) != trilha_kafka_feeds_subscriptions(h->consumer))
    return TRILHA_OK;
  trilha_kafka_group *group = group_named(h, row->grupo);
  if (group == NULL) return trilha_error_no_memory(err);
  const uint64_t type = trilha_kafka_type_bit(h->consumer, row->tipo);
  const bool holds = row->active && (group->is_own || !row->retired);
  group->knows_other_types |= type == 0;
  if (type == 0) return TRILHA_OK;
  group->known |= type;
  if (holds) group->held |= type;
  const trilha_kafka_offset offset = {
      .group = h->group_count - 1,
      .type = (size_t)__builtin_ctzll(type),
      .topic = {trilha_arena_copy(&h->arena, row->topic), row->topic.size},
      .partition = row->part,
      .next = row->next_offset,
      .end = row->end_offset,
      .in_kafka = row->in_kafka,
      .anchors = {.checked = {row->anchor_offset, row->anchor_hash}, .last = {row->last_offset, row->last_hash}},
      .active = row->active,
      .retired = row->retired,
      .is_source = row->is_source,
      .is_planned = row->is_planned};
  trilha_buffer_append(&h->offset_memory, &offset, sizeof offset);
  return offset.topic.data == NULL ? trilha_error_no_memory(err) : trilha_buffer_check(&h->offset_memory, err);
}

trilha_status trilha_kafka_history_load(const trilha_consumer *c, trilha_kafka_history *h, trilha_error *err) {
  const trilha_sql_kafka_note_sources_params colonia = {.colonia = c->options.colonia};
  const trilha_statement_call note = trilha_sql_kafka_note_sources(&colonia);
  const trilha_statement_call list = trilha_sql_kafka_type_offsets(&colonia, take_offset, h);
  *h = (trilha_kafka_history){.consumer = c};
  trilha_status status = trilha_statement_on_log(c->store, note, err);
  if (status == TRILHA_OK) status = trilha_statement_on_log(c->store, list, err);
  if (status != TRILHA_OK) return status;
  h->offsets = (trilha_kafka_offset *)(void *)h->offset_memory.data;
  h->offset_count = h->offset_memory.size / sizeof *h->offsets;
  uint64_t held_by_others = 0;
  for (size_t i = 0; i < h->group_count; i++) {
    const trilha_kafka_group *group = &h->groups[i];
    h->known |= group->known;
    if (group->is_own) {
      h->held = group->held;
    } else {
      h->shared |= held_by_others & group->held;
      held_by_others |= group->held;
    }
  }
  return TRILHA_OK;
}

void trilha_kafka_history_done(trilha_kafka_history *h) {
  trilha_buffer_done(&h->group_memory);
  trilha_buffer_done(&h->offset_memory);
  trilha_arena_done(&h->arena);
}

static trilha_status take_fed(void *user, const trilha_sql_kafka_feeds_row *row, trilha_error *err) {
  trilha_kafka_fed *fed = user;
  const uint64_t type = trilha_kafka_type_bit(fed->consumer, row->tipo);
  if (type == 0) return TRILHA_OK;
  fed->types |= type;
  fed->log_sequence[__builtin_ctzll(type)] = row->log_sequence;
  if (row->ids_complete) fed->ids_complete |= type;
  if (row->cursor_moved) fed->cursor_moved |= type;
  if (row->positioned) fed->positioned |= type;
  return TRILHA_OK;
}

trilha_status trilha_kafka_fed_load(const trilha_consumer *c, trilha_kafka_fed *ret_fed, trilha_error *err) {
  const trilha_sql_kafka_feeds_params colonia = {.colonia = c->options.colonia};
  const trilha_statement_call call = trilha_sql_kafka_feeds(&colonia, take_fed, ret_fed);
  *ret_fed = (trilha_kafka_fed){.consumer = c};
  return trilha_statement_on_log(c->store, call, err);
}
