/* doctor/application: the findings about a relay that runs in an application's process. */
#include "doctor/check.h"

static void describe_error(trilha_doctor *d, const char *kind, trilha_text code) {
  d->about = (trilha_finding_about){.kind = kind, .code = code};
  trilha_buffer_add_format(&d->fix, "trilha errors explain %.*s", TEXT_ARGUMENTS(code));
  (void)trilha_doctor_advise(d, code);
}

void trilha_doctor_hosted_relay(trilha_doctor *d, const trilha_doctor_application *state) {
  if (state->relay_code.size > 0) {
    describe_error(d, state->transient ? "relay_waiting" : "relay_failing", state->relay_code);
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "this process's relay is failing (%.*s). Fix the cause: delivery then resumes by itself",
                         "o relay deste processo está falhando (%.*s). Corrija a causa: a entrega então volta sozinha",
                         TEXT_ARGUMENTS(state->relay_code));
  }
  for (size_t i = 0; i < state->unrouted_count; i++) {
    d->about = (trilha_finding_about){
        .kind = "no_route", .code = TRILHA_TEXT("DESTINATION_UNKNOWN"), .destination = state->unrouted[i]};
    trilha_doctor_report(d, TRILHA_FINDING_WARNING, "%.*s has a handler but no route. Correct the name, or add a route",
                         "%.*s tem um handler, mas nenhuma rota. Corrija o nome ou adicione uma rota",
                         TEXT_ARGUMENTS(state->unrouted[i]));
  }
  if (state->purge_code.size > 0) {
    describe_error(d, "purge_failing", state->purge_code);
    if (trilha_text_is(state->purge_code, "STORE_DENIED"))
      trilha_doctor_evidence(d, "A purge needs the duty operator", "Uma limpeza exige a função operator");
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "the scheduled purge is failing (%.*s). Fix the cause: it is tried again",
                         "a limpeza agendada está falhando (%.*s). Corrija a causa: ela é tentada de novo",
                         TEXT_ARGUMENTS(state->purge_code));
  }
  if (state->missing_option == NULL) return;
  d->about.kind = "never_purged";
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "the outbox has rows older than %d days, and was never purged. Give its relay the option `%s`",
                       "o outbox tem linhas com mais de %d dias e nunca foi limpo. Dê ao seu relay a opção `%s`",
                       TRILHA_DOCTOR_UNPURGED_DAYS, state->missing_option);
}
