/* relay/source: lets an inbox refuse a delivery that a failover has made void.
 *
 * A delivery can wait for its handler's connection while the server fails over, and then begin its transaction on a
 * server that has lost its message. So the statement that writes the inbox's row gets the delivery's source, and
 * inbox_check_source fails it with SERVER_CHANGED. The lane is then given back, which uses no attempt.
 *
 * An inbox on another server can look like a successor: it is in a copy of the outbox's database, or its role may not
 * ask the outbox. The settlement shows that, because the relay's own server has not changed. Deliveries under that
 * server's leases then have no source. */
#include <stdio.h>

#include "relay/relay_internal.h"
#include "relay/sending.h"

void trilha_relay_note_source(trilha_sending *lane) {
  const int64_t server_us = lane->lease->server_us;
  lane->has_source = server_us != 0 && server_us != lane->round->inbox_elsewhere_us;
}

trilha_text trilha_sending_source(const trilha_sending *sending, char out[TRILHA_RELAY_SOURCE_SIZE]) {
  if (!sending->has_source) return (trilha_text){0};
  const trilha_relay_round *round = sending->round;
  const trilha_text destination = round->transport->destination;
  int64_t server_us = sending->lease->server_us;
  for (const trilha_sending *lane = sending->batch == NULL ? NULL : sending->batch->others.head; lane != NULL;
       lane = lane->next)
    if (lane->lease->server_us != server_us) server_us = 0; /* matches no server */
  (void)snprintf(out, TRILHA_RELAY_SOURCE_SIZE, "%lld %lld %s %.*s", (long long)server_us,
                 (long long)sending->messages[sending->at].outbox_id, round->worker->relay->options.outbox.schema,
                 (int)destination.size, destination.data);
  return trilha_text_of(out);
}

bool trilha_relay_source_was_refused(const trilha_sending *lane) {
  return lane->has_source && lane->result.status != TRILHA_OK && strcmp(lane->result.error.code, "SERVER_CHANGED") == 0;
}

void trilha_relay_learn_from_refusals(trilha_relay_round *round) {
  for (const trilha_sending *lane = round->finished.head; lane != NULL; lane = lane->next)
    if (lane->is_void) round->inbox_elsewhere_us = lane->lease->server_us;
}
