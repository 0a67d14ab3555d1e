/* The lanes that transports are sending, of all relays in this process. The log needs the id of a message's outbox,
 * which is no part of the public trilha_envelope, so it looks the message up here.
 *
 * One mutex guards the list and the lanes' links, and no other lock is taken under it. Lanes are borrowed: a worker
 * adds one before it calls the transport, and whichever thread finishes the sending removes it. In between, nothing
 * that a lookup reads changes. */
#include <strings.h>

#include "relay/relay_internal.h"
#include "relay/sending.h"

static struct {
  pthread_mutex_t lock;
  pthread_once_t fork_handlers_once;
  trilha_sending *first;
  _Atomic int64_t bytes; /* memory.c; needs no lock */
} in_flight = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_ONCE_INIT, NULL, 0};

static void take_lock(void) {
  pthread_mutex_lock(&in_flight.lock);
}

static void unlock_list(void) {
  pthread_mutex_unlock(&in_flight.lock);
}

static void forget_in_child(void) {
  in_flight.first = NULL;
  in_flight.bytes = 0;
  unlock_list();
}

static void install_fork_handlers(void) {
  pthread_atfork(take_lock, unlock_list, forget_in_child);
}

static void lock_list(void) {
  pthread_once(&in_flight.fork_handlers_once, install_fork_handlers);
  take_lock();
}

void trilha_relay_add_in_flight(trilha_sending *lane) {
  lock_list();
  lane->overdue_since_ns = 0;
  lane->older_in_flight = in_flight.first;
  lane->link_in_flight = &in_flight.first;
  if (in_flight.first != NULL) in_flight.first->link_in_flight = &lane->older_in_flight;
  in_flight.first = lane;
  unlock_list();
}

void trilha_relay_remove_in_flight(trilha_sending *lane) {
  lock_list();
  *lane->link_in_flight = lane->older_in_flight;
  if (lane->older_in_flight != NULL) lane->older_in_flight->link_in_flight = lane->link_in_flight;
  unlock_list();
}

int64_t trilha_relay_bytes_in_flight(void) {
  return atomic_load_explicit(&in_flight.bytes, memory_order_relaxed);
}

void trilha_relay_add_bytes_in_flight(int64_t bytes) {
  atomic_fetch_add_explicit(&in_flight.bytes, bytes, memory_order_relaxed);
}

void trilha_sending_set_overdue(trilha_sending *sending, int64_t started_ns) {
  lock_list();
  sending->overdue_since_ns = started_ns;
  unlock_list();
}

trilha_relay_overdue trilha_relay_overdue_of(const trilha_transport *transport) {
  trilha_relay_overdue found = {.since_ns = INT64_MAX};
  lock_list();
  for (const trilha_sending *lane = in_flight.first; lane != NULL; lane = lane->older_in_flight) {
    if (lane->overdue_since_ns == 0 || lane->round->transport != transport) continue;
    found.calls++;
    if (lane->overdue_since_ns >= found.since_ns) continue;
    found.since_ns = lane->overdue_since_ns;
    memcpy(found.message_id, lane->messages[lane->at].message_id, sizeof found.message_id);
  }
  unlock_list();
  return found;
}

/* The lane's own text of this id; NULL: it is not sending that message. */
static const char *find_id(const trilha_sending *lane, trilha_text id) {
  const trilha_envelope *e = lane->batch != NULL ? lane->batch->envelopes : &lane->envelope;
  for (const trilha_envelope *end = e + (lane->batch != NULL ? lane->batch->count : 1); e < end; e++)
    if (e->message_id.size == id.size && strncasecmp(e->message_id.data, id.data, id.size) == 0)
      return e->message_id.data;
  return NULL;
}

/* Two outboxes can hold the same id. Its address tells them apart, unless the caller copied the text. */
int64_t trilha_relay_outbox_of(trilha_text message_id) {
  int64_t found = 0;
  bool ambiguous = false, exact = false;
  lock_list();
  for (const trilha_sending *lane = in_flight.first; lane != NULL && !exact; lane = lane->older_in_flight) {
    const char *own = find_id(lane, message_id);
    if (own == NULL) continue;
    exact = own == message_id.data;
    ambiguous |= found != 0 && found != lane->messages[lane->at].outbox_id;
    found = lane->messages[lane->at].outbox_id;
  }
  unlock_list();
  return exact || !ambiguous ? found : 0;
}

trilha_text trilha_relay_source_of(const trilha_envelope *envelope, char out[TRILHA_RELAY_SOURCE_SIZE]) {
  const trilha_sending *found = NULL;
  lock_list();
  for (const trilha_sending *lane = in_flight.first; lane != NULL; lane = lane->older_in_flight) {
    const char *own = find_id(lane, envelope->message_id);
    if (own == NULL || !trilha_text_equal(lane->round->transport->destination, envelope->destination)) continue;
    found = lane;
    if (own == envelope->message_id.data) break;
  }
  const trilha_text source = found == NULL ? (trilha_text){0} : trilha_sending_source(found, out);
  unlock_list();
  return source;
}
