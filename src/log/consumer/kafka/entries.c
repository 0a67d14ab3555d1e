/* consumer/kafka/entries: the stored state of records that their partition's position has not passed.
 *
 * Only a concurrent member writes entries. Every member obeys them, because a deploy may turn concurrency off. */
#include "base/error.h"
#include "base/uuid.h"
#include "consumer/kafka/kafka_internal.h"
#include "json/json.h"
#include "store/operator.h"

/* `json` is among the call's parameters. */
static trilha_status run(const trilha_kafka_feed *f, trilha_statement_call call, const trilha_buffer *json,
                         trilha_error *err) {
  const trilha_status status = trilha_buffer_check(json, err);
  return status == TRILHA_OK ? trilha_statement_on_log(f->consumer->store, call, err) : status;
}

static trilha_status take_entry(void *user, const trilha_sql_kafka_window_read_row *row, trilha_error *err) {
  trilha_buffer *entries = user;
  trilha_kafka_entry entry = {.offset = row->record_offset,
                              .finished = row->finished,
                              .failed_calls = row->failed_calls,
                              .attempt = row->attempt};
  if (!trilha_uuid_parse(row->event_id, entry.identity))
    return trilha_error_set(err, TRILHA_CORRUPT, "UUID_INVALID", "a stored event id is not a UUID");
  trilha_buffer_append(entries, &entry, sizeof entry);
  return trilha_buffer_check(entries, err);
}

trilha_status trilha_kafka_entries_load(const trilha_kafka_feed *f, trilha_kafka_assigned *a, trilha_error *err) {
  const trilha_sql_kafka_window_read_params params = {.partition = a->at.partition};
  const trilha_statement_call call = trilha_sql_kafka_window_read(&params, take_entry, &a->entries);
  const trilha_status status = trilha_statement_on_log(f->consumer->store, call, err);
  a->has_entries = a->entries.size > 0;
  return status;
}

static trilha_status extend(void *user, const trilha_sql_kafka_window_read_row *row, trilha_error *err) {
  int64_t *offset = user;
  if (row->record_offset >= *offset) *offset = row->record_offset + 1;
  return TRILHA_OK;
}

trilha_status trilha_kafka_entries_reach(const trilha_kafka_feed *f, const trilha_kafka_assigned *a, int64_t *offset,
                                         trilha_error *err) {
  const trilha_sql_kafka_window_read_params params = {.partition = a->at.partition};
  const trilha_statement_call call = trilha_sql_kafka_window_read(&params, extend, offset);
  return trilha_statement_on_log(f->consumer->store, call, err);
}

const trilha_kafka_entry *trilha_kafka_entry_of(const trilha_kafka_assigned *a, const trilha_kafka_item *item) {
  const trilha_kafka_entry *entries = (const trilha_kafka_entry *)(const void *)a->entries.data;
  const size_t count = a->entries.size / sizeof *entries;
  size_t low = 0;
  for (size_t high = count; low < high;) {
    const size_t middle = low + (high - low) / 2;
    if (entries[middle].offset < item->offset)
      low = middle + 1;
    else
      high = middle;
  }
  for (; low < count && entries[low].offset == item->offset; low++)
    if (memcmp(entries[low].identity, item->identity, sizeof item->identity) == 0) return &entries[low];
  return NULL;
}

void trilha_kafka_entry_add(trilha_buffer *list, const trilha_kafka_entry *entry, trilha_text tipo, bool fence) {
  char id[TRILHA_UUID_TEXT_SIZE];
  trilha_uuid_format(entry->identity, id);
  trilha_buffer_add_format(list,
                           "%c{\"record_offset\":%lld,\"event_id\":\"%s\",\"finished\":%s,\"failed_calls\":%lld,"
                           "\"attempt\":%lld,\"fence\":%s,\"tipo\":",
                           list->size == 0 ? '[' : ',', (long long)entry->offset, id,
                           entry->finished ? "true" : "false", (long long)entry->failed_calls,
                           (long long)entry->attempt, fence ? "true" : "false");
  trilha_json_write_string(list, tipo);
  trilha_buffer_add_char(list, '}');
}

enum { ROW_LOCKED = -1, NOT_HELD = -2 };

trilha_status trilha_kafka_entries_store(const trilha_kafka_feed *f, trilha_kafka_assigned *a, trilha_buffer *list,
                                         int64_t *ret_finished, trilha_error *err) {
  *ret_finished = NOT_HELD;
  a->has_entries = true;
  trilha_buffer_add_char(list, ']');
  const trilha_sql_kafka_window_store_params params = {
      .partition = a->at.partition, .token = a->at.token, .entries = trilha_buffer_text(list)};
  const trilha_status status = run(f, trilha_sql_kafka_window_store_into(&params, ret_finished), list, err);
  if (status != TRILHA_OK || *ret_finished >= 0) return status;
  if (*ret_finished == ROW_LOCKED)
    return trilha_error_set(err, TRILHA_TIMEOUT, "TRANSACTION_OPEN", "the handler's transaction is still open");
  return trilha_error_set(
      err, TRILHA_CONFLICT, "LEASE_LOST",
      "another member took a partition over, an operator moved its position, or the store restarted or failed over");
}

trilha_status trilha_kafka_entries_count_finished(const trilha_kafka_feed *f, const trilha_kafka_assigned *a,
                                                  trilha_buffer *list, int64_t *ret_finished, trilha_error *err) {
  *ret_finished = 0;
  trilha_buffer_add_char(list, ']');
  const trilha_sql_kafka_window_finished_params params = {
      .partition = a->at.partition, .token = a->at.token, .entries = trilha_buffer_text(list)};
  return run(f, trilha_sql_kafka_window_finished_into(&params, ret_finished), list, err);
}

/* A type that this member does not have resumes at an earlier offset, so its entries stay. */
trilha_status trilha_kafka_entries_trim(const trilha_kafka_feed *f, trilha_kafka_assigned *a, trilha_error *err) {
  if (!a->has_entries || a->trimmed_below >= a->stored_next) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED types = {0};
  for (size_t i = 0; i < f->consumer->options.type_count; i++) {
    trilha_buffer_add_char(&types, i == 0 ? '[' : ',');
    trilha_json_write_string(&types, f->consumer->types[i]);
  }
  trilha_buffer_add_char(&types, ']');
  a->trimmed_below = a->stored_next;
  const trilha_sql_kafka_window_remove_params params = {.partition = a->at.partition,
                                                        .token = a->at.token,
                                                        .types = trilha_buffer_text(&types),
                                                        .below_offset = a->stored_next};
  return run(f, trilha_sql_kafka_window_remove(&params), &types, err);
}
