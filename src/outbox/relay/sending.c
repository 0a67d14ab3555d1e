/* relay/sending: several messages of one lane in one sending, and failures that concern only some lanes. */
#include "relay/sending.h"

#include "relay/relay_internal.h"

size_t trilha_sending_extend(trilha_sending *sending, trilha_begin self, trilha_sending_joins joins, void *user) {
  if (sending->round->transport->begin != self) return 1;
  sending->round->extends = true;
  /* A head that has used attempts goes alone: if a lease expired, any message of its run may have been the cause. */
  if (sending->at == 0 && sending->lease->attempts > 0) return 1;
  const trilha_text type = sending->messages[sending->at].message_type;
  for (size_t at = sending->at + 1; at < sending->count && trilha_relay_may_follow(sending, at); at++) {
    const trilha_text next = sending->messages[at].message_type;
    if (!trilha_text_equal(next, type) && !joins(user, next)) break;
    sending->together++;
  }
  return sending->together;
}

bool trilha_sending_has_successor(const trilha_sending *sending) {
  return sending->round->waiting.count > 0;
}

bool trilha_sending_failed_before(const trilha_sending *sending) {
  return sending->at == 0 && sending->lease->failed_us != 0;
}

trilha_text trilha_sending_saved_lease(const trilha_sending *sending) {
  return sending->saved_lease;
}

void trilha_sending_set_settled(trilha_sending *sending, bool is_confirmed) {
  sending->may_be_settled = sending->saved_lease.data != NULL;
  sending->settled_by_handler = sending->may_be_settled && is_confirmed;
}

int64_t trilha_sending_id_revision(const trilha_sending *sending) {
  return sending->messages[sending->at].id_revision;
}

trilha_envelope trilha_sending_envelope(const trilha_sending *sending, size_t index,
                                        char occurred_at[TRILHA_TIMESTAMP_SIZE]) {
  return trilha_relay_envelope(sending, sending->at + index, occurred_at);
}

void trilha_sending_accept(trilha_sending *sending, size_t count) {
  sending->accepted = count;
}

void trilha_sending_defer(trilha_sending *sending, int64_t lasted_ms) {
  sending->deferred = true;
  sending->lasted_ms = lasted_ms;
}

void trilha_sending_set_queued(trilha_sending *sending, bool queued) {
  atomic_store_explicit(&sending->queued, queued, memory_order_relaxed);
}

void trilha_sending_set_crashed(trilha_sending *sending) {
  sending->crashed = true;
}
