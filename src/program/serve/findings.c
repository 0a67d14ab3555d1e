/* serve/findings: the doctor's quick checks, for the console. */
#include "doctor/doctor.h"
#include "serve/serve_internal.h"
#include "view/object.h"

enum { FINDINGS_AT_ONCE = 2 }; /* a check of an unreachable database keeps a worker for seconds */

static void add_finding(void *user, const trilha_finding *finding) {
  TRILHA_VIEW_OBJECT(user, trilha_doctor_view_finding, finding);
}

static void run_doctor(trilha_call *call, bool portuguese) {
  trilha_gate *gate = &call->serve->gate;
  trilha_buffer *out = &call->answer->body;
  pthread_rwlock_rdlock(&gate->lock);
  const trilha_config *config = gate->rules->config;
  const trilha_doctor_options options = {.config = config,
                                         .store_url = trilha_config_text(config, TRILHA_SETTING_STORE).data,
                                         .keyring = trilha_config_text(config, TRILHA_SETTING_KEYRING).data,
                                         .without_outboxes = !call->caller.identity.lists_sources,
                                         .old_transaction_s = -1,
                                         .portuguese = portuguese,
                                         .quick = true,
                                         .without_lanes = true,
                                         .visit = add_finding,
                                         .user = out};
  trilha_buffer_add_string(out, "{\"findings\":[");
  trilha_doctor_run(&options);
  trilha_buffer_add_string(out, "]}");
  pthread_rwlock_unlock(&gate->lock);
  trilha_answer_json(call);
}

void trilha_api_findings(trilha_call *call) {
  trilha_text language = trilha_http_header_value(call->request, "Accept-Language");
  if (!trilha_api_no_parameters(call)) return;
  if (atomic_fetch_add(&call->serve->findings_running, 1) < FINDINGS_AT_ONCE) {
    run_doctor(call, language.size >= 2 && memcmp(language.data, "pt", 2) == 0);
  } else {
    trilha_answer_problem(call->answer, 429, NULL, NULL);
    trilha_http_answer_header_add(call->answer, "Retry-After", "1");
  }
  atomic_fetch_sub(&call->serve->findings_running, 1);
}
