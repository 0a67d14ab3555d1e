/* serve/reprocess: the route that runs all dead letters of a colony again, with its own rate limit. */
#include "serve/serve_internal.h"
#include "trilha/audit.h"
#include "trilha/private/bindings.h"
#include "view/log.h"

enum { COLONY_CHARS_MOST = 100 };

/* Audited in the transaction that takes the rows or stores the request: what cannot be written down is not done. */
static void reprocess(trilha_call *call, trilha_text colony) {
  trilha_reprocessed done = {0};
  trilha_error error = {0};
  char address[TRILHA_ADDRESS_SIZE];
  trilha_address_format(&call->caller.client, address);
  const trilha_audit_pair pairs[] = {{"address", trilha_text_of(address)}};
  if (trilha_reprocess_for(call->log, colony, trilha_text_of(call->caller.identity.subject), pairs, 1,
                           trilha_serve_of(call)->reprocess_wait_ms, &done, &error) != TRILHA_OK) {
    trilha_api_write_failed(call, TRILHA_API_LOG, &error);
    return;
  }
  TRILHA_JSON_PUT_OBJECT(&call->answer->body, trilha_view_reprocessed, &done);
  trilha_answer_json(call);
}

/* One waits for another process: never more of them at once than leave workers for everybody else. */
static void reprocess_in_turn(trilha_call *call, trilha_text colony) {
  trilha_serve *serve = trilha_serve_of(call);
  if (atomic_fetch_add(&serve->reprocesses, 1) < serve->reprocess_most) {
    reprocess(call, colony);
  } else {
    trilha_answer_problem(call->answer, 503, "REPROCESS_BUSY", NULL);
    trilha_http_answer_header_add(call->answer, "Retry-After", "60");
  }
  atomic_fetch_sub(&serve->reprocesses, 1);
}

static void reprocess_at_rate(trilha_call *call, trilha_text colony) {
  int64_t retry_s = 1;
  trilha_address counted = trilha_address_client(&call->caller.client);
  if (trilha_rate_take(trilha_serve_of(call)->gate.reprocesses, &counted, trilha_clock_monotonic_ns(), &retry_s)) {
    reprocess_in_turn(call, colony);
  } else {
    trilha_answer_problem(call->answer, 429, NULL, NULL);
    trilha_http_answer_header_add(call->answer, "Retry-After", "%lld", (long long)retry_s);
  }
}

void trilha_api_reprocess(trilha_call *call) {
  trilha_json_document *document = NULL;
  trilha_member colony = {.name = "colonia", .needed = true, .chars_max = COLONY_CHARS_MOST};
  if (!trilha_api_no_parameters(call)) return;
  if (trilha_api_body(call, &colony, 1, &document)) reprocess_at_rate(call, colony.text);
  trilha_json_document_free(document);
}
