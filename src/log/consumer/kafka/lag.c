/* consumer/kafka/lag: lists the partitions' positions beside the cursors, and keeps their ends current. */
#include <stdio.h>

#include "base/error.h"
#include "consumer/kafka/kafka_internal.h"

typedef struct listing {
  trilha_consumer_visit visit;
  void *user;
} listing;

static trilha_status as_cursor(void *user, const trilha_kafka_position *position, trilha_error *err) {
  const listing *l = user;
  const trilha_kafka_partition *p = &position->partition;
  char name[300];
  (void)snprintf(name, sizeof name, "kafka:%.*s/%lld", (int)p->topic.size, p->topic.data, (long long)p->number);
  const trilha_consumer_row row = {.colonia = p->colonia,
                                   .grupo = p->grupo,
                                   .holder = position->holder,
                                   .live = position->holder.data != NULL,
                                   .running = position->running,
                                   .tipo = trilha_text_of(name),
                                   .last_sequence = position->next_offset,
                                   .updated_at_us = position->updated_at_us,
                                   .lag_events = position->end_offset - position->next_offset,
                                   .oldest_lag_us = position->behind_since_us};
  return l->visit(l->user, &row, err);
}

trilha_status trilha_kafka_list_positions(trilha_store *store, trilha_text colonia, trilha_consumer_visit visit,
                                          void *user, trilha_error *err) {
  listing l = {visit, user};
  return store->delivery->kafka->positions(store, colonia, as_cursor, &l, err);
}

typedef struct survey {
  const trilha_kafka_settings *settings;
  rd_kafka_topic_partition_list_t *list; /* each partition once */
  trilha_buffer ends;                    /* for each, the lowest stored end, as an int64_t */
} survey;

static trilha_status add_partition(void *user, const trilha_kafka_position *position, trilha_error *err) {
  survey *s = user;
  const trilha_kafka_partition *p = &position->partition;
  for (int i = 0; i < s->list->cnt; i++) {
    if (s->list->elems[i].partition != p->number || !trilha_text_is(p->topic, s->list->elems[i].topic)) continue;
    int64_t *end = (int64_t *)(void *)s->ends.data + i;
    if (position->end_offset < *end) *end = position->end_offset;
    return TRILHA_OK;
  }
  for (size_t i = 0; i < s->settings->topic_count; i++) {
    if (!trilha_text_is(p->topic, s->settings->topics[i].name)) continue;
    rd_kafka_topic_partition_list_add(s->list, s->settings->topics[i].name, (int32_t)p->number);
    trilha_buffer_append(&s->ends, &position->end_offset, sizeof position->end_offset);
  }
  return trilha_buffer_check(&s->ends, err);
}

static trilha_status refresh(trilha_store *store, survey *s, trilha_error *err) {
  const trilha_kafka_operations *op = store->delivery->kafka;
  trilha_kafka_client admin = {.settings = s->settings};
  trilha_status status = op->positions(store, (trilha_text){0}, add_partition, s, err);
  if (status != TRILHA_OK || s->list->cnt == 0) return status;
  status = trilha_kafka_admin_open(&admin, err);
  if (status == TRILHA_OK)
    status = trilha_kafka_watermarks(&admin, s->list, RD_KAFKA_OFFSET_END, TRILHA_KAFKA_REQUEST_MS, err);
  for (int i = 0; status == TRILHA_OK && i < s->list->cnt; i++) {
    const rd_kafka_topic_partition_t *found = &s->list->elems[i];
    if (found->offset > ((const int64_t *)(void *)s->ends.data)[i])
      status = op->note_end(store, trilha_text_of(found->topic), found->partition, found->offset, err);
  }
  trilha_kafka_client_close(&admin);
  return status;
}

trilha_status trilha_kafka_store_ends(trilha_store *store, trilha_text json, trilha_error *err) {
  trilha_kafka_settings *settings = NULL;
  trilha_status status = trilha_rdkafka_load(err);
  if (status == TRILHA_OK) status = trilha_kafka_settings_parse(json, &settings, err);
  if (status != TRILHA_OK) return status;
  survey s = {.settings = settings, .list = rd_kafka_topic_partition_list_new(1)};
  status = refresh(store, &s, err);
  rd_kafka_topic_partition_list_destroy(s.list);
  trilha_buffer_done(&s.ends);
  trilha_kafka_settings_free(settings);
  return status;
}
