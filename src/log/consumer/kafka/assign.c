/* consumer/kafka/assign: claims and releases partitions, and chooses where each one resumes. */
#include <stdlib.h>

#include "base/error.h"
#include "base/fault.h"
#include "consumer/kafka/kafka_internal.h"

static void destroy_list(rd_kafka_topic_partition_list_t **list) {
  rd_kafka_topic_partition_list_destroy(*list);
}
#define LIST_SCOPED __attribute__((cleanup(destroy_list))) rd_kafka_topic_partition_list_t

static trilha_kafka_partition partition_of(const trilha_kafka_feed *f, const char *topic, int64_t number) {
  return (trilha_kafka_partition){f->consumer->options.colonia, f->consumer->options.grupo, trilha_text_of(topic),
                                  number};
}

static trilha_status seed_topic(trilha_kafka_feed *f, const trilha_kafka_topic *topic, trilha_error *err) {
  LIST_SCOPED *list = rd_kafka_topic_partition_list_new((int)topic->partitions);
  for (int32_t i = 0; i < topic->partitions; i++) rd_kafka_topic_partition_list_add(list, topic->name, i);
  const trilha_status status =
      trilha_kafka_watermarks(&f->client, list, RD_KAFKA_OFFSET_END, TRILHA_KAFKA_REQUEST_MS, err);
  if (status != TRILHA_OK) return status;
  int64_t *offsets = trilha_arena_array(&f->arena, (size_t)list->cnt, sizeof *offsets);
  if (offsets == NULL) return trilha_error_no_memory(err);
  for (int i = 0; i < list->cnt; i++) offsets[list->elems[i].partition] = list->elems[i].offset;
  const trilha_kafka_partition first = partition_of(f, topic->name, 0);
  return f->op->seed(f->consumer->store, &first, offsets, (size_t)list->cnt, err);
}

/* A partition without a position begins at its first record, so one that is added later loses nothing. */
trilha_status trilha_kafka_seed(trilha_kafka_feed *f, const trilha_kafka_topic *topics, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  if (f->consumer->options.from != TRILHA_FROM_NOW || f->consumer->has_begun) return TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < f->settings->topic_count; i++)
    if ((f->topics >> i & 1) != 0) status = seed_topic(f, &topics[i], err);
  f->consumer->has_begun = status == TRILHA_OK;
  return status;
}

trilha_status trilha_kafka_store(trilha_kafka_feed *f, trilha_kafka_assigned *a, trilha_error *err) {
  trilha_kafka_move move = a->at;
  move.handled = (const unsigned char(*)[16])f->ids;
  move.handled_count = f->settings->deduplicate_s == 0 ? 0 : f->id_count;
  f->id_count = 0;
  trilha_status status = move.handled_count > 0 && TRILHA_FAULT("kafka.position.before_store")
                             ? trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point")
                             : f->op->advance(f->consumer->store, &move, &a->stored_next, err);
  if (status == TRILHA_OK)
    a->stored_end = move.end_offset;
  else
    a->at.next_offset = a->stored_next; /* the ids are gone, so their records must come again */
  return status;
}

bool trilha_kafka_commit(trilha_kafka_feed *f, bool wait) {
  LIST_SCOPED *list = rd_kafka_topic_partition_list_new(1);
  for (size_t i = 0; i < f->assigned_count; i++) {
    trilha_kafka_assigned *a = &f->assigned[i];
    if (a->stored_next < 0 || a->stored_next == a->committed) continue;
    rd_kafka_topic_partition_list_add(list, a->at.partition.topic.data, (int32_t)a->at.partition.number)->offset =
        a->committed = a->stored_next;
  }
  if (list->cnt == 0) return true;
  bool done = rd_kafka_commit(f->client.rk, list, !wait) == RD_KAFKA_RESP_ERR_NO_ERROR && wait;
  for (int i = 0; i < list->cnt; i++) done &= list->elems[i].err == RD_KAFKA_RESP_ERR_NO_ERROR;
  return done;
}

void trilha_kafka_give_up(trilha_kafka_feed *f) {
  trilha_error error = {0}; /* a partition that stays claimed only looks like a crash to its next holder */
  for (size_t i = 0; i < f->held_count; i++) trilha_kafka_held_done(&f->held[i]);
  for (size_t i = 0; i < f->assigned_count && (error.status == TRILHA_OK || error.status == TRILHA_CONFLICT); i++) {
    trilha_error_clear(&error);
    f->assigned[i].at.release = f->assigned[i].crashed_attempt == 0;
    if (f->assigned[i].at.next_offset >= 0) trilha_kafka_store(f, &f->assigned[i], &error);
  }
  if (f->client.failure.status == TRILHA_OK) trilha_kafka_commit(f, false);
  free(f->assigned);
  f->assigned = NULL;
  f->held_count = f->assigned_count = f->ahead->count = 0;
  f->has_assignment = false;
}

/* --- claiming --------------------------------------------------------------------------------------------------- */

static trilha_status claim(trilha_kafka_feed *f, const rd_kafka_topic_partition_t *given, bool *ret_held_before,
                           trilha_error *err) {
  const trilha_consumer *c = f->consumer;
  const char *topic = NULL; /* the settings' copy of the name outlives the list */
  for (size_t i = 0; i < f->settings->topic_count; i++)
    if (strcmp(f->settings->topics[i].name, given->topic) == 0) topic = f->settings->topics[i].name;
  const trilha_kafka_partition partition = partition_of(f, topic, given->partition);
  trilha_kafka_claimed found;
  const trilha_status status = f->op->claim(c->store, &partition, c->lease.token, c->lease.grupo, &found, err);
  if (status != TRILHA_OK) return status;
  *ret_held_before = found.token != 0 && found.next_offset >= 0;
  f->assigned[f->assigned_count++] =
      (trilha_kafka_assigned){.at = {.partition = partition,
                                     .token = found.token < c->lease.token ? c->lease.token : found.token + 1,
                                     .next_offset = found.next_offset,
                                     .attempt = found.attempt,
                                     .in_kafka = found.in_kafka},
                              .stored_next = found.next_offset,
                              .committed = -1,
                              .crashed_attempt = found.attempt,
                              .suspects = found.unreleased ? c->options.batch_max : 0};
  return TRILHA_OK;
}

static void log_moved(const trilha_kafka_feed *f, const trilha_kafka_assigned *a, int64_t start) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", a->at.partition.colonia);
  trilha_fields_text(&fields, "topic", a->at.partition.topic);
  trilha_fields_i64(&fields, "partition", a->at.partition.number);
  trilha_fields_i64(&fields, "stored_offset", a->at.next_offset);
  trilha_fields_i64(&fields, "offset", start);
  trilha_emit(&f->consumer->diagnostics, TRILHA_WARNING, "kafka.position_reset",
              "the stored position does not fit the partition; reading resumes at another offset", &fields);
}

/* The stored position wins. Kafka's offset counts for a group that is new to this store, and as an operator's answer
 * to KAFKA_OFFSET_LOST. If it has vanished, the topic may have been recreated, so all of it is read again. */
static trilha_status choose_start(trilha_kafka_feed *f, trilha_kafka_assigned *a, bool held_before, int64_t first,
                                  trilha_error *err) {
  const int64_t stored = a->at.next_offset, end = a->at.end_offset;
  int64_t start = stored;
  if (!held_before && a->committed >= 0) start = a->committed;
  if (start < 0 || (a->at.in_kafka && a->committed < 0 && stored >= first)) start = first;
  if ((start < first || start > end) && a->committed >= first && a->committed <= end) start = a->committed;
  if (start < first || start > end)
    return trilha_error_set(
        err, TRILHA_CORRUPT, "KAFKA_OFFSET_LOST",
        "partition %lld of %s has the offsets %lld to %lld, but this consumer is at %lld, so events "
        "would be skipped; to accept that, run: kafka-consumer-groups.sh --bootstrap-server BROKER "
        "--group %s --topic %s --reset-offsets --to-earliest --execute",
        (long long)a->at.partition.number, a->at.partition.topic.data, (long long)first, (long long)end,
        (long long)start, f->group, a->at.partition.topic.data);
  if (held_before && start != stored) log_moved(f, a, start);
  if (start != stored) a->crashed_attempt = a->at.attempt = 0;
  a->at.next_offset = start;
  a->at.in_kafka = a->committed >= 0;
  a->suspects_end = end;
  return trilha_kafka_store(f, a, err);
}

/* Claims first: until then the previous holder may still advance beyond the end that is read here. */
static trilha_status take(trilha_kafka_feed *f, rd_kafka_topic_partition_list_t *list, trilha_error *err) {
  const size_t count = (size_t)list->cnt;
  trilha_arena_reset(&f->arena);
  bool *held_before = trilha_arena_array(&f->arena, count, sizeof *held_before);
  f->assigned = calloc(count + 1, sizeof *f->assigned);
  if (f->assigned == NULL || held_before == NULL) return trilha_error_no_memory(err);
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) status = claim(f, &list->elems[i], &held_before[i], err);
  if (status != TRILHA_OK || count == 0) return status;
  rd_kafka_resp_err_t code = rd_kafka_committed(f->client.rk, list, TRILHA_KAFKA_REQUEST_MS);
  for (size_t i = 0; code == RD_KAFKA_RESP_ERR_NO_ERROR && i < count; i++) {
    code = list->elems[i].err;
    f->assigned[i].committed = list->elems[i].offset;
  }
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return trilha_kafka_fail(code, "reading the group's offsets", err);
  status = trilha_kafka_watermarks(&f->client, list, RD_KAFKA_OFFSET_END, TRILHA_KAFKA_REQUEST_MS, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) f->assigned[i].at.end_offset = list->elems[i].offset;
  if (status == TRILHA_OK)
    status = trilha_kafka_watermarks(&f->client, list, RD_KAFKA_OFFSET_BEGINNING, TRILHA_KAFKA_REQUEST_MS, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    status = choose_start(f, &f->assigned[i], held_before[i], list->elems[i].offset, err);
    list->elems[i].offset = f->assigned[i].at.next_offset;
  }
  return status;
}

static void log_assignment(const trilha_kafka_feed *f) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", f->consumer->options.colonia);
  trilha_fields_string(&fields, "group", f->group);
  trilha_fields_i64(&fields, "partitions", (int64_t)f->assigned_count);
  trilha_emit(&f->consumer->diagnostics, TRILHA_INFO, "kafka.assigned", "the group assigned partitions to this member",
              &fields);
}

void trilha_kafka_on_rebalance(rd_kafka_t *rk, rd_kafka_resp_err_t event, rd_kafka_topic_partition_list_t *list,
                               void *opaque) {
  trilha_kafka_feed *f = ((trilha_kafka_client *)opaque)->owner;
  trilha_error *failure = &f->client.failure;
  trilha_kafka_give_up(f);
  f->has_assignment = event == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS && failure->status == TRILHA_OK &&
                      take(f, list, failure) == TRILHA_OK;
  const bool committed = f->has_assignment && trilha_kafka_commit(f, true);
  for (size_t i = 0; i < f->assigned_count; i++) f->assigned[i].at.in_kafka |= committed;
  const rd_kafka_resp_err_t code = rd_kafka_assign(rk, f->has_assignment ? list : NULL);
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) trilha_kafka_fail(code, "taking partitions", failure);
  if (f->has_assignment) log_assignment(f);
}
