/* trilha/pause.h: pausing consumers and destinations, and previewing a cursor move.
 *
 * A pause is stored in the database: it binds every process, and lasts through restarts until somebody resumes. The
 * change and its audit row are one transaction. *ret_changed (may be NULL) is false, and nothing is written, if the
 * state was already as asked. docs/guide/consumers.md has the details.
 */
#ifndef TRILHA_PAUSE_H
#define TRILHA_PAUSE_H

#include "trilha/delivery.h"
#include "trilha/outbox.h"

#ifdef __cplusplus
extern "C" {
#endif

/** Pauses or resumes all durable consumers of a colony. Plain subscriptions are not affected.
 *
 * A running consumer finishes its current handler call, stores its cursor and waits. trilha_consumers_list() reports
 * "pausing" until it has released its lease, then "paused". `user` absent: the handle's. Errors: USAGE
 * (REASON_MISSING), NOT_FOUND (CURSOR_NOT_FOUND: the colony has never consumed). */
TRILHA_API trilha_status trilha_consumer_set_paused(trilha *handle, trilha_text colonia, bool paused, trilha_text user,
                                                    trilha_text reason, bool *ret_changed,
                                                    trilha_error *error) TRILHA_MUST_USE;

enum { TRILHA_CURSOR_COUNT_MAX = 100000 /**< events that a preview counts */ };
typedef struct trilha_cursor_preview {
  size_t size;               /**< sizeof this struct, set by the caller */
  int64_t previous_sequence; /**< where the cursor is now */
  int64_t skipped, repeated; /**< events of the type that the consumer would never get, or get again */
} trilha_cursor_preview;
/** Reports what trilha_consumer_set_cursor() would do, and changes nothing. Errors: INVALID (CURSOR_AHEAD), NOT_FOUND
 * (CURSOR_NOT_FOUND). */
TRILHA_API trilha_status trilha_consumer_preview_cursor(trilha *handle, trilha_text colonia, trilha_text tipo,
                                                        int64_t after, trilha_cursor_preview *ret_preview,
                                                        trilha_error *error) TRILHA_MUST_USE;

/** Pauses or resumes a destination.
 *
 * Workers finish the lanes that they have claimed, and claim no more. Producers keep enqueueing, and the lanes are
 * shown as held with DESTINATION_PAUSED. Errors: USAGE (REASON_MISSING), NOT_FOUND (DESTINATION_UNKNOWN). Not
 * thread-safe on one handle. */
TRILHA_API trilha_status trilha_outbox_set_paused(trilha_outbox *outbox, trilha_text destination, bool paused,
                                                  trilha_text user, trilha_text reason, bool *ret_changed,
                                                  trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_outbox_destination {
  size_t size; /**< set by the library */
  trilha_text destination;
  trilha_text paused_at, paused_by, pause_reason; /**< absent: it is not paused */
} trilha_outbox_destination;
typedef trilha_status (*trilha_outbox_destination_visit)(void *user, const trilha_outbox_destination *destination);
/** Visits every destination, by name. Not thread-safe on one handle. */
TRILHA_API trilha_status trilha_outbox_destinations(trilha_outbox *outbox, trilha_outbox_destination_visit visit,
                                                    void *user, trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
