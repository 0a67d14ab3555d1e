/* consumer/chosen: requests to retry some of a colony's dead letters, on the asking and on the answering side. */
#include "consumer/operate.h"
#include "store/operator.h"

/* A NULL is kept as 0, which no dead letter has. */
static trilha_status keep_id(void *user, const trilha_sql_letters_to_retry_row *row, trilha_error *err) {
  trilha_buffer_append(user, &row->id, sizeof row->id);
  return trilha_buffer_check(user, err);
}

trilha_status trilha_chosen_select(trilha_store *store, trilha_text colonia, trilha_text error, trilha_text cause,
                                   int64_t after_id, int64_t limit, trilha_buffer *ids, trilha_error *err) {
  const trilha_sql_letters_to_retry_params params = {
      .colonia = colonia, .error = error, .limit = limit, .cause = cause, .after_id = after_id};
  const trilha_statement_call call = trilha_sql_letters_to_retry(&params, keep_id, ids);
  const trilha_status status = trilha_cause_check_id(cause, err);
  return status == TRILHA_OK ? trilha_statement_on_log(store, call, err) : status;
}

typedef struct listeners {
  trilha_text colonia, tipo;
  bool has_subscription, has_consumer;
} listeners;

static trilha_status note_listener(void *user, const trilha_handler_guarantee *handler) {
  listeners *l = user;
  if (handler->running && trilha_text_equal(handler->colonia, l->colonia) &&
      (l->tipo.data == NULL || trilha_text_equal(handler->tipo, l->tipo)))
    *(trilha_text_is(handler->handler, "subscription") ? &l->has_subscription : &l->has_consumer) = true;
  return TRILHA_OK;
}

/* A pause does not bind plain subscriptions. */
trilha_status trilha_chosen_obstacle(trilha_store *store, trilha_text colonia, trilha_text tipo,
                                     const char **ret_obstacle, trilha_error *err) {
  listeners found = {.colonia = colonia, .tipo = tipo};
  bool paused = false;
  trilha_status status = trilha_consumer_handlers_list(store, note_listener, &found, err);
  if (status == TRILHA_OK && !found.has_subscription) status = trilha_pause_read(store, colonia, &paused, err);
  *ret_obstacle = paused ? "colony paused" : found.has_subscription || found.has_consumer ? NULL : "no live listener";
  return status;
}

typedef struct stored_request {
  int64_t number;
  bool listening;
} stored_request;

static trilha_status keep_request(void *user, const trilha_sql_letters_request_row *row, trilha_error *err) {
  *(stored_request *)user = (stored_request){row->request, row->listening};
  return TRILHA_OK;
}

trilha_status trilha_chosen_request(const trilha_reprocessor *r, trilha_text colonia, const int64_t *ids, size_t count,
                                    const trilha_audit_row *audit, unsigned wait_ms, trilha_reprocessed *ret_done,
                                    trilha_error *err) {
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  for (size_t i = 0; i < count; i++) {
    trilha_buffer_add_char(&json, i == 0 ? '[' : ',');
    trilha_buffer_add_i64(&json, ids[i]);
  }
  trilha_buffer_add_char(&json, ']');
  trilha_sql_letters_request_params params = {.colonia = colonia, .ids = trilha_buffer_text(&json)};
  params.audit = *audit;
  stored_request request = {0};
  const trilha_statement_call call = trilha_sql_letters_request(&params, keep_request, &request);
  trilha_status status = trilha_buffer_check(&json, err);
  if (status == TRILHA_OK) status = trilha_statement_on_log(r->store, call, err);
  return status == TRILHA_OK ? trilha_reprocess_await(r, request.number, request.listening, wait_ms, ret_done, err)
                             : status;
}

trilha_status trilha_reprocess_requested(const trilha_reprocessor *r, const trilha_lease *lease,
                                         const trilha_reprocess_how *how, trilha_reprocessed *ret_done,
                                         trilha_error *err) {
  TRILHA_BUFFER_SCOPED ids;
  trilha_buffer_init(&ids, 0);
  const trilha_sql_letters_requested_params params = {.lease = *lease};
  const trilha_statement_call call = trilha_sql_letters_requested(&params, keep_id, &ids);
  trilha_status status = trilha_statement_on_log(r->store, call, err);
  if (status != TRILHA_OK || ids.size == 0) return status; /* none: a newer holder has taken the requests */
  trilha_reprocess_how chosen = *how;
  chosen.ids = (const int64_t *)(const void *)ids.data;
  chosen.id_count = ids.size / sizeof *chosen.ids;
  bool all = false;
  for (size_t i = 0; i < chosen.id_count; i++) all |= chosen.ids[i] == 0;
  trilha_error own = {0};
  status = trilha_reprocess_rows(r, all ? how : &chosen, ret_done, &own);
  if (status == TRILHA_OK || !trilha_reprocess_left_unreadable(&own)) return trilha_error_copy(err, &own);
  /* A consumer that has caught up must not end because an old file is out of reach. */
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", how->colonia);
  trilha_fields_error(&fields, &own);
  trilha_emit(r->diagnostics, TRILHA_WARNING, "dlq.event_unreadable",
              "dead letters stay pending, because their archived events could not be read", &fields);
  return TRILHA_OK;
}

void trilha_reprocess_note_progress(trilha_store *store, const trilha_lease *lease, const trilha_reprocessed *done) {
  const trilha_sql_request_progress_params params = {
      .lease = *lease, .reprocessados = done->reprocessados, .failed = done->failed};
  if (done->reprocessados + done->failed > 0)
    (void)!trilha_statement_on_log(store, trilha_sql_request_progress(&params), NULL);
}
