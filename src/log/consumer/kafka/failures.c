/* consumer/kafka/failures: which groups of a colony must run a dead letter again.
 *
 * Groups may share a type, but a colony has only one dead letter for an event. It is pending until each group that
 * failed on the event has succeeded, and no other group runs it. */
#include "consumer/kafka/kafka_internal.h"
#include "store/operator.h"

static trilha_status note(const trilha_kafka_feed *f, const char *event_id, const char *step, trilha_error *err) {
  if (f == NULL) return TRILHA_OK;
  const trilha_consumer_options *o = &f->consumer->options;
  const trilha_sql_kafka_note_failure_params params = {
      .colonia = o->colonia, .grupo = o->grupo, .event_id = trilha_text_of(event_id), .step = trilha_text_of(step)};
  const trilha_statement_call call = trilha_sql_kafka_note_failure(&params);
  return trilha_statement_on_log(f->consumer->store, call, err);
}

trilha_status trilha_kafka_note_failure(const trilha_kafka_feed *f, const char *event_id, trilha_error *err) {
  return note(f, event_id, "failed", err);
}

trilha_status trilha_kafka_may_reprocess(const trilha_kafka_feed *f, const char *event_id, bool *wanted,
                                         trilha_error *err) {
  if (f == NULL || !*wanted) return TRILHA_OK;
  const trilha_consumer_options *o = &f->consumer->options;
  const trilha_sql_kafka_may_reprocess_params params = {
      .colonia = o->colonia, .grupo = o->grupo, .event_id = trilha_text_of(event_id)};
  int64_t may = 0;
  const trilha_statement_call call = trilha_sql_kafka_may_reprocess_into(&params, &may);
  const trilha_status status = trilha_statement_on_log(f->consumer->store, call, err);
  *wanted = may != 0;
  return status;
}

trilha_status trilha_kafka_begin_reprocess(const trilha_kafka_feed *f, const char *event_id, trilha_error *err) {
  return note(f, event_id, "running", err);
}

trilha_status trilha_kafka_end_reprocess(const trilha_kafka_feed *f, const char *event_id, trilha_error *err) {
  return note(f, event_id, "finish", err);
}
