/* consumer/kafka/forward_holds: stores and lists the forwarder's holds. */
#include "consumer/kafka/forward_holds.h"

#include "base/error.h"
#include "consumer/kafka.h"
#include "json/json.h"
#include "store/operator.h"

void trilha_kafka_holds_set(trilha_kafka_holds *holds, size_t index, int64_t sequence_number, const trilha_error *why) {
  holds->changed |= strcmp(holds->items[index].error.text, why->text) != 0;
  holds->items[index].sequence_number = sequence_number;
  holds->items[index].error = *why;
}

void trilha_kafka_holds_clear(trilha_kafka_holds *holds, size_t index) {
  holds->changed |= !holds->stored;
  if (holds->items[index].error.status == TRILHA_OK) return;
  trilha_error_clear(&holds->items[index].error);
  holds->changed = true;
}

void trilha_kafka_holds_store(trilha_kafka_holds *holds, const trilha_kafka_settings *settings, trilha_store *store) {
  if (!holds->changed) return;
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_buffer_add_char(&json, '[');
  for (size_t i = 0; i <= TRILHA_KAFKA_HOLD_OF_CLUSTER; i++) {
    const trilha_error *why = &holds->items[i].error;
    if (why->status == TRILHA_OK) continue;
    trilha_buffer_add_string(&json, json.size > 1 ? ",[" : "[");
    trilha_json_write_string(&json, trilha_text_of(i < settings->topic_count ? settings->topics[i].name : ""));
    trilha_buffer_add_format(&json, ",%lld,\"%s\",", (long long)holds->items[i].sequence_number, why->code);
    trilha_json_write_string(&json, trilha_text_of(why->text));
    trilha_buffer_add_char(&json, ']');
  }
  trilha_buffer_add_char(&json, ']');
  const trilha_sql_forward_holds_store_params params = {.holds = trilha_buffer_text(&json)};
  const trilha_statement_call call = trilha_sql_forward_holds_store(&params);
  trilha_error ignored = {0};
  if (json.failed != TRILHA_OK || trilha_statement_on_log(store, call, &ignored) != TRILHA_OK) return;
  holds->stored = true;
  holds->changed = false;
}

typedef struct listing {
  trilha_kafka_forward_hold_visit visit;
  void *user;
} listing;

static trilha_status visit_row(void *user, const trilha_sql_forward_holds_row *row, trilha_error *err) {
  const listing *l = user;
  const trilha_kafka_forward_hold hold = {.topic = row->topic.size == 0 ? (trilha_text){0} : row->topic,
                                          .sequence_number = row->sequence_number,
                                          .code = row->code,
                                          .reason = row->reason,
                                          .since = row->since};
  return l->visit(l->user, &hold);
}

trilha_status trilha_kafka_holds_list(trilha_store *store, trilha_kafka_forward_hold_visit visit, void *user,
                                      trilha_error *err) {
  listing l = {visit, user};
  const trilha_statement_call call = trilha_sql_forward_holds(visit_row, &l);
  return trilha_statement_on_log(store, call, err);
}
