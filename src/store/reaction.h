/* store/reaction: what the memory transport needs of a consumer's database: a connection whose transactions hold a
 * message's acceptance by the inbox and its effect. Room: store (ports). Corridor header. One owner, one thread at a
 * time. */
#ifndef TRILHA_STORE_REACTION_H
#define TRILHA_STORE_REACTION_H

#include "base/clock.h"
#include "store/outbox.h"
#include "store/store.h"
#include "trilha/transport.h"

struct pg_conn;
struct sqlite3;

typedef struct trilha_reaction_store trilha_reaction_store;

typedef struct trilha_reaction_operations {
  void (*close)(trilha_reaction_store *store);
  /* Connects where needed, opens a durable transaction in the scope and asks the inbox in it, for messages of one
   * tenant and consumer. Of several the outcome is NEW when all are; any other says only that one is not, and the
   * transaction must be aborted. Nothing in it waits beyond the deadline. On failure no transaction is open, and
   * nothing of the scope is left. With the `source` of a relay, it returns UNAVAILABLE (SERVER_CHANGED) if a failover
   * has made the delivery void. */
  trilha_status (*begin)(trilha_reaction_store *store, const trilha_inbox_message *messages, size_t count,
                         trilha_text source, const trilha_scope *scope, trilha_deadline deadline,
                         trilha_inbox_outcome *ret_outcome, trilha_error *err);
  trilha_status (*finish)(trilha_reaction_store *store, const trilha_inbox_message *message, trilha_text result,
                          trilha_error *err);
  /* Exactly one of commit and abort ends what begin opened, and leaves nothing of it to the next message.
   * OUTCOME_UNKNOWN: it may be stored. Any other failure: nothing is. */
  trilha_status (*commit)(trilha_reaction_store *store, trilha_error *err);
  void (*abort)(trilha_reaction_store *store);
  /* Rolls back and releases all locks while another thread may be using the connection, whose statements fail from then
   * on. Needs `abandonable`. Only abort and close may follow, after that thread is done. */
  void (*abandon)(trilha_reaction_store *store);
} trilha_reaction_operations;

struct trilha_reaction_store { /* first member of an adapter's own struct */
  const trilha_reaction_operations *op;
  struct pg_conn *postgres; /* one of the two, while a transaction is open */
  struct sqlite3 *sqlite;
  const char *settings; /* borrowed: the beginning of the names of the scope's session settings, where there are any */
  bool abandonable;     /* set before the first begin */
  int64_t closed;       /* connections that could not be cleared after a message */
};

#endif
