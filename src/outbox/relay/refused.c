/* relay/refused: the messages whose handler a binding has refused, because its code must name an isolation level.
 *
 * Such a message is treated like one without a handler (unhandled.c), so a corrected build gets it first. The handler
 * has already run up to the refused statement, perhaps with an outside call, so this relay does not send it again.
 * Nothing is forgotten before the relay ends, and the relay's lock guards it all. */
#include <stdio.h>

#include "base/error.h"
#include "relay/relay_internal.h"
#include "relay/sending.h"

enum { KEY_SIZE = 64 };

void trilha_sending_set_refused(trilha_sending *sending) {
  trilha_sending_set_unhandled(sending);
  sending->refused = true;
}

/* A correction is another message to the handler. */
static trilha_text key_of(const trilha_outbox_row *row, char key[KEY_SIZE]) {
  (void)snprintf(key, KEY_SIZE, "%s %lld", row->message_id, (long long)row->revision);
  return trilha_text_of(key);
}

/* Without memory, the handler is called again. */
void trilha_relay_remember_refusal(const trilha_sending *lane) {
  trilha_relay *relay = lane->round->worker->relay;
  trilha_relay_refusals *all = &relay->refusals;
  const trilha_outbox_row *row = &lane->messages[lane->at];
  const void *destination = lane->round->transport;
  char key[KEY_SIZE];
  pthread_mutex_lock(&relay->lock);
  void **text = trilha_table_slot(&all->types, &all->arena, destination, row->message_type);
  if (text != NULL && *text == NULL) *text = trilha_arena_copy(&all->arena, trilha_text_of(lane->result.error.text));
  if (text != NULL && all->messages.count < TRILHA_RELAY_REFUSALS_MAX) {
    void **message = trilha_table_slot(&all->messages, &all->arena, destination, key_of(row, key));
    if (message != NULL) *message = *text;
  }
  atomic_store(&all->any, true);
  pthread_mutex_unlock(&relay->lock);
}

const char *trilha_relay_refusal_of(const trilha_sending *lane) {
  trilha_relay *relay = lane->round->worker->relay;
  const trilha_relay_refusals *all = &relay->refusals;
  if (!atomic_load(&all->any)) return NULL;
  const trilha_outbox_row *row = &lane->messages[lane->at];
  const void *destination = lane->round->transport;
  char key[KEY_SIZE];
  pthread_mutex_lock(&relay->lock);
  const char *text = all->messages.count < TRILHA_RELAY_REFUSALS_MAX
                         ? trilha_table_get(&all->messages, destination, key_of(row, key))
                         : trilha_table_get(&all->types, destination, row->message_type);
  pthread_mutex_unlock(&relay->lock);
  return text;
}
