/* bus/erased: the subjects of a payload that is not in the log, and its erased form. Module header.
 *
 * The erased form is what a colony with a grant receives after the erasure, with the member TRILHA_ERASED_MEMBER added.
 * It may no longer fit its schema, so that member carries what the log stores, under a MAC, and a publish takes it as
 * it is. */
#ifndef TRILHA_BUS_ERASED_H
#define TRILHA_BUS_ERASED_H

#include "bus/bus.h"
#include "seal/find.h"

/* What an outbox keeps in place of a content that was removed. */
#define TRILHA_REMOVED_PAYLOAD "{\"trilha_apagado\":{}}"

typedef struct trilha_enqueued_content {
  trilha_publication publication; /* needs event_id, tipo, versao_schema, origem, tenant_id and payload */
  int64_t enqueued_at_us;
  const trilha_json_value *root; /* of the payload */
  trilha_arena *arena;           /* for the results */
} trilha_enqueued_content;

/* Appends the trilha_payload_subject items of an erased form, and nothing for another payload. */
trilha_status trilha_bus_erased_subjects(trilha_bus *bus, const trilha_enqueued_content *content,
                                         trilha_buffer *subjects, trilha_error *err) TRILHA_MUST_USE;
/* Appends those of any other payload. INVALID, LIMIT or NOT_FOUND: a publish would refuse it. */
trilha_status trilha_bus_payload_subjects(trilha_bus *bus, const trilha_enqueued_content *content,
                                          trilha_buffer *subjects, trilha_error *err) TRILHA_MUST_USE;
/* Writes the payload without the values of the subjects whose erasure covers it, and appends all its subjects. */
trilha_status trilha_bus_erased_form(trilha_bus *bus, const trilha_enqueued_content *content, trilha_buffer *out,
                                     trilha_buffer *subjects, trilha_error *err) TRILHA_MUST_USE;
/* Writes the form of a payload of which nothing is kept. */
void trilha_bus_emptied_form(const unsigned char *subject_id, trilha_buffer *out);

#endif
