/* bus/import: events that another service published.
 *
 * Such an event enters this log only when a dead letter must refer to it. Its row then has, in place of a digest, a
 * mark that no key id can collide with, and the sequence number that its publisher gave it. */
#ifndef TRILHA_BUS_IMPORT_H
#define TRILHA_BUS_IMPORT_H

#include "bus/bus.h"

/* Validates an event and fills its row, without storing it. A payload that is `redacted` already is only checked to be
 * a storable JSON object; any other is validated and redacted as a publish would. Texts are borrowed from the
 * publication or live in the arena. An erasure covers the payload if it is later than `recorded_at_us`. INVALID,
 * NOT_FOUND, LIMIT: the event is at fault. */
trilha_status trilha_bus_import(trilha_bus *bus, const trilha_publication *publication, bool redacted,
                                int64_t recorded_at_us, trilha_arena *arena, trilha_event_row *row,
                                trilha_error *err) TRILHA_MUST_USE;

enum { TRILHA_IMPORT_MARK_SIZE = 32 };
trilha_text trilha_import_mark(int64_t published_sequence, char out[TRILHA_IMPORT_MARK_SIZE]);
bool trilha_is_imported(const trilha_event_row *row);
/* The number that the row's publisher gave it. */
int64_t trilha_published_sequence(const trilha_event_row *row);

#endif
