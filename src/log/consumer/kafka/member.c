/* consumer/kafka/member: one session of a consumer in its group: lease, subscription, polling and periodic work.
 * The consumer's thread owns the session. The heartbeat's thread only renews the lease and sets the atomic `lost`. */
#include <stdio.h>

#include "base/error.h"
#include "consumer/kafka/handover.h"
#include "consumer/kafka/window.h"

enum {
  POLL_MS = 100,
  FULL_POLL_MS = 500,
  SETTLE_MS = 5, /* how long a new record may wait while calls run */
  REPORT_MS = 1000,
  MAINTAIN_MS = 60000,
  CHECKS_MS = 100,
  TOPICS_EVERY_LEASES = 4,
  POLL_INTERVAL_MS = 300000
};
enum { PURGE_ROWS = 5000, SET_ASIDE_S = 30 * 86400, HELD_BYTES = 8 << 20 };

static trilha_deadline soon(void) {
  return trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS);
}

/* --- the lease -------------------------------------------------------------------------------------------------- */

static trilha_interval renew(void *user) {
  trilha_consumer *c = user;
  const int64_t lease_ms = c->options.lease_ms;
  trilha_running running = trilha_consumer_running(c);
  running.sequence_number = -running.sequence_number; /* another log's number must not name an event of this one */
  if (c->store->delivery->lease_renew(c->store, &c->lease, lease_ms, running, trilha_deadline_in_ms(lease_ms / 3),
                                      NULL) == TRILHA_CONFLICT)
    atomic_store(&c->lost, true);
  else
    trilha_consumer_publish_limit(c);
  return (trilha_interval){.ms = lease_ms / 3, .never = atomic_load(&c->lost)};
}

/* --- the group -------------------------------------------------------------------------------------------------- */

trilha_status trilha_kafka_open_member(trilha_kafka_feed *f, trilha_error *err) {
  const int64_t session_ms = trilha_kafka_session_ms(f);
  char session[TRILHA_DIGITS_SIZE], interval[TRILHA_DIGITS_SIZE];
  (void)snprintf(session, sizeof session, "%lld", (long long)session_ms);
  (void)snprintf(interval, sizeof interval, "%lld",
                 (long long)(session_ms > POLL_INTERVAL_MS ? session_ms : POLL_INTERVAL_MS));
  /* clang-format off */
  const char *const defaults[] = {"group.id", f->group,
                                  "enable.auto.commit", "false",
                                  "enable.auto.offset.store", "false",
                                  "enable.partition.eof", "true",
                                  "auto.offset.reset", "error",
                                  /* cooperative-sticky can lose its assignment before librdkafka 2.10 */
                                  "partition.assignment.strategy", "range",
                                  "session.timeout.ms", session,
                                  "max.poll.interval.ms", interval,
                                  "heartbeat.interval.ms", "500",
                                  "fetch.wait.max.ms", "100",
                                  NULL};
  /* clang-format on */
  rd_kafka_conf_t *conf = NULL;
  trilha_status status = trilha_kafka_configure(f->settings, defaults, &conf, err);
  if (status != TRILHA_OK) return status;
  rd_kafka_conf_set_rebalance_cb(conf, trilha_kafka_on_rebalance);
  f->client.settings = f->settings;
  f->client.owner = f;
  f->client.diagnostics = &f->consumer->diagnostics;
  status = trilha_kafka_client_open(&f->client, RD_KAFKA_CONSUMER, conf, err);
  if (status == TRILHA_OK) rd_kafka_poll_set_consumer(f->client.rk);
  return status;
}

static trilha_status join(trilha_kafka_feed *f, trilha_error *err) {
  const trilha_status status = f->client.rk != NULL ? TRILHA_OK : trilha_kafka_open_member(f, err);
  if (status != TRILHA_OK) return status;
  rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);
  for (size_t i = 0; i < f->settings->topic_count; i++)
    if ((f->topics >> i & 1) != 0)
      rd_kafka_topic_partition_list_add(list, f->settings->topics[i].name, RD_KAFKA_PARTITION_UA);
  const rd_kafka_resp_err_t code = rd_kafka_subscribe(f->client.rk, list);
  rd_kafka_topic_partition_list_destroy(list);
  return code == RD_KAFKA_RESP_ERR_NO_ERROR ? TRILHA_OK : trilha_kafka_fail(code, "joining the consumer group", err);
}

static void leave(trilha_kafka_feed *f) {
  if (f->client.rk == NULL) return;
  trilha_kafka_give_up(f);
  /* An assignment that is still on its way must not be claimed. */
  trilha_error_set(&f->client.failure, TRILHA_CANCELLED, "CANCELLED", "the member leaves its group");
  if (trilha_kafka_client_leave(&f->client)) return;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", f->consumer->options.colonia);
  trilha_fields_string(&fields, "group", f->group);
  trilha_emit(&f->consumer->diagnostics, TRILHA_WARNING, "kafka.leave_unconfirmed",
              "the group's coordinator did not answer, so other members get the partitions only after "
              "session.timeout.ms; no event is lost",
              &fields);
}

/* --- records ---------------------------------------------------------------------------------------------------- */

static trilha_kafka_assigned *source_of(trilha_kafka_feed *f, const rd_kafka_message_t *message) {
  const trilha_kafka_held *last = f->held_count == 0 ? NULL : &f->held[f->held_count - 1];
  if (last != NULL && last->message->rkt == message->rkt && last->message->partition == message->partition)
    return last->from;
  for (size_t i = 0; message->rkt != NULL && i < f->assigned_count; i++) {
    const trilha_kafka_partition *partition = &f->assigned[i].at.partition;
    if (partition->number == message->partition && trilha_text_is(partition->topic, rd_kafka_topic_name(message->rkt)))
      return &f->assigned[i];
  }
  return NULL;
}

/* What concerns one partition or one topic does not end the session. */
static void note_error(trilha_kafka_feed *f, rd_kafka_resp_err_t code) {
  const bool missing = code == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART ||
                       code == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION || code == RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC;
  const bool has_other_topics = (f->topics & (f->topics - 1)) != 0;
  if (trilha_kafka_is_out_of_range(code))
    f->must_retake = true;
  else if (code == RD_KAFKA_RESP_ERR__MAX_POLL_EXCEEDED)
    trilha_error_set(&f->client.failure, TRILHA_UNAVAILABLE, "KAFKA_UNAVAILABLE",
                     "a handler outlasted max.poll.interval.ms, so this member joins its group again; to avoid that, "
                     "raise the property in kafka.properties");
  else if (missing && has_other_topics && !f->consumer->options.once)
    trilha_kafka_log_missing_topic(f);
  else
    trilha_kafka_fail(code, "reading from a topic", &f->client.failure);
}

static size_t held_bytes(const trilha_kafka_feed *f) {
  size_t bytes = 0;
  for (size_t i = 0; i < f->held_count; i++) bytes += f->held[i].message->len;
  return bytes;
}

/* Polls at least once, however slow the handler is, so that the member stays in its group. Each run passes at least
 * one record, or else the member is paused, so that poll cannot overflow `held`. */
static trilha_status poll_records(trilha_kafka_feed *f, int64_t wait_ms, trilha_error *err) {
  size_t bytes = held_bytes(f);
  do {
    rd_kafka_message_t *message = rd_kafka_consumer_poll(f->client.rk, f->held_count == 0 ? (int)wait_ms : 0);
    if (message == NULL) break;
    const bool failed = message->err != RD_KAFKA_RESP_ERR_NO_ERROR && message->err != RD_KAFKA_RESP_ERR__PARTITION_EOF;
    trilha_kafka_assigned *from = failed ? NULL : source_of(f, message);
    if (failed) note_error(f, message->err);
    bytes += message->len;
    if (from != NULL)
      f->held[f->held_count++] = (trilha_kafka_held){.message = message, .from = from};
    else
      rd_kafka_message_destroy(message);
  } while (f->held_count < TRILHA_KAFKA_HELD_RECORDS && bytes < HELD_BYTES && f->client.failure.status == TRILHA_OK);
  return trilha_error_copy(err, &f->client.failure);
}

static void note_end(trilha_kafka_feed *f, trilha_kafka_assigned *a) {
  int64_t low = 0, high = -1;
  rd_kafka_get_watermark_offsets(f->client.rk, a->at.partition.topic.data, (int32_t)a->at.partition.number, &low,
                                 &high);
  if (high > a->at.end_offset) a->at.end_offset = high;
}

/* The end of a partition can move its position too. An end that does not may have records behind it. */
static bool holds_progress(const trilha_kafka_feed *f, const trilha_kafka_assigned *a) {
  for (const trilha_kafka_held *h = f->held; h < f->held + f->held_count; h++)
    if (h->from == a && (h->message->err == RD_KAFKA_RESP_ERR_NO_ERROR || h->message->offset > a->at.next_offset))
      return true;
  return false;
}

static trilha_status deliver_run(trilha_kafka_feed *f, trilha_error *err) {
  trilha_kafka_assigned *a = f->held[0].from;
  size_t passed = 0, kept = 0;
  const bool moves = holds_progress(f, a);
  if (moves) trilha_kafka_check(f, a, true);
  if (f->must_retake) return TRILHA_OK;
  if (moves) trilha_kafka_note_delivery(a);
  note_end(f, a);
  trilha_status status = trilha_kafka_read_run(f, err);
  if (status != TRILHA_OK) return status;
  trilha_kafka_read_ahead_begin(f);
  status =
      f->window != NULL ? trilha_kafka_window_add_run(f, a, &passed, err) : trilha_kafka_dispatch(f, a, &passed, err);
  trilha_kafka_read_ahead_end(f, passed);
  for (size_t i = 0; i < f->held_count; i++) {
    if (f->held[i].from != a || passed == 0) {
      f->held[kept++] = f->held[i];
      continue;
    }
    a->reached_end |= f->held[i].message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;
    trilha_kafka_held_done(&f->held[i]);
    passed--;
  }
  f->held_count = kept;
  if (moves) trilha_kafka_end_delivery(f, a);
  return status;
}

/* --- periodic work ---------------------------------------------------------------------------------------------- */

typedef struct timers {
  trilha_deadline report, topics, maintain;
} timers;

static bool is_due(trilha_deadline *at, int64_t every_ms) {
  if (!trilha_deadline_passed(*at)) return false;
  *at = trilha_deadline_in_ms(every_ms);
  return true;
}

/* Checks some partitions, in turn. The probe's errors show in its answers, so its queue is only emptied. */
static void check_partitions(trilha_kafka_feed *f) {
  const trilha_deadline end = trilha_deadline_in_ms(CHECKS_MS);
  rd_kafka_poll(f->probe.rk, 0);
  for (size_t i = 0; i < f->assigned_count && !trilha_deadline_passed(end) && trilha_deadline_passed(f->probe_at);
       i++) {
    trilha_kafka_assigned *a = &f->assigned[f->next_checked++ % f->assigned_count];
    if (a->state == TRILHA_KAFKA_READING || a->state == TRILHA_KAFKA_UNAVAILABLE) trilha_kafka_check(f, a, false);
  }
}

/* Stores the lag, and the positions that moved only over records that are not this consumer's. */
static trilha_status report(trilha_kafka_feed *f, trilha_error *err) {
  trilha_status status = trilha_kafka_watch(f, err);
  if (status == TRILHA_OK) check_partitions(f);
  for (size_t i = 0; status == TRILHA_OK && !f->must_retake && i < f->assigned_count; i++) {
    trilha_kafka_assigned *a = &f->assigned[i];
    if (a->state != TRILHA_KAFKA_READING) continue;
    note_end(f, a);
    if (a->at.next_offset != a->stored_next || a->at.end_offset != a->stored_end || a->unstored)
      status = trilha_kafka_store(f, a, err);
    if (status == TRILHA_OK) status = trilha_kafka_entries_trim(f, a, err);
  }
  if (status == TRILHA_OK) trilha_kafka_commit(f);
  return status == TRILHA_OK ? trilha_kafka_window_report(f, err) : status;
}

static trilha_status do_periodic_work(trilha_kafka_feed *f, timers *t, trilha_error *err) {
  trilha_consumer *c = f->consumer;
  int64_t recovered = 0, purged = 0;
  trilha_status status = trilha_consumer_notice_requests(c, err);
  if (status == TRILHA_OK) status = trilha_consumer_notice_pause(c, err);
  trilha_deadletter_say_owed_gauge(c->deadletter);
  if (status == TRILHA_OK && is_due(&t->report, REPORT_MS)) status = report(f, err);
  if (status == TRILHA_OK && is_due(&t->topics, (int64_t)c->options.lease_ms * TOPICS_EVERY_LEASES))
    status = trilha_kafka_check_former_topics(f, err);
  if (status != TRILHA_OK || !is_due(&t->maintain, MAINTAIN_MS)) return status;
  status = c->store->delivery->dead_letters_recover(c->store, soon(), &recovered, err);
  if (status == TRILHA_OK) status = trilha_kafka_end_reprocess(f, NULL, err);
  /* With deduplication off, the id of a record that is delivered again is still read back right after its commit. */
  const int64_t keep_s = f->settings->deduplicate_s == 0 ? MAINTAIN_MS / 1000 : f->settings->deduplicate_s;
  if (status == TRILHA_OK)
    status = f->op->purge(c->store, c->options.colonia, keep_s, SET_ASIDE_S, PURGE_ROWS, &purged, err);
  if (purged >= PURGE_ROWS) t->maintain = trilha_deadline_in_ms(0);
  return status;
}

static bool is_caught_up(const trilha_kafka_feed *f) {
  for (size_t i = 0; i < f->assigned_count; i++)
    if (!f->assigned[i].reached_end && f->assigned[i].state != TRILHA_KAFKA_STOPPED) return false;
  return f->has_assignment && !f->must_retake && trilha_kafka_window_is_empty(f);
}

/* --- following -------------------------------------------------------------------------------------------------- */

/* A member that waits to retry must go on polling, or it would delay every rebalance and finally be expelled. */
static trilha_status work_one_at_a_time(trilha_kafka_feed *f, trilha_error *err) {
  trilha_consumer *c = f->consumer;
  if (f->held_count == 0 && !f->pending.retrying) trilha_consumer_end_retry(c);
  trilha_status status = trilha_kafka_set_paused(f, trilha_consumer_is_retrying(c), err);
  if (status == TRILHA_OK && f->paused) trilha_consumer_pause(c, trilha_consumer_retry_wait_ms(c, POLL_MS));
  if (status == TRILHA_OK) status = poll_records(f, POLL_MS, err);
  if (status != TRILHA_OK || trilha_consumer_retry_wait_ms(c, 1) > 0) return status;
  return f->held_count > 0 && !f->pending.retrying ? deliver_run(f, err) : TRILHA_OK;
}

/* Resuming fetches again what was prefetched, so a member pauses only after it has had no space for a while. */
static trilha_status poll_for_window(trilha_kafka_feed *f, int64_t wait_ms, trilha_error *err) {
  const bool has_space = f->held_count < TRILHA_KAFKA_HELD_RECORDS / 2 && held_bytes(f) < HELD_BYTES / 2;
  if (!has_space && !trilha_deadline_passed(f->poll_by)) return TRILHA_OK;
  const bool is_full = f->held_count >= TRILHA_KAFKA_HELD_RECORDS || held_bytes(f) >= HELD_BYTES;
  const trilha_status status = trilha_kafka_set_paused(f, is_full || (f->paused && !has_space), err);
  f->poll_by = trilha_deadline_in_ms(FULL_POLL_MS);
  return status == TRILHA_OK ? poll_records(f, wait_ms, err) : status;
}

/* It waits for Kafka while no call runs, and otherwise for the calls. */
static trilha_status work_concurrently(trilha_kafka_feed *f, trilha_error *err) {
  if (!trilha_kafka_has_running_calls(f)) trilha_consumer_release(f->consumer);
  const bool pending_first = trilha_kafka_has_due(f) && trilha_consumer_retry_wait_ms(f->consumer, 1) == 0;
  const bool busy = pending_first || trilha_kafka_has_running_calls(f);
  trilha_status status = poll_for_window(f, busy ? 0 : trilha_kafka_window_idle_ms(f, POLL_MS), err);
  if (status == TRILHA_OK && !f->must_retake && f->held_count > 0 && trilha_kafka_window_wants(f) > 0)
    status = deliver_run(f, err);
  if (status == TRILHA_OK && !pending_first && !f->must_retake) status = trilha_kafka_window_start(f, err);
  if (status != TRILHA_OK) return status;
  const bool is_stuck = f->held_count > 0 && (f->must_retake || trilha_kafka_window_wants(f) == 0);
  const bool waits = is_stuck || (f->held_count == 0 && trilha_kafka_has_running_calls(f));
  return trilha_kafka_window_settle(f, waits ? SETTLE_MS : 0, err);
}

/* A reprocessed event needs its key and one of the calls, like any other. The other keys go on meanwhile. */
static trilha_status before_reprocess(void *user, const trilha_event *event, trilha_error *err) {
  trilha_kafka_feed *f = user;
  trilha_kafka_window *w = f->window;
  uint64_t *key = &w->reprocessed.task.key;
  trilha_status status = trilha_error_copy(err, &w->failure);
  if (status == TRILHA_OK) status = trilha_consumer_key(f->consumer, event, key, err);
  while (status == TRILHA_OK && !trilha_consumer_must_end(f->consumer) &&
         (!trilha_pool_has_space_for(w->pool, *key) || trilha_consumer_holds_up_suspect(f->consumer)))
    status = work_concurrently(f, err);
  return status;
}

/* An error of the other calls is not this one's, so it is kept until the dead letter is settled. */
static trilha_status run_reprocessed(void *user, trilha_call_state *state, trilha_error *err) {
  trilha_kafka_feed *f = user;
  trilha_kafka_window *w = f->window;
  const trilha_status status = trilha_pool_start_guest(w->pool, &w->reprocessed, state, err);
  while (status == TRILHA_OK && w->reprocessed.task.state != TRILHA_TASK_FINISHED) {
    if (w->failure.status != TRILHA_OK || f->must_retake || trilha_consumer_must_end(f->consumer))
      (void)!trilha_pool_settle(w->pool, POLL_MS, &w->failure);
    else
      (void)!work_concurrently(f, &w->failure);
  }
  return status;
}

static void share_calls_with_reprocessing(trilha_kafka_feed *f, bool shares) {
  f->consumer->before_reprocess = shares ? before_reprocess : NULL;
  f->consumer->run_reprocessed = shares ? run_reprocessed : NULL;
  f->consumer->before_reprocess_user = f;
}

static trilha_status follow(trilha_kafka_feed *f, trilha_error *err) {
  timers t = {0};
  trilha_status status = trilha_kafka_window_open(f, err);
  share_calls_with_reprocessing(f, f->window != NULL);
  if (status == TRILHA_OK) status = join(f, err);
  for (bool done = false; status == TRILHA_OK && !done && !trilha_consumer_must_end(f->consumer);) {
    status = do_periodic_work(f, &t, err);
    if (status == TRILHA_OK && f->window != NULL) status = trilha_error_copy(err, &f->window->failure);
    if (status == TRILHA_OK && f->must_retake) status = trilha_kafka_retake(f, err);
    if (status == TRILHA_OK) status = f->window != NULL ? work_concurrently(f, err) : work_one_at_a_time(f, err);
    if (trilha_consumer_retry_wait_ms(f->consumer, 1) > 0) continue;
    const bool ending = f->consumer->options.once && is_caught_up(f);
    if (status == TRILHA_OK) status = trilha_kafka_deliver_pending(f, ending, &done, err);
    done &= ending;
  }
  if (status == TRILHA_OK && f->consumer->options.once) status = trilha_error_copy(err, &f->stopped);
  if (status == TRILHA_OK) trilha_consumer_publish_end(f->consumer);
  leave(f);
  share_calls_with_reprocessing(f, false);
  trilha_kafka_window_close(f);
  return status;
}

trilha_status trilha_kafka_take_part(trilha_consumer *c, trilha_error *err) {
  atomic_store(&c->lost, false);
  trilha_status status = trilha_kafka_stand_by(c->feed, err);
  if (status == TRILHA_OK && c->lease.token != 0) {
    trilha_consumer_publish_limit(c); /* now, since a member that keeps failing never renews its lease */
    trilha_periodic heartbeat;
    trilha_periodic_init(&heartbeat, renew, c);
    status = trilha_periodic_start(&heartbeat, c->options.lease_ms / 3, TRILHA_NO_HEARTBEAT, err);
    trilha_consumer_begin_chores(c);
    if (status == TRILHA_OK) status = follow(c->feed, err);
    trilha_consumer_end_chores(c);
    trilha_periodic_done(&heartbeat);
    trilha_kafka_release_lease(c);
  }
  trilha_kafka_client_close(&c->feed->client);
  trilha_kafka_probe_close(c->feed);
  return status;
}
