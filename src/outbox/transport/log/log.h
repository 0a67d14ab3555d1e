/* transport/log: an outbox message becomes an event of the log. */
#ifndef TRILHA_TRANSPORT_LOG_LOG_H
#define TRILHA_TRANSPORT_LOG_LOG_H

#include "bus/deliver.h"
#include "trilha/relay.h"

/* As trilha_send_to_bus(), on the bus of an open handle. outbox_id 0: unknown, so every event of the origin counts
 * as this outbox's. */
trilha_status trilha_log_transport_send(trilha_bus *bus, trilha_store *log, const trilha_envelope *e, int64_t outbox_id,
                                        trilha_error *error) TRILHA_MUST_USE;

/* Sends messages of different aggregates of one outbox with one check and one append. It accepts only plain successes:
 * the others are for trilha_log_transport_send(), which names the cause. After an error none counts as accepted. */
trilha_status trilha_log_transport_send_heads(trilha_bus *bus, trilha_store *log, const trilha_envelope *envelopes,
                                              size_t count, int64_t outbox_id, bool *ret_accepted,
                                              trilha_error *error) TRILHA_MUST_USE;

#endif
