/* The lanes that transports are sending, of all relays in this process. The log needs the id of a message's outbox,
 * which the released trilha_envelope cannot carry, so it looks the message up here (docs/adr/0082).
 *
 * One mutex guards the list and the lanes' links, and no other lock is taken under it. Lanes are borrowed: a worker
 * adds one before it calls the transport, and whichever thread finishes the sending removes it. In between, nothing
 * that a lookup reads changes. */
#include "relay/relay_internal.h"

static struct {
  pthread_mutex_t lock;
  trilha_sending *first;
} in_flight = {.lock = PTHREAD_MUTEX_INITIALIZER};

void trilha_relay_add_in_flight(trilha_sending *lane) {
  pthread_mutex_lock(&in_flight.lock);
  lane->older_in_flight = in_flight.first;
  lane->link_in_flight = &in_flight.first;
  if (in_flight.first != NULL) in_flight.first->link_in_flight = &lane->older_in_flight;
  in_flight.first = lane;
  pthread_mutex_unlock(&in_flight.lock);
}

void trilha_relay_remove_in_flight(trilha_sending *lane) {
  pthread_mutex_lock(&in_flight.lock);
  *lane->link_in_flight = lane->older_in_flight;
  if (lane->older_in_flight != NULL) lane->older_in_flight->link_in_flight = lane->link_in_flight;
  pthread_mutex_unlock(&in_flight.lock);
}

static bool sends(const trilha_sending *lane, trilha_text message_id) {
  const trilha_envelope *envelopes = lane->batch != NULL ? lane->batch->envelopes : &lane->envelope;
  for (size_t left = lane->batch != NULL ? lane->batch->count : 1; left > 0; left--)
    if (trilha_text_equal(envelopes[left - 1].message_id, message_id)) return true;
  return false;
}

int64_t trilha_relay_outbox_of(trilha_text message_id) {
  pthread_mutex_lock(&in_flight.lock);
  const trilha_sending *lane = in_flight.first;
  while (lane != NULL && !sends(lane, message_id)) lane = lane->older_in_flight;
  const int64_t outbox_id = lane != NULL ? lane->messages[lane->at].outbox_id : 0;
  pthread_mutex_unlock(&in_flight.lock);
  return outbox_id;
}
