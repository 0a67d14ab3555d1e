/* outbox/recurring: schedules, which enqueue one message for each occurrence.
 *
 * A host computes the times and makes the messages. The outbox decides by its own clock which of them are enqueued, so
 * any number of replicas may offer the same one.
 *
 * - One definition of a name is *in force*. It stays so while a live build declares it (declare.h).
 * - A name belongs to one application. Its declaration is refused while a live build has it with another message type,
 *   unless the two builds' handlers share a name or a former name.
 * - Each occurrence is an aggregate of its own, so a dead one holds no later one.
 * - While an earlier occurrence runs or retries, a new one waits as a delayed message, and the next replaces it.
 *   Only destinations with a live handler or worker count, or all if there is none.
 * - Nothing is stored of an occurrence before it is due, apart from its time. */
#ifndef TRILHA_OUTBOX_RECURRING_H
#define TRILHA_OUTBOX_RECURRING_H

#include "trilha/outbox.h"

/* The outbox only compares `cron` and `time_zone`. */
typedef struct trilha_recurring_definition {
  trilha_text name, cron, time_zone;
  trilha_text message_type; /* only a declaration needs it */
} trilha_recurring_definition;

/* Times are milliseconds since 1970. */
typedef struct trilha_occurrence {
  int64_t at_ms;
  trilha_text tenant_id, company_id, message_type, version, origin, payload;
} trilha_occurrence;

/* While wait_ms is 0, the host calls trilha_recurring_advance() with the latest occurrence after done_ms and up to
 * now_ms, if there is one, and with the first time after both. Otherwise it reads again after that wait. */
typedef struct trilha_recurring_state {
  int64_t now_ms, done_ms, wait_ms;
} trilha_recurring_state;

/* Creates the schedule if it is new. Its first occurrence is then the first after now. */
trilha_status trilha_recurring_read(trilha_outbox *outbox, const trilha_recurring_definition *schedule,
                                    trilha_recurring_state *ret_state, trilha_error *err) TRILHA_MUST_USE;
/* Does nothing if another process was first. `due` may be NULL. An error of the enqueue changes nothing. */
trilha_status trilha_recurring_advance(trilha_outbox *outbox, const trilha_recurring_definition *schedule,
                                       const trilha_occurrence *due, int64_t next_ms,
                                       trilha_error *err) TRILHA_MUST_USE;
/* For an application's tests: enqueues an occurrence at once, and leaves the schedule as it is. */
trilha_status trilha_recurring_trigger(trilha_outbox *outbox, trilha_text name, const trilha_occurrence *occurrence,
                                       trilha_error *err) TRILHA_MUST_USE;

#endif
