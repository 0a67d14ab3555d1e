/* consumer/kafka/assign: claims and releases partitions, and stores their positions. */
#include <stdlib.h>

#include "base/error.h"
#include "base/fault.h"
#include "consumer/kafka/kafka_internal.h"

enum { COMMIT_MS = 5000 };

trilha_kafka_move trilha_kafka_next_move(const trilha_kafka_feed *f, const trilha_kafka_assigned *a) {
  trilha_kafka_move move = a->at;
  move.from_offset = a->stored_next;
  move.handled = (trilha_kafka_ids){(const unsigned char(*)[16])f->ids, f->sequences, f->id_count};
  return move;
}

/* As on the log, a consumer without batches flushes once in TRILHA_CURSOR_FLUSH_MS. */
trilha_status trilha_kafka_store(trilha_kafka_feed *f, trilha_kafka_assigned *a, trilha_error *err) {
  trilha_kafka_move move = trilha_kafka_next_move(f, a);
  const size_t settled = f->settled_count;
  const bool steps = f->window != NULL ? settled > 0 : f->consumer->options.batch_max == 1 && settled == 1;
  move.unflushed = steps && !trilha_deadline_passed(f->flush_at);
  move.same_server = f->window != NULL;
  f->id_count = f->settled_count = 0;
  const trilha_status status = settled > 0 && TRILHA_FAULT("kafka.position.before_store")
                                   ? trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point")
                                   : f->op->advance(f->consumer->store, &move, err);
  if (status != TRILHA_OK) {
    a->at.next_offset = a->stored_next; /* the ids are gone, so their records must come again */
    return status;
  }
  if (settled > 0) (void)TRILHA_FAULT("kafka.position.after_store");
  a->stored_next = move.next_offset;
  a->stored_end = move.end_offset;
  a->unstored = false;
  if (!move.unflushed) f->flush_at = trilha_deadline_in_ms(TRILHA_CURSOR_FLUSH_MS);
  return TRILHA_OK;
}

trilha_status trilha_kafka_read_committed(trilha_kafka_feed *f, rd_kafka_topic_partition_list_t *list, int timeout_ms,
                                          trilha_error *err) {
  rd_kafka_resp_err_t code = rd_kafka_committed(f->client.rk, list, timeout_ms);
  for (int i = 0; code == RD_KAFKA_RESP_ERR_NO_ERROR && i < list->cnt; i++) code = list->elems[i].err;
  return code == RD_KAFKA_RESP_ERR_NO_ERROR ? TRILHA_OK : trilha_kafka_fail(code, "reading the group's offsets", err);
}

/* librdkafka's own synchronous commit has no time limit. */
static bool commit_and_wait(trilha_kafka_feed *f, const rd_kafka_topic_partition_list_t *list) {
  rd_kafka_queue_t *queue = rd_kafka_queue_new(f->client.rk);
  const bool sent = rd_kafka_commit_queue(f->client.rk, list, queue, NULL, NULL) == RD_KAFKA_RESP_ERR_NO_ERROR;
  rd_kafka_event_t *answer = sent ? rd_kafka_queue_poll(queue, COMMIT_MS) : NULL;
  const rd_kafka_topic_partition_list_t *results = answer == NULL ? NULL : rd_kafka_event_topic_partition_list(answer);
  bool done = results != NULL && rd_kafka_event_error(answer) == RD_KAFKA_RESP_ERR_NO_ERROR;
  for (int i = 0; done && i < results->cnt; i++) done = results->elems[i].err == RD_KAFKA_RESP_ERR_NO_ERROR;
  if (answer != NULL) rd_kafka_event_destroy(answer);
  rd_kafka_queue_destroy(queue);
  return done;
}

/* A position that was not checked is left out, because a vanished offset is evidence for that check. */
static bool needs_commit(const trilha_kafka_assigned *a) {
  return a->state != TRILHA_KAFKA_UNAVAILABLE && !a->offset_vanished && a->stored_next >= 0 &&
         a->stored_next != a->committed;
}

/* Returns whether the commit is known to have succeeded. */
static bool commit(trilha_kafka_feed *f, bool wait) {
  TRILHA_KAFKA_LIST_SCOPED *list = rd_kafka_topic_partition_list_new(1);
  for (size_t i = 0; i < f->assigned_count; i++) {
    trilha_kafka_assigned *a = &f->assigned[i];
    if (!needs_commit(a)) continue;
    rd_kafka_topic_partition_list_add(list, a->at.partition.topic.data, (int32_t)a->at.partition.number)->offset =
        a->committed = a->stored_next;
  }
  if (list->cnt == 0) return true;
  if (wait) return commit_and_wait(f, list);
  rd_kafka_commit(f->client.rk, list, true);
  return false;
}

/* A vanished offset may be the only sign that the topic was recreated since the last commit, so it is not replaced.
 * Neither is one that could not be read. */
void trilha_kafka_commit(trilha_kafka_feed *f) {
  bool is_needed = false;
  for (size_t i = 0; i < f->assigned_count; i++) is_needed |= needs_commit(&f->assigned[i]);
  if (is_needed && trilha_kafka_check_offsets(f, f->assigned, f->assigned_count)) commit(f, false);
}

trilha_status trilha_kafka_set_paused(trilha_kafka_feed *f, bool paused, trilha_error *err) {
  if (f->paused == paused) return TRILHA_OK;
  rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new((int)f->assigned_count);
  for (size_t i = 0; i < f->assigned_count; i++) {
    const trilha_kafka_partition *partition = &f->assigned[i].at.partition;
    if (f->assigned[i].state == TRILHA_KAFKA_READING)
      rd_kafka_topic_partition_list_add(list, partition->topic.data, (int32_t)partition->number);
  }
  rd_kafka_resp_err_t code =
      paused ? rd_kafka_pause_partitions(f->client.rk, list) : rd_kafka_resume_partitions(f->client.rk, list);
  for (int i = 0; code == RD_KAFKA_RESP_ERR_NO_ERROR && i < list->cnt; i++) code = list->elems[i].err;
  rd_kafka_topic_partition_list_destroy(list);
  f->paused = paused;
  if (code == RD_KAFKA_RESP_ERR_NO_ERROR) return TRILHA_OK;
  return trilha_kafka_fail(code, paused ? "pausing partitions" : "resuming partitions", err);
}

void trilha_kafka_give_up(trilha_kafka_feed *f) {
  trilha_error error = {0}; /* a partition that stays claimed only looks like a crash to its next holder */
  trilha_kafka_window_drain(f);
  trilha_consumer_end_retry(f->consumer);
  (void)trilha_kafka_set_paused(f, false, &f->client.failure); /* or they would stay paused in their next assignment */
  for (size_t i = 0; i < f->held_count; i++) trilha_kafka_held_done(&f->held[i]);
  for (size_t i = 0; i < f->assigned_count && (error.status == TRILHA_OK || error.status == TRILHA_CONFLICT); i++) {
    trilha_error_clear(&error);
    f->assigned[i].at.release = f->assigned[i].crashed_attempt == 0 && !atomic_load(&f->consumer->crashed);
    if (f->assigned[i].at.next_offset >= 0 && trilha_kafka_store(f, &f->assigned[i], &error) == TRILHA_OK)
      trilha_kafka_entries_trim(f, &f->assigned[i], &error);
  }
  for (size_t i = 0; i < f->assigned_count; i++) trilha_buffer_done(&f->assigned[i].entries);
  f->coordinator_at = trilha_deadline_in_ms(0); /* there is no later check to wait for */
  if (f->client.failure.status == TRILHA_OK) trilha_kafka_commit(f);
  trilha_kafka_forget_due(f);
  free(f->assigned);
  f->assigned = NULL;
  f->held_count = f->assigned_count = f->ahead->count = 0;
  f->has_assignment = f->must_retake = false;
  trilha_error_clear(&f->stopped);
}

/* --- claiming --------------------------------------------------------------------------------------------------- */

static trilha_kafka_assigned *find(const trilha_kafka_feed *f, const trilha_kafka_partition *partition) {
  for (size_t i = 0; i < f->assigned_count; i++) {
    const trilha_kafka_partition *own = &f->assigned[i].at.partition;
    if (own->number == partition->number && trilha_text_equal(own->topic, partition->topic)) return &f->assigned[i];
  }
  return NULL;
}

static bool is_busy_elsewhere(const trilha_kafka_feed *f, const trilha_kafka_hold *hold) {
  return hold->busy_member.data != NULL && !trilha_text_is(hold->busy_member, f->lease_name);
}

static trilha_status visit_holds(const trilha_kafka_feed *f, trilha_kafka_hold_visit visit, void *user,
                                 trilha_error *err) {
  const trilha_kafka_partition group = {.colonia = f->consumer->options.colonia, .grupo = f->consumer->options.grupo};
  return f->op->holds(f->consumer->store, &group, visit, user, err);
}

/* Kafka expels a member whose handler outlasts max.poll.interval.ms. As on the log, it keeps its position while it
 * renews its lease: a takeover would run the handler twice at once, and count the slow call as a crash. */
static void wait_if_busy(void *user, const trilha_kafka_hold *hold) {
  const trilha_kafka_feed *f = user;
  trilha_kafka_assigned *a = is_busy_elsewhere(f, hold) ? find(f, &hold->partition) : NULL;
  if (a == NULL) return;
  a->state = TRILHA_KAFKA_WAITING;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", hold->partition.colonia);
  trilha_fields_text(&fields, "topic", hold->partition.topic);
  trilha_fields_i64(&fields, "partition", hold->partition.number);
  trilha_emit(&f->consumer->diagnostics, TRILHA_WARNING, "kafka.partition_busy",
              "the previous holder is still in a handler call, probably beyond max.poll.interval.ms; the partition "
              "waits for it",
              &fields);
}

static trilha_status claim(trilha_kafka_feed *f, trilha_kafka_assigned *a, trilha_kafka_state *found,
                           trilha_error *err) {
  const trilha_consumer *c = f->consumer;
  const trilha_status status = f->op->claim(c->store, &a->at.partition, c->lease.token, c->lease.grupo, found, err);
  if (status != TRILHA_OK) return status;
  a->at = (trilha_kafka_move){.partition = a->at.partition,
                              .token = found->token < c->lease.token ? c->lease.token : found->token + 1,
                              .next_offset = found->next_offset,
                              .end_offset = found->end_offset,
                              .attempt = found->attempt,
                              .anchors = found->anchors,
                              .in_kafka = found->in_kafka};
  a->stored_next = found->next_offset;
  a->crashed_attempt = found->attempt;
  a->suspects = a->pending_suspects = found->unreleased ? c->options.batch_max : 0;
  if (found->unreleased && f->window != NULL) a->suspects = 2 * (size_t)c->concurrency.calls; /* running, or unstored */
  return TRILHA_OK;
}

static void add_assigned(trilha_kafka_feed *f, const rd_kafka_topic_partition_t *given) {
  size_t topic = 0;
  while (topic + 1 < f->settings->topic_count && strcmp(f->settings->topics[topic].name, given->topic) != 0) topic++;
  f->assigned[f->assigned_count++] = (trilha_kafka_assigned){
      .at = {.partition = trilha_kafka_partition_of(f, topic, given->partition), .next_offset = -1},
      .topic = topic,
      .state = TRILHA_KAFKA_UNAVAILABLE,
      .stored_next = -1,
      .committed = -1};
  /* Silence counts from before the checks of the claim, since the topic may be recreated between two of them. */
  trilha_kafka_note_delivery(&f->assigned[f->assigned_count - 1]);
}

/* A partition whose leader gives no answer stays unavailable. `first` has its first offset, or its fault. */
static trilha_status resume_if_available(trilha_kafka_feed *f, trilha_kafka_assigned *a,
                                         const trilha_kafka_state *stored, const rd_kafka_topic_partition_t *first,
                                         int64_t end, trilha_error *err) {
  trilha_error own = {0};
  trilha_status status = trilha_kafka_partition_status(first->topic, first->partition, first->err, &own);
  if (status == TRILHA_OK) status = trilha_kafka_resume(f, a, stored, first->offset, end, &own);
  if (status == TRILHA_OK || strcmp(own.code, "KAFKA_PARTITION_UNAVAILABLE") != 0) return trilha_error_copy(err, &own);
  trilha_kafka_log_unavailable(f, a, &own);
  return TRILHA_OK;
}

/* Claims first: until then the previous holder may still advance beyond the end that is read here. */
static trilha_status take(trilha_kafka_feed *f, rd_kafka_topic_partition_list_t *list, trilha_error *err) {
  const size_t count = (size_t)list->cnt;
  trilha_arena_reset(&f->arena);
  trilha_kafka_state *found = trilha_arena_array(&f->arena, count + 1, sizeof *found);
  int64_t *ends = trilha_arena_array(&f->arena, count + 1, sizeof *ends);
  f->assigned = calloc(count + 1, sizeof *f->assigned);
  if (f->assigned == NULL || found == NULL || ends == NULL) return trilha_error_no_memory(err);
  if (count == 0) return TRILHA_OK;
  for (size_t i = 0; i < count; i++) add_assigned(f, &list->elems[i]);
  trilha_status status = visit_holds(f, wait_if_busy, f, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    if (f->assigned[i].state != TRILHA_KAFKA_WAITING) status = claim(f, &f->assigned[i], &found[i], err);
  if (status == TRILHA_OK) status = trilha_kafka_probe_cluster(f, err);
  if (status == TRILHA_OK) status = trilha_kafka_read_committed(f, list, TRILHA_KAFKA_REQUEST_MS, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) f->assigned[i].committed = list->elems[i].offset;
  if (status == TRILHA_OK)
    status = trilha_kafka_watermarks(&f->probe, list, RD_KAFKA_OFFSET_END, TRILHA_KAFKA_REQUEST_MS, err);
  for (size_t i = 0; i < count; i++) ends[i] = list->elems[i].offset;
  if (status == TRILHA_OK)
    status = trilha_kafka_watermarks(&f->probe, list, RD_KAFKA_OFFSET_BEGINNING, TRILHA_KAFKA_REQUEST_MS, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    if (f->assigned[i].state != TRILHA_KAFKA_WAITING)
      status = resume_if_available(f, &f->assigned[i], &found[i], &list->elems[i], ends[i], err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    if (f->assigned[i].state == TRILHA_KAFKA_READING) status = trilha_kafka_entries_load(f, &f->assigned[i], err);
  return status;
}

static rd_kafka_topic_partition_list_t *list_assigned(const trilha_kafka_feed *f, bool all) {
  rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new((int)f->assigned_count);
  for (size_t i = 0; i < f->assigned_count; i++) {
    const trilha_kafka_move *at = &f->assigned[i].at;
    if (all || f->assigned[i].state == TRILHA_KAFKA_READING)
      rd_kafka_topic_partition_list_add(list, at->partition.topic.data, (int32_t)at->partition.number)->offset =
          at->next_offset;
  }
  return list;
}

/* Without a list, or after a failure, the client is left without partitions. */
static void replace_assignment(trilha_kafka_feed *f, rd_kafka_topic_partition_list_t *list) {
  trilha_error *failure = &f->client.failure;
  f->has_assignment = list != NULL && failure->status == TRILHA_OK && take(f, list, failure) == TRILHA_OK;
  const bool committed = f->has_assignment && commit(f, true);
  for (size_t i = 0; committed && i < f->assigned_count; i++) {
    trilha_kafka_assigned *a = &f->assigned[i];
    if (!a->at.in_kafka && a->committed >= 0) a->at.in_kafka = a->unstored = true;
  }
  TRILHA_KAFKA_LIST_SCOPED *read = list_assigned(f, false);
  const rd_kafka_resp_err_t code = rd_kafka_assign(f->client.rk, f->has_assignment ? read : NULL);
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) trilha_kafka_fail(code, "taking partitions", failure);
}

trilha_status trilha_kafka_retake(trilha_kafka_feed *f, trilha_error *err) {
  TRILHA_KAFKA_LIST_SCOPED *list = list_assigned(f, true);
  const bool had_assignment = f->has_assignment;
  trilha_kafka_give_up(f);
  if (had_assignment) replace_assignment(f, list);
  return trilha_error_copy(err, &f->client.failure);
}

typedef struct watch {
  trilha_kafka_feed *feed;
  size_t intact;
} watch;

static void compare_hold(void *user, const trilha_kafka_hold *hold) {
  watch *w = user;
  const trilha_kafka_assigned *a = find(w->feed, &hold->partition);
  if (a == NULL) return;
  const bool waits = a->state == TRILHA_KAFKA_WAITING;
  /* A move from before the claim stays marked as long as its partition is unavailable. */
  const bool moved = hold->moved && (a->state != TRILHA_KAFKA_UNAVAILABLE || hold->token != a->at.token);
  w->feed->must_retake |= waits ? !is_busy_elsewhere(w->feed, hold) : moved;
  w->intact += waits || (hold->token == a->at.token && hold->next_offset >= a->stored_next);
}

trilha_status trilha_kafka_watch(trilha_kafka_feed *f, trilha_error *err) {
  watch w = {.feed = f};
  const trilha_status status = f->assigned_count == 0 ? TRILHA_OK : visit_holds(f, compare_hold, &w, err);
  if (status != TRILHA_OK || f->must_retake || w.intact == f->assigned_count) return status;
  return trilha_error_set(err, TRILHA_CONFLICT, "LEASE_LOST",
                          "another member took a partition over, or the store has lost the last moves of its position");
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
  const bool assigns = event == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;
  trilha_kafka_give_up(f);
  if (assigns && f->client.failure.status == TRILHA_OK) trilha_kafka_check_members(f, &f->client.failure);
  replace_assignment(f, assigns ? list : NULL);
  if (f->has_assignment) log_assignment(f);
}
