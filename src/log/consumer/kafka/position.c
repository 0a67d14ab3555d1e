/* consumer/kafka/position: decides where a claimed partition resumes, or that reading it would skip events. */
#include <stdio.h>

#include "base/error.h"
#include "base/fault.h"
#include "consumer/kafka/kafka_internal.h"

static const trilha_kafka_anchors no_anchors = {.checked.offset = -1, .last.offset = -1};

typedef struct resumption {
  trilha_kafka_feed *feed;
  trilha_kafka_assigned *a;
  const trilha_kafka_state *stored;
  int64_t first;
  trilha_kafka_start_at start;
  trilha_text types[TRILHA_CONSUMER_TYPES_MAX];
  int64_t offsets[TRILHA_CONSUMER_TYPES_MAX]; /* of start.types */
  bool places_types;                          /* one of them had no offset yet */
  trilha_error problem;
} resumption;

static void add_move(trilha_buffer *out, const trilha_kafka_partition *p) {
  trilha_buffer_add_format(out, "trilha consumers move --colony %s%s%s --type kafka:%s/%lld", p->colonia.data,
                           p->grupo.size == 0 ? "" : " --group ", p->grupo.data, p->topic.data, (long long)p->number);
}

static void stop(resumption *r, const char *code, int64_t lost, const char *why) {
  const trilha_kafka_partition *p = &r->a->at.partition;
  TRILHA_BUFFER_SCOPED move = {0};
  add_move(&move, p);
  trilha_error_set(&r->problem, TRILHA_CORRUPT, code,
                   "partition %lld of %s (group %.100s) has the offsets %lld to %lld and is stopped at %lld: %s; to go "
                   "on with what is there, run `%s --after start --reason TEXT`",
                   (long long)p->number, p->topic.data, r->feed->group, (long long)r->first,
                   (long long)r->a->at.end_offset, (long long)r->a->at.next_offset, why,
                   trilha_buffer_text(&move).data);
  r->start.problem = trilha_text_of(code);
  r->start.lost_records = lost;
}

/* Deleting a topic deletes its groups' offsets, but they also expire. Only a topic's id would tell the two apart, and
 * librdkafka 2.0 has none. Even a replaced topic is not read unasked: the old one may have had records that nobody saw.
 */
static void stop_unverified(resumption *r, bool replaced) {
  trilha_kafka_move *at = &r->a->at;
  const char *code = replaced ? "KAFKA_TOPIC_REPLACED" : "KAFKA_OFFSET_GONE";
  TRILHA_BUFFER_SCOPED move = {0};
  add_move(&move, &at->partition);
  trilha_error_set(&r->problem, TRILHA_CORRUPT, code,
                   "%s. To read the topic again, run `%s --after start --reason TEXT`. To go on at offset %lld, run "
                   "`%s --after current --reason TEXT`",
                   replaced ? "the topic was recreated or truncated, and unread records may be gone"
                            : "the group's offset in Kafka is gone: the topic was recreated, the offset expired, or "
                              "group_prefix changed",
                   trilha_buffer_text(&move).data, (long long)at->next_offset, trilha_buffer_text(&move).data);
  r->start.problem = trilha_text_of(code);
  r->a->offset_vanished = true; /* a commit would remove the evidence */
  if (r->stored->end_offset > at->end_offset && r->stored->end_offset > at->anchors.checked_end)
    at->anchors.checked_end = r->stored->end_offset;
  if (replaced && at->anchors.checked_end > at->next_offset)
    r->start.lost_records = at->anchors.checked_end - at->next_offset;
}

/* The stored offsets of all types mean nothing in other records. */
static void restart_at(resumption *r, int64_t offset) {
  r->a->at.next_offset = r->start.reset = offset;
  r->a->at.anchors = no_anchors;
  r->start.replay_until = 0;
  for (size_t i = 0; i < r->start.types.count; i++) r->offsets[i] = offset;
}

static void log_reset(const resumption *r, const char *text) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", r->a->at.partition.colonia);
  trilha_fields_text(&fields, "topic", r->a->at.partition.topic);
  trilha_fields_i64(&fields, "partition", r->a->at.partition.number);
  trilha_fields_i64(&fields, "stored_offset", r->stored->next_offset);
  trilha_fields_i64(&fields, "offset", r->a->at.next_offset);
  trilha_emit(&r->feed->consumer->diagnostics, TRILHA_WARNING, "kafka.position_reset", text, &fields);
}

/* Gives an anchor to a position that was seeded, moved or stored by release 0.2.0. */
static trilha_status adopt_anchor(resumption *r, trilha_error *err) {
  trilha_kafka_move *at = &r->a->at;
  const int64_t offset = r->stored->next_offset - 1;
  if (offset < 0) return TRILHA_OK;
  trilha_kafka_probed found = {.hash =
                                   offset >= at->end_offset ? TRILHA_KAFKA_REPLACED_RECORD : TRILHA_KAFKA_NO_RECORD};
  const trilha_status status =
      offset < r->first || offset >= at->end_offset
          ? TRILHA_OK
          : trilha_kafka_probe_record(r->feed, r->a, offset, TRILHA_KAFKA_REQUEST_MS, &found, err);
  at->anchors.checked = at->anchors.last = (trilha_kafka_anchor){.offset = offset, .hash = found.hash};
  return status;
}

/* An operator moved the position, and not forward. A move that only accepts a missing offset replays nothing. */
static bool is_replay(const resumption *r) {
  const trilha_kafka_state *stored = r->stored;
  return stored->moved_from > stored->next_offset ||
         (stored->moved_from == stored->next_offset && r->a->committed >= 0);
}

/* An operator's move accepts the topic and the cluster as they are. */
static trilha_status resume_moved(resumption *r, bool same_records, trilha_error *err) {
  if (!same_records) {
    restart_at(r, r->stored->next_offset);
  } else if (is_replay(r)) {
    int64_t reached = r->stored->moved_from; /* a concurrent member may have finished records beyond its position */
    for (size_t i = 0; i < r->start.types.count; i++)
      if (r->offsets[i] > reached) reached = r->offsets[i]; /* the position was behind it for another type */
    const trilha_status status = trilha_kafka_entries_reach(r->feed, r->a, &reached, err);
    if (status != TRILHA_OK) return status;
    if (reached > r->stored->next_offset && reached > r->start.replay_until) r->start.replay_until = reached;
  }
  return same_records && r->a->at.anchors.last.offset >= 0 ? TRILHA_OK : adopt_anchor(r, err);
}

/* The partition is read from where its most backward type is. */
static trilha_status read_types(resumption *r, bool replaced, trilha_error *err) {
  trilha_kafka_move *at = &r->a->at;
  r->start.types = (trilha_kafka_types){r->types, r->offsets, trilha_kafka_types_in(r->feed, r->a->topic, r->types)};
  trilha_status status = r->feed->op->type_offsets(r->feed->consumer->store, &at->partition, &r->start.types, err);
  for (size_t i = 0; i < r->start.types.count; i++) r->places_types |= r->offsets[i] == TRILHA_KAFKA_UNPLACED;
  if (status == TRILHA_OK && r->places_types)
    status = trilha_kafka_place_types(r->feed, r->a, r->first, &r->start.types, err);
  at->next_offset = INT64_MAX;
  for (size_t i = 0; status == TRILHA_OK && i < r->start.types.count; i++) {
    if (replaced && r->offsets[i] == TRILHA_KAFKA_AFTER_OLD_RECORDS) r->offsets[i] = r->stored->next_offset;
    if (r->offsets[i] > at->end_offset && r->stored->next_offset <= at->end_offset) r->offsets[i] = 0; /* truncated */
    if (r->offsets[i] < at->next_offset) at->next_offset = r->offsets[i];
  }
  /* A move goes back for all types, and a replay that is under way continues. */
  const bool replays = r->stored->moved_from >= 0 || r->stored->next_offset < r->stored->replay_until;
  const bool has_offset = r->stored->next_offset >= 0; /* not a partition that was added under this member */
  if (replays && has_offset && r->stored->next_offset < at->next_offset) at->next_offset = r->stored->next_offset;
  return status;
}

static trilha_status identify(resumption *r, trilha_error *err) {
  trilha_kafka_move *at = &r->a->at;
  const trilha_kafka_state *stored = r->stored;
  const bool other_cluster = stored->cluster[0] != '\0' && !trilha_text_is(r->start.cluster, stored->cluster);
  const bool moved = stored->moved_from >= 0;
  const bool awaits_move =
      stored->stop == TRILHA_KAFKA_STOP_OFFSET_GONE || stored->stop == TRILHA_KAFKA_STOP_TOPIC_REPLACED;
  trilha_kafka_comparison found;
  trilha_status status = trilha_kafka_compare_anchors(r->feed, r->a, TRILHA_KAFKA_REQUEST_MS, &found, err);
  /* The coordinator may have left the group's first commit unanswered. Then only the older anchor can tell. */
  const bool expects_offset = at->in_kafka || (trilha_kafka_may_have_offset(at) && found.older != TRILHA_KAFKA_SAME);
  const bool vanished = !other_cluster && expects_offset && r->a->committed < 0;
  if (status == TRILHA_OK && at->anchors.last.offset < 0 && !other_cluster && !moved) status = adopt_anchor(r, err);
  if (status != TRILHA_OK) return status;
  /* After a move back, only the anchor shows how long the partition was. */
  const bool is_shorter = stored->next_offset > at->end_offset || at->anchors.last.offset >= at->end_offset;
  const bool replaced = found.both == TRILHA_KAFKA_DIFFERENT || is_shorter;
  const bool foreign = other_cluster && (replaced || found.last != TRILHA_KAFKA_SAME);
  const bool reads_again = vanished && stored->moved_from > stored->next_offset && found.older != TRILHA_KAFKA_SAME;
  status = read_types(r, replaced, err);
  if (status != TRILHA_OK) return status;
  if (moved) return resume_moved(r, !replaced && !foreign && !reads_again, err);
  if (foreign) {
    stop(r, "KAFKA_CLUSTER_CHANGED", 0, "its position belongs to another Kafka cluster, so check kafka.brokers");
    r->start.cluster = trilha_text_of(stored->cluster);
  } else if (replaced || vanished || awaits_move) {
    stop_unverified(r, replaced || stored->stop == TRILHA_KAFKA_STOP_TOPIC_REPLACED);
  }
  return TRILHA_OK;
}

/* Stopping a partition overwrites the group's offset in Kafka. If that is now the first offset, an operator has reset
 * it with Kafka's own tools, which accepts the loss. */
static void check_range(resumption *r) {
  trilha_kafka_move *at = &r->a->at;
  if (r->problem.status != TRILHA_OK || at->next_offset >= r->first) return;
  if (r->stored->stop == TRILHA_KAFKA_STOP_OFFSET_LOST && r->a->committed == r->first) {
    at->next_offset = r->first;
    log_reset(r, "the group's offset was reset in Kafka, which accepts the loss of the deleted records");
  } else {
    stop(r, "KAFKA_OFFSET_LOST", r->first - at->next_offset, "records were deleted before they were read");
  }
}

static void note_stopped(resumption *r) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", r->a->at.partition.colonia);
  trilha_fields_text(&fields, "topic", r->a->at.partition.topic);
  trilha_fields_i64(&fields, "partition", r->a->at.partition.number);
  trilha_fields_i64(&fields, "lost_records", r->start.lost_records);
  trilha_fields_error(&fields, &r->problem);
  trilha_emit(&r->feed->consumer->diagnostics, TRILHA_ERROR, "kafka.partition_stopped",
              "reading on could skip events, so this partition is stopped; the others continue", &fields);
  /* A former topic is left to the health checks: a job that is not configured for it must not fail. */
  if ((r->feed->configured >> r->a->topic & 1) != 0) trilha_error_copy(&r->feed->stopped, &r->problem);
}

static void keep_type_offsets(const resumption *r) {
  const trilha_consumer *c = r->feed->consumer;
  for (size_t i = 0; i < r->start.types.count; i++)
    r->a->due_from[trilha_consumer_type(c, r->start.types.names[i].data)] = r->offsets[i];
  r->a->replay_until = r->start.replay_until;
}

trilha_status trilha_kafka_resume(trilha_kafka_feed *f, trilha_kafka_assigned *a, const trilha_kafka_state *stored,
                                  int64_t first, int64_t end, trilha_error *err) {
  trilha_kafka_assigned next = *a; /* after an error, `a` is released with the position that it had */
  resumption r = {.feed = f,
                  .a = &next,
                  .stored = stored,
                  .first = first,
                  .start = {.at = &next.at,
                            .reset = -1,
                            .replay_until = stored->next_offset < stored->replay_until ? stored->replay_until : 0,
                            .cluster = trilha_text_of(f->cluster)}};
  next.at.end_offset = end;
  trilha_status status = identify(&r, err);
  if (status != TRILHA_OK) return status;
  check_range(&r);
  if (r.problem.status == TRILHA_OK) trilha_kafka_note_checked(&next);
  if (next.at.next_offset != stored->next_offset) next.crashed_attempt = next.at.attempt = 0;
  if (r.start.reset >= 0) status = trilha_kafka_lose_pending(f, a, err);
  if (status == TRILHA_OK && TRILHA_FAULT("kafka.position.before_start"))
    status = trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point");
  if (status == TRILHA_OK) status = f->op->start(f->consumer->store, &r.start, err);
  if (status != TRILHA_OK) return status;
  keep_type_offsets(&r);
  next.marked_below = 0;
  next.stored_next = next.at.next_offset;
  next.stored_end = next.at.end_offset;
  next.at.in_kafka = next.committed >= 0 || next.offset_vanished;
  next.unstored |= next.at.in_kafka != stored->in_kafka;
  next.suspects_end = next.at.end_offset;
  next.state = r.problem.status == TRILHA_OK ? TRILHA_KAFKA_READING : TRILHA_KAFKA_STOPPED;
  next.check_at = trilha_deadline_in_ms(TRILHA_KAFKA_CHECK_EVERY_MS);
  if (r.problem.status != TRILHA_OK) note_stopped(&r);
  *a = next;
  return r.places_types ? trilha_kafka_note_start(f, 0, 0, err) : TRILHA_OK;
}
