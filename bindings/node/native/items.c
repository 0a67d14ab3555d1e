/* Hands the items of trilha_async_take() to JavaScript, one call for each. */
#include "addon.h"

/* The event loop gets a turn after this many. */
enum { TURN_ITEMS = 1024 };

/* The arguments of ItemSink in src/native.ts. */
enum { KIND, TOKEN, JSON, ERROR, DELIVERY, QUEUE, ATTEMPT, DEPTH, TRACEPARENT, ARGUMENTS };

typedef struct conversion {
  napi_env env;
  const trilha_event *event; /* the last one converted: each subscriber gets the same string */
  napi_value event_json;
} conversion;

static trilha_status event_value(conversion *c, const trilha_event *event, napi_value *ret_value, trilha_error *error) {
  if (c->event == NULL || c->event->payload != event->payload || c->event->event_id != event->event_id) {
    char *json = NULL;
    size_t size = 0;
    trilha_status status = trilha_event_to_json(event, &json, &size, error);
    if (status != TRILHA_OK) return status;
    c->event = event;
    c->event_json = node_text_value(c->env, (trilha_text){json, size});
    trilha_free(json);
  }
  *ret_value = c->event_json;
  return TRILHA_OK;
}

/* One event or envelope is an object, and several events are an array. */
static trilha_status delivery_value(conversion *c, const trilha_async_item *item, napi_value *ret_value,
                                    trilha_error *error) {
  if (item->event_count == 1) return event_value(c, item->events, ret_value, error);
  char *json = NULL;
  size_t size = 0;
  trilha_status status = item->envelope != NULL
                             ? trilha_envelope_to_json(item->envelope, &json, &size, error)
                             : trilha_events_to_json(item->events, item->event_count, &json, &size, error);
  if (status == TRILHA_OK) *ret_value = node_text_value(c->env, (trilha_text){json, size});
  trilha_free(json);
  return status;
}

static trilha_status diagnostic_value(napi_env env, const trilha_diagnostic *diagnostic, napi_value *ret_value,
                                      trilha_error *error) {
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  node_write_diagnostic(&json, diagnostic);
  trilha_status status = trilha_buffer_check(&json, error);
  if (status == TRILHA_OK) *ret_value = node_text_value(env, trilha_buffer_text(&json));
  return status;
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
    status = event_value(c, item->result->event, &values[JSON], &error);
  } else if (item->kind == TRILHA_ASYNC_DELIVERY) {
    status = delivery_value(c, item, &values[JSON], &error);
    values[ATTEMPT] = node_number_value(env, (double)item->attempt);
    values[DEPTH] = node_number_value(env, item->depth);
    if (item->traceparent != NULL) values[TRACEPARENT] = node_text_value(env, trilha_text_of(item->traceparent));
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
    if (item->kind == TRILHA_ASYNC_ENDED) node_relay_ended(session, item->token);
    if (napi_call_function(env, undefined, argv[1], ARGUMENTS, values, NULL) != napi_ok) break;
  }
  trilha_async_items_free(first);
  return NULL;
}
