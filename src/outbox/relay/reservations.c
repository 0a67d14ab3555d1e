/* relay/reservations: lanes that a producer in this process leases in its own transaction, which spares a lone message
 * the claim and its flush (docs/adr/0144).
 *
 *   state       meaning                                           next
 *   free                                                          a producer reserves it, within the worker's offer
 *   pending     the producer's transaction is running             the producer ends it
 *   committed   the lane may be leased                            the worker takes the lease, and sends the message
 *   uncertain   likewise, but the commit may not be durable       the worker takes the lease, and gives the lane back
 *
 * The producer passes on the database's report of the lease, and its own copy of the message. The worker asks the
 * database if either is missing, if the report is old or says so, or if the commit is unconfirmed.
 *
 * The handler may settle such a lane with its own commit. The message then needs no statement of the relay.
 *
 * A reservation keeps no room from a claim, so a producer that hangs delays nothing.
 *
 * The first worker serves them all. The relay's lock guards them, and they outlive a restart of that worker. */
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/uuid.h"
#include "policy/bounds.h"
#include "relay/relay_internal.h"

enum {
  OFFER_MAX = 4, /* each lengthens its save, so for more a claim costs less */
  BUSY_LANES = 8 /* with as many unfinished, claims carry several lanes and cost less CPU time */
};

/* --- producers ---------------------------------------------------------------------------------------------------- */

static bool describe(const trilha_relay *relay, const char *destination, const char *message_id,
                     trilha_relay_reservation *out) {
  if (relay == NULL || destination == NULL || message_id == NULL) return false;
  for (out->transport = 0; out->transport < relay->options.transport_count; out->transport++)
    if (trilha_text_is(relay->transports[out->transport].destination, destination))
      return trilha_uuid_parse(trilha_text_of(message_id), out->message_id);
  return false;
}

/* Locked. */
static trilha_relay_reservation *find(trilha_relay *relay, const trilha_relay_reservation *like) {
  for (trilha_relay_reservation *r = relay->reservations; r < relay->reservations + TRILHA_RELAY_RESERVATIONS; r++)
    if (r->state != TRILHA_RESERVATION_FREE && r->transport == like->transport &&
        memcmp(r->message_id, like->message_id, sizeof r->message_id) == 0)
      return r;
  return NULL;
}

int64_t trilha_relay_reserve(trilha_relay *relay, const char *destination, const char *message_id, char *ret_owner,
                             size_t owner_size) {
  trilha_relay_reservation wanted = {.state = TRILHA_RESERVATION_PENDING}, *unused = NULL;
  if (!describe(relay, destination, message_id, &wanted) || strlen(relay->owner) >= owner_size) return 0;
  int left = atomic_load(&relay->offers[wanted.transport]);
  if (left <= 0 || trilha_suspects_hold_others()) return 0;
  wanted.begun_ns = trilha_clock_monotonic_ns();
  wanted.report_trusted_until = trilha_deadline_in_ms(TRILHA_RELAY_REPORT_MS);
  const int64_t lease_ms = relay->rules[wanted.transport].lease_ms;
  pthread_mutex_lock(&relay->lock);
  for (trilha_relay_reservation *r = relay->reservations; r < relay->reservations + TRILHA_RELAY_RESERVATIONS; r++) {
    if (r->state == TRILHA_RESERVATION_FREE)
      unused = r;
    else if (memcmp(r->message_id, wanted.message_id, sizeof r->message_id) != 0)
      left -= r->transport == wanted.transport;
    else if (r->transport == wanted.transport || relay->rules[r->transport].lease_ms != lease_ms)
      left = 0; /* outbox_save gives all leases of a message one duration */
  }
  const bool reserves = left > 0 && unused != NULL && trilha_relay_takes_more(relay);
  if (reserves) *unused = wanted;
  pthread_mutex_unlock(&relay->lock);
  if (!reserves) return 0;
  (void)snprintf(ret_owner, owner_size, "%s", relay->owner);
  return lease_ms;
}

void trilha_relay_end_reservation(trilha_relay *relay, const char *destination, const char *message_id,
                                  trilha_reservation_state next, const char *report, const char *message) {
  trilha_relay_reservation wanted = {0};
  if (!describe(relay, destination, message_id, &wanted)) return;
  const bool copies = next == TRILHA_RESERVATION_COMMITTED && report != NULL && message != NULL;
  char *own_report = copies ? strdup(report) : NULL, *own_message = copies ? strdup(message) : NULL; /* NULL: a read */
  pthread_mutex_lock(&relay->lock);
  trilha_relay_reservation *r = find(relay, &wanted);
  if (r != NULL && r->state == TRILHA_RESERVATION_PENDING) {
    r->state = next;
    r->report = own_report;
    r->message = own_message;
    own_report = own_message = NULL;
    if (next != TRILHA_RESERVATION_FREE) atomic_fetch_add(&relay->ended_reservations, 1);
    if (relay->worker_count > 0) trilha_relay_wake_worker(relay->workers);
  }
  pthread_mutex_unlock(&relay->lock);
  free(own_report);
  free(own_message);
}

/* --- the worker --------------------------------------------------------------------------------------------------- */

static bool serves(const trilha_relay_worker *worker) {
  return worker == worker->relay->workers;
}

/* The erasure ledger needs a moment without leases. */
static bool may_offer(const trilha_relay_round *round) {
  return round->worker->store->op->read_saved_lane != NULL && round->worker->relay->apply_ledger == NULL &&
         trilha_relay_may_claim(round->worker) && !round->has_unread_lease && trilha_relay_is_idle(round, 1);
}

void trilha_relay_update_offer(const trilha_relay_round *round) {
  if (!round->in_process || !serves(round->worker)) return;
  const int unfinished = (int)(round->open - round->finished.count);
  const int offer =
      may_offer(round) ? (int)least(trilha_relay_share_room(round), least(OFFER_MAX, BUSY_LANES - unfinished)) : 0;
  atomic_store(&round->worker->relay->offers[round - round->worker->rounds], offer);
}

void trilha_relay_withdraw_offers(const trilha_relay_worker *worker) {
  for (size_t i = 0; serves(worker) && i < worker->relay->options.transport_count; i++)
    atomic_store(&worker->relay->offers[i], 0);
}

/* Claims may still work, and then nothing else would say why every saved lane waits for its lease's end. */
static void stop_offering(trilha_relay_round *round, const trilha_error *why) {
  trilha_fields fields = {0};
  round->has_unread_lease = true;
  trilha_relay_update_offer(round);
  trilha_fields_text(&fields, "destination", round->transport->destination);
  trilha_fields_error(&fields, why);
  trilha_emit(&round->worker->relay->options.outbox.diagnostics, TRILHA_WARNING, "relay.lease_unread",
              "the relay cannot read a save's lease: that message waits until the lease expires, and later ones are "
              "claimed as usual",
              &fields);
}

/* A transient error keeps the reservation for the next turn. */
static trilha_status adopt(trilha_relay_round *round, trilha_relay_reservation *r, trilha_error *err) {
  trilha_relay *relay = round->worker->relay;
  trilha_error own = {0};
  const bool sends = r->state == TRILHA_RESERVATION_COMMITTED && trilha_relay_share_room(round) > 0;
  const trilha_status status = trilha_relay_take_saved_lane(round, r, sends, &own);
  const bool has_expired = trilha_clock_monotonic_ns() - r->begun_ns > round->rules->lease_ms * 1000000;
  const bool transient = trilha_relay_is_transient(status);
  if (transient && !has_expired) return trilha_error_copy(err, &own);
  if (status != TRILHA_OK && !transient) stop_offering(round, &own);
  free(r->report);
  free(r->message);
  pthread_mutex_lock(&relay->lock);
  *r = (trilha_relay_reservation){.state = TRILHA_RESERVATION_FREE};
  atomic_fetch_sub(&relay->ended_reservations, 1);
  pthread_mutex_unlock(&relay->lock);
  trilha_relay_dispatch(round);
  return TRILHA_OK;
}

trilha_status trilha_relay_adopt(trilha_relay_round *round, trilha_error *err) {
  trilha_relay *relay = round->worker->relay;
  trilha_status status = TRILHA_OK;
  if (atomic_load(&relay->ended_reservations) == 0 || !serves(round->worker)) return TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_RELAY_RESERVATIONS; i++) {
    trilha_relay_reservation *r = &relay->reservations[i];
    pthread_mutex_lock(&relay->lock);
    const bool has_ended = r->state == TRILHA_RESERVATION_COMMITTED || r->state == TRILHA_RESERVATION_UNCERTAIN;
    pthread_mutex_unlock(&relay->lock); /* no producer changes one that has ended */
    if (has_ended && round == &round->worker->rounds[r->transport] && round->open < trilha_relay_open_max(relay))
      status = adopt(round, r, err);
  }
  return status;
}

trilha_deadline trilha_relay_reservations_end(const trilha_relay_worker *worker) {
  trilha_relay *relay = worker->relay;
  trilha_deadline last = {0};
  if (!serves(worker) || worker->failure[0] != '\0') return last;
  pthread_mutex_lock(&relay->lock);
  for (trilha_relay_reservation *r = relay->reservations; r < relay->reservations + TRILHA_RELAY_RESERVATIONS; r++) {
    if (r->state == TRILHA_RESERVATION_FREE) continue;
    if (r->state != TRILHA_RESERVATION_PENDING)
      r->awaited_until = TRILHA_NO_DEADLINE; /* the worker is woken, and its next turn takes the lane or fails */
    else if (r->awaited_until.monotonic_ns == 0)
      r->awaited_until = trilha_deadline_in_ms(relay->options.margin_ms / 2);
    if (r->awaited_until.monotonic_ns > last.monotonic_ns) last = r->awaited_until;
  }
  pthread_mutex_unlock(&relay->lock);
  return last;
}
