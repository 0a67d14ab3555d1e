/* consumer/concurrency: the options of a consumer that handles several events at once, its keys, and what operators
 * see of it. */
#include "base/error.h"
#include "base/hash.h"
#include "base/uuid.h"
#include "consumer/consumer_internal.h"
#include "consumer/operate.h"
#include "consumer/pool.h"
#include "json/json.h"
#include "store/operator.h"

/* --- options ---------------------------------------------------------------------------------------------------- */

static trilha_status bad_option(trilha_error *err, const char *what) {
  return trilha_error_set(err, TRILHA_USAGE, "CONSUMER_OPTION_INVALID", "%s", what);
}

static bool is_pointer(trilha_text text) {
  for (size_t i = 0; i < text.size; i++)
    if (text.data[i] == '~' && (i + 1 == text.size || (text.data[i + 1] != '0' && text.data[i + 1] != '1')))
      return false;
  return text.data[0] == '/' && trilha_utf8_valid(text.data, text.size);
}

static trilha_status read_order(trilha_consumer *c, trilha_text order_by, trilha_error *err) {
  static const char *const names[] = {[TRILHA_ORDER_AGGREGATE] = "aggregate",
                                      [TRILHA_ORDER_CORRELATION] = "correlacao_id",
                                      [TRILHA_ORDER_TENANT] = "tenant_id",
                                      [TRILHA_ORDER_NONE] = "none"};
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    c->concurrency.order = (trilha_order)i;
    if (order_by.size == 0 || trilha_text_is(order_by, names[i])) return TRILHA_OK;
  }
  if (!is_pointer(order_by))
    return bad_option(err,
                      "the key to order by must be aggregate, correlacao_id, tenant_id, none, or a JSON Pointer into "
                      "the payload such as /order/id");
  c->concurrency.order = TRILHA_ORDER_PAYLOAD;
  c->concurrency.pointer = (trilha_text){trilha_arena_copy(&c->arena, order_by), order_by.size};
  return c->concurrency.pointer.data == NULL ? trilha_error_no_memory(err) : TRILHA_OK;
}

trilha_status trilha_consumer_configure(trilha_consumer *c, const trilha_consumer_options *o, trilha_error *err) {
  c->retry.policy = (trilha_retry_policy){o->retry_attempts, o->retry_delay_ms, o->retry_max_delay_ms};
  const trilha_status status = trilha_retry_policy_complete(&c->retry.policy, err);
  if (status != TRILHA_OK) return status;
  if (o->concurrency == 0 && (o->window != 0 || o->order_by.size != 0))
    return bad_option(err, "a window or a key to order by has no effect alone: set the concurrency too");
  if (o->concurrency > TRILHA_CONCURRENCY_MAX) return bad_option(err, "the concurrency must be at most 1024");
  if (o->concurrency > 1 && o->batch_handler != NULL)
    return bad_option(err, "a consumer cannot have both batches and concurrency: choose one");
  if (o->window != 0 && (o->window < o->concurrency || o->window > TRILHA_WINDOW_EVENTS_MAX))
    return bad_option(err, "the window must be between the concurrency and 100000 events");
  c->own_limit_ms = o->own_timeout_ms < UINT32_MAX ? (unsigned)o->own_timeout_ms : UINT32_MAX;
  if (o->concurrency != 0) c->concurrency.calls = o->concurrency;
  if (o->window != 0) c->concurrency.window = o->window;
  (void)!trilha_random_bytes(&c->concurrency.seed, sizeof c->concurrency.seed);
  return read_order(c, o->order_by, err);
}

/* --- keys ------------------------------------------------------------------------------------------------------- */

/* Two keys with one hash are merely handled in order. */
static uint64_t mix(uint64_t hash, trilha_text part) {
  return trilha_hash_bytes(part.data == NULL ? "" : part.data, part.size, hash);
}

static void warn_of_missing_key(trilha_consumer *c, const trilha_event *event) {
  if (c->concurrency.warned) return;
  c->concurrency.warned = true;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", c->options.colonia);
  trilha_fields_string(&fields, "tipo", event->tipo);
  trilha_fields_text(&fields, "order_by", c->concurrency.pointer);
  trilha_emit(&c->diagnostics, TRILHA_WARNING, "consumer.order_key_missing",
              "a stored payload has no string or number at the pointer to order by, so such events run one at a time; "
              "check the pointer, and that the field is neither removed nor sealed",
              &fields);
}

/* A number and the string of its digits are one key. Any other value counts as absent. */
static trilha_status hash_member(trilha_consumer *c, const trilha_event *event, uint64_t *hash, trilha_error *err) {
  trilha_json_document *document = NULL;
  const trilha_status status =
      trilha_json_parse((trilha_text){event->payload, event->payload_size}, &TRILHA_JSON_LIMITS, &document, NULL, NULL);
  if (status == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  if (status != TRILHA_OK) return TRILHA_OK;
  const trilha_json_value *value = trilha_json_pointer_find(document->values, c->concurrency.pointer);
  if (value != NULL && (value->type == TRILHA_JSON_STRING || value->type == TRILHA_JSON_NUMBER))
    *hash = mix(*hash, (trilha_text){value->u.text, value->size});
  else
    warn_of_missing_key(c, event);
  trilha_json_document_free(document);
  return TRILHA_OK;
}

trilha_status trilha_consumer_key(trilha_consumer *c, const trilha_event *event, uint64_t *ret_key, trilha_error *err) {
  const trilha_order order = c->concurrency.order;
  uint64_t hash = c->concurrency.seed;
  trilha_status status = TRILHA_OK;
  *ret_key = c->concurrency.calls == 1; /* one at a time means the order of the feed */
  if (c->concurrency.calls == 1) return TRILHA_OK;
  if (order == TRILHA_ORDER_NONE ||
      (order == TRILHA_ORDER_AGGREGATE && event->aggregate_key == NULL && event->correlacao_id == NULL)) {
    hash = mix(hash, trilha_text_of(event->event_id)); /* or its reprocessed dead letter could run beside it */
  } else if (order == TRILHA_ORDER_PAYLOAD) {
    status = hash_member(c, event, &hash, err);
  } else if (order == TRILHA_ORDER_TENANT) {
    hash = mix(hash, trilha_text_of(event->tenant_id));
  } else if (order == TRILHA_ORDER_AGGREGATE && event->aggregate_key != NULL) {
    hash = mix(mix(hash, trilha_text_of(event->tenant_id)), trilha_text_of(event->aggregate_type));
    hash = mix(hash, trilha_text_of(event->aggregate_key));
  } else {
    hash = mix(hash, trilha_text_of(event->correlacao_id));
  }
  *ret_key = hash == 0 ? 1 : hash;
  return status;
}

/* --- what operators see ----------------------------------------------------------------------------------------- */

trilha_status trilha_consumer_report_window(trilha_consumer *c, const trilha_window_report *report, bool *ret_contended,
                                            trilha_error *err) {
  const trilha_job *retried = report->retried;
  if (retried == NULL)
    trilha_consumer_end_retry(c);
  else
    trilha_consumer_show_retry(c, retried->event, retried->failures, retried->first_failed_ns);
  const trilha_sql_window_report_params params = {
      .lease = c->lease,
      .concurrency = (int64_t)c->concurrency.calls,
      .window = report->is_last ? 0 : (int64_t)c->concurrency.window,
      .in_flight = (int64_t)report->in_flight,
      .used = (int64_t)report->used,
      .oldest = report->oldest == NULL ? 0 : report->oldest->event->sequence_number,
      .oldest_ms = report->oldest == NULL ? 0 : (trilha_clock_monotonic_ns() - report->oldest_read_ns) / 1000000,
      .check_waiters = ret_contended != NULL};
  int64_t contended = -1;
  const trilha_statement_call call = trilha_sql_window_report_into(&params, &contended);
  const trilha_status status = trilha_statement_on_log(c->store, call, err);
  if (ret_contended != NULL) *ret_contended = contended > 0;
  return status == TRILHA_OK && contended < 0 ? trilha_consumer_lease_lost(err) : status;
}

typedef struct consumer_list {
  trilha_consumer_state *items;
  size_t count;
} consumer_list;

/* A row has either a holder or a type. */
static trilha_status describe(void *user, const trilha_sql_window_states_row *row, trilha_error *err) {
  const consumer_list *list = user;
  for (size_t i = 0; i < list->count; i++) {
    trilha_consumer_state *item = &list->items[i];
    if (item->is_subscription || !trilha_text_is(row->colonia, item->colonia)) continue;
    if (row->tipo.data != NULL && trilha_text_is(row->tipo, item->tipo)) item->finished_ahead = row->finished;
    if (row->holder.data == NULL || item->holder == NULL || !trilha_text_is(row->holder, item->holder)) continue;
    item->concurrency = row->concurrency;
    item->window = row->window;
    item->in_flight = row->in_flight;
    item->window_used = row->used;
    item->oldest_unfinished = row->oldest;
    item->oldest_unfinished_seconds = row->oldest == 0 ? 0 : row->oldest_s;
  }
  return TRILHA_OK;
}

trilha_status trilha_window_describe(trilha_store *store, trilha_text colonia, trilha_consumer_state *items,
                                     size_t count, trilha_error *err) {
  consumer_list list = {items, count};
  const trilha_sql_window_states_params params = {.colonia = colonia};
  const trilha_statement_call call = trilha_sql_window_states(&params, describe, &list);
  return count == 0 ? TRILHA_OK : trilha_statement_on_log(store, call, err);
}
