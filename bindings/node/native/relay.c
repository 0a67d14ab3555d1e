/* Outbox relays whose destinations are JavaScript handlers or the bus itself. */
#include <stdio.h>
#include <stdlib.h>

#include "addon.h"

struct node_relay {
  node_relay *next;
  uint64_t token;
  trilha_relay *relay;
  node_arguments arguments; /* the options point into them */
  trilha_transport transports[TRILHA_OUTBOX_DESTINATIONS_MAX];
};

static void relay_free(node_relay *relay) {
  trilha_relay_free(relay->relay);
  node_arguments_done(&relay->arguments);
  free(relay);
}

static trilha_outbox_options outbox_options(trilha_async *async, node_arguments *arguments) {
  return (trilha_outbox_options){.url = node_string(arguments, "url"),
                                 .schema = node_string(arguments, "schema"),
                                 .lock_timeout_ms = node_unsigned(arguments, "lockTimeoutMs"),
                                 .diagnostics = trilha_async_diagnostics(async)};
}

/* Every handler's deliveries carry the relay's token; JavaScript picks the handler by the envelope's destination. */
static trilha_status make_transports(trilha_async *async, node_relay *relay, size_t *ret_count, trilha_error *error) {
  node_arguments *arguments = &relay->arguments;
  size_t count;
  trilha_text *destinations = node_list(arguments, "destinations", &count);
  trilha_text to_bus = node_text(arguments, "busDestination");
  trilha_guarantee guarantee = node_guarantee(arguments);
  const char *because = node_string(arguments, "because");
  trilha_status status = node_check(arguments, error);
  if (status == TRILHA_OK && count + (to_bus.data != NULL) > TRILHA_OUTBOX_DESTINATIONS_MAX)
    status = node_fail(error, TRILHA_USAGE, "ARGUMENT_INVALID", "a relay has at most %d destinations",
                       TRILHA_OUTBOX_DESTINATIONS_MAX);
  if (status == TRILHA_OK && to_bus.data != NULL && trilha_async_handle(async) == NULL)
    status =
        node_fail(error, TRILHA_USAGE, "LOG_NOT_OPEN", "busDestination needs the event log: remove eventLog: false");
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    relay->transports[i] =
        (trilha_transport){.destination = destinations[i], .guarantee = guarantee, .because = because};
    status = trilha_async_transport(async, relay->token, &relay->transports[i], error);
  }
  if (status == TRILHA_OK && to_bus.data != NULL)
    relay->transports[count++] = (trilha_transport){.destination = to_bus,
                                                    .send = trilha_send_to_bus,
                                                    .user = trilha_async_handle(async),
                                                    .guarantee = TRILHA_GUARANTEE_DURABLE};
  free(destinations);
  *ret_count = count;
  return status;
}

static trilha_status limit_in_flight(node_relay *relay, trilha_text destination, trilha_error *error) {
  char name[128];
  snprintf(name, sizeof name, "maxInFlight.%.*s", (int)destination.size, destination.data);
  const unsigned lanes = node_unsigned(&relay->arguments, name);
  const trilha_status status = node_check(&relay->arguments, error);
  return status == TRILHA_OK ? trilha_relay_set_max_in_flight(relay->relay, destination, lanes, error) : status;
}

/* A new option of startRelay() is read here. */
static trilha_status start(trilha_async *async, node_relay *relay, int64_t *ret_id, trilha_error *error) {
  node_arguments *arguments = &relay->arguments;
  trilha_relay_options options = {
      .outbox = outbox_options(async, arguments),
      .transports = relay->transports,
      .workers = node_unsigned(arguments, "workers"),
      .lanes = node_unsigned(arguments, "maxLanes"),
      .run = node_unsigned(arguments, "messagesPerLease"),
      .tenant_quota = node_unsigned(arguments, "maxLanesPerTenant"),
      .timeout_ms = node_unsigned(arguments, "timeoutMs"),
      .lease_ms = node_unsigned(arguments, "leaseMs"),
      .backoff_ms = node_unsigned(arguments, "initialBackoffMs"),
      .backoff_max_ms = node_unsigned(arguments, "maxBackoffMs"),
      .attempts_max = node_unsigned(arguments, "maxAttempts"),
      .scan_ms = node_unsigned(arguments, "pollIntervalMs"),
      .once = node_flag(arguments, "once"),
      .credential = node_string(arguments, "credential"),
  };
  trilha_status status = make_transports(async, relay, &options.transport_count, error);
  if (status == TRILHA_OK) status = trilha_relay_new(&options, &relay->relay, error);
  for (size_t i = 0; status == TRILHA_OK && i < options.transport_count; i++)
    status = limit_in_flight(relay, relay->transports[i].destination, error);
  if (status == TRILHA_OK) status = trilha_async_relay(async, relay->relay, relay->token, ret_id, error);
  return status;
}

/* startRelay(session, token, arguments): returns the id for stop(). */
napi_value node_relay_start(napi_env env, napi_callback_info info) {
  napi_value argv[3];
  node_session *session = node_session_of(env, info, argv, 3, true);
  if (session == NULL) return NULL;
  node_relay *relay = calloc(1, sizeof *relay);
  if (relay == NULL) return node_text_value(env, trilha_text_of(NODE_NO_MEMORY_JSON));
  relay->token = node_id(env, argv[1]);
  trilha_error error = {0};
  int64_t id = 0;
  (void)node_arguments_init(&relay->arguments, env, argv[2]);
  if (start(session->async, relay, &id, &error) != TRILHA_OK) {
    relay_free(relay);
    return node_error_value(env, &error, NULL);
  }
  relay->next = session->relays;
  session->relays = relay;
  return node_number_value(env, (double)id);
}

static node_relay **find(node_session *session, uint64_t token) {
  node_relay **link = &session->relays;
  while (*link != NULL && (*link)->token != token) link = &(*link)->next;
  return link;
}

/* wakeRelay(session, token) */
napi_value node_relay_wake(napi_env env, napi_callback_info info) {
  napi_value argv[2];
  node_session *session = node_session_of(env, info, argv, 2, true);
  node_relay *relay = session == NULL ? NULL : *find(session, node_id(env, argv[1]));
  if (relay != NULL) trilha_relay_wake(relay->relay);
  return NULL;
}

void node_relay_ended(node_session *session, uint64_t token) {
  node_relay **link = find(session, token), *relay = *link;
  if (relay == NULL) return;
  *link = relay->next;
  relay_free(relay);
}

void node_relays_free(node_session *session) {
  while (session->relays != NULL) node_relay_ended(session, session->relays->token);
}
