/* routes/sources: finds the source that a request names, and borrows its outbox from the host. */
#include "routes/routes_internal.h"

trilha_api_source trilha_api_source_named(const trilha_call *call, trilha_text name) {
  trilha_api_source source;
  for (size_t i = 0; call->host->source_at(call, i, &source); i++)
    if (trilha_text_equal(source.name, name)) return source;
  return (trilha_api_source){0};
}

void trilha_api_write_failed(trilha_call *call, trilha_api_store store, const trilha_error *error) {
  if (call->host->write_failed != NULL) call->host->write_failed(call, store, error);
  trilha_answer_error(call, error);
}

void trilha_api_with_outbox(trilha_call *call, trilha_outbox_work work, void *user) {
  trilha_outbox *outbox = NULL;
  trilha_error error = {0};
  trilha_status status = call->host->take_outbox(call, call->operands[0], &outbox, &error);
  if (status == TRILHA_OK) {
    status = work(call, outbox, user, &error);
    call->host->give_outbox(call, call->operands[0], outbox);
  }
  if (status == TRILHA_OK)
    trilha_answer_json(call);
  else
    trilha_api_write_failed(call, TRILHA_API_OUTBOX, &error);
}
