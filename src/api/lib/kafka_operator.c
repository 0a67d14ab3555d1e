/* lib/kafka_operator: the public calls of trilha/kafka.h that watch consumers, move them, and settle set-aside records.
 */
#include "audit/audit.h"
#include "base/error.h"
#include "consumer/kafka/operate.h"
#include "kafka/record.h"
#include "lib/handle.h"
#include "store/operator.h"

enum { SET_ASIDE_ROWS_MOST = 10000, ANY = -1 };

static trilha_status check(const trilha *handle, bool given, const char *names, trilha_error *err) {
  const trilha_status status = trilha_handle_check(handle, err);
  if (status != TRILHA_OK || given) return status;
  return trilha_error_set(err, TRILHA_USAGE, "ARGUMENT_MISSING", "%s must be given", names);
}

/* The entry has its pairs, and the reason is the first. */
static trilha_status build_audit(const trilha *handle, trilha_audit_entry entry, trilha_arena *arena,
                                 trilha_audit_row *ret_row, trilha_error *err) {
  if (entry.pairs[0].value.size == 0)
    return trilha_error_set(err, TRILHA_USAGE, "REASON_MISSING", "a reason is required; it goes to the audit trail");
  entry.entity = TRILHA_TEXT("Consumer");
  entry.change_type = TRILHA_TEXT("Updated");
  if (entry.user.data == NULL) entry.user = trilha_text_of(handle->user);
  return trilha_audit_row_build(&entry, arena, ret_row, err);
}

trilha_status trilha_kafka_refresh_lag(trilha *handle, trilha_error *error) {
  const trilha_status status = trilha_handle_check_kafka(handle, error);
  return status == TRILHA_OK ? trilha_kafka_refresh(handle->store, handle->kafka_settings, error) : status;
}

trilha_status trilha_kafka_partitions(trilha *handle, trilha_text colonia, int64_t max_age_s,
                                      trilha_consumer_states **ret_states, trilha_error *error) {
  const trilha_status status = check(handle, ret_states != NULL, "ret_states", error);
  if (status != TRILHA_OK) return status;
  return trilha_kafka_inspect(handle->store, handle->kafka_settings, colonia, max_age_s, ret_states, error);
}

trilha_status trilha_kafka_compacted_topics(trilha *handle, int64_t max_age_s, trilha_kafka_name_visit visit,
                                            void *user, trilha_error *error) {
  const trilha_status status = check(handle, visit != NULL, "visit", error);
  if (status != TRILHA_OK) return status;
  return trilha_kafka_list_compacted(handle->store, handle->kafka_settings, max_age_s, visit, user, error);
}

trilha_status trilha_kafka_move_position(trilha *handle, const trilha_kafka_move_options *options,
                                         trilha_kafka_moved_visit visit, void *user, trilha_error *error) {
  trilha_kafka_move_options o = options != NULL ? *options : (trilha_kafka_move_options){0};
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_audit_row audit = {0};
  trilha_status status =
      check(handle, o.colonia.data != NULL && o.tipo.data != NULL && o.to.data != NULL, "colonia, tipo and to", error);
  if (status == TRILHA_OK) status = trilha_handle_check_kafka(handle, error);
  const trilha_audit_pair pairs[] = {{"reason", o.reason}, {"to", o.to}};
  const trilha_audit_entry entry = {.entity_id = o.colonia,
                                    .action = TRILHA_TEXT("trilha.consumer.repositioned"),
                                    .user = o.user,
                                    .pairs = pairs,
                                    .pair_count = sizeof pairs / sizeof *pairs};
  if (status == TRILHA_OK && !o.dry_run) status = build_audit(handle, entry, &arena, &audit, error);
  if (status != TRILHA_OK) return status;
  return trilha_kafka_reposition(handle->store, handle->kafka_settings, &o, &audit, visit, user, error);
}

/* --- set-aside records ------------------------------------------------------------------------------------------ */

static trilha_status read_filter(const trilha_kafka_set_aside_filter *given, trilha_kafka_set_aside_filter *f,
                                 trilha_error *err) {
  *f = given != NULL ? *given : (trilha_kafka_set_aside_filter){0};
  if ((f->has_partition && f->partition < 0) || (f->has_offset && f->offset < 0))
    return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "a partition or an offset must be 0 or more");
  if (!f->has_partition) f->partition = ANY;
  if (!f->has_offset) f->offset = ANY;
  return TRILHA_OK;
}

typedef struct listing {
  trilha_kafka_set_aside_visit visit;
  void *user;
} listing;

static trilha_status visit_record(void *user, const trilha_sql_kafka_set_aside_list_row *row, trilha_error *err) {
  const listing *l = user;
  const trilha_kafka_set_aside record = {.colonia = row->colonia,
                                         .topic = row->topic,
                                         .partition = row->part,
                                         .offset = row->record_offset,
                                         .code = row->code,
                                         .reason = row->reason,
                                         .at = row->at,
                                         .gone = row->gone};
  return l->visit(l->user, &record);
}

trilha_status trilha_kafka_set_aside_list(trilha *handle, const trilha_kafka_set_aside_filter *filter, int64_t limit,
                                          trilha_kafka_set_aside_visit visit, void *user, trilha_error *error) {
  trilha_kafka_set_aside_filter f;
  listing l = {visit, user};
  trilha_status status = check(handle, visit != NULL && limit >= 1 && limit <= SET_ASIDE_ROWS_MOST,
                               "a visitor and a limit of 1 to 10,000", error);
  if (status == TRILHA_OK) status = read_filter(filter, &f, error);
  if (status != TRILHA_OK) return status;
  const trilha_sql_kafka_set_aside_list_params params = {.colonia = f.colonia,
                                                         .code = f.code,
                                                         .topic = f.topic,
                                                         .part = f.partition,
                                                         .offset = f.offset,
                                                         .with_waiting = f.with_waiting,
                                                         .limit = limit};
  const trilha_statement_call call = trilha_sql_kafka_set_aside_list(&params, visit_record, &l);
  return trilha_statement_on_log(handle->store, call, error);
}

static trilha_status take_counts(void *user, const trilha_sql_kafka_settle_set_aside_row *row, trilha_error *err) {
  int64_t *counts = user;
  counts[0] = row->records;
  counts[1] = row->gone;
  return TRILHA_OK;
}

static trilha_text or_any(trilha_text text) {
  return text.data != NULL ? text : TRILHA_TEXT("*");
}

static trilha_status settle(trilha *handle, const trilha_kafka_set_aside_filter *filter, bool discard, trilha_text user,
                            trilha_text reason, int64_t counts[2], trilha_error *err) {
  trilha_kafka_set_aside_filter f;
  trilha_status status = trilha_handle_check(handle, err);
  if (status == TRILHA_OK) status = read_filter(filter, &f, err);
  if (status != TRILHA_OK) return status;
  char partition[TRILHA_DIGITS_SIZE], offset[TRILHA_DIGITS_SIZE];
  const trilha_audit_pair pairs[] = {
      {"reason", reason},
      {"code", or_any(f.code)},
      {"topic", or_any(f.topic)},
      {"partition", f.has_partition ? trilha_digits(f.partition, partition) : TRILHA_TEXT("*")},
      {"offset", f.has_offset ? trilha_digits(f.offset, offset) : TRILHA_TEXT("*")}};
  const trilha_audit_entry entry = {
      .entity_id = or_any(f.colonia),
      .action = trilha_text_of(discard ? "trilha.set-aside.discarded" : "trilha.set-aside.retried"),
      .user = user,
      .pairs = pairs,
      .pair_count = sizeof pairs / sizeof *pairs};
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_audit_row audit = {0};
  status = build_audit(handle, entry, &arena, &audit, err);
  if (status != TRILHA_OK) return status;
  trilha_error unasked = {0}; /* the consumer then finds out which records are gone */
  if (!discard && handle->kafka_settings != NULL)
    (void)!trilha_kafka_refresh(handle->store, handle->kafka_settings, &unasked);
  const trilha_sql_kafka_settle_set_aside_params params = {.colonia = f.colonia,
                                                           .code = f.code,
                                                           .topic = f.topic,
                                                           .part = f.partition,
                                                           .offset = f.offset,
                                                           .discard = discard,
                                                           .audit = audit};
  const trilha_statement_call call = trilha_sql_kafka_settle_set_aside(&params, take_counts, counts);
  return trilha_statement_on_log(handle->store, call, err);
}

trilha_status trilha_kafka_set_aside_retry(trilha *handle, const trilha_kafka_set_aside_filter *filter,
                                           trilha_text user, trilha_text reason, int64_t *ret_requested,
                                           int64_t *ret_gone, trilha_error *error) {
  int64_t counts[2] = {0};
  const trilha_status status = settle(handle, filter, false, user, reason, counts, error);
  if (status == TRILHA_OK && ret_requested != NULL) *ret_requested = counts[0];
  if (status == TRILHA_OK && ret_gone != NULL) *ret_gone = counts[1];
  return status;
}

trilha_status trilha_kafka_set_aside_discard(trilha *handle, const trilha_kafka_set_aside_filter *filter,
                                             trilha_text user, trilha_text reason, int64_t *ret_discarded,
                                             trilha_error *error) {
  int64_t counts[2] = {0};
  const trilha_status status = settle(handle, filter, true, user, reason, counts, error);
  if (status == TRILHA_OK && ret_discarded != NULL) *ret_discarded = counts[0];
  return status;
}
