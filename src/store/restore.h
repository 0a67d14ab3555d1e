/* store/restore: what a restore needs of a database. Module header.
 *
 * The rules are in src/api/lifecycle; an adapter only reads the state and applies a step. */
#ifndef TRILHA_STORE_RESTORE_H
#define TRILHA_STORE_RESTORE_H

#include "store/outbox.h"
#include "trilha/restore.h"

/* Exactly one of the two is set; both are borrowed. */
typedef struct trilha_restore_target {
  trilha_store *log;
  trilha_outbox_store *outbox;
} trilha_restore_target;

typedef struct trilha_restore_step {
  const char *action; /* "started", "reconciled", "finished" or "acknowledged" */
  trilha_text user, reason;
  int64_t next_sequence; /* started, finished; the store never goes below what it has given out */
  bool by_distance;      /* started: the store jumps by its rule's distance, and not to next_sequence */
  trilha_text grants;    /* finished: "confirm", "revoke" or absent */
  bool accept_ledger_loss;
  bool dry_run;
  const trilha_restore_reconciliation *reconciliation; /* reconciled; otherwise NULL */
} trilha_restore_step;

/* A negative number keeps the stored value, and 0 removes it. */
typedef struct trilha_jump_change {
  int64_t distance, announce_ms;
  trilha_text user, reason;
} trilha_jump_change;

typedef struct trilha_unsettled_message {
  int64_t aggregate_id, aggregate_sequence;
  char message_id[37];
} trilha_unsettled_message;

typedef struct trilha_restore_operations {
  trilha_status (*parts)(trilha_outbox_store *any_schema, trilha_restore_part_visit visit, void *user,
                         trilha_error *err);
  /* Fills a zeroed state, except for size and identity_changed. */
  trilha_status (*state)(trilha_restore_target target, trilha_restore_state *state, trilha_error *err);
  /* The database's own idea of the time: the server's clock; on SQLite this machine's, or a later time in the file. */
  trilha_status (*clock)(trilha_restore_target target, int64_t *ret_now_us, trilha_error *err);
  /* DENIED unless this role may apply a step. NULL in a store without roles. */
  trilha_status (*check_rights)(trilha_restore_target target, trilha_error *err);
  /* One transaction. */
  trilha_status (*apply)(trilha_restore_target target, const trilha_restore_step *step, trilha_error *err);
  trilha_status (*destinations)(trilha_outbox_store *outbox, trilha_restore_destination_visit visit, void *user,
                                trilha_error *err);
  /* Up to `room` messages after `after` (zeroed: from the first). NOT_FOUND (DESTINATION_UNKNOWN). */
  trilha_status (*unsettled)(trilha_outbox_store *outbox, trilha_text destination, trilha_unsettled_message after,
                             trilha_unsettled_message *page, size_t room, size_t *ret_count, trilha_error *err);
  /* Whether the log lacks this event, and another one of its origin has its aggregate and aggregate sequence. With an
   * outbox_id, only if that outbox has got as far before; the store learns that here or when it appends the event.
   * It answers for each of `count` events, which have one outbox_id and different aggregates. */
  trilha_status (*aggregate_sequence_taken)(trilha_store *log, const trilha_event_row *events, size_t count,
                                            bool *ret_taken, trilha_error *err);
  /* Both are NULL in a store that never fails over. get_jump fills a zeroed struct. */
  trilha_status (*get_jump)(trilha_restore_target target, trilha_restore_jump *jump, trilha_error *err);
  trilha_status (*set_jump)(trilha_restore_target target, const trilha_jump_change *change, trilha_error *err);
} trilha_restore_operations;

/* Whether its identity is not the recorded one, and nobody has answered that. */
static inline bool trilha_restore_has_new_identity(const trilha_restore_state *state) {
  return state->recorded_identity[0] != '\0' && strcmp(state->recorded_identity, state->current_identity) != 0;
}

/* Whether a database is in a restore, or has a change that nobody has answered. */
static inline bool trilha_restore_is_open(const trilha_restore_state *state) {
  return state->in_progress || state->is_copy || trilha_restore_has_new_identity(state);
}

/* Copies as many whole characters as fit, and a terminator. */
static inline void trilha_restore_copy_text(char *out, size_t room, trilha_text text) {
  size_t size = text.size < room ? text.size : trilha_utf8_boundary(text.data, room - 1);
  if (size > 0) memcpy(out, text.data, size);
  out[size] = '\0';
}

#endif
