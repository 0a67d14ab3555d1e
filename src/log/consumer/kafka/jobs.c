/* consumer/kafka/jobs: starts and settles the calls of a concurrent member.
 *
 * An atomic handler cannot move the position, since earlier records may be unfinished. Its transaction stores the
 * record's entry as finished instead.
 *
 * After a holder has died, the records that it may have begun get their attempt stored and still run side by side. If
 * this holder dies too, the next one runs those alone, so a third death has only one suspect. */
#include "base/error.h"
#include "base/uuid.h"
#include "consumer/kafka/window.h"
#include "json/json.h"

enum { FIRST_ATTEMPT_ALONE = 3, STORE_WITHIN_MS = 100 };

static trilha_kafka_job *job_of(const trilha_call *call) {
  return (trilha_kafka_job *)call->job;
}

static void finish(trilha_kafka_feed *f, trilha_kafka_job *job) {
  trilha_kafka_window *w = f->window;
  trilha_schedule_finish(&w->schedule, &job->job.task);
  trilha_arena_done(&job->arena);
  job->job.event = NULL;
  job->entry.finished = true;
  w->has_confirmed |= job->confirmed;
  job->next_unstored = job->from->unstored_jobs;
  job->from->unstored_jobs = job;
  if (w->unstored++ == 0) w->store_by = trilha_deadline_in_ms(STORE_WITHIN_MS);
  w->store_now |= job->job.alone; /* or a later crash would count against it */
}

static trilha_status store_entry(const trilha_kafka_feed *f, trilha_kafka_job *job, bool fence, bool *ret_finished,
                                 trilha_error *err) {
  TRILHA_BUFFER_SCOPED list = {0};
  int64_t finished = 0;
  trilha_kafka_entry_add(&list, &job->entry, job->tipo, fence);
  const trilha_status status = trilha_kafka_entries_store(f, job->from, &list, &finished, err);
  *ret_finished = status == TRILHA_OK && finished > 0;
  return status;
}

/* --- the feed's operations -------------------------------------------------------------------------------------- */

/* The members that core.kafka_confirm reads. */
static void write_receipt(const trilha_kafka_finish *record, trilha_buffer *out) {
  char id[TRILHA_UUID_TEXT_SIZE];
  trilha_uuid_format(record->event_id, id);
  trilha_kafka_receipt_add_position(out, &record->partition, record->token);
  trilha_buffer_add_format(out, ",\"record_offset\":%lld,\"event_id\":\"%s\",\"call_number\":%lld,\"deduplicate\":%s",
                           (long long)record->offset, id, (long long)record->call,
                           record->deduplicate ? "true" : "false");
  trilha_buffer_add_string(out, ",\"tipo\":");
  trilha_json_write_string(out, record->tipo);
}

/* Runs on the handler's thread. A partition's token changes only while no call runs. */
static trilha_status confirm(const trilha_call *call, void *connection, trilha_buffer *receipt, trilha_error *err) {
  const trilha_kafka_feed *f = call->feed;
  const trilha_kafka_job *job = job_of(call);
  const trilha_kafka_finish record = {.partition = job->from->at.partition,
                                      .token = job->from->at.token,
                                      .offset = job->entry.offset,
                                      .call = job->entry.failed_calls + 1,
                                      .event_id = job->entry.identity,
                                      .tipo = job->tipo,
                                      .deduplicate = job->has_id};
  if (receipt == NULL) return f->op->finish_in(f->consumer->store, connection, &record, err);
  write_receipt(&record, receipt);
  return TRILHA_OK;
}

static trilha_status is_committed(const trilha_call *call, bool *ret_committed, trilha_error *err) {
  trilha_kafka_job *job = job_of(call);
  TRILHA_BUFFER_SCOPED list = {0};
  int64_t finished = 0;
  trilha_kafka_entry_add(&list, &job->entry, job->tipo, false);
  const trilha_status status = trilha_kafka_entries_count_finished(call->feed, job->from, &list, &finished, err);
  *ret_committed = job->confirmed = finished > 0;
  return status;
}

/* Also checks that the partition is still ours. A copy in another member's partition may have succeeded meanwhile. */
static trilha_status fence(const trilha_call *call, bool *ret_committed, trilha_error *err) {
  const trilha_kafka_feed *f = call->feed;
  trilha_kafka_job *job = job_of(call);
  job->entry.failed_calls++;
  const trilha_status status = store_entry(f, job, true, &job->confirmed, err);
  *ret_committed = job->confirmed;
  if (status != TRILHA_OK || job->confirmed || !job->has_id) return status;
  const trilha_kafka_copy_key copy = trilha_kafka_copy_key_of(job->row, job->entry.identity);
  const trilha_kafka_ids id = {(const unsigned char(*)[16])job->entry.identity, &job->log_sequence, 1, &copy};
  return f->op->seen(f->consumer->store, &job->from->at.partition, &id, ret_committed, err);
}

static trilha_status succeed(const trilha_call *call, trilha_error *err) {
  finish(call->feed, job_of(call));
  return TRILHA_OK;
}

static trilha_status dead_letter(trilha_kafka_feed *f, trilha_kafka_job *job, trilha_failed_delivery failed,
                                 int64_t failures, trilha_error *err) {
  trilha_arena_reset(&f->arena);
  const trilha_status status = trilha_kafka_dead_letter(f, job->row, job->entry.identity, failed, failures, err);
  if (status != TRILHA_OK) return status;
  finish(f, job);
  f->window->store_now = true;
  return TRILHA_OK;
}

static trilha_status fail(const trilha_call *call, trilha_failed_delivery failed, trilha_error *err) {
  return dead_letter(call->feed, job_of(call), failed, 1, err);
}

static trilha_status postpone(const trilha_call *call, trilha_error *err) {
  trilha_kafka_job *job = job_of(call);
  bool finished = false;
  if (job->job.attempt == 0) return TRILHA_OK;
  job->entry.attempt = job->job.attempt - 1;
  return store_entry(call->feed, job, false, &finished, err);
}

const trilha_feed_operations trilha_kafka_job_operations = {confirm, is_committed, fence,   succeed,
                                                            fail,    false,        postpone};

/* --- starting --------------------------------------------------------------------------------------------------- */

static bool has_used_up_attempts(const trilha_consumer *c, const trilha_kafka_job *job) {
  return job->entry.attempt >= FIRST_ATTEMPT_ALONE &&
         job->entry.attempt >= trilha_deadletter_max_attempts(c->deadletter, c->options.max_attempts);
}

static void suspect(trilha_kafka_job *job) {
  trilha_kafka_assigned *a = job->from;
  if (job->job.attempt != 0 || job->job.failures != 0 || a->suspects == 0 || job->entry.offset >= a->suspects_end)
    return;
  a->suspects--;
  job->job.attempt = FIRST_ATTEMPT_ALONE - 1;
}

/* One write for each partition. */
static trilha_status store_attempts(const trilha_kafka_feed *f, size_t count, trilha_error *err) {
  trilha_kafka_job **jobs = (trilha_kafka_job **)f->window->taken;
  trilha_status status = TRILHA_OK;
  for (size_t first = 0; status == TRILHA_OK && first < count; first++) {
    if (jobs[first]->entry.attempt >= jobs[first]->job.attempt) continue;
    TRILHA_BUFFER_SCOPED list = {0};
    int64_t finished = 0;
    for (size_t i = first; i < count; i++) {
      if (jobs[i]->from != jobs[first]->from || jobs[i]->job.attempt == 0) continue;
      jobs[i]->entry.attempt = jobs[i]->job.attempt;
      trilha_kafka_entry_add(&list, &jobs[i]->entry, jobs[i]->tipo, false);
    }
    status = trilha_kafka_entries_store(f, jobs[first]->from, &list, &finished, err);
  }
  return status;
}

trilha_status trilha_kafka_window_start(trilha_kafka_feed *f, trilha_error *err) {
  trilha_kafka_window *w = f->window;
  trilha_consumer *c = f->consumer;
  trilha_status status = TRILHA_OK;
  size_t count = 0;
  if (trilha_pool_running(w->pool) == 0)
    trilha_consumer_release(c);
  else if (!trilha_deadline_passed(w->yield_until) || trilha_suspects_hold_others())
    return TRILHA_OK;
  w->yield_until = (trilha_deadline){0};
  for (bool alone = false; status == TRILHA_OK && !alone && !trilha_consumer_must_end(c);) {
    trilha_kafka_job *job = (trilha_kafka_job *)trilha_pool_take(w->pool, count);
    if (job == NULL) break;
    alone = job->job.alone;
    suspect(job);
    if (has_used_up_attempts(c, job))
      status = dead_letter(f, job, trilha_call_crashed(&c->caller, &job->event), job->entry.attempt, err);
    else
      w->taken[count++] = &job->job;
  }
  if (count > 0) /* a consumer that must end finishes these calls */
    (void)trilha_consumer_admit(c, w->taken[0]->event, w->taken[0]->alone ? w->taken[0]->attempt - 1 : 0);
  if (status == TRILHA_OK) status = store_attempts(f, count, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) status = trilha_pool_start(w->pool, w->taken[i], err);
  w->failed |= status != TRILHA_OK;
  return status;
}
