/* transport/reaction/envelopes: deep copies of envelopes. */
#include "transport/reaction/envelopes.h"

static bool copy_texts(trilha_arena *arena, trilha_envelope *e) {
  trilha_text *const texts[] = {&e->destination,    &e->message_id,     &e->tenant_id,    &e->company_id,
                                &e->aggregate_type, &e->aggregate_key,  &e->message_type, &e->version,
                                &e->origin,         &e->correlation_id, &e->causation_id, &e->traceparent,
                                &e->occurred_at,    &e->payload,        &e->credential};
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
    if (texts[i]->data == NULL) continue;
    texts[i]->data = trilha_arena_copy(arena, *texts[i]);
    if (texts[i]->data == NULL) return false;
  }
  return true;
}

trilha_envelope *trilha_envelopes_copy(trilha_arena *arena, const trilha_envelope *envelopes, size_t count,
                                       unsigned limit_ms) {
  trilha_envelope *copies = trilha_arena_array(arena, count, sizeof *copies);
  for (size_t i = 0; copies != NULL && i < count; i++) {
    copies[i] = envelopes[i];
    if (limit_ms != 0 && limit_ms < copies[i].timeout_ms) copies[i].timeout_ms = limit_ms;
    if (!copy_texts(arena, &copies[i])) return NULL;
  }
  return copies;
}
