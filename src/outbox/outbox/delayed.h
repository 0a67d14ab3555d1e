/* outbox/delayed: what other files need of delayed messages. */
#ifndef TRILHA_OUTBOX_DELAYED_H
#define TRILHA_OUTBOX_DELAYED_H

#include "store/delayed.h"

/* INVALID (MESSAGE_REFUSED). */
trilha_status trilha_outbox_read_delay(const trilha_delay *delay, trilha_due *ret_due,
                                       trilha_error *err) TRILHA_MUST_USE;
/* INVALID (MESSAGE_REFUSED) unless both could be those of a message. */
trilha_status trilha_outbox_check_delay_key(trilha_text tenant_id, trilha_text key, trilha_error *err) TRILHA_MUST_USE;
/* Audits and returns the payload of a waiting message, which is the caller's. *ret_payload stays NULL if none waits. */
trilha_status trilha_outbox_reveal_delayed(trilha_outbox *outbox, const unsigned char id[16], trilha_text user,
                                           trilha_text reason, char **ret_payload, trilha_error *err) TRILHA_MUST_USE;
/* Visits the gauges of delayed messages. */
trilha_status trilha_outbox_delayed_gauges(trilha_outbox *outbox, trilha_outbox_gauge_visit visit, void *user,
                                           trilha_error *err) TRILHA_MUST_USE;

#endif
