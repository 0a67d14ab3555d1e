/* serve/findings: the doctor's quick checks, made for one request and with those that pass. */
#include "serve/serve_internal.h"
#include "view/object.h"

enum { FINDINGS_AT_ONCE = 2 }; /* a check of an unreachable database keeps a worker for seconds */

static void add_finding(void *user, const trilha_finding *finding) {
  trilha_call *call = user;
  TRILHA_JSON_PUT_OBJECT(&call->answer->body, trilha_doctor_view_finding, finding, trilha_api_finding_style(call));
}

static void note_outbox(void *found, const trilha_doctor_outbox *outbox) {
  *(bool *)found = true;
}

static void run_doctor(trilha_call *call) {
  trilha_round round;
  trilha_error error = {0};
  if (trilha_round_init(&round, trilha_serve_of(call)->monitor, &error) == TRILHA_OK) {
    round.options->without_databases = false;
    round.options->without_outboxes = !call->caller.identity.lists_sources;
    round.options->visit = add_finding;
    round.options->user = call;
    trilha_json_open(&call->answer->body);
    trilha_json_open_array(&call->answer->body, "findings");
    trilha_doctor_run(round.options);
    bool has_outbox = false;
    if (round.options->without_outboxes) trilha_doctor_each_outbox(round.options, note_outbox, &has_outbox);
    if (has_outbox) trilha_doctor_run_unlisted(round.options);
    trilha_view_close_list(&call->answer->body);
    trilha_answer_json(call);
  } else {
    trilha_answer_error(call, &error);
  }
  trilha_round_done(&round);
}

void trilha_api_findings(trilha_call *call) {
  if (!trilha_api_no_parameters(call)) return;
  if (atomic_fetch_add(&trilha_serve_of(call)->findings_running, 1) < FINDINGS_AT_ONCE) {
    run_doctor(call);
  } else {
    trilha_answer_problem(call->answer, 429, NULL, NULL);
    trilha_http_answer_header_add(call->answer, "Retry-After", "1");
  }
  atomic_fetch_sub(&trilha_serve_of(call)->findings_running, 1);
}
