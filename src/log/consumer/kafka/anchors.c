/* consumer/kafka/anchors: checks that a position still counts in the partition that the broker has.
 *
 * A position has two anchors, each a record that it has passed. `last` follows every delivery. `checked` follows only
 * a successful check, so that records of a recreated topic that were read between two checks cannot hide the change.
 * If the record of `checked` is gone, a check succeeds only when the group's offset in Kafka is still there. */
#include "base/error.h"
#include "consumer/kafka/kafka_internal.h"

/* librdkafka retries most fetch errors without reporting them, after a pause of 500 ms. So a partition is checked
 * before the first delivery after a shorter silence, and now and then anyway. */
enum { SILENCE_MS = 400, CHECK_TIMEOUT_MS = 2000 };
enum { PAUSE_FACTOR = 9 }; /* unanswered checks take at most a tenth of the time from the other partitions */

static bool is_compacted(const trilha_kafka_feed *f, const trilha_kafka_assigned *a) {
  return (f->compacted >> a->topic & 1) != 0;
}

static void add_partition(trilha_fields *fields, const trilha_kafka_partition *partition) {
  trilha_fields_text(fields, "colonia", partition->colonia);
  trilha_fields_text(fields, "topic", partition->topic);
  trilha_fields_i64(fields, "partition", partition->number);
}

void trilha_kafka_log_unavailable(const trilha_kafka_feed *f, trilha_kafka_assigned *a, const trilha_error *why) {
  if (a->logged_unavailable || trilha_kafka_client_is_stopping(&f->probe)) return;
  a->logged_unavailable = true;
  trilha_fields fields = {0};
  add_partition(&fields, &a->at.partition);
  trilha_fields_error(&fields, why);
  trilha_emit(&f->consumer->diagnostics, TRILHA_WARNING, "kafka.partition_unavailable",
              "no leader answers for this partition; it is tried again, and the others are read", &fields);
}

/* UNKNOWN: there is no anchor, or retention or compaction may have removed its record. */
static trilha_status compare(trilha_kafka_feed *f, const trilha_kafka_assigned *a, trilha_kafka_anchor anchor,
                             int timeout_ms, trilha_kafka_evidence *ret_evidence, trilha_error *err) {
  trilha_kafka_probed found;
  int64_t first = 0;
  *ret_evidence = TRILHA_KAFKA_UNKNOWN;
  if (anchor.offset < 0) return TRILHA_OK;
  trilha_status status = trilha_kafka_probe_record(f, a, anchor.offset, timeout_ms, &found, err);
  if (status != TRILHA_OK) return status;
  if (found.hash != TRILHA_KAFKA_NO_RECORD || anchor.hash == TRILHA_KAFKA_REPLACED_RECORD) {
    *ret_evidence = found.hash == anchor.hash ? TRILHA_KAFKA_SAME : TRILHA_KAFKA_DIFFERENT;
    return TRILHA_OK;
  }
  if (anchor.hash == TRILHA_KAFKA_NO_RECORD || is_compacted(f, a)) return TRILHA_OK;
  status = trilha_kafka_probe_offset(f, &a->at.partition, RD_KAFKA_OFFSET_BEGINNING, timeout_ms, &first, err);
  if (anchor.offset >= first) *ret_evidence = TRILHA_KAFKA_DIFFERENT;
  return status;
}

trilha_status trilha_kafka_compare_anchors(trilha_kafka_feed *f, const trilha_kafka_assigned *a, int timeout_ms,
                                           trilha_kafka_comparison *ret_found, trilha_error *err) {
  const trilha_kafka_anchors *anchors = &a->at.anchors;
  trilha_kafka_evidence checked = TRILHA_KAFKA_UNKNOWN;
  trilha_status status = compare(f, a, anchors->checked, timeout_ms, &checked, err);
  trilha_kafka_evidence last = checked;
  if (status == TRILHA_OK && anchors->last.offset != anchors->checked.offset)
    status = compare(f, a, anchors->last, timeout_ms, &last, err);
  *ret_found = (trilha_kafka_comparison){
      .both = last > checked ? last : checked, .last = last, .older = anchors->checked.offset < 0 ? last : checked};
  return status;
}

void trilha_kafka_note_checked(trilha_kafka_assigned *a) {
  a->unstored |=
      a->at.anchors.checked.offset != a->at.anchors.last.offset || a->at.anchors.checked_end != a->at.end_offset;
  a->at.anchors.checked = a->at.anchors.last;
  a->at.anchors.checked_end = a->at.end_offset;
  a->logged_unavailable = false;
}

void trilha_kafka_note_delivery(trilha_kafka_assigned *a) {
  a->silent_at = trilha_deadline_in_ms(SILENCE_MS);
}

/* A long call counts as silence only for a compacted topic. Any other keeps its anchors until the periodic check. */
void trilha_kafka_end_delivery(const trilha_kafka_feed *f, trilha_kafka_assigned *a) {
  if (!is_compacted(f, a)) trilha_kafka_note_delivery(a);
}

static trilha_deadline pause_after(int64_t began_ns) {
  return trilha_deadline_in_ms((trilha_clock_monotonic_ns() - began_ns) / 1000000 * PAUSE_FACTOR);
}

bool trilha_kafka_may_have_offset(const trilha_kafka_move *at) {
  return at->in_kafka || (at->anchors.last.offset >= 0 && at->anchors.last.hash > TRILHA_KAFKA_REPLACED_RECORD);
}

static bool expects_offset(const trilha_kafka_assigned *a) {
  return a->state == TRILHA_KAFKA_READING && trilha_kafka_may_have_offset(&a->at);
}

static void log_coordinator_unavailable(trilha_kafka_feed *f, const trilha_error *why) {
  if (f->logged_coordinator) return;
  f->logged_coordinator = true;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", f->consumer->options.colonia);
  trilha_fields_error(&fields, why);
  trilha_emit(&f->consumer->diagnostics, TRILHA_WARNING, "kafka.coordinator_unavailable",
              "the group's offsets cannot be read; delivery goes on, but until the coordinator answers, Kafka's tools "
              "show too much lag and a recreated topic may be noticed late",
              &fields);
}

/* Deleting a topic deletes its groups' offsets. A coordinator that does not answer must not hold up the partitions. */
bool trilha_kafka_check_offsets(trilha_kafka_feed *f, trilha_kafka_assigned *partitions, size_t count) {
  const int64_t began_ns = trilha_clock_monotonic_ns();
  TRILHA_KAFKA_LIST_SCOPED *list = rd_kafka_topic_partition_list_new((int)count);
  for (const trilha_kafka_assigned *a = partitions; a < partitions + count; a++)
    if (expects_offset(a))
      rd_kafka_topic_partition_list_add(list, a->at.partition.topic.data, (int32_t)a->at.partition.number);
  if (list->cnt == 0) return true;
  if (!trilha_deadline_passed(f->coordinator_at)) return false;
  trilha_error error = {0};
  if (trilha_kafka_read_committed(f, list, CHECK_TIMEOUT_MS, &error) != TRILHA_OK) {
    f->coordinator_at = pause_after(began_ns);
    log_coordinator_unavailable(f, &error);
    return false;
  }
  f->logged_coordinator = false;
  for (size_t i = 0, answer = 0; i < count; i++) {
    trilha_kafka_assigned *a = &partitions[i];
    if (!expects_offset(a)) continue;
    if (list->elems[answer++].offset < 0)
      a->offset_vanished = f->must_retake = true;
    else if (!a->at.in_kafka)
      a->at.in_kafka = a->unstored = true;
  }
  return true;
}

/* The request for an offset fails at once without a leader, whereas a fetch waits for one. */
static trilha_status compare_briefly(trilha_kafka_feed *f, const trilha_kafka_assigned *a,
                                     trilha_kafka_comparison *ret_found, trilha_error *err) {
  const int64_t began_ns = trilha_clock_monotonic_ns();
  int64_t end = 0;
  trilha_status status =
      trilha_kafka_probe_offset(f, &a->at.partition, RD_KAFKA_OFFSET_END, CHECK_TIMEOUT_MS, &end, err);
  if (status == TRILHA_OK) status = trilha_kafka_compare_anchors(f, a, CHECK_TIMEOUT_MS, ret_found, err);
  if (status != TRILHA_OK) f->probe_at = pause_after(began_ns);
  return status;
}

/* Without an answer nothing is delivered: the partition is claimed again, which repeats the check or reports the error.
 * A periodic check only tries later, so that one unreachable leader does not hold up the other partitions. */
void trilha_kafka_check(trilha_kafka_feed *f, trilha_kafka_assigned *a, bool before_delivery) {
  trilha_kafka_comparison found = {0};
  trilha_error error = {0};
  const bool is_due = before_delivery ? trilha_deadline_passed(a->silent_at)
                                      : trilha_deadline_passed(a->check_at) && trilha_deadline_passed(f->probe_at);
  if (!is_due) return;
  if (a->state == TRILHA_KAFKA_READING) a->check_at = trilha_deadline_in_ms(TRILHA_KAFKA_CHECK_EVERY_MS);
  trilha_status status = before_delivery ? trilha_kafka_compare_anchors(f, a, TRILHA_KAFKA_REQUEST_MS, &found, &error)
                                         : compare_briefly(f, a, &found, &error);
  const bool differs = found.both == TRILHA_KAFKA_DIFFERENT;
  bool is_confirmed = true;
  if (status == TRILHA_OK && !differs && found.older == TRILHA_KAFKA_UNKNOWN)
    is_confirmed = !a->offset_vanished && trilha_kafka_check_offsets(f, a, 1) && !a->offset_vanished;
  if (status != TRILHA_OK && !before_delivery)
    trilha_kafka_log_unavailable(f, a, &error);
  else if (status != TRILHA_OK || a->state == TRILHA_KAFKA_UNAVAILABLE || differs || a->offset_vanished)
    f->must_retake = true;
  else if (is_confirmed)
    trilha_kafka_note_checked(a);
}
