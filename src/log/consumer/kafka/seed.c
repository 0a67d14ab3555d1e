/* consumer/kafka/seed: where a new group, a new type and a new partition begin. */
#include "base/error.h"
#include "consumer/kafka/kafka_internal.h"

/* Copies the list's offsets into an array by partition, where they are lower. */
static bool lower_to(int64_t *offsets, const rd_kafka_topic_partition_list_t *list) {
  bool any = false;
  for (int i = 0; i < list->cnt; i++) {
    const rd_kafka_topic_partition_t *found = &list->elems[i];
    if (found->offset < 0 || found->err != RD_KAFKA_RESP_ERR_NO_ERROR) continue;
    int64_t *offset = &offsets[found->partition];
    if (found->offset < *offset && *offset != TRILHA_KAFKA_AFTER_OLD_RECORDS) *offset = found->offset;
    any = true;
  }
  return any;
}

static trilha_status read_positions(trilha_kafka_feed *f, size_t index, int64_t partitions, int64_t *out,
                                    trilha_error *err) {
  const trilha_text any = TRILHA_TEXT("*");
  trilha_status status = TRILHA_OK;
  for (int32_t i = 0; status == TRILHA_OK && i < partitions; i++) {
    const trilha_kafka_partition partition = trilha_kafka_partition_of(f, index, i);
    status = f->op->type_offsets(f->consumer->store, &partition, &(trilha_kafka_types){&any, &out[i], 1}, err);
  }
  return status;
}

/* A group that is new to this store and starts at the end continues at Kafka's offsets, if there are any: the records
 * after them were handled by nobody. Only the first start counts; after it, whatever is missing begins at the start. */
static trilha_status read_offsets(trilha_kafka_feed *f, size_t index, const trilha_kafka_topic *topic, int64_t *group,
                                  int64_t *type, bool *ret_continues, trilha_error *err) {
  const bool at_end = f->consumer->options.from == TRILHA_FROM_NOW && !f->consumer->has_begun;
  TRILHA_KAFKA_LIST_SCOPED *list = rd_kafka_topic_partition_list_new((int)topic->partitions);
  for (int32_t i = 0; i < topic->partitions; i++) rd_kafka_topic_partition_list_add(list, topic->name, i);
  /* Positions are read first, so that one beyond the end cannot be the progress of a running member. */
  trilha_status status = at_end ? read_positions(f, index, topic->partitions, type, err) : TRILHA_OK;
  if (status != TRILHA_OK) return status;
  status = trilha_kafka_watermarks(&f->probe, list, at_end ? RD_KAFKA_OFFSET_END : RD_KAFKA_OFFSET_BEGINNING,
                                   TRILHA_KAFKA_REQUEST_MS, err);
  for (int i = 0; i < list->cnt; i++) {
    const int32_t partition = list->elems[i].partition;
    group[partition] = list->elems[i].offset;
    type[partition] = at_end && type[partition] > group[partition] ? TRILHA_KAFKA_AFTER_OLD_RECORDS : group[partition];
  }
  if (status != TRILHA_OK || !at_end) return status;
  for (int i = 0; i < list->cnt; i++) list->elems[i].offset = f->created_ms;
  const rd_kafka_resp_err_t code = rd_kafka_offsets_for_times(f->probe.rk, list, TRILHA_KAFKA_REQUEST_MS);
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return trilha_kafka_fail(code, "reading partition offsets", err);
  lower_to(group, list);
  lower_to(type, list);
  status = trilha_kafka_read_committed(f, list, err);
  *ret_continues = status == TRILHA_OK && lower_to(group, list);
  return status;
}

static void log_continued(const trilha_kafka_feed *f, const char *topic) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", f->consumer->options.colonia);
  trilha_fields_string(&fields, "group", f->group);
  trilha_fields_string(&fields, "topic", topic);
  trilha_emit(&f->consumer->diagnostics, TRILHA_WARNING, "kafka.offsets_adopted",
              "this store has no position, but the group has offsets in Kafka; reading continues there, and earlier "
              "records are not delivered unless `trilha consumers move` goes back",
              &fields);
}

/* All records of a topic that does not exist yet will be new, so its first partition begins at 0, like any added one.
 */
static trilha_status seed_topic(trilha_kafka_feed *f, size_t index, const trilha_kafka_topic *topic,
                                trilha_error *err) {
  trilha_text types[TRILHA_CONSUMER_TYPES_MAX];
  const size_t count = topic->partitions == 0 ? 1 : (size_t)topic->partitions;
  int64_t *offsets = trilha_arena_array(&f->arena, 2 * count, sizeof *offsets);
  if (offsets == NULL) return trilha_error_no_memory(err);
  offsets[0] = offsets[count] = 0;
  bool continues = false, fresh = false;
  trilha_status status =
      topic->partitions == 0 ? TRILHA_OK : read_offsets(f, index, topic, offsets, offsets + count, &continues, err);
  const trilha_kafka_seeds seeds = {.topic = trilha_kafka_partition_of(f, index, 0),
                                    .group_mark = trilha_text_of(f->member.group.hex),
                                    .types = {types, NULL, trilha_kafka_types_in(f, index, types)},
                                    .group_offsets = offsets,
                                    .type_offsets = offsets + count,
                                    .partitions = count};
  if (status == TRILHA_OK) status = f->op->seed(f->consumer->store, &seeds, &fresh, err);
  if (fresh && continues) log_continued(f, topic->name);
  return status;
}

trilha_status trilha_kafka_seed(trilha_kafka_feed *f, const trilha_kafka_topic *topics, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  trilha_arena_reset(&f->arena);
  for (size_t i = 0; status == TRILHA_OK && i < f->settings->topic_count; i++)
    if ((f->topics >> i & 1) != 0) status = seed_topic(f, i, &topics[i], err);
  f->consumer->has_begun |= status == TRILHA_OK;
  return status;
}
