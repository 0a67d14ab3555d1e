/* view/prometheus: see prometheus.h. */
#include "view/prometheus.h"

#include "trilha/kafka.h"
#include "view/metrics.h"

void trilha_metrics_head(trilha_buffer *out, const char *name, const char *type, const char *help) {
  trilha_buffer_add_format(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

/* Inside a label's value: backslash, quote and line feed are escaped, what is no UTF-8 or a control byte becomes '?'.
 */
void trilha_metrics_label(trilha_buffer *out, const char *name, const char *value) {
  if (value == NULL) value = "";
  bool valid = trilha_utf8_valid(value, strlen(value));
  trilha_buffer_add_format(out, "%s=\"", name);
  for (const char *at = value; *at != '\0'; at++) {
    unsigned char c = (unsigned char)*at;
    if (c == '\n')
      trilha_buffer_add_string(out, "\\n");
    else if (c == '"' || c == '\\')
      trilha_buffer_add_format(out, "\\%c", c);
    else if (c < 0x20 || c == 0x7F || (c >= 0x80 && !valid))
      trilha_buffer_add_char(out, '?');
    else
      trilha_buffer_add_char(out, *at);
  }
  trilha_buffer_add_char(out, '"');
}

void trilha_metrics_write_restore(const trilha_restore_state *state, trilha_buffer *out) {
  trilha_metrics_head(out, "trilha_restore_in_progress", "gauge",
                      "Whether the log is between restore begin and finish.");
  trilha_buffer_add_format(out, "trilha_restore_in_progress %d\n", state->in_progress);
  trilha_metrics_head(out, "trilha_database_changed", "gauge",
                      "Whether the log's database has another identity than recorded, or a sequence behind its table.");
  trilha_buffer_add_format(out, "trilha_database_changed %d\n", trilha_metric_database_changed(state));
  trilha_metrics_head(out, "trilha_event_log_jump_sequence", "gauge",
                      "Where the log's sequence numbers last jumped to; 0: never.");
  trilha_buffer_add_format(out, "trilha_event_log_jump_sequence %lld\n", (long long)state->next_sequence);
}

void trilha_metrics_write_last_sequence(int64_t sequence, trilha_buffer *out) {
  trilha_metrics_head(out, "trilha_event_log_last_sequence", "gauge", "Largest sequence number of the log.");
  trilha_buffer_add_format(out, "trilha_event_log_last_sequence %lld\n", (long long)sequence);
}

void trilha_metrics_write_dead_letters_head(trilha_buffer *out) {
  trilha_metrics_head(out, "dead_letter_queue_pending", "gauge", "Dead letters pendente or retrying, by colony.");
}

void trilha_metrics_write_dead_letters(const char *colony, int64_t pending, trilha_buffer *out) {
  trilha_buffer_add_string(out, "dead_letter_queue_pending{");
  trilha_metrics_label(out, "colonia", colony);
  trilha_buffer_add_format(out, "} %lld\n", (long long)pending);
}

/* Negative: this consumer has no sample. */
typedef int64_t (*of_consumer)(const trilha_consumer_states *states, size_t i);
static int64_t lag_events(const trilha_consumer_states *states, size_t i) {
  return states->items[i].lag_events;
}
static int64_t lag_seconds(const trilha_consumer_states *states, size_t i) {
  return states->items[i].lag_seconds;
}
static int64_t cursor(const trilha_consumer_states *states, size_t i) {
  return states->items[i].is_subscription ? -1 : states->items[i].last_sequence;
}
static int64_t cursor_valid(const trilha_consumer_states *states, size_t i) {
  const trilha_consumer_state *state = &states->items[i];
  return state->is_subscription ? -1 : !state->needs_repair;
}
static int64_t running_seconds(const trilha_consumer_states *states, size_t i) {
  return states->items[i].running_seconds;
}
static int64_t retry_seconds(const trilha_consumer_states *states, size_t i) {
  return states->items[i].retry_seconds;
}
static int64_t retry_failures(const trilha_consumer_states *states, size_t i) {
  return states->items[i].retry_failures;
}

static int64_t kafka_readable(const trilha_consumer_states *states, size_t i) {
  const trilha_kafka_health *h = states->items[i].kafka;
  return h == NULL ? -1 : h->problem == NULL;
}
static int64_t kafka_lost(const trilha_consumer_states *states, size_t i) {
  const trilha_kafka_health *h = states->items[i].kafka;
  return h == NULL ? -1 : h->lost_records;
}
static int64_t kafka_expiring(const trilha_consumer_states *states, size_t i) {
  const trilha_kafka_health *h = states->items[i].kafka;
  return h == NULL ? -1 : h->expiring_records;
}
static int64_t kafka_waiting(const trilha_consumer_states *states, size_t i) {
  const trilha_kafka_health *h = states->items[i].kafka;
  return h == NULL ? -1 : h->waiting_records;
}
static int64_t kafka_checked(const trilha_consumer_states *states, size_t i) {
  const trilha_kafka_health *h = states->items[i].kafka;
  if (h == NULL) return -1;
  return h->check_code == NULL && h->checked_seconds >= 0 && h->checked_seconds < TRILHA_KAFKA_CHECK_VALID_S;
}

static void write_consumers(const trilha_consumer_states *states, const char *name, const char *help, of_consumer value,
                            trilha_buffer *out) {
  trilha_metrics_head(out, name, "gauge", help);
  for (size_t i = 0; states != NULL && i < states->count; i++) {
    const trilha_consumer_state *state = &states->items[i];
    if (value(states, i) < 0) continue;
    trilha_buffer_add_format(out, "%s{", name);
    trilha_metrics_label(out, "colonia", state->colonia);
    trilha_buffer_add_char(out, ',');
    trilha_metrics_label(out, "grupo", state->grupo);
    trilha_buffer_add_char(out, ',');
    trilha_metrics_label(out, "tipo", state->tipo);
    trilha_buffer_add_format(out, "} %lld\n", (long long)value(states, i));
  }
}

static void write_partitions(const trilha_consumer_states *states, trilha_buffer *out) {
  write_consumers(states, "trilha_kafka_partition_readable",
                  "Whether the position fits the partition, and it was ever read.", kafka_readable, out);
  write_consumers(states, "trilha_kafka_partition_checked", "Whether the brokers answered about it in the last minute.",
                  kafka_checked, out);
  write_consumers(states, "trilha_kafka_lost_records", "Records that were deleted before they were read.", kafka_lost,
                  out);
  write_consumers(states, "trilha_kafka_expiring_records", "Unhandled records that retention will soon delete.",
                  kafka_expiring, out);
  write_consumers(states, "trilha_kafka_waiting_records",
                  "Records that wait for a version or a retry, counted up to 10000.", kafka_waiting, out);
}

void trilha_metrics_write_consumers(const trilha_consumer_states *states, trilha_buffer *out) {
  write_consumers(states, "trilha_consumer_cursor_sequence", "Sequence number of a consumer's cursor.", cursor, out);
  write_consumers(states, "trilha_consumer_lag_events", "Consumer lag in events, counted up to 10000.", lag_events,
                  out);
  write_consumers(states, "trilha_consumer_lag_seconds", "Age of the oldest event that a consumer has not handled.",
                  lag_seconds, out);
  write_consumers(states, "trilha_consumer_cursor_valid", "Whether the cursor exists and is consistent with the log.",
                  cursor_valid, out);
  write_consumers(states, "trilha_consumer_handler_running_seconds",
                  "How long the current handler call has been running.", running_seconds, out);
  write_consumers(states, "trilha_consumer_retry_failures",
                  "Failed calls for the event that is being retried in place.", retry_failures, out);
  write_consumers(states, "trilha_consumer_retry_seconds", "How long that event has been retried.", retry_seconds, out);
  write_partitions(states, out);
}
