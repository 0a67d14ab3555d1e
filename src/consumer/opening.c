/* consumer/opening: opens an event for a handler, or refuses it with the text of a dead letter. */
#include "consumer/opening.h"

void trilha_opener_done(trilha_opener *opener) {
  trilha_seal_scratch_done(&opener->scratch);
  trilha_arena_done(&opener->arena);
}

void trilha_outcome_refuse(trilha_outcome *outcome, const trilha_error *why) {
  outcome->success = false;
  trilha_buffer_add_format(&outcome->message, "%s [%s]", why->text, why->code);
}

trilha_status trilha_opener_open(trilha_opener *opener, trilha_bus *bus, trilha_text colonia, trilha_text sealed,
                                 trilha_event *event, trilha_outcome *refusal, trilha_error *err) {
  trilha_sealer *sealer = trilha_bus_sealer(bus);
  if (sealer == NULL || (sealed.data == NULL && !trilha_sealer_has_requirements(sealer))) return TRILHA_OK;
  trilha_opening opening = {.colonia = colonia, .sealed = sealed, .scratch = &opener->scratch, .arena = &opener->arena};
  trilha_status status = trilha_sealer_open(sealer, &opening, event, err);
  if (status != TRILHA_OK || opening.refusal.status == TRILHA_OK) return status;
  trilha_outcome_refuse(refusal, &opening.refusal);
  return trilha_buffer_check(&refusal->message, err);
}
