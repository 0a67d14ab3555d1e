/* consumer/kafka/seed: where a new group, a new type and a new partition begin. */
#include "base/error.h"
#include "consumer/kafka/handover.h"

/* The types of one topic that have the same start. The arrays are by partition. */
typedef struct seeding {
  trilha_kafka_feed *feed;
  size_t topic;
  uint64_t types;
  int64_t since_ms;
  int64_t *group, *type; /* where a new group begins, and where a new type of an existing group does */
  int64_t *first, *end;
  rd_kafka_resp_err_t *faults;
  bool continues; /* the group has offsets in Kafka */
} seeding;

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

/* A group that is new to this store and starts at a time continues at Kafka's offsets, if there are any: the records
 * after them were handled by nobody. */
static trilha_status adopt_committed(seeding *s, const trilha_kafka_topic *topic, trilha_error *err) {
  TRILHA_KAFKA_LIST_SCOPED *list = rd_kafka_topic_partition_list_new((int)topic->partitions);
  for (int32_t i = 0; i < topic->partitions; i++) rd_kafka_topic_partition_list_add(list, topic->name, i);
  const trilha_status status = trilha_kafka_read_committed(s->feed, list, TRILHA_KAFKA_REQUEST_MS, err);
  for (int i = 0; status == TRILHA_OK && i < list->cnt; i++) {
    const rd_kafka_topic_partition_t *found = &list->elems[i];
    if (found->offset < 0) continue;
    if (found->offset < s->group[found->partition]) s->group[found->partition] = found->offset;
    s->continues = true;
  }
  return status;
}

static trilha_status search_by_time(seeding *s, const trilha_kafka_topic *topic, trilha_error *err) {
  trilha_kafka_feed *f = s->feed;
  /* Positions are read first, so that one beyond the end cannot be the progress of a running member. */
  trilha_status status = read_positions(f, s->topic, topic->partitions, s->type, err);
  if (status == TRILHA_OK)
    status = trilha_kafka_topic_offsets(&f->probe, topic, RD_KAFKA_OFFSET_END, s->end, s->faults, err);
  if (status == TRILHA_OK) status = trilha_kafka_topic_offsets(&f->probe, topic, s->since_ms, s->group, s->faults, err);
  for (int64_t i = 0; status == TRILHA_OK && i < topic->partitions; i++)
    s->type[i] = s->type[i] > s->end[i] ? TRILHA_KAFKA_AFTER_OLD_RECORDS
                                        : trilha_kafka_checked_start(topic, s->since_ms, s->group[i], s->first[i]);
  if (status == TRILHA_OK) status = adopt_committed(s, topic, err);
  for (int64_t i = 0; status == TRILHA_OK && !s->continues && i < topic->partitions; i++)
    s->group[i] = trilha_kafka_checked_start(topic, s->since_ms, s->group[i], s->first[i]);
  return status;
}

static trilha_status read_offsets(seeding *s, const trilha_kafka_topic *topic, trilha_error *err) {
  trilha_status status =
      trilha_kafka_topic_offsets(&s->feed->probe, topic, RD_KAFKA_OFFSET_BEGINNING, s->first, s->faults, err);
  for (int64_t i = 0; i < topic->partitions; i++) s->group[i] = s->type[i] = s->first[i];
  if (status == TRILHA_OK && s->since_ms != 0) status = search_by_time(s, topic, err);
  for (int64_t i = 0; i < topic->partitions; i++)
    if (s->faults[i] != 0) s->group[i] = s->type[i] = TRILHA_KAFKA_UNPLACED;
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

/* All records of an added partition are new, so it begins at 0. So does the first one of a topic that does not exist
 * yet. The brokers are asked only for a type that the group lacks. */
static trilha_status seed_types(seeding *s, const trilha_kafka_history *h, trilha_error *err) {
  trilha_kafka_feed *f = s->feed;
  const trilha_kafka_topic *topic = &f->described[s->topic];
  const size_t count = topic->partitions == 0 ? 1 : (size_t)topic->partitions;
  trilha_arena_reset(&f->arena);
  s->group = trilha_arena_array(&f->arena, 4 * count, sizeof *s->group);
  s->faults = trilha_arena_array(&f->arena, count, sizeof *s->faults);
  if (s->group == NULL || s->faults == NULL) return trilha_error_no_memory(err);
  s->type = s->group + count;
  s->first = s->type + count;
  s->end = s->first + count;
  const bool lacks_types = (s->types & ~trilha_kafka_own_types_in(h, topic->name)) != 0;
  trilha_status status = lacks_types && topic->partitions > 0 ? read_offsets(s, topic, err) : TRILHA_OK;
  trilha_text names[TRILHA_CONSUMER_TYPES_MAX];
  trilha_kafka_seeds seeds = {.topic = trilha_kafka_partition_of(f, s->topic, 0),
                              .group_mark = trilha_text_of(f->member.group.hex),
                              .types.names = names,
                              .group_offsets = s->group,
                              .type_offsets = s->type,
                              .partitions = count};
  for (size_t i = 0; i < f->consumer->options.type_count; i++)
    if (trilha_has_bit(s->types, i)) names[seeds.types.count++] = f->consumer->types[i];
  bool fresh = false;
  if (status == TRILHA_OK) status = f->op->seed(f->consumer->store, &seeds, &fresh, err);
  if (fresh && s->continues) log_continued(f, topic->name);
  return status;
}

/* The earliest start comes first, as if each release that added a type had reached the brokers. */
static trilha_status seed_topic(trilha_kafka_feed *f, size_t topic, const trilha_kafka_history *h,
                                const int64_t *starts_ms, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (uint64_t left = trilha_kafka_types_of(f, topic); status == TRILHA_OK && left != 0;) {
    seeding s = {.feed = f, .topic = topic, .since_ms = INT64_MAX};
    for (size_t i = 0; i < f->consumer->options.type_count; i++) {
      if (!trilha_has_bit(left, i) || starts_ms[i] > s.since_ms) continue;
      if (starts_ms[i] < s.since_ms) s.types = 0;
      s.since_ms = starts_ms[i];
      s.types |= (uint64_t)1 << i;
    }
    left &= ~s.types;
    status = seed_types(&s, h, err);
  }
  return status;
}

trilha_status trilha_kafka_seed(trilha_kafka_feed *f, trilha_error *err) {
  TRILHA_KAFKA_HISTORY_SCOPED history = {0};
  int64_t starts_ms[TRILHA_CONSUMER_TYPES_MAX];
  trilha_status status = trilha_kafka_read_starts(f, trilha_kafka_own_start(f), starts_ms, err);
  if (status == TRILHA_OK) status = trilha_kafka_history_load(f->consumer, &history, err);
  for (size_t i = 0; status == TRILHA_OK && i < f->settings->topic_count; i++)
    if (trilha_has_bit(f->topics, i)) status = seed_topic(f, i, &history, starts_ms, err);
  f->consumer->has_begun |= status == TRILHA_OK;
  return status == TRILHA_OK ? trilha_kafka_note_start(f, 0, 0, err) : status;
}
