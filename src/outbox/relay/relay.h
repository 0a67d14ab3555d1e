/* relay: delivering an outbox's messages (trilha/relay.h). Room: relay. Corridor header. */
#ifndef TRILHA_RELAY_RELAY_H
#define TRILHA_RELAY_RELAY_H

#include "store/outbox.h"
#include "trilha/relay.h"
#include "trilha/subject_data.h"

/* Opens the outbox for one worker: each has a connection of its own. Called from any of the relay's threads. */
typedef trilha_status (*trilha_relay_opener)(const trilha_outbox_options *options, trilha_outbox_store **ret_store,
                                             trilha_error *err);

/* Copies what it needs of the options. */
trilha_status trilha_relay_make(const trilha_relay_options *options, trilha_relay_opener open, unsigned scan_ms,
                                trilha_relay **ret_relay, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_relay_work(trilha_relay *relay, trilha_error *err) TRILHA_MUST_USE;
void trilha_relay_ask_to_stop(trilha_relay *relay);
void trilha_relay_ring(trilha_relay *relay);
void trilha_relay_count(const trilha_relay *relay, trilha_relay_counts *ret_counts);
void trilha_relay_release(trilha_relay *take_relay);

/* Makes it a hosted relay, before it runs. Such a relay renews a lease for as long as a transport has the message, and
 * waits for a destination's first route while it serves the others. With `restarts`, no error ends it. */
void trilha_relay_host(trilha_relay *relay, bool restarts);

/* Called on a relay's thread when its declaration is stale (live_builds.c). The host then declares as at its start,
 * stops this relay and starts another. It is called again only if it returns false. */
typedef struct trilha_relay_replacer {
  bool (*ask)(void *user);
  void *user;
} trilha_relay_replacer;
/* Before it runs: its heartbeats keep that build of trilha_outbox_declare() live. */
trilha_status trilha_relay_set_build(trilha_relay *relay, trilha_text build, trilha_relay_replacer replacer,
                                     trilha_error *err) TRILHA_MUST_USE;

/* Before it runs: a hosted relay's handlers also get a message whose handlers are all elsewhere, for an inbox that must
 * have a row for every message of its destination. */
void trilha_relay_deliver_elsewhere(trilha_relay *relay);

/* Sends the next message of several lanes of one outbox, whatever their tenants. Unlike trilha_send_batch it need not
 * be atomic, since no message follows another. On TRILHA_OK, ret_accepted says which of them the destination has. Each
 * of the others then goes to the transport's `send`, which decides on its failure. */
typedef trilha_status (*trilha_relay_send_heads)(void *user, const trilha_envelope *envelopes, size_t count,
                                                 bool *ret_accepted, trilha_error *err);
/* Before it runs, for the transport at that index, which has `send` and no `send_batch`. */
void trilha_relay_batch_heads(trilha_relay *relay, size_t transport, trilha_relay_send_heads send);

/* Compares the outbox with the erasure ledger, and applies what it lacks. After an error the relay claims nothing, and
 * calls it again. *has_ledger becomes false if the ledger is not where it should be. When the relay `starts`, a
 * ledger that is unnamed or another one is refused. */
typedef trilha_status (*trilha_relay_eraser)(const trilha_relay_ledger *ledger, const trilha_outbox_options *outbox,
                                             bool starts, bool *has_ledger, trilha_error *err);
/* Before it runs. `apply` is then called before anything is sent from a database whose identity has changed and, if the
 * ledger has a location (`is_named`), at each start of the relay or of the database server. */
void trilha_relay_set_ledger(trilha_relay *relay, const trilha_relay_ledger *ledger, bool is_named,
                             trilha_relay_eraser apply);

/* reservations.c has the transitions. */
typedef enum trilha_reservation_state {
  TRILHA_RESERVATION_FREE,
  TRILHA_RESERVATION_PENDING,
  TRILHA_RESERVATION_COMMITTED,
  TRILHA_RESERVATION_UNCERTAIN
} trilha_reservation_state;
/* From any thread: see trilha_async_reserve_lane(). `relay` may be NULL. */
int64_t trilha_relay_reserve(trilha_relay *relay, const char *destination, const char *message_id, char *ret_owner,
                             size_t owner_size);
void trilha_relay_end_reservation(trilha_relay *relay, const char *destination, const char *message_id,
                                  trilha_reservation_state next, const char *report, const char *message);

typedef struct trilha_relay_health {
  char code[TRILHA_ERROR_CODE_MAX];              /* of the error that a worker has not recovered from; "": none */
  bool transient;                                /* the worker only waits for its database */
  bool unrouted[TRILHA_OUTBOX_DESTINATIONS_MAX]; /* of each transport */
} trilha_relay_health;
/* From any thread. */
trilha_relay_health trilha_relay_health_of(trilha_relay *relay);

enum { TRILHA_RELAY_SOURCE_SIZE = 192 };

/* The id of the outbox whose message a transport in this process is sending; 0: none, or several. From any thread. */
int64_t trilha_relay_outbox_of(trilha_text message_id);
/* As trilha_sending_source(), for the sending in this process that has the envelope. From any thread. */
trilha_text trilha_relay_source_of(const trilha_envelope *envelope, char out[TRILHA_RELAY_SOURCE_SIZE]);

#endif
