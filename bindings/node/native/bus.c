/* The calls that do not block: publishing, subscribing, consuming and acknowledging. */
#include <stdio.h>
#include <stdlib.h>

#include "addon.h"
#include "trilha/kafka.h"
#include "trilha/timeout.h"

/* A large payload does not keep its buffer for the life of the bus. */
enum { SCRATCH_KEPT_BYTES = 256 * 1024 };

static napi_value outcome(napi_env env, trilha_status status, const trilha_error *error) {
  return status == TRILHA_OK ? NULL : node_error_value(env, error, NULL);
}

/* Reads the members that most publishes lack, and the parent, if there is one. */
static trilha_status publish_with(node_session *session, trilha_publication *publication, node_arguments *more,
                                  uint64_t token, trilha_error *error) {
  publication->timestamp = node_text(more, "timestamp");
  publication->tenant_id = node_text(more, "tenant_id");
  publication->company_id = node_text(more, "company_id");
  publication->aggregate_type = node_text(more, "aggregate_type");
  publication->aggregate_key = node_text(more, "aggregate_key");
  publication->aggregate_sequence = node_integer(more, "aggregate_sequence");
  publication->causation_id = node_text(more, "causation_id");
  publication->traceparent = node_text(more, "traceparent");
  publication->tracestate = node_text(more, "tracestate");
  const trilha_async_parent parent = {
      .delivery = (uint64_t)node_integer(more, "parentDelivery"),
      .depth = node_unsigned(more, "parentDepth"),
      .event_id = node_text(more, "parentEventId"),
      .correlacao_id = node_text(more, "parentCorrelationId"),
      .traceparent = node_text(more, "parentTraceparent"),
  };
  if (more->error.status != TRILHA_OK) return node_check(more, error);
  bool has_parent = node_text(more, "parentDepth").data != NULL;
  return trilha_async_publish(session->async, publication, has_parent ? &parent : NULL, token, error);
}

/* publish(session, token, more | undefined, tipo, origem, payload, event_id, versao_schema, correlacao_id) */
napi_value node_publish(napi_env env, napi_callback_info info) {
  enum { TEXTS = 6, FIRST_TEXT = 3 };
  napi_value argv[FIRST_TEXT + TEXTS];
  node_session *session = node_session_of(env, info, argv, FIRST_TEXT + TEXTS, true);
  if (session == NULL) return NULL;
  trilha_error error = {0};
  trilha_text texts[TEXTS];
  trilha_status status = node_copy_texts(env, argv + FIRST_TEXT, TEXTS, &session->scratch, texts, &error);
  if (status != TRILHA_OK) return outcome(env, status, &error);
  trilha_publication publication = {.tipo = texts[0],
                                    .origem = texts[1],
                                    .payload = texts[2],
                                    .event_id = texts[3],
                                    .versao_schema = texts[4],
                                    .correlacao_id = texts[5]};
  uint64_t token = node_id(env, argv[1]);
  bool has_more = false;
  if (napi_is_array(env, argv[2], &has_more) == napi_ok && has_more) {
    node_arguments more;
    (void)node_arguments_init(&more, env, argv[2]);
    status = publish_with(session, &publication, &more, token, &error);
    node_arguments_done(&more);
  } else {
    status = trilha_async_publish(session->async, &publication, NULL, token, &error);
  }
  if (session->scratch.capacity > SCRATCH_KEPT_BYTES) node_bytes_done(&session->scratch);
  return outcome(env, status, &error);
}

typedef trilha_status (*registration)(trilha_async *async, node_arguments *arguments, uint64_t token, int64_t *ret_id,
                                      trilha_error *error);

/* (session, token, arguments): returns the id for stop(). */
static napi_value register_handler(napi_env env, napi_callback_info info, registration add) {
  napi_value argv[3];
  node_session *session = node_session_of(env, info, argv, 3, true);
  if (session == NULL) return NULL;
  node_arguments arguments;
  trilha_error error = {0};
  int64_t id = 0;
  trilha_status status = node_arguments_init(&arguments, env, argv[2]) == TRILHA_OK
                             ? add(session->async, &arguments, node_id(env, argv[1]), &id, &error)
                             : node_check(&arguments, &error);
  node_arguments_done(&arguments);
  return status == TRILHA_OK ? node_number_value(env, (double)id) : outcome(env, status, &error);
}

static unsigned retry_attempts(node_arguments *arguments) {
  return node_flag(arguments, "retryForever") ? TRILHA_RETRY_FOREVER : node_unsigned(arguments, "retryAttempts");
}

static trilha_status subscribe(trilha_async *async, node_arguments *arguments, uint64_t token, int64_t *ret_id,
                               trilha_error *error) {
  const trilha_subscription subscription = {.tipo = node_text(arguments, "tipo"),
                                            .colonia = node_text(arguments, "colonia"),
                                            .handler_nome = node_text(arguments, "name"),
                                            .retry_attempts = retry_attempts(arguments),
                                            .retry_delay_ms = node_unsigned(arguments, "retryDelayMs"),
                                            .retry_max_delay_ms = node_unsigned(arguments, "retryMaxDelayMs")};
  return trilha_async_subscribe(async, &subscription, token, ret_id, error);
}

napi_value node_subscribe(napi_env env, napi_callback_info info) {
  return register_handler(env, info, subscribe);
}

static trilha_guarantee read_guarantee(node_arguments *arguments) {
  trilha_text name = node_text(arguments, "guarantee");
  if (node_text_is(name, "atomic")) return TRILHA_GUARANTEE_ATOMIC;
  if (node_text_is(name, "best effort")) return TRILHA_GUARANTEE_BEST_EFFORT;
  if (name.data != NULL && !node_text_is(name, "durable"))
    node_fail(&arguments->error, TRILHA_USAGE, "GUARANTEE_INVALID",
              "guarantee must be 'atomic', 'durable' or 'best effort'");
  return TRILHA_GUARANTEE_DURABLE;
}

/* A new option of consume() is read here. */
static trilha_status consume(trilha_async *async, node_arguments *arguments, uint64_t token, int64_t *ret_id,
                             trilha_error *error) {
  trilha_consumer_options options = {
      .colonia = node_text(arguments, "colonia"),
      .grupo = node_text(arguments, "grupo"),
      .handler_nome = node_text(arguments, "name"),
      .lease_ms = node_unsigned(arguments, "leaseMs"),
      .batch_max = node_unsigned(arguments, "batchSize"),
      .max_attempts = node_unsigned(arguments, "maxAttempts"),
      .once = node_flag(arguments, "once"),
      .guarantee = read_guarantee(arguments),
      .because = node_text(arguments, "because"),
      .retry_attempts = retry_attempts(arguments),
      .retry_delay_ms = node_unsigned(arguments, "retryDelayMs"),
      .retry_max_delay_ms = node_unsigned(arguments, "retryMaxDelayMs"),
      .concurrency = node_unsigned(arguments, "concurrency"),
      .window = node_unsigned(arguments, "window"),
      .order_by = node_text(arguments, "orderBy"),
  };
  const bool require_full = node_flag(arguments, "requireFullPayload");
  trilha_text from = node_text(arguments, "from");
  if (node_text_is(from, "start")) {
    options.from = TRILHA_FROM_START;
  } else if (from.data != NULL && !node_text_is(from, "now")) {
    options.from = TRILHA_FROM_SEQUENCE;
    options.from_sequence = node_integer(arguments, "from");
  } else if (from.data == NULL && node_text(arguments, "startupSequence").data != NULL) {
    options.from = TRILHA_FROM_STARTUP;
    options.from_sequence = node_integer(arguments, "startupSequence");
  }
  trilha_text *types = node_list(arguments, "tipos", &options.type_count);
  options.types = types;
  trilha_status status = node_check(arguments, error);
  for (size_t i = 0; status == TRILHA_OK && require_full && i < options.type_count; i++)
    status = trilha_require_full_payload(trilha_async_handle(async), options.colonia, types[i], error);
  if (status == TRILHA_OK)
    status = trilha_async_consume(async, &options, node_flag(arguments, "batches"), token, ret_id, error);
  free(types);
  return status;
}

napi_value node_consume(napi_env env, napi_callback_info info) {
  return register_handler(env, info, consume);
}

static trilha_status forward(trilha_async *async, node_arguments *arguments, uint64_t token, int64_t *ret_id,
                             trilha_error *error) {
  return trilha_async_forward(async, token, ret_id, error);
}

napi_value node_forward(napi_env env, napi_callback_info info) {
  return register_handler(env, info, forward);
}

static trilha_status start_relay(trilha_async *async, node_arguments *arguments, uint64_t token, int64_t *ret_id,
                                 trilha_error *error) {
  return trilha_async_start_relay(async, node_string(arguments, "json"), token, ret_id, error);
}

napi_value node_relay_start(napi_env env, napi_callback_info info) {
  return register_handler(env, info, start_relay);
}

/* wakeRelay(session, id) */
napi_value node_relay_wake(napi_env env, napi_callback_info info) {
  napi_value argv[2];
  node_session *session = node_session_of(env, info, argv, 2, true);
  if (session != NULL) trilha_async_wake_relay(session->async, (int64_t)node_id(env, argv[1]));
  return NULL;
}

/* reserveLane(session, id, destination, messageId): returns the owner and the milliseconds as two lines, or undefined.
 */
napi_value node_reserve_lane(napi_env env, napi_callback_info info) {
  napi_value argv[4];
  trilha_text texts[2];
  char owner[64], lines[96];
  trilha_error error = {0};
  node_session *session = node_session_of(env, info, argv, 4, true);
  if (session == NULL || node_copy_texts(env, argv + 2, 2, &session->scratch, texts, &error) != TRILHA_OK) return NULL;
  const int64_t ms = trilha_async_reserve_lane(session->async, (int64_t)node_id(env, argv[1]), texts[0].data,
                                               texts[1].data, owner, sizeof owner);
  (void)snprintf(lines, sizeof lines, "%s\n%lld", owner, (long long)ms);
  return ms == 0 ? NULL : node_text_value(env, trilha_text_of(lines));
}

/* endReservation(session, id, destination, messageId, report, message, mayBeLeased, committed) */
napi_value node_end_reservation(napi_env env, napi_callback_info info) {
  napi_value argv[8];
  trilha_text texts[4];
  trilha_error error = {0};
  bool may_be_leased = false, committed = false;
  node_session *session = node_session_of(env, info, argv, 8, true);
  if (session == NULL || node_copy_texts(env, argv + 2, 4, &session->scratch, texts, &error) != TRILHA_OK) return NULL;
  napi_get_value_bool(env, argv[6], &may_be_leased);
  napi_get_value_bool(env, argv[7], &committed);
  trilha_async_end_reservation(session->async, (int64_t)node_id(env, argv[1]), texts[0].data, texts[1].data,
                               texts[2].data, texts[3].data, may_be_leased, committed);
  if (session->scratch.capacity > SCRATCH_KEPT_BYTES) node_bytes_done(&session->scratch);
  return NULL;
}

/* Answers 1 or 0. */
static trilha_status kafka_feeds(trilha_async *async, node_arguments *arguments, uint64_t token, int64_t *ret_id,
                                 trilha_error *error) {
  *ret_id =
      trilha_kafka_feeds(trilha_async_handle(async), node_text(arguments, "colonia"), node_text(arguments, "tipo"));
  return TRILHA_OK;
}

napi_value node_kafka_feeds(napi_env env, napi_callback_info info) {
  return register_handler(env, info, kafka_feeds);
}

/* stop(session, id). A consumer or relay that has ended by itself is no failure. */
napi_value node_stop(napi_env env, napi_callback_info info) {
  napi_value argv[2];
  node_session *session = node_session_of(env, info, argv, 2, true);
  if (session == NULL) return NULL;
  trilha_error error = {0};
  trilha_status status = trilha_async_stop(session->async, (int64_t)node_id(env, argv[1]), &error);
  return status == TRILHA_NOT_FOUND ? NULL : outcome(env, status, &error);
}

/* begin(session, delivery, timeoutMs): returns the limit, or undefined when the delivery is over. */
napi_value node_begin(napi_env env, napi_callback_info info) {
  napi_value argv[3];
  node_session *session = node_session_of(env, info, argv, 3, true);
  int32_t asked_ms = -1;
  unsigned limit_ms = 0;
  if (session == NULL || napi_get_value_int32(env, argv[2], &asked_ms) != napi_ok) return NULL;
  if (trilha_async_begin(session->async, node_id(env, argv[1]), asked_ms, &limit_ms, NULL) != TRILHA_OK) return NULL;
  return node_number_value(env, limit_ms);
}

/* withdraw(session, delivery) */
napi_value node_withdraw(napi_env env, napi_callback_info info) {
  napi_value argv[2];
  node_session *session = node_session_of(env, info, argv, 2, true);
  if (session != NULL) (void)trilha_async_withdraw(session->async, node_id(env, argv[1]), NULL);
  return NULL;
}

static napi_value acknowledge(napi_env env, node_session *session, napi_value id, const trilha_async_failure *failure) {
  napi_value accepted = NULL;
  napi_get_boolean(env, trilha_async_ack(session->async, node_id(env, id), failure, NULL) == TRILHA_OK, &accepted);
  return accepted;
}

/* ack(session, delivery, failure | undefined): returns false for an abandoned delivery, and changes nothing then. */
napi_value node_ack(napi_env env, napi_callback_info info) {
  napi_value argv[3];
  node_session *session = node_session_of(env, info, argv, 3, true);
  if (session == NULL) return NULL;
  napi_valuetype type = napi_object;
  if (napi_typeof(env, argv[2], &type) == napi_ok && type == napi_undefined)
    return acknowledge(env, session, argv[1], NULL);
  node_arguments arguments;
  (void)node_arguments_init(&arguments, env, argv[2]); /* without memory it is a failure without a text */
  const trilha_async_failure failure = {.message = node_text(&arguments, "message"),
                                        .stack = node_text(&arguments, "stack"),
                                        .error_class = node_text(&arguments, "errorClass"),
                                        .error_location = node_text(&arguments, "errorLocation"),
                                        .code = node_text(&arguments, "code"),
                                        .permanent = node_flag(&arguments, "permanent"),
                                        .retry_after_ms = node_integer(&arguments, "retryAfterMs"),
                                        .outcome = (trilha_async_outcome)node_unsigned(&arguments, "outcome")};
  napi_value accepted = acknowledge(env, session, argv[1], &failure);
  node_arguments_done(&arguments);
  return accepted;
}

/* receipt(session, delivery): returns [statement, parameter]. */
napi_value node_receipt(napi_env env, napi_callback_info info) {
  napi_value argv[2], pair = NULL;
  node_session *session = node_session_of(env, info, argv, 2, true);
  if (session == NULL) return NULL;
  trilha_error error = {0};
  char *receipt = NULL;
  trilha_status status = trilha_async_receipt(session->async, node_id(env, argv[1]), &receipt, &error);
  if (status != TRILHA_OK) return outcome(env, status, &error);
  napi_create_array(env, &pair);
  napi_set_element(env, pair, 0, node_text_value(env, trilha_text_of(TRILHA_ASYNC_CONFIRM_SQL)));
  napi_set_element(env, pair, 1, node_text_value(env, trilha_text_of(receipt)));
  trilha_free(receipt);
  return pair;
}

static trilha_status set_timeout(trilha_async *async, node_arguments *arguments, uint64_t token, int64_t *ret_id,
                                 trilha_error *error) {
  unsigned timeout_ms = node_unsigned(arguments, "handlerTimeoutMs");
  if (arguments->error.status != TRILHA_OK) return node_check(arguments, error);
  return trilha_set_handler_timeout(trilha_async_handle(async), node_text(arguments, "colonia"), timeout_ms, error);
}

napi_value node_set_timeout(napi_env env, napi_callback_info info) {
  return register_handler(env, info, set_timeout);
}

/* counts(session) */
napi_value node_counts(napi_env env, napi_callback_info info) {
  napi_value argv[1], object = NULL;
  node_session *session = node_session_of(env, info, argv, 1, true);
  if (session == NULL) return NULL;
  trilha_error error = {0};
  trilha_async_counts counts = {0};
  trilha_status status = trilha_async_count(session->async, &counts, &error);
  if (status != TRILHA_OK) return outcome(env, status, &error);
  napi_create_object(env, &object);
  napi_set_named_property(env, object, "publishes", node_number_value(env, (double)counts.publishes));
  napi_set_named_property(env, object, "deliveries", node_number_value(env, (double)counts.deliveries));
  napi_set_named_property(env, object, "items", node_number_value(env, (double)counts.items));
  napi_set_named_property(env, object, "retrying", node_number_value(env, (double)counts.retrying));
  if (counts.lost_last_sequence == 0) return object;
  napi_set_named_property(env, object, "lostFirst", node_number_value(env, (double)counts.lost_first_sequence));
  napi_set_named_property(env, object, "lostLast", node_number_value(env, (double)counts.lost_last_sequence));
  return object;
}

/* endRetries(session) */
napi_value node_end_retries(napi_env env, napi_callback_info info) {
  napi_value argv[1];
  node_session *session = node_session_of(env, info, argv, 1, true);
  if (session != NULL) trilha_async_end_retries(session->async);
  return NULL;
}

/* noteCrash(session) */
napi_value node_note_crash(napi_env env, napi_callback_info info) {
  napi_value argv[1];
  node_session *session = node_session_of(env, info, argv, 1, true);
  if (session != NULL) trilha_async_note_crash(session->async);
  return NULL;
}

/* expectEnd(session) */
napi_value node_expect_end(napi_env env, napi_callback_info info) {
  napi_value argv[1];
  node_session *session = node_session_of(env, info, argv, 1, true);
  if (session != NULL) session->end_is_expected = true;
  return NULL;
}

/* shutdown(session, timeoutMs) */
napi_value node_shutdown(napi_env env, napi_callback_info info) {
  napi_value argv[2];
  node_session *session = node_session_of(env, info, argv, 2, true);
  if (session != NULL) trilha_async_shutdown(session->async, (unsigned)node_id(env, argv[1]));
  return NULL;
}
