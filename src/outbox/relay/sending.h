/* relay/sending: what Trilha's own transports can do with a sending, beyond trilha/transport.h. */
#ifndef TRILHA_RELAY_SENDING_H
#define TRILHA_RELAY_SENDING_H

#include "base/cause.h"
#include "base/clock.h"
#include "relay/relay.h"
#include "trilha/transport.h"

/* Whether a message of this type can travel with the sending's first. */
typedef bool (*trilha_sending_joins)(void *user, trilha_text message_type);

/* Extends a sending to the lane's next messages, and returns how many it has now. Call it inside `self`, the
 * transport's begin. A transport that wraps `self` must see every message, and so keeps sendings of one.
 *
 * The transport must never let the destination store one of them before all earlier ones. */
size_t trilha_sending_extend(trilha_sending *sending, trilha_begin self, trilha_sending_joins joins, void *user);
/* Whether the relay is about to begin another sending. Call it inside begin. */
bool trilha_sending_has_successor(const trilha_sending *sending);
/* Whether the last delivery of its first message failed. Call it inside begin. */
bool trilha_sending_failed_before(const trilha_sending *sending);
/* The moves whose handlers get its first message at another destination, separated by line feeds. Absent: there are
 * none. Call it inside begin. */
trilha_text trilha_sending_elsewhere(const trilha_sending *sending);
/* The argument of outbox_settle_saved, if a save in this process has just leased the lane with its message. Otherwise
 * it is absent. Call it inside begin. */
trilha_text trilha_sending_saved_lease(const trilha_sending *sending);
/* The last argument of inbox_check_source, written to `out`. Absent: an inbox has nothing to check. */
trilha_text trilha_sending_source(const trilha_sending *sending, char out[TRILHA_RELAY_SOURCE_SIZE]);
/* The last correction of its first message before which this destination had refused every attempt; 0: there is none.
 * An idempotency key may change with it, because no earlier revision can have had an effect. Call it inside begin. */
int64_t trilha_sending_id_revision(const trilha_sending *sending);

/* The following work from any thread, before trilha_sending_done(). */

/* One of its messages. It borrows the sending's texts and `occurred_at`. */
trilha_envelope trilha_sending_envelope(const trilha_sending *sending, size_t index,
                                        char occurred_at[TRILHA_TIMESTAMP_SIZE]);
/* The destination has its first `count` messages, and the failure that follows belongs to the next one. */
void trilha_sending_accept(trilha_sending *sending, size_t count);
/* The failure that follows belongs to a part of the destination, such as one topic, and has lasted so long. The lane
 * keeps the error and is tried again later. It uses no attempt, and the destination's breaker does not count it. */
void trilha_sending_defer(trilha_sending *sending, int64_t lasted_ms);
/* The failure that follows is this process's lack of a handler. It is deferred, and other processes go first. */
void trilha_sending_set_unhandled(trilha_sending *sending);
/* The same for a handler that this process has refused. The relay does not send it that message again. */
void trilha_sending_set_refused(trilha_sending *sending);
/* The process is exiting with a failure during this call, which uses an attempt. The relay must be stopping. */
void trilha_sending_set_crashed(trilha_sending *sending);
/* The failure that follows is one to connect, so it concerns every tenant. */
void trilha_sending_set_unreachable(trilha_sending *sending);
/* The failure that follows is that of a handler in the application. */
void trilha_sending_set_handler_failed(trilha_sending *sending);
/* A transaction in which outbox_settle_saved returned true has committed. Unconfirmed: it may have. */
void trilha_sending_set_settled(trilha_sending *sending, bool is_confirmed);
/* Copies the cause of the failure that follows, which may be NULL. */
void trilha_sending_set_cause(trilha_sending *sending, const trilha_cause *cause);
/* Whether the message waits for a free handler. */
void trilha_sending_set_queued(trilha_sending *sending, bool queued);
/* The call that began at this monotonic time has passed its time limit, and still runs. */
void trilha_sending_set_overdue(trilha_sending *sending, int64_t started_ns);
/* The result's `held` and `retry_after_ms` hold the message's tenant, and not the whole destination. */
void trilha_sending_hold_only_tenant(trilha_sending *sending);

/* The most lanes that a worker takes for the handlers of a hosted relay. One claim takes half of a tenant's share, so
 * the handlers work on that half while the database settles and claims the other. */
enum { TRILHA_RELAY_HANDLER_LANES = 2048, TRILHA_RELAY_HANDLER_CLAIM = TRILHA_RELAY_HANDLER_LANES / 4 };

#endif
