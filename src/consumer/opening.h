/* consumer/opening: opens sealed fields just before a handler is called, so that an erasure or a revoked grant also
 * reaches the events that were read earlier. Room: consumer. Private header. */
#ifndef TRILHA_CONSUMER_OPENING_H
#define TRILHA_CONSUMER_OPENING_H

#include "bus/deliver.h"

/* Memory for the events of one call. Zero-initialise; one owner. */
typedef struct trilha_opener {
  trilha_seal_scratch scratch;
  trilha_arena arena;
} trilha_opener;
void trilha_opener_done(trilha_opener *opener);

/* Turns a stored event into what the colony may see. When the event must not reach the handler, `refusal` gets the
 * text of its dead letter. Errors are those of trilha_sealer_open(). */
trilha_status trilha_opener_open(trilha_opener *opener, trilha_bus *bus, trilha_text colonia, trilha_text sealed,
                                 trilha_event *event, trilha_outcome *refusal, trilha_error *err) TRILHA_MUST_USE;
/* Makes a failed outcome that names the error and its code. */
void trilha_outcome_refuse(trilha_outcome *outcome, const trilha_error *why);

/* For trilha_failed_delivery.stored_payload: words that only an opened payload has are masked in a dead letter. */
static inline trilha_text trilha_stored_payload(const trilha_event *stored) {
  return (trilha_text){stored->payload, stored->payload_size};
}

#endif
