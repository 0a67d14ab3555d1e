/* consumer/operate: what operators do to consumers: pausing them, and retrying chosen dead letters. */
#ifndef TRILHA_CONSUMER_OPERATE_H
#define TRILHA_CONSUMER_OPERATE_H

#include "consumer/consumer.h"
#include "trilha/pause.h"

/* pause.c */
/* NOT_FOUND (CURSOR_NOT_FOUND). */
trilha_status trilha_pause_set(trilha_store *store, trilha_text colonia, bool paused, trilha_text reason,
                               const trilha_audit_row *audit, bool *ret_changed, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_pause_read(trilha_store *store, trilha_text colonia, bool *ret_paused,
                                trilha_error *err) TRILHA_MUST_USE;
/* Adds the pauses to a list of consumers. Their texts go into `arena`. */
trilha_status trilha_pause_describe(trilha_store *store, trilha_text colonia, trilha_arena *arena,
                                    trilha_consumer_state *items, size_t count, trilha_error *err) TRILHA_MUST_USE;

/* rewind.c */
/* Whether moving this cursor to `after` is a rewind: it skips no event. The repair of a cursor is one only if it goes
 * back before the events that the consumer can have seen. */
trilha_status trilha_move_is_rewind(trilha_store *store, const trilha_consumer_state *cursor, int64_t after,
                                    bool *ret_is_rewind, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_move_preview(trilha_store *store, const trilha_consumer_state *cursor, int64_t after,
                                  trilha_cursor_preview *ret_preview, trilha_error *err) TRILHA_MUST_USE;

/* retirement.c */
/* What a retirement names: a cursor's type with the group "", or a Kafka group and kafka:TOPIC. Borrows its texts. */
typedef struct trilha_retirement_key {
  trilha_text grupo, tipo;
} trilha_retirement_key;
trilha_retirement_key trilha_retirement_key_of(const trilha_consumer_state *item);
/* Gives the retired items of a list of consumers the state "retired". */
trilha_status trilha_retirement_describe(trilha_store *store, trilha_text colonia, trilha_consumer_state *items,
                                         size_t count, trilha_error *err) TRILHA_MUST_USE;

/* inherited.c: gives the stopped items that a copy holds the state "held". */
trilha_status trilha_inherited_describe(trilha_store *store, trilha_consumer_state *items, size_t count,
                                        trilha_error *err) TRILHA_MUST_USE;
/* Whether a stored event is the original's. Without a type, whether the database is an unanswered copy at all. */
trilha_status trilha_event_is_inherited(trilha_store *store, trilha_text tipo, int64_t sequence_number, bool *ret_is,
                                        trilha_error *err) TRILHA_MUST_USE;
/* CONFLICT (COPY_HELD). */
trilha_status trilha_consumer_copy_held(trilha_error *err);
/* Adds a cursor to a list, under the number `item`. */
void trilha_inherited_add(trilha_buffer *list, size_t item, trilha_text tipo, int64_t last_sequence);
/* Raises *item to the highest number of a listed cursor whose next event is inherited. It closes the list. */
trilha_status trilha_inherited_last(trilha_store *store, trilha_buffer *list, int64_t *item,
                                    trilha_error *err) TRILHA_MUST_USE;

/* retry.c */
/* Adds the time limits of their holders to a list of consumers. */
trilha_status trilha_limit_describe(trilha_store *store, trilha_text colonia, trilha_consumer_state *items,
                                    size_t count, trilha_error *err) TRILHA_MUST_USE;

/* Records on the lease which event its holder retries, since when and why. `failures` 0: none any more. */
trilha_status trilha_retry_publish(trilha_bus *bus, trilha_store *store, const trilha_lease *lease, const char *tipo,
                                   trilha_running event, int64_t failures, trilha_error *err) TRILHA_MUST_USE;
/* Adds those records to a list of consumers. */
trilha_status trilha_retry_describe(trilha_store *store, trilha_text colonia, trilha_arena *arena,
                                    trilha_consumer_state *items, size_t count, trilha_error *err) TRILHA_MUST_USE;

/* chosen.c */
/* Selects among a colony's dead letters that can be retried, oldest first. An absent text matches all. */
typedef struct trilha_chosen_filter {
  trilha_text colonia, error, cause, status;
  int64_t after_id, limit;
} trilha_chosen_filter;
/* Appends their ids, as int64_t. */
trilha_status trilha_chosen_select(trilha_store *store, const trilha_chosen_filter *filter, trilha_buffer *ids,
                                   trilha_error *err) TRILHA_MUST_USE;

/* The dead letters of one retry, and the colony's processes that can run them. */
typedef struct trilha_chosen {
  trilha_chosen_filter filter;
  bool paused;
  trilha_buffer types; /* that a process would handle now, each terminated */
  trilha_buffer ids;   /* of the selected ones that have such a type, as int64_t */
  int64_t selected, last_id;
  bool more;
} trilha_chosen;
/* Reads the processes of chosen->filter.colonia. Call trilha_chosen_done() even if it fails. */
trilha_status trilha_chosen_begin(trilha_store *store, trilha_chosen *chosen, trilha_error *err) TRILHA_MUST_USE;
void trilha_chosen_done(trilha_chosen *chosen);
void trilha_chosen_add_type(trilha_chosen *chosen, trilha_text tipo);
trilha_status trilha_chosen_add(trilha_chosen *chosen, int64_t id, trilha_text tipo, trilha_error *err) TRILHA_MUST_USE;
/* Adds those that chosen->filter selects. */
trilha_status trilha_chosen_add_all(trilha_store *store, trilha_chosen *chosen, trilha_error *err) TRILHA_MUST_USE;
/* How many of them have a type that no process handles; 0 if no process runs. */
int64_t trilha_chosen_unhandled(const trilha_chosen *chosen);
/* Why no process would run any of them now, as a trilha_reprocessed.reason. NULL: one would. */
const char *trilha_chosen_obstacle(const trilha_chosen *chosen);
/* As trilha_chosen_add_all(), without those that a copy has inherited. CONFLICT (COPY_HELD) if there are only such. */
trilha_status trilha_chosen_add_own(trilha_store *store, trilha_chosen *chosen, trilha_error *err) TRILHA_MUST_USE;
/* Stores a request for chosen->ids, with its audit row. *ret_request is 0 if no process listens any more. */
trilha_status trilha_chosen_request(trilha_store *store, const trilha_chosen *chosen, const trilha_audit_row *audit,
                                    int64_t *ret_request, trilha_error *err) TRILHA_MUST_USE;
/* Waits for a request. *request becomes 0 if it has ended, or if no running process was left to finish it. The
 * reason is then "colony paused" or "no live listener". */
trilha_status trilha_chosen_await(const trilha_reprocessor *r, int64_t *request, unsigned wait_ms,
                                  trilha_reprocessed *ret_done, trilha_error *err) TRILHA_MUST_USE;
/* Whether this error of trilha_reprocess_rows() only says that some archived events could not be read. */
bool trilha_reprocess_left_unreadable(const trilha_error *error);
/* trilha_reprocess_rows() for the requests that the lease's holder has just taken: all pending dead letters, or only
 * the chosen ones. */
trilha_status trilha_reprocess_requested(const trilha_reprocessor *r, const trilha_lease *lease,
                                         const trilha_reprocess_how *how, trilha_reprocessed *ret_done,
                                         trilha_error *err) TRILHA_MUST_USE;
/* Stores the counts so far in the requests, which stay open. The successes that it has stored leave *done. */
void trilha_reprocess_note_progress(trilha_store *store, const trilha_lease *lease, trilha_reprocessed *done);

enum { TRILHA_REPROCESS_WAIT_MS = 30000 }; /* for a wait_ms of 0 */
/* reprocess.c: waits for a stored request. The reason is "not finished in time" if that has not ended. */
trilha_status trilha_reprocess_wait(const trilha_reprocessor *r, int64_t request, unsigned wait_ms,
                                    trilha_reprocessed *done, trilha_error *err) TRILHA_MUST_USE;

/* Adds the numbers about concurrency to a list of consumers. */
trilha_status trilha_window_describe(trilha_store *store, trilha_text colonia, trilha_consumer_state *items,
                                     size_t count, trilha_error *err) TRILHA_MUST_USE;
/* Validates and applies the options about retries and concurrency. */
trilha_status trilha_consumer_configure(trilha_consumer *consumer, const trilha_consumer_options *options,
                                        trilha_error *err) TRILHA_MUST_USE;

#endif
