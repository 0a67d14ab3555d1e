/* bus/deferred: connects the subscriptions of another module to the commit hook. */
#include "base/error.h"
#include "bus/live_internal.h"

static void committed(void *user, trilha_append_item *const *items, size_t count) {
  trilha_bus *bus = user;
  trilha_live_committed(bus->live, items, count);
  for (size_t i = 0; i < count; i++) {
    const trilha_live_owner *owner = items[i]->owner;
    if (owner == NULL) continue;
    trilha_event_row row = items[i]->got;
    row.payload = owner->publication->payload;
    bus->deferred->committed(bus->deferred_user, &row, items[i]->row.payload, owner->depth);
  }
}

trilha_bus_phase trilha_bus_phase_of(const trilha_bus *bus) {
  return bus->deferred == NULL ? TRILHA_BUS_RUNNING : bus->deferred->phase_of(bus->deferred_user);
}

void trilha_bus_defer(trilha_bus *bus, const trilha_deferred_subscribers *subscribers, void *user) {
  bus->deferred = subscribers;
  bus->deferred_user = user;
  trilha_eventlog_on_commit(bus->log, committed, bus);
}

bool trilha_bus_has_blocking(trilha_bus *bus, trilha_text colonia) {
  bool found = false;
  pthread_mutex_lock(&bus->live->mutex);
  for (const trilha_topic *topic = bus->live->topics; topic != NULL && !found; topic = topic->next)
    found = trilha_audience_find(bus->live, (trilha_text){topic->tipo, topic->tipo_size}, colonia) != NULL;
  pthread_mutex_unlock(&bus->live->mutex);
  return found;
}

trilha_status trilha_bus_refuse_mixed(trilha_error *err) {
  return trilha_error_set(err, TRILHA_CONFLICT, "COLONY_MIXED",
                          "a colony cannot have both blocking and asynchronous subscriptions on one handle: use one "
                          "kind, or two colonies");
}

trilha_status trilha_bus_timed_out(unsigned timeout_ms, trilha_error *err) {
  return trilha_error_set(err, TRILHA_TIMEOUT, "HANDLER_TIMED_OUT",
                          "the handler did not return within its time limit of %u ms", timeout_ms);
}

trilha_status trilha_delivery_cancel(trilha_delivery *delivery) {
  delivery->outcome->cancelled = true;
  delivery->outcome->own_text |= delivery->outcome->message.size == 0;
  (void)!trilha_delivery_fail(delivery, "the delivery was cancelled by its handler or a shutdown [ASYNC_CLOSED]");
  return TRILHA_CANCELLED;
}

int trilha_delivery_socket(const trilha_delivery *delivery, void *connection) {
  const trilha_attempt *attempt = delivery->attempt;
  return attempt->connection_socket == NULL ? -1 : attempt->connection_socket(connection);
}
