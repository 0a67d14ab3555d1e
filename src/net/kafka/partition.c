/* kafka/partition: the queue of one partition, its open batch, and what the broker's answer does to both.
 *
 * librdkafka cuts batches on its own thread, and would send the second part of one after the first was refused. The
 * broker does not catch that gap in a producer's first batch. A partition is therefore paused while its batch is
 * enqueued, and a batch stays within the limits of one request. A refused batch is halved until one record is left. */
#include "base/error.h"
#include "kafka/link_internal.h"

enum { RECORD_FRAME_BYTES = 100, RETRY_MS = 500, RETRY_AFTER_TIMEOUT_MS = 10000, PROBE_PATIENCE_MS = 250 };

/* --- the queue -------------------------------------------------------------------------------------------------- */

static void mark_ready(trilha_kafka_link *link, trilha_kafka_link_partition *p) {
  if (p->is_ready || p->head == NULL || p->unanswered > 0) return;
  p->is_ready = true;
  p->next_ready = link->ready;
  link->ready = p;
}

/* Removes and reports the run after `before`, or the first one. */
static void report_run(trilha_kafka_link *link, trilha_kafka_link_partition *p, trilha_kafka_link_run *before,
                       const trilha_kafka_failure *failure) {
  trilha_kafka_link_run **at = before == NULL ? &p->head : &before->next, *run = *at;
  *at = run->next;
  if (p->tail == run) p->tail = before;
  link->runs--;
  link->report(link->user, run, failure);
}

void trilha_kafka_partition_clear(trilha_kafka_link *link, trilha_kafka_link_partition *p,
                                  const trilha_kafka_failure *failure) {
  while (p->head != NULL) report_run(link, p, NULL, failure);
}

static trilha_kafka_failure note_fault(trilha_kafka_link *link, trilha_kafka_link_partition *p,
                                       rd_kafka_resp_err_t code, int64_t pause_ms) {
  p->fault = (trilha_kafka_fault){code, p->fault.code == 0 ? trilha_clock_monotonic_ns() : p->fault.since_ns};
  p->retry_at = trilha_deadline_in_ms(pause_ms);
  const trilha_kafka_failure failure = trilha_kafka_explain(p->topic, p->number, p->fault, 0);
  trilha_kafka_log_held(link, p->topic, code, &failure.error);
  if (strcmp(failure.error.code, "KAFKA_TOPIC_MISSING") == 0) { /* it may be back as a compacted one by the next try */
    link->checked_ns = 0;
    link->policies_at = trilha_deadline_in_ms(0);
  }
  return failure;
}

void trilha_kafka_partition_fail(trilha_kafka_link *link, trilha_kafka_link_partition *p, rd_kafka_resp_err_t code) {
  const trilha_kafka_failure failure =
      note_fault(link, p, code, code == RD_KAFKA_RESP_ERR__TIMED_OUT ? RETRY_AFTER_TIMEOUT_MS : RETRY_MS);
  trilha_kafka_partition_clear(link, p, &failure);
}

bool trilha_kafka_partition_expire(trilha_kafka_link *link, trilha_kafka_link_partition *p, int64_t now_ns) {
  trilha_kafka_link_run *before = NULL;
  if (link->gapless) return false; /* a run cannot leave the middle of its queue */
  for (trilha_kafka_link_run *run = p->head, *next = NULL; run != NULL; run = next) {
    next = run->next;
    if (run->deadline.monotonic_ns > now_ns) {
      before = run;
      continue;
    }
    if (run->in_flight > 0) return true;
    const trilha_kafka_fault late = {.code = RD_KAFKA_RESP_ERR__TIMED_OUT};
    const trilha_kafka_failure failure = trilha_kafka_explain(p->topic, p->number, late, 0);
    report_run(link, p, before, &failure);
  }
  return false;
}

/* After a fault the next batch is a probe. Runs wait behind it only briefly, because each keeps a lane of its relay. */
static bool takes_runs(const trilha_kafka_link_partition *p) {
  if (p->fault.code == 0) return true;
  if (!trilha_deadline_passed(p->retry_at)) return false;
  return p->unanswered == 0 || trilha_clock_monotonic_ns() - p->sent_ns < PROBE_PATIENCE_MS * TRILHA_KAFKA_NS_A_MS;
}

/* By the recorded count, so that no key moves between a change of the topic and the next check. */
static trilha_kafka_link_partition *partition_for(trilha_kafka_link *link, const trilha_kafka_record *record,
                                                  trilha_kafka_failure *ret_failure) {
  const int index = trilha_kafka_topic_of(link->client.settings, record->fields[TRILHA_CE_TYPE]);
  if (index < 0) {
    *ret_failure = (trilha_kafka_failure){.scope = TRILHA_KAFKA_OF_RECORD};
    trilha_kafka_type_unmapped(TRILHA_INVALID, record->fields[TRILHA_CE_TYPE], &ret_failure->error);
    return NULL;
  }
  trilha_kafka_link_topic *t = &link->topics[index];
  trilha_buffer *key = &link->scratch;
  trilha_buffer_clear(key);
  trilha_kafka_write_key(key, record);
  if (key->failed != TRILHA_OK) {
    *ret_failure = (trilha_kafka_failure){.scope = TRILHA_KAFKA_OF_TOPIC};
    trilha_error_no_memory(&ret_failure->error);
    return NULL;
  }
  trilha_kafka_fault fault = t->fault;
  int32_t number = -1;
  if (fault.code == 0) {
    number = rd_kafka_msg_partitioner_murmur2(NULL, key->data, key->size, t->count, NULL, NULL);
    trilha_kafka_link_partition *p = &t->partitions[number];
    if (p->leaderless) note_fault(link, p, RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE, 0);
    if (!p->leaderless && takes_runs(p)) return p;
    fault = p->fault;
  }
  *ret_failure = trilha_kafka_explain(t, number, fault, 0);
  trilha_kafka_log_held(link, t, fault.code, &ret_failure->error);
  return NULL;
}

void trilha_kafka_link_add(trilha_kafka_link *link, trilha_kafka_link_run *run) {
  trilha_kafka_texts texts;
  trilha_kafka_record record;
  trilha_kafka_failure failure;
  run->accepted = run->in_flight = 0;
  run->next = NULL;
  link->describe(run, 0, &texts, &record);
  trilha_kafka_link_partition *p = partition_for(link, &record, &failure);
  if (p == NULL) {
    link->report(link->user, run, &failure);
    return;
  }
  *(p->tail == NULL ? &p->head : &p->tail->next) = run;
  p->tail = run;
  link->runs++;
  mark_ready(link, p);
}

/* --- the answer ------------------------------------------------------------------------------------------------- */

static void accept_batch(trilha_kafka_link *link, trilha_kafka_link_partition *p) {
  p->fault.code = RD_KAFKA_RESP_ERR_NO_ERROR;
  p->records_most = p->records_most < link->batch_records ? 2 * p->records_most : 0;
  trilha_kafka_log_recovery(link, p->topic);
  while (p->head != NULL && p->head->in_flight > 0) {
    p->head->accepted += p->head->in_flight;
    p->head->in_flight = 0;
    if (p->head->accepted == p->head->count) report_run(link, p, NULL, NULL);
  }
}

/* The refused record is the next one of the first run. */
static void refuse_record(trilha_kafka_link *link, trilha_kafka_link_partition *p, trilha_kafka_reaction reaction) {
  const trilha_kafka_failure failure =
      reaction == TRILHA_KAFKA_DEFER
          ? note_fault(link, p, p->answer, 0)
          : trilha_kafka_explain(p->topic, p->number, (trilha_kafka_fault){.code = p->answer}, p->bytes);
  p->records_most = 2;
  if (p->bytes > p->bytes_most) p->bytes_most = 0; /* the record explains the refusals of larger batches */
  if (link->gapless)
    trilha_kafka_partition_clear(link, p, &failure);
  else
    report_run(link, p, NULL, &failure);
}

static void reject_batch(trilha_kafka_link *link, trilha_kafka_link_partition *p) {
  const trilha_kafka_reaction reaction = trilha_kafka_react_to(p->answer);
  for (trilha_kafka_link_run *run = p->head; run != NULL && run->in_flight > 0; run = run->next) run->in_flight = 0;
  if (reaction == TRILHA_KAFKA_SEND_AGAIN) return;
  if (reaction == TRILHA_KAFKA_RECONNECT) {
    trilha_kafka_fail(p->answer, "writing to a topic", &link->client.failure);
  } else if (reaction == TRILHA_KAFKA_PAUSE) {
    trilha_kafka_partition_fail(link, p, p->answer);
  } else if (p->records == 1) {
    refuse_record(link, p, reaction);
  } else {
    p->records_most = p->records / 2;
    if (p->answer == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE) p->bytes_most = p->bytes / 2;
  }
}

void trilha_kafka_on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *message, void *opaque) {
  trilha_kafka_link *link = ((trilha_kafka_client *)opaque)->owner;
  trilha_kafka_link_partition *p = message->_private;
  if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR && p->answer <= 0) p->answer = message->err;
  if (--p->unanswered > 0) return;
  link->batches--;
  link->reported = true;
  if (p->answer >= 0) link->answered_ns = trilha_clock_monotonic_ns();
  if (p->answer == RD_KAFKA_RESP_ERR_NO_ERROR)
    accept_batch(link, p);
  else
    reject_batch(link, p);
  mark_ready(link, p);
}

/* --- the batch -------------------------------------------------------------------------------------------------- */

static size_t least(size_t a, size_t b_or_zero) {
  return b_or_zero != 0 && b_or_zero < a ? b_or_zero : a;
}

/* Adds the run's next record to the open batch. _QUEUE_FULL: it must wait for another batch. */
static rd_kafka_resp_err_t produce(trilha_kafka_link *link, trilha_kafka_link_partition *p, trilha_kafka_link_run *run,
                                   size_t bytes_most) {
  trilha_kafka_texts texts;
  trilha_kafka_record record;
  trilha_buffer *scratch = &link->scratch;
  size_t bytes = 0;
  link->describe(run, run->accepted + run->in_flight, &texts, &record);
  trilha_buffer_clear(scratch);
  trilha_kafka_write_key(scratch, &record);
  const size_t key_size = scratch->size;
  rd_kafka_headers_t *headers = trilha_kafka_write_headers(&record, scratch, &bytes);
  bytes += key_size + record.payload.size + RECORD_FRAME_BYTES;
  if (p->records == 0) p->bytes = bytes;
  rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR__QUEUE_FULL;
  if (scratch->failed == TRILHA_OK && (p->records == 0 || p->bytes + bytes <= bytes_most))
    code = rd_kafka_producev(link->client.rk, RD_KAFKA_VTYPE_RKT, p->topic->handle, RD_KAFKA_VTYPE_PARTITION, p->number,
                             RD_KAFKA_VTYPE_MSGFLAGS, RD_KAFKA_MSG_F_COPY, RD_KAFKA_VTYPE_KEY, scratch->data, key_size,
                             RD_KAFKA_VTYPE_VALUE, record.payload.data, record.payload.size, RD_KAFKA_VTYPE_HEADERS,
                             headers, RD_KAFKA_VTYPE_OPAQUE, p, RD_KAFKA_VTYPE_END);
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) {
    rd_kafka_headers_destroy(headers);
    return code;
  }
  if (p->records++ > 0) p->bytes += bytes;
  run->in_flight++;
  return code;
}

static void send_batch(trilha_kafka_link *link, trilha_kafka_link_partition *p, bool paused) {
  const size_t records_most = paused ? least(link->batch_records, p->records_most) : 1;
  const size_t bytes_most = least(least(link->batch_bytes, p->topic->batch_bytes), p->bytes_most);
  rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR_NO_ERROR;
  p->records = 0;
  for (trilha_kafka_link_run *run = p->head; run != NULL && p->records < records_most && code == 0;) {
    code = produce(link, p, run, bytes_most);
    if (run->accepted + run->in_flight == run->count) run = run->next;
  }
  if (p->records > 0) {
    p->unanswered = p->records;
    p->answer = RD_KAFKA_RESP_ERR_NO_ERROR;
    p->sent_ns = trilha_clock_monotonic_ns();
    link->batches++;
  } else if (code != RD_KAFKA_RESP_ERR_NO_ERROR) { /* librdkafka did not take the first record */
    p->records = 1;
    p->answer = code;
    reject_batch(link, p);
    mark_ready(link, p);
  }
}

static bool has_several(const trilha_kafka_link_partition *p) {
  return p->head != NULL && (p->head->next != NULL || p->head->count - p->head->accepted > 1);
}

void trilha_kafka_link_send(trilha_kafka_link *link) {
  if (link->ready == NULL || link->must_renew || link->client.failure.status != TRILHA_OK) return;
  trilha_kafka_link_partition *ready = link->ready;
  link->ready = NULL;
  rd_kafka_topic_partition_list_t *paused = rd_kafka_topic_partition_list_new(0);
  for (trilha_kafka_link_partition *p = ready; p != NULL; p = p->next_ready)
    if (has_several(p)) rd_kafka_topic_partition_list_add(paused, p->topic->name, p->number);
  if (paused->cnt > 0) rd_kafka_pause_partitions(link->client.rk, paused);
  int at = 0;
  for (trilha_kafka_link_partition *p = ready, *next = NULL; p != NULL; p = next) {
    next = p->next_ready;
    p->is_ready = false;
    /* A partition that librdkafka has no metadata for cannot be paused. */
    send_batch(link, p, has_several(p) && paused->elems[at++].err == RD_KAFKA_RESP_ERR_NO_ERROR);
  }
  if (paused->cnt > 0) {
    rd_kafka_resume_partitions(link->client.rk, paused);
    (void)rd_kafka_flush(link->client.rk, 0); /* resuming does not wake the brokers' threads */
  }
  rd_kafka_topic_partition_list_destroy(paused);
}
