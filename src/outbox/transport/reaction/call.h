/* transport/reaction/call: one call of a reaction's handler, with or without a time limit. Private header. */
#ifndef TRILHA_TRANSPORT_REACTION_CALL_H
#define TRILHA_TRANSPORT_REACTION_CALL_H

#include "base/timed.h"
#include "transport/reaction/reaction.h"

struct trilha_reaction_call {
  trilha_reaction_store *store;
  const trilha_envelope *envelopes;
  trilha_inbox_message *messages; /* one for each */
  size_t count;
  bool of_batches; /* the handler is react_batch */
  trilha_scope scope;
};

/* Fills `messages` and `scope` from the call's envelopes. Their texts are borrowed from those and from `options`. */
void trilha_reaction_call_fill(trilha_reaction_call *call, const trilha_reaction_options *options);

/* Calls the handler on this thread. */
static inline trilha_status trilha_reaction_call_handler(trilha_reaction_call *call, const trilha_reaction_options *o,
                                                         trilha_error *err) {
  return call->of_batches ? o->react_batch(o->user, call->envelopes, call->count, call, err)
                          : o->react(o->user, call->envelopes, call, err);
}

/* The same on a thread of the pool. Past the limit the transaction is rolled back, the abandoned call keeps the
 * connection, and call->store becomes NULL. */
trilha_status trilha_reaction_call_timed(trilha_reaction_call *call, const trilha_reaction_options *options,
                                         trilha_timed_pool *pool, unsigned timeout_ms, trilha_error *err);

#endif
