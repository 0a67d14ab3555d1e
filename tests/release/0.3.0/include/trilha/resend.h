/* trilha/resend.h: finding the delivered messages that a destination has lost, and sending delivered messages again
 * (docs/operating/outbox.md).
 *
 * On PostgreSQL every call needs the operator duty. None is thread-safe on one handle.
 */
#ifndef TRILHA_RESEND_H
#define TRILHA_RESEND_H

#include "trilha/outbox.h"

#ifdef __cplusplus
extern "C" {
#endif

/** Selects by message_id alone, or by `since`, `lost` or both. */
typedef struct trilha_outbox_resend_options {
  size_t size;              /**< set to sizeof(trilha_outbox_resend_options) */
  trilha_text destination;  /**< required */
  trilha_text message_id;   /**< this message */
  trilha_text since;        /**< ISO-8601: the messages that the destination acknowledged from then on */
  bool lost;                /**< the messages that trilha_outbox_find_lost() did not find */
  trilha_text tenant_id;    /**< only this tenant's messages; absent: all */
  bool abandon_purged;      /**< give up selected messages that were purged, so that an ordered inbox stops waiting */
  bool dry_run;             /**< only count */
  trilha_text user, reason; /**< required unless dry_run */
} trilha_outbox_resend_options;

typedef struct trilha_outbox_resend_counts {
  size_t size;       /**< set to sizeof(trilha_outbox_resend_counts) */
  int64_t selected;  /**< messages that the options select */
  int64_t messages;  /**< to be sent again: the selected ones, and the delivered ones after them in their lanes */
  int64_t lanes;     /**< whose heads move back */
  int64_t corrected; /**< of `messages`: corrected since their delivery; the newest content is sent */
  int64_t dead;      /**< lanes whose dead letter gets new attempts */
  int64_t leased;    /**< lanes that a worker holds; they start when its lease has run out */
  int64_t purged;    /**< aggregates with selected messages that were purged, and cannot be sent */
  bool incomplete;   /**< `since` reaches back to aggregates that a purge has deleted, which `purged` cannot count */
} trilha_outbox_resend_counts;

/** Sends delivered messages to a destination again, under their ids and in order within each aggregate.
 *
 * Each lane goes back to its first selected message, and workers deliver it from there. Discarded messages are not
 * sent. A pause or a restore still holds the lanes; a failing destination is probed at once. Every lane gets an audit
 * row. One transaction handles at most 500 aggregates: after a failure *ret_counts has what was done, and the call can
 * be repeated.
 *
 * USAGE (RESEND_OPTIONS, REASON_MISSING); NOT_FOUND (DESTINATION_UNKNOWN; MESSAGE_NOT_FOUND, also for another
 * tenant's); CONFLICT (MESSAGE_NOT_DELIVERED). */
TRILHA_API trilha_status trilha_outbox_resend(trilha_outbox *outbox, const trilha_outbox_resend_options *options,
                                              trilha_outbox_resend_counts *ret_counts,
                                              trilha_error *error) TRILHA_MUST_USE;

/** A message that a destination acknowledged. Texts are terminated, and live for the call only. */
typedef struct trilha_outbox_delivered {
  size_t size;            /**< set by the library */
  trilha_text message_id; /**< absent: the aggregate's messages up to this one were purged */
  trilha_text tenant_id, aggregate_type, aggregate_key;
  int64_t aggregate_sequence; /**< of a purged message: the number under which it was sent */
} trilha_outbox_delivered;
/** Sets *ret_has if the destination has the message. It may use the outbox's handle. Anything but TRILHA_OK ends the
 * comparison and is returned. */
typedef trilha_status (*trilha_outbox_has_message)(void *user, const trilha_outbox_delivered *message, bool *ret_has,
                                                   trilha_error *error);
/** Asks `has` about every message that a destination acknowledged since an ISO-8601 time, in order within each
 * aggregate. A message that it lacks gets the receipt Unknown in the name of `user_name`, and counts as lost until it
 * is sent again, abandoned or found by a later comparison. USAGE (RESEND_OPTIONS); NOT_FOUND (DESTINATION_UNKNOWN). */
TRILHA_API trilha_status trilha_outbox_find_lost(trilha_outbox *outbox, trilha_text destination, trilha_text since,
                                                 trilha_text user_name, trilha_outbox_has_message has, void *user,
                                                 trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_outbox_loss {
  size_t size; /**< set by the library */
  trilha_text destination;
  int64_t messages; /**< lost, and not sent again yet */
  int64_t purged;   /**< aggregates whose lost messages were purged, and not abandoned yet */
} trilha_outbox_loss;
typedef trilha_status (*trilha_outbox_loss_visit)(void *user, const trilha_outbox_loss *loss);
/** Visits the destinations that have lost messages, by name. */
TRILHA_API trilha_status trilha_outbox_losses(trilha_outbox *outbox, trilha_outbox_loss_visit visit, void *user,
                                              trilha_error *error) TRILHA_MUST_USE;

/** Reads the last aggregate sequence that an ordered inbox accepted of this message's aggregate; 0: none. It survives
 * a purge. */
TRILHA_API trilha_status trilha_inbox_last_sequence(trilha_outbox *inbox, trilha_text consumer,
                                                    const trilha_outbox_delivered *message, int64_t *ret_sequence,
                                                    trilha_error *error) TRILHA_MUST_USE;

/** Times are RFC 3339; "" means none. */
typedef struct trilha_receiver_history {
  size_t size;            /**< set to sizeof(trilha_receiver_history) */
  bool receives;          /**< it has accepted messages of an outbox */
  bool unanswered;        /**< a restore is in progress, or its identity has changed */
  char went_back_at[32];  /**< it lost nothing from before this, in such a change or in one of the last seven days */
  char purged_before[32]; /**< an inbox may have forgotten the ids that it accepted before this */
  /** The outbox of the inbox's schema has purged aggregates, so it cannot tell what it delivered before this. */
  char aggregates_purged_before[32];
} trilha_receiver_history;
/** Reads from when on a log or an inbox has to be compared with its producers. Exactly one of the two is set. */
TRILHA_API trilha_status trilha_receiver_history_read(trilha *log, trilha_outbox *inbox,
                                                      trilha_receiver_history *ret_history,
                                                      trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
