/* consumer/kafka/carry: in which topics, and from which offsets, a group reads the types that its colony knows. */
#include "base/error.h"
#include "consumer/kafka/handover.h"
#include "json/json.h"

enum { NO_OFFSET = TRILHA_KAFKA_UNPLACED - 1 };

uint64_t trilha_kafka_own_types_in(const trilha_kafka_history *h, const char *topic) {
  uint64_t types = 0;
  for (size_t i = 0; i < h->offset_count; i++)
    if (h->groups[h->offsets[i].group].is_own && trilha_text_is(h->offsets[i].topic, topic))
      types |= (uint64_t)1 << h->offsets[i].type;
  return types;
}

/* A holder has offsets in all topics that it took over, so retiring or forgetting its own is enough. A release that was
 * rolled back while its consumer stood by may have written to the topics that it planned to read. */
static bool must_read(const trilha_kafka_history *h, const trilha_kafka_offset *o) {
  if (o->retired) return false;
  if (h->groups[o->group].is_own || !trilha_has_bit(h->held, o->type)) return o->is_source || o->is_planned;
  return o->is_planned &&
         !trilha_has_bit(h->groups[o->group].held | trilha_kafka_own_types_in(h, o->topic.data), o->type);
}

trilha_status trilha_kafka_find_former_topics(trilha_kafka_feed *f, const trilha_kafka_history *h, trilha_error *err) {
  memset(f->former_types, 0, sizeof f->former_types);
  for (size_t i = 0; i < h->offset_count; i++) {
    const trilha_kafka_offset *o = &h->offsets[i];
    if (!must_read(h, o)) continue;
    size_t topic = 0;
    const trilha_status status =
        trilha_kafka_settings_add_topic(f->settings, &f->settings->arena, o->topic, &topic, err);
    if (status != TRILHA_OK) return status;
    f->former_types[topic] |= (uint64_t)1 << o->type;
  }
  return TRILHA_OK;
}

static bool has_considered(const trilha_kafka_feed *f, trilha_text topic) {
  for (size_t i = 0; i < f->settings->topic_count; i++)
    if (trilha_text_is(topic, f->settings->topics[i].name)) return trilha_has_bit(f->topics | f->unreadable, i);
  return false;
}

trilha_status trilha_kafka_check_former_topics(const trilha_kafka_feed *f, trilha_error *err) {
  TRILHA_KAFKA_HISTORY_SCOPED h = {0};
  const trilha_status status = trilha_kafka_history_load(f->consumer, &h, err);
  for (size_t i = 0; status == TRILHA_OK && i < h.offset_count; i++)
    if (!has_considered(f, h.offsets[i].topic) && must_read(&h, &h.offsets[i]))
      return trilha_error_set(err, TRILHA_UNAVAILABLE, "KAFKA_UNAVAILABLE",
                              "another release has moved a type to the topic %s, so this member joins its group again "
                              "and reads that topic too; no action is needed",
                              h.offsets[i].topic.data);
  return status;
}

/* The colony's progress on some types in one topic. */
typedef struct progress {
  trilha_kafka_feed *feed;
  size_t topic;
  uint64_t types;
  size_t partitions;
  int64_t *first, *end;        /* by partition */
  int64_t *next;               /* by type and partition, or NO_OFFSET */
  int64_t *doubtful;           /* the same for groups whose offset in Kafka is gone, or whose records are */
  bool *confirmed;             /* by type and partition: Kafka has the offset of a group that gave `next` */
  uint64_t read_here;          /* the types with an offset in some partition */
  rd_kafka_resp_err_t *faults; /* by partition */
  bool lost;
} progress;

/* A topic that does not exist counts as one empty partition. */
static trilha_status read_bounds(progress *p, trilha_error *err) {
  trilha_kafka_feed *f = p->feed;
  const trilha_kafka_topic *topic = &f->described[p->topic];
  const size_t partitions = topic->partitions == 0 ? 1 : (size_t)topic->partitions;
  const size_t cells = f->consumer->options.type_count * partitions;
  trilha_arena_reset(&f->arena);
  p->first = trilha_arena_array(&f->arena, 2 * (partitions + cells), sizeof *p->first);
  p->faults = trilha_arena_array(&f->arena, partitions, sizeof *p->faults);
  p->confirmed = trilha_arena_array(&f->arena, cells, sizeof *p->confirmed);
  if (p->first == NULL || p->faults == NULL || p->confirmed == NULL) return trilha_error_no_memory(err);
  p->partitions = partitions;
  p->end = p->first + p->partitions;
  p->next = p->end + p->partitions;
  p->doubtful = p->next + cells;
  for (size_t i = 0; i < 2 * cells; i++) p->next[i] = NO_OFFSET;
  if (topic->partitions == 0) return TRILHA_OK;
  trilha_status status =
      trilha_kafka_topic_offsets(&f->probe, topic, RD_KAFKA_OFFSET_BEGINNING, p->first, p->faults, err);
  if (status == TRILHA_OK)
    status = trilha_kafka_topic_offsets(&f->probe, topic, RD_KAFKA_OFFSET_END, p->end, p->faults, err);
  for (size_t i = 0; i < partitions; i++) {
    if (p->faults[i] == 0) continue;
    p->first[i] = TRILHA_KAFKA_UNPLACED;
    p->end[i] = TRILHA_KAFKA_AFTER_OLD_RECORDS - 1; /* any real offset fits */
  }
  return status;
}

/* What the broker says about another group's position. */
typedef enum finding {
  UNTESTED,  /* Kafka has never had its offset */
  CONFIRMED, /* its offset would have vanished with its topic */
  OFFSET_GONE,
  REPLACED /* the broker has other records than those that it counts */
} finding;

static trilha_status examine(const progress *p, trilha_text grupo, const trilha_kafka_offset *o, finding *ret_finding,
                             trilha_error *err) {
  const trilha_kafka_assigned a = {
      .at = {.partition = {p->feed->consumer->options.colonia, grupo, o->topic, o->partition},
             .anchors = o->anchors,
             .in_kafka = o->in_kafka},
      .topic = p->topic};
  trilha_kafka_comparison found = {0};
  bool has_offset = false;
  *ret_finding = o->anchors.last.offset >= p->end[o->partition] ? REPLACED : UNTESTED;
  if (*ret_finding == REPLACED || !trilha_kafka_may_have_offset(&a.at)) return TRILHA_OK;
  trilha_status status = p->faults[o->partition] != 0
                             ? TRILHA_OK
                             : trilha_kafka_compare_anchors(p->feed, &a, TRILHA_KAFKA_REQUEST_MS, &found, err);
  if (status == TRILHA_OK) status = trilha_kafka_probe_group_offset(p->feed, &a.at.partition, &has_offset, err);
  if (found.both == TRILHA_KAFKA_DIFFERENT)
    *ret_finding = REPLACED;
  else if (has_offset)
    *ret_finding = CONFIRMED;
  else if (o->in_kafka || found.older != TRILHA_KAFKA_SAME)
    *ret_finding = OFFSET_GONE;
  return status;
}

static bool counts(const progress *p, const trilha_kafka_history *h, const trilha_kafka_offset *o) {
  const trilha_kafka_group *group = &h->groups[o->group];
  if (group->is_own || !trilha_has_bit(p->types & ~h->held, o->type) || (size_t)o->partition >= p->partitions)
    return false;
  return trilha_text_is(o->topic, p->feed->settings->topics[p->topic].name) &&
         trilha_has_bit(~h->shared | group->held, o->type);
}

/* Takes the highest offset of the groups that had a type in turn, and the lowest of those that share it. */
static void merge(const trilha_kafka_history *h, size_t type, int64_t offset, int64_t *into) {
  if (*into == NO_OFFSET || (trilha_has_bit(h->shared, type) ? offset < *into : offset > *into)) *into = offset;
}

/* The offset of a former group expires while its successor runs, so a doubtful offset counts only without a confirmed
 * one. It then stops the partition. An offset in a topic that was replaced since counts as 0. */
static trilha_status read_progress(progress *p, const trilha_kafka_history *h, trilha_error *err) {
  const trilha_kafka_offset *checked = NULL;
  finding found = UNTESTED;
  trilha_status status = read_bounds(p, err);
  for (size_t i = 0; status == TRILHA_OK && i < h->offset_count; i++) {
    const trilha_kafka_offset *o = &h->offsets[i];
    if (!counts(p, h, o)) continue;
    if (checked == NULL || checked->group != o->group || checked->partition != o->partition) {
      checked = o;
      status = examine(p, h->groups[o->group].name, o, &found, err);
    }
    const size_t cell = o->type * p->partitions + (size_t)o->partition;
    const int64_t offset = found == REPLACED || o->next > p->end[o->partition] ? 0 : o->next;
    merge(h, o->type, offset, found == OFFSET_GONE || found == REPLACED ? &p->doubtful[cell] : &p->next[cell]);
    p->confirmed[cell] |= found == CONFIRMED;
    p->read_here |= (uint64_t)1 << o->type;
    p->lost |= found == REPLACED && o->active && o->end > o->next;
  }
  const size_t cells = status == TRILHA_OK ? p->feed->consumer->options.type_count * p->partitions : 0;
  for (size_t cell = 0; cell < cells; cell++) {
    if (p->confirmed[cell]) p->doubtful[cell] = NO_OFFSET;
    if (p->doubtful[cell] != NO_OFFSET) merge(h, cell / p->partitions, p->doubtful[cell], &p->next[cell]);
  }
  return status;
}

/* A new topic is read from its oldest record. An added partition is read from 0, so that a loss there is noticed. */
static trilha_status store_progress(const progress *p, bool at_most_first, trilha_error *err) {
  const trilha_consumer *c = p->feed->consumer;
  TRILHA_BUFFER_SCOPED rows = {0};
  for (size_t type = 0; type < c->options.type_count; type++) {
    for (size_t i = 0; trilha_has_bit(p->types, type) && i < p->partitions; i++) {
      int64_t next = p->next[type * p->partitions + i];
      const bool stops = !at_most_first && p->doubtful[type * p->partitions + i] != NO_OFFSET;
      if (next == NO_OFFSET) next = trilha_has_bit(p->read_here, type) ? 0 : p->first[i];
      if (at_most_first && next > p->first[i]) next = p->first[i];
      trilha_buffer_add_format(&rows, "%c{\"part\":%zu,\"next_offset\":%lld,\"stops\":%s,\"tipo\":",
                               rows.size == 0 ? '[' : ',', i, (long long)next, stops ? "true" : "false");
      trilha_json_write_string(&rows, c->types[type]);
      trilha_buffer_add_char(&rows, '}');
    }
  }
  trilha_buffer_add_char(&rows, ']');
  const trilha_kafka_partition at = trilha_kafka_partition_of(p->feed, p->topic, 0);
  const trilha_sql_kafka_carry_params params = {
      .colonia = at.colonia, .grupo = at.grupo, .topic = at.topic, .offsets = trilha_buffer_text(&rows)};
  const trilha_statement_call call = trilha_sql_kafka_carry(&params);
  const trilha_status status = trilha_buffer_check(&rows, err);
  return status == TRILHA_OK ? trilha_statement_on_log(c->store, call, err) : status;
}

trilha_status trilha_kafka_carry(trilha_kafka_feed *f, const trilha_kafka_history *h, uint64_t types, bool *lost,
                                 trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t topic = 0; status == TRILHA_OK && topic < f->settings->topic_count; topic++) {
    progress p = {f, topic, types & trilha_kafka_types_of(f, topic)};
    if (p.types != 0) status = read_progress(&p, h, err);
    p.types = p.read_here;
    if (status == TRILHA_OK && p.types != 0) status = store_progress(&p, false, err);
    *lost |= p.lost;
  }
  return status;
}

/* A new group that starts at the beginning with exactly another group's types is how Kafka's users read a topic a
 * second time. A group that has had other types may be halfway through a split, so it does not count. Returns that
 * other group, or NULL. */
static const trilha_kafka_group *copied_group(const trilha_kafka_history *h) {
  const trilha_consumer_options *o = &h->consumer->options;
  const trilha_kafka_group *found = NULL;
  for (size_t i = 0; o->from == TRILHA_FROM_START && i < h->group_count; i++) {
    const trilha_kafka_group *group = &h->groups[i];
    if (group->is_own) return NULL;
    if (!group->knows_other_types && (size_t)__builtin_popcountll(group->held) == o->type_count) found = group;
  }
  return found;
}

static void log_copy(const trilha_consumer *c, const trilha_kafka_group *copied) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", c->options.colonia);
  trilha_fields_text(&fields, "grupo", copied->name);
  trilha_emit(&c->diagnostics, TRILHA_WARNING, "kafka.group_copied",
              "this new group has the types of the named one and starts at the beginning, so it gets their events "
              "again; to rename a group instead, start without `from`",
              &fields);
}

/* The group may yet turn out to share a type, so its first offsets are not above its configured start either. */
trilha_status trilha_kafka_seed_known(trilha_kafka_feed *f, const trilha_kafka_history *h, trilha_error *err) {
  const trilha_kafka_group *copied = copied_group(h);
  if (copied != NULL) {
    log_copy(f->consumer, copied);
    return TRILHA_OK;
  }
  trilha_kafka_fed fed;
  trilha_status status = trilha_kafka_fed_load(f->consumer, &fed, err);
  const uint64_t known = h->known | (f->log.types & ~fed.types);
  /* A type that comes from the log continues at its cursor, so it needs all records, whenever the consumer started. */
  if (status == TRILHA_OK && known != h->known) status = trilha_kafka_note_start(f, known, 0, err);
  for (size_t topic = 0; status == TRILHA_OK && topic < f->settings->topic_count; topic++) {
    progress p = {
        f, topic,
        known & trilha_kafka_types_of(f, topic) & ~trilha_kafka_own_types_in(h, f->settings->topics[topic].name)};
    if (p.types == 0) continue;
    status = read_progress(&p, h, err);
    if (status == TRILHA_OK) status = store_progress(&p, f->consumer->options.from != TRILHA_FROM_NOW, err);
  }
  return status;
}
