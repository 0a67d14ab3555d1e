/* Hands the items of trilha_async_take() to JavaScript, one call for each. */
#include "addon.h"

/* The event loop gets a turn after this many. Publishers that were answered then publish again, so the writer and the
 * database work while JavaScript goes through the rest of a large batch. */
enum { TURN_ITEMS = 128 };

/* The arguments of ItemSink in src/session/native.ts. */
enum {
  KIND,
  TOKEN,
  JSON,
  ERROR,
  DELIVERY,
  QUEUE,
  ATTEMPT,
  DEPTH,
  TRACEPARENT,
  PUBLISH,
  FAILED_BEFORE,
  ELSEWHERE,
  ENQUEUED_AT_MS,
  SOURCE,
  IS_SAVED,
  ARGUMENTS
};

typedef struct conversion {
  napi_env env;
  uint64_t described; /* the token of the publish whose event JavaScript got last */
} conversion;

/* With a `publish_token`, JavaScript has the payload already. It then gets the rest of the event, with a null payload,
 * and only with the first of the event's items in a row. */
static trilha_status convert_event(conversion *c, const trilha_event *event, uint64_t publish_token, napi_value *values,
                                   trilha_error *error) {
  trilha_event shown = *event;
  if (publish_token != 0) {
    values[PUBLISH] = node_number_value(c->env, (double)publish_token);
    if (publish_token == c->described) return TRILHA_OK;
    shown.payload = "null";
    shown.payload_size = strlen(shown.payload);
  }
  char *json = NULL;
  size_t size = 0;
  trilha_status status = trilha_event_to_json(&shown, &json, &size, error);
  if (status != TRILHA_OK) return status;
  c->described = publish_token;
  values[JSON] = node_text_value(c->env, (trilha_text){json, size});
  trilha_free(json);
  return TRILHA_OK;
}

/* Only subscriptions have a queue. A consumer's events are an array, and an envelope is an object. */
static trilha_status convert_delivery(conversion *c, const trilha_async_item *item, napi_value *values,
                                      trilha_error *error) {
  if (item->queue != 0) return convert_event(c, item->events, item->publish_token, values, error);
  char *json = NULL;
  size_t size = 0;
  trilha_status status = item->envelope != NULL
                             ? trilha_envelope_to_json(item->envelope, &json, &size, error)
                             : trilha_events_to_json(item->events, item->event_count, &json, &size, error);
  if (status == TRILHA_OK) values[JSON] = node_text_value(c->env, (trilha_text){json, size});
  trilha_free(json);
  return status;
}

static trilha_status diagnostic_value(napi_env env, const trilha_diagnostic *diagnostic, napi_value *ret_value,
                                      trilha_error *error) {
  char *json = trilha_diagnostic_to_json(diagnostic);
  if (json == NULL) return node_no_memory(error);
  *ret_value = node_text_value(env, trilha_text_of(json));
  trilha_free(json);
  return TRILHA_OK;
}

/* Sets the arguments that apply to the item's kind. */
static void convert(conversion *c, const trilha_async_item *item, napi_value *values) {
  napi_env env = c->env;
  trilha_error error = {0};
  trilha_status status = TRILHA_OK;
  values[KIND] = node_number_value(env, item->kind);
  values[TOKEN] = node_number_value(env, (double)item->token);
  if (item->delivery != 0) {
    values[DELIVERY] = node_number_value(env, (double)item->delivery);
    values[QUEUE] = node_number_value(env, (double)item->queue);
  }
  if (item->kind == TRILHA_ASYNC_PUBLISHED && item->result->status != TRILHA_OK) {
    values[ERROR] = node_error_value(env, &item->result->error, item->result);
  } else if (item->kind == TRILHA_ASYNC_PUBLISHED) {
    status = convert_event(c, item->result->event, item->result->duplicate ? 0 : item->token, values, &error);
  } else if (item->kind == TRILHA_ASYNC_DELIVERY) {
    status = convert_delivery(c, item, values, &error);
    values[ATTEMPT] = node_number_value(env, (double)item->attempt);
    values[DEPTH] = node_number_value(env, item->depth);
    if (item->failed_before) napi_get_boolean(env, true, &values[FAILED_BEFORE]);
    if (item->lease != NULL) napi_get_boolean(env, true, &values[IS_SAVED]);
    if (item->elsewhere != NULL) values[ELSEWHERE] = node_text_value(env, trilha_text_of(item->elsewhere));
    const char *source = trilha_async_item_source(item);
    if (source != NULL) values[SOURCE] = node_text_value(env, trilha_text_of(source));
    if (item->traceparent != NULL) values[TRACEPARENT] = node_text_value(env, trilha_text_of(item->traceparent));
    if (item->traceparent != NULL && item->envelope != NULL && item->envelope->enqueued_at_us != 0)
      values[ENQUEUED_AT_MS] = node_number_value(env, (double)item->envelope->enqueued_at_us / 1000);
  } else if (item->kind == TRILHA_ASYNC_DIAGNOSTIC) {
    status = diagnostic_value(env, item->diagnostic, &values[JSON], &error);
  } else if (item->error != NULL && item->error->status != TRILHA_OK) {
    values[ERROR] = node_error_value(env, item->error, NULL);
  }
  if (status != TRILHA_OK) values[ERROR] = node_error_value(env, &error, NULL);
}

/* takeItems(session, sink). The sink must not throw: the rest of the batch would be lost. */
napi_value node_take_items(napi_env env, napi_callback_info info) {
  napi_value argv[2], undefined;
  node_session *session = node_session_of(env, info, argv, 2, true);
  if (session == NULL || napi_get_undefined(env, &undefined) != napi_ok) return NULL;
  conversion c = {.env = env};
  const trilha_async_item *first = trilha_async_take(session->async, TURN_ITEMS);
  for (const trilha_async_item *item = first; item != NULL; item = item->next) {
    napi_value values[ARGUMENTS];
    for (size_t i = 0; i < ARGUMENTS; i++) values[i] = undefined;
    convert(&c, item, values);
    if (napi_call_function(env, undefined, argv[1], ARGUMENTS, values, NULL) != napi_ok) break;
  }
  trilha_async_items_free(first);
  return NULL;
}
