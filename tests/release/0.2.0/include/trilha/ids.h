/* trilha/ids.h: completes the beginning of an id. */
#ifndef TRILHA_IDS_H
#define TRILHA_IDS_H

#include "trilha/outbox.h"

#ifdef __cplusplus
extern "C" {
#endif

/** Receives a lower-case UUID that lives for the call. Anything but TRILHA_OK ends the list and is returned. */
typedef trilha_status (*trilha_id_visit)(void *user, trilha_text id);

/** Visits at most `limit` event ids that begin with `prefix`, in descending order.
 *
 * The prefix is the start of a UUID's text, in either letter case. Each id costs one index lookup. Returns USAGE
 * (FILTER_INVALID) for any other text. Thread-safe. */
TRILHA_API trilha_status trilha_event_ids(trilha *handle, trilha_text prefix, size_t limit, trilha_id_visit visit,
                                          void *user, trilha_error *error) TRILHA_MUST_USE;
/** Visits distinct correlation ids as trilha_event_ids() visits event ids. */
TRILHA_API trilha_status trilha_correlation_ids(trilha *handle, trilha_text prefix, size_t limit, trilha_id_visit visit,
                                                void *user, trilha_error *error) TRILHA_MUST_USE;
/** Visits message ids as trilha_event_ids() visits event ids. Needs the duty operator. Not thread-safe on one outbox.
 */
TRILHA_API trilha_status trilha_outbox_message_ids(trilha_outbox *outbox, trilha_text prefix, size_t limit,
                                                   trilha_id_visit visit, void *user,
                                                   trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
