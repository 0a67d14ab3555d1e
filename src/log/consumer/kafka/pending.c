/* consumer/kafka/pending: records that a position passes and that are delivered later.
 *
 * An event whose version is not registered cannot be redacted, so only its offset is stored. The later events of its
 * key wait behind it, and other keys flow. Once the version is there, the member reads them from Kafka again, as it
 * does a set-aside record that an operator asks for.
 *
 * If you change this: a row is written before the position passes its record, and removed after the record is settled.
 */
#include <stdlib.h>

#include "base/error.h"
#include "base/fault.h"
#include "base/hash.h"
#include "consumer/kafka/kafka_internal.h"
#include "json/json.h"
#include "store/operator.h"

enum { POLL_MS = 1000, POLL_SHARE = 20, DUE_MOST = 50000, SLICE_MS = 1000 };
enum { CLOCK_SKEW_US = 60000000 }; /* between a producer and the store */

static trilha_status note_pending(const trilha_kafka_feed *f, const trilha_kafka_assigned *a, trilha_buffer *array,
                                  trilha_error *err) {
  trilha_buffer_add_string(array, array->size == 0 ? "[]" : "]");
  const trilha_sql_kafka_note_pending_params params = {.partition = a->at.partition,
                                                       .records = trilha_buffer_text(array)};
  const trilha_status status = trilha_buffer_check(array, err);
  return status == TRILHA_OK ? trilha_statement_on_log(f->consumer->store, trilha_sql_kafka_note_pending(&params), err)
                             : status;
}

/* The column record_us has the time of setting aside as a negative number. */
static trilha_kafka_stamp decode_stamp(int64_t record_us) {
  return (trilha_kafka_stamp){record_us < 0 ? TRILHA_KAFKA_SET_ASIDE_AT : TRILHA_KAFKA_WRITTEN_AT, llabs(record_us)};
}

static long long encode_stamp(trilha_kafka_stamp stamp) {
  return stamp.kind == TRILHA_KAFKA_SET_ASIDE_AT ? -stamp.us : stamp.us;
}

static void begin_element(trilha_buffer *array) {
  trilha_buffer_add_char(array, array->size == 0 ? '[' : ',');
}

/* --- holding back ----------------------------------------------------------------------------------------------- */

static bool lacks_version(const trilha_kafka_item *item) {
  return item->kind == TRILHA_KAFKA_INVALID &&
         (strcmp(item->code, "EVENT_TYPE_NOT_FOUND") == 0 || strcmp(item->code, "EVENT_TYPE_WITHOUT_SCHEMA") == 0);
}

/* Of the record's key, else of the aggregate's, else of the event's identity. Stored, so it must never change. */
static int64_t key_of(const trilha_kafka_item *item) {
  trilha_text key = {item->message->key, item->message->key_len};
  if (key.size == 0) key = item->row.aggregate_key;
  if (key.size == 0) key = (trilha_text){(const char *)item->identity, sizeof item->identity};
  unsigned char digest[TRILHA_SHA256_SIZE];
  trilha_sha256(key, digest);
  return (int64_t)digest[0] << 24 | digest[1] << 16 | digest[2] << 8 | digest[3];
}

typedef struct holding {
  trilha_kafka_run *run;
  int64_t keys[TRILHA_KAFKA_RUN_RECORDS]; /* -1: the item cannot wait */
  bool behind[TRILHA_KAFKA_RUN_RECORDS];
  bool any_stored;
} holding;

static void hold_from(holding *h, int64_t key, int64_t offset, bool also_pending) {
  for (size_t i = 0; i < h->run->count; i++) {
    const trilha_kafka_item *item = &h->run->items[i];
    if (h->keys[i] == key && item->offset >= offset &&
        (also_pending || !item->again || item->pending_stamp.kind == TRILHA_KAFKA_SET_ASIDE_AT))
      h->behind[i] = true;
  }
}

/* A waiting record that is due again has no earlier one that still waits: the query of due records saw to that. */
static trilha_status take_key(void *user, const trilha_sql_kafka_pending_keys_row *row, trilha_error *err) {
  holding *h = user;
  h->any_stored = true;
  if (row->has_key_hash) hold_from(h, row->key_hash, row->lowest_offset, false);
  return TRILHA_OK;
}

static void add_row(trilha_buffer *rows, const trilha_kafka_item *item, int64_t key) {
  begin_element(rows);
  trilha_buffer_add_format(rows,
                           "{\"record_offset\":%lld,\"record_us\":%lld,\"key_hash\":%lld,\"settled\":true,\"tipo\":",
                           (long long)item->offset, (long long)item->record_us, (long long)key);
  trilha_json_write_string(rows, item->row.tipo);
  if (item->again) trilha_buffer_add_format(rows, ",\"was\":%lld", encode_stamp(item->pending_stamp));
  if (lacks_version(item)) {
    trilha_buffer_add_string(rows, ",\"versao\":");
    trilha_json_write_string(rows, item->row.versao_schema);
  }
  trilha_buffer_add_char(rows, '}');
}

static void log_waiting(const trilha_kafka_feed *f, const trilha_kafka_assigned *a, const trilha_kafka_item *item) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", a->at.partition.colonia);
  trilha_fields_text(&fields, "topic", a->at.partition.topic);
  trilha_fields_i64(&fields, "partition", a->at.partition.number);
  trilha_fields_i64(&fields, "offset", item->offset);
  trilha_fields_text(&fields, "tipo", item->row.tipo);
  trilha_fields_text(&fields, "versao_schema", item->row.versao_schema);
  trilha_emit(&f->consumer->diagnostics, TRILHA_WARNING, "kafka.version_waiting",
              "an event's version is not registered; it and the later events of its key wait until it is", &fields);
}

static trilha_status find_keys(const trilha_kafka_feed *f, const trilha_kafka_assigned *a, trilha_buffer *array,
                               holding *h, trilha_error *err) {
  trilha_buffer_add_string(array, array->size == 0 ? "[]" : "]");
  const trilha_sql_kafka_pending_keys_params params = {.partition = a->at.partition, .keys = trilha_buffer_text(array)};
  const trilha_status status = trilha_buffer_check(array, err);
  return status == TRILHA_OK
             ? trilha_statement_on_log(f->consumer->store, trilha_sql_kafka_pending_keys(&params, take_key, h), err)
             : status;
}

trilha_status trilha_kafka_hold_back(trilha_kafka_feed *f, trilha_kafka_run *run, trilha_error *err) {
  trilha_kafka_assigned *a = run->from;
  bool any_lacks = false;
  for (size_t i = 0; i < run->count; i++) any_lacks |= lacks_version(&run->items[i]);
  if (run->count == 0 || (a->none_pending && !any_lacks)) return TRILHA_OK;
  holding h = {.run = run};
  TRILHA_BUFFER_SCOPED keys = {0}, rows = {0};
  for (size_t i = 0; i < run->count; i++) {
    const trilha_kafka_item *item = &run->items[i];
    h.keys[i] = item->kind == TRILHA_KAFKA_EVENT || lacks_version(item) ? key_of(item) : -1;
    if (h.keys[i] < 0) continue;
    begin_element(&keys);
    trilha_buffer_add_i64(&keys, h.keys[i]);
  }
  const trilha_status status = find_keys(f, a, &keys, &h, err);
  if (status != TRILHA_OK) return status;
  a->none_pending = !h.any_stored && !any_lacks;
  for (size_t i = 0; i < run->count; i++) {
    trilha_kafka_item *item = &run->items[i];
    if (lacks_version(item) && !h.any_stored && rows.size == 0) log_waiting(f, a, item);
    if (lacks_version(item)) hold_from(&h, h.keys[i], item->offset, true);
    if (!h.behind[i]) continue;
    add_row(&rows, item, h.keys[i]);
    item->kind = TRILHA_KAFKA_PASS;
    item->waits = true;
  }
  return rows.size == 0 ? TRILHA_OK : note_pending(f, a, &rows, err);
}

trilha_status trilha_kafka_store_pending_attempt(const trilha_kafka_feed *f, const trilha_kafka_assigned *a,
                                                 int64_t offset, int64_t attempt, trilha_error *err) {
  TRILHA_BUFFER_SCOPED rows = {0};
  trilha_buffer_add_format(&rows, "[{\"record_offset\":%lld,\"attempt\":%lld}", (long long)offset, (long long)attempt);
  return note_pending(f, a, &rows, err);
}

trilha_status trilha_kafka_lose_pending(const trilha_kafka_feed *f, const trilha_kafka_assigned *a, trilha_error *err) {
  const trilha_kafka_partition *p = &a->at.partition;
  const trilha_sql_kafka_lose_pending_params params = {.partition = *p};
  const trilha_statement_call call = trilha_sql_kafka_lose_pending(&params);
  return trilha_statement_on_log(f->consumer->store, call, err);
}

/* --- delivering ------------------------------------------------------------------------------------------------- */

static trilha_status take_due(void *user, const trilha_sql_kafka_pending_due_row *row, trilha_error *err) {
  trilha_kafka_feed *f = user;
  for (size_t i = 0; i < f->assigned_count; i++) {
    trilha_kafka_assigned *a = &f->assigned[i];
    if (a->state != TRILHA_KAFKA_READING || a->at.partition.number != row->part ||
        !trilha_text_equal(a->at.partition.topic, row->topic))
      continue;
    const trilha_kafka_due due = {a, row->record_offset, decode_stamp(row->record_us), row->attempt};
    trilha_buffer_append(&f->pending.due, &due, sizeof due);
  }
  return trilha_buffer_check(&f->pending.due, err);
}

/* Only records behind the stored position are due. The query reads every pending row, so a slow one runs less often. */
static trilha_status find_due(trilha_kafka_feed *f, trilha_error *err) {
  const trilha_consumer_options *o = &f->consumer->options;
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < f->assigned_count; i++) {
    trilha_kafka_assigned *a = &f->assigned[i];
    if (a->state == TRILHA_KAFKA_READING && !a->none_pending && a->at.next_offset != a->stored_next)
      status = trilha_kafka_store(f, a, err);
  }
  TRILHA_BUFFER_SCOPED types = {0};
  for (size_t i = 0; i < o->type_count; i++) {
    begin_element(&types);
    trilha_json_write_string(&types, f->consumer->types[i]);
  }
  trilha_buffer_add_char(&types, ']');
  const trilha_sql_kafka_pending_due_params params = {.colonia = o->colonia,
                                                      .grupo = o->grupo,
                                                      .member = trilha_text_of(f->lease_name),
                                                      .types = trilha_buffer_text(&types),
                                                      .limit = DUE_MOST};
  const trilha_statement_call call = trilha_sql_kafka_pending_due(&params, take_due, f);
  const int64_t began_ns = trilha_clock_monotonic_ns();
  trilha_kafka_forget_due(f);
  if (status == TRILHA_OK) status = trilha_buffer_check(&types, err);
  if (status == TRILHA_OK) status = trilha_statement_on_log(f->consumer->store, call, err);
  for (size_t i = 0; f->pending.due.size == 0 && i < f->assigned_count; i++) f->assigned[i].pending_suspects = 0;
  const int64_t pause_ms = (trilha_clock_monotonic_ns() - began_ns) / 1000000 * POLL_SHARE;
  f->pending.poll_at = trilha_deadline_in_ms(pause_ms > POLL_MS ? pause_ms : POLL_MS);
  return status;
}

bool trilha_kafka_has_due(const trilha_kafka_feed *f) {
  return f->pending.done * sizeof(trilha_kafka_due) < f->pending.due.size;
}

void trilha_kafka_forget_due(trilha_kafka_feed *f) {
  trilha_buffer_done(&f->pending.due);
  f->pending = (trilha_kafka_pending){0};
}

/* A recreated topic has another record at the offset. */
static bool is_same(const rd_kafka_message_t *message, trilha_kafka_stamp stamp) {
  const int64_t written_us = trilha_kafka_written_us(message);
  return stamp.kind == TRILHA_KAFKA_WRITTEN_AT ? written_us == stamp.us : written_us - CLOCK_SKEW_US <= stamp.us;
}

static trilha_status read_due(trilha_kafka_feed *f, const trilha_kafka_due *due, trilha_kafka_held *held, size_t count,
                              bool *is_event, trilha_error *err) {
  trilha_kafka_run *run = f->run;
  trilha_error scratch = {0};
  trilha_status status = TRILHA_OK;
  trilha_arena_reset(&run->arena);
  trilha_arena_reset(&f->arena);
  run->from = due->from;
  run->count = f->ahead->count = 0;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    if (held[i].message != NULL && is_same(held[i].message, due[i].stamp))
      status = trilha_kafka_read_item(f, &held[i], true, run, &scratch, err);
    else
      run->items[run->count++] = (trilha_kafka_item){
          .kind = TRILHA_KAFKA_INVALID,
          .offset = due[i].offset,
          .again = true,
          .code = "KAFKA_RECORD_GONE",
          .reason = "Kafka no longer has the record: retention removed it, or the topic was recreated"};
    run->items[i].pending_stamp = due[i].stamp;
    run->items[i].pending_attempt = due[i].attempt;
    is_event[i] = run->items[i].kind == TRILHA_KAFKA_EVENT;
  }
  if (status == TRILHA_OK) status = trilha_kafka_drop_repeats(f, run, NULL, err);
  return status == TRILHA_OK ? trilha_kafka_hold_back(f, run, err) : status;
}

/* A retried record of a type that this group does not have stays set aside, for the group that has it. */
static trilha_status remove_rows(trilha_kafka_feed *f, const bool *is_event, size_t passed, trilha_error *err) {
  TRILHA_BUFFER_SCOPED rows = {0};
  for (size_t i = 0; i < passed; i++) {
    const trilha_kafka_item *item = &f->run->items[i];
    if (item->waits) continue;
    begin_element(&rows);
    trilha_buffer_add_format(&rows, "{\"record_offset\":%lld,\"was\":%lld,\"settled\":%s}", (long long)item->offset,
                             encode_stamp(item->pending_stamp), is_event[i] ? "true" : "false");
  }
  f->pending.progressed |= rows.size > 0;
  if (rows.size == 0) return TRILHA_OK;
  if (TRILHA_FAULT("kafka.pending.before_remove"))
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point");
  return note_pending(f, f->run->from, &rows, err);
}

/* Delivers some of the next due records, all of one partition. */
static trilha_status deliver_some(trilha_kafka_feed *f, trilha_error *err) {
  const trilha_kafka_due *due = (const trilha_kafka_due *)(void *)f->pending.due.data + f->pending.done;
  const size_t left = f->pending.due.size / sizeof *due - f->pending.done;
  trilha_kafka_held held[TRILHA_KAFKA_RUN_RECORDS] = {0};
  bool is_event[TRILHA_KAFKA_RUN_RECORDS] = {0};
  size_t wanted = 0, count = 0, passed = 0;
  while (wanted < left && wanted < f->run_size && due[wanted].from == due->from) wanted++;
  trilha_status status = trilha_kafka_probe_fetch(f, due, wanted, held, &count, err);
  if (status == TRILHA_OK) status = read_due(f, due, held, count, is_event, err);
  if (status == TRILHA_OK && f->run->items[0].kind != TRILHA_KAFKA_EVENT) trilha_consumer_end_retry(f->consumer);
  if (status == TRILHA_OK) status = trilha_kafka_dispatch(f, due->from, &passed, err);
  f->pending.retrying = trilha_consumer_is_retrying(f->consumer);
  if (status == TRILHA_OK) status = remove_rows(f, is_event, passed, err);
  f->pending.done += passed;
  f->run->count = 0;
  for (size_t i = 0; i < count; i++)
    if (held[i].message != NULL) trilha_kafka_held_done(&held[i]);
  return status;
}

/* An operator may have discarded the record since its last attempt. */
static trilha_status find_retried(trilha_kafka_feed *f, trilha_error *err) {
  trilha_kafka_pending *p = &f->pending;
  const trilha_kafka_due retried = ((const trilha_kafka_due *)(void *)p->due.data)[p->done];
  const trilha_status status = find_due(f, err);
  const trilha_kafka_due *next = (const trilha_kafka_due *)(void *)p->due.data;
  p->retrying = p->due.size > 0 && next->from == retried.from && next->offset == retried.offset;
  if (!p->retrying) trilha_consumer_end_retry(f->consumer);
  return status;
}

trilha_status trilha_kafka_deliver_pending(trilha_kafka_feed *f, bool now, bool *ret_idle, trilha_error *err) {
  const trilha_deadline end = trilha_deadline_in_ms(SLICE_MS);
  trilha_kafka_pending *p = &f->pending;
  trilha_status status = TRILHA_OK;
  bool asked = false;
  *ret_idle = false;
  const bool retries_held = f->window == NULL && trilha_consumer_is_retrying(f->consumer) && !p->retrying;
  if (!f->has_assignment || f->must_retake || retries_held) return TRILHA_OK;
  if (trilha_kafka_has_due(f) && trilha_kafka_has_running_calls(f)) return TRILHA_OK;
  if (p->retrying && trilha_kafka_has_due(f)) status = find_retried(f, err);
  while (status == TRILHA_OK && !trilha_deadline_passed(end) && !trilha_consumer_must_end(f->consumer)) {
    if (trilha_kafka_has_due(f)) {
      if (trilha_kafka_has_running_calls(f)) break;             /* a fence here would refuse their commits too */
      if (!p->retrying) trilha_consumer_end_retry(f->consumer); /* a window's retry that is shown to operators */
      status = deliver_some(f, err);
      if (p->retrying) break;
    } else if (p->progressed || (!asked && (now || trilha_deadline_passed(p->poll_at)))) {
      asked = true;
      status = find_due(f, err);
    } else {
      *ret_idle = asked;
      break;
    }
  }
  return status;
}
