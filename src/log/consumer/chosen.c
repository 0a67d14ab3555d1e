/* consumer/chosen: requests to retry some of a colony's dead letters, on the asking and on the answering side. */
#include "base/error.h"
#include "consumer/consumer_internal.h"
#include "consumer/operate.h"
#include "store/operator.h"

static trilha_status visit_selected(trilha_store *store, const trilha_chosen_filter *f, bool with_type,
                                    trilha_sql_letters_to_retry_visit visit, void *user, trilha_error *err) {
  const trilha_sql_letters_to_retry_params params = {.colonia = f->colonia,
                                                     .error = f->error,
                                                     .limit = f->limit,
                                                     .cause = f->cause,
                                                     .after_id = f->after_id,
                                                     .status = f->status,
                                                     .with_type = with_type};
  if (f->status.data != NULL && !trilha_text_is(f->status, "pendente") &&
      !trilha_text_is(f->status, "failed_permanent"))
    return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "status must be pendente or failed_permanent");
  const trilha_status status = trilha_cause_check_id(f->cause, err);
  return status == TRILHA_OK ? trilha_statement_on_log(store, trilha_sql_letters_to_retry(&params, visit, user), err)
                             : status;
}

static trilha_status keep_id(void *user, const trilha_sql_letters_to_retry_row *row, trilha_error *err) {
  trilha_buffer_append(user, &row->id, sizeof row->id);
  return trilha_buffer_check(user, err);
}

trilha_status trilha_chosen_select(trilha_store *store, const trilha_chosen_filter *filter, trilha_buffer *ids,
                                   trilha_error *err) {
  return visit_selected(store, filter, false, keep_id, ids, err);
}

void trilha_chosen_add_type(trilha_chosen *c, trilha_text tipo) {
  trilha_buffer_add_text(&c->types, tipo);
  trilha_buffer_add_char(&c->types, '\0');
}

/* A pause does not bind plain subscriptions. */
static trilha_status note_listener(void *user, const trilha_handler_guarantee *handler) {
  trilha_chosen *c = user;
  if (!handler->running || !trilha_text_equal(handler->colonia, c->filter.colonia) ||
      (c->paused && !trilha_text_is(handler->handler, "subscription")))
    return TRILHA_OK;
  trilha_chosen_add_type(c, handler->tipo);
  return c->types.failed;
}

trilha_status trilha_chosen_begin(trilha_store *store, trilha_chosen *chosen, trilha_error *err) {
  const trilha_status status = trilha_pause_read(store, chosen->filter.colonia, &chosen->paused, err);
  return status == TRILHA_OK ? trilha_consumer_handlers_list(store, note_listener, chosen, err) : status;
}

void trilha_chosen_done(trilha_chosen *chosen) {
  trilha_buffer_done(&chosen->types);
  trilha_buffer_done(&chosen->ids);
}

trilha_status trilha_chosen_add(trilha_chosen *c, int64_t id, trilha_text tipo, trilha_error *err) {
  c->more = c->selected == c->filter.limit;
  if (c->more) return TRILHA_OK;
  c->selected++;
  c->last_id = id;
  size_t at = 0;
  while (at < c->types.size && !trilha_text_is(tipo, c->types.data + at)) at += strlen(c->types.data + at) + 1;
  if (at < c->types.size) trilha_buffer_append(&c->ids, &id, sizeof id);
  return trilha_buffer_check(&c->ids, err);
}

static trilha_status add_row(void *user, const trilha_sql_letters_to_retry_row *row, trilha_error *err) {
  return trilha_chosen_add(user, row->id, row->tipo, err);
}

trilha_status trilha_chosen_add_all(trilha_store *store, trilha_chosen *chosen, trilha_error *err) {
  trilha_chosen_filter filter = chosen->filter;
  filter.limit++;
  return visit_selected(store, &filter, true, add_row, chosen, err);
}

int64_t trilha_chosen_unhandled(const trilha_chosen *c) {
  return c->types.size == 0 ? 0 : c->selected - (int64_t)(c->ids.size / sizeof c->last_id);
}

const char *trilha_chosen_obstacle(const trilha_chosen *c) {
  if (c->types.size > 0 && (c->ids.size > 0 || c->selected == 0)) return NULL;
  return c->paused ? "colony paused" : c->types.size == 0 ? "no live listener" : "no handler for the type";
}

static trilha_status list_event(void *user, const trilha_sql_letters_to_retry_row *row, trilha_error *err) {
  trilha_inherited_add(user, (size_t)row->id, row->tipo, row->sequence_number - 1);
  return TRILHA_OK;
}

/* Inherited dead letters are older than the copy's own. */
trilha_status trilha_chosen_add_own(trilha_store *store, trilha_chosen *c, trilha_error *err) {
  TRILHA_BUFFER_SCOPED events = {0};
  trilha_chosen_filter all = c->filter;
  all.limit = INT64_MAX;
  bool in_copy = false;
  trilha_status status = trilha_event_is_inherited(store, (trilha_text){0}, 0, &in_copy, err);
  if (status == TRILHA_OK && in_copy) status = visit_selected(store, &all, true, list_event, &events, err);
  if (status == TRILHA_OK) status = trilha_inherited_last(store, &events, &c->filter.after_id, err);
  if (status == TRILHA_OK) status = trilha_chosen_add_all(store, c, err);
  return status == TRILHA_OK && c->selected == 0 && c->filter.after_id > all.after_id ? trilha_consumer_copy_held(err)
                                                                                      : status;
}

static trilha_status keep_request(void *user, const trilha_sql_letters_request_row *row, trilha_error *err) {
  *(int64_t *)user = row->listening ? row->request : 0;
  return TRILHA_OK;
}

trilha_status trilha_chosen_request(trilha_store *store, const trilha_chosen *chosen, const trilha_audit_row *audit,
                                    int64_t *ret_request, trilha_error *err) {
  TRILHA_BUFFER_SCOPED json = {0};
  const int64_t *ids = (const int64_t *)(const void *)chosen->ids.data;
  for (size_t i = 0; i < chosen->ids.size / sizeof *ids; i++) {
    trilha_buffer_add_char(&json, i == 0 ? '[' : ',');
    trilha_buffer_add_i64(&json, ids[i]);
  }
  trilha_buffer_add_char(&json, ']');
  const trilha_sql_letters_request_params params = {
      .colonia = chosen->filter.colonia, .ids = trilha_buffer_text(&json), .audit = *audit};
  const trilha_statement_call call = trilha_sql_letters_request(&params, keep_request, ret_request);
  const trilha_status status = trilha_buffer_check(&json, err);
  return status == TRILHA_OK ? trilha_statement_on_log(store, call, err) : status;
}

static trilha_status keep_obstacle(void *user, const trilha_sql_request_holders_row *row, trilha_error *err) {
  *(const char **)user = row->count > 0 ? NULL : row->paused ? "colony paused" : "no live listener";
  return TRILHA_OK;
}

/* A request can be without a process for HANDOVER_MS while a standby takes over, so the wait goes on that long. */
trilha_status trilha_chosen_await(const trilha_reprocessor *r, int64_t *request, unsigned wait_ms,
                                  trilha_reprocessed *ret_done, trilha_error *err) {
  enum { SLICE_MS = 250, HANDOVER_MS = 5000 };
  const trilha_sql_request_holders_params params = {.request = *request};
  const trilha_bus_phase phase = trilha_bus_phase_of(r->bus);
  const trilha_deadline end = trilha_deadline_in_ms(wait_ms == 0 ? TRILHA_REPROCESS_WAIT_MS : wait_ms);
  trilha_deadline handover_end = trilha_deadline_in_ms(HANDOVER_MS);
  const char *obstacle = NULL;
  bool withdrawn;
  do {
    trilha_status status =
        trilha_statement_on_log(r->store, trilha_sql_request_holders(&params, keep_obstacle, &obstacle), err);
    if (status == TRILHA_OK)
      status = trilha_reprocess_wait(r, params.request, wait_ms > 0 && wait_ms < SLICE_MS ? wait_ms : SLICE_MS,
                                     ret_done, err);
    if (status != TRILHA_OK || !trilha_text_is(trilha_text_of(ret_done->reason), "not finished in time")) {
      *request = 0;
      return status;
    }
    if (trilha_bus_phase_of(r->bus) != phase || phase == TRILHA_BUS_CLOSING) return TRILHA_OK;
    if (obstacle == NULL) handover_end = trilha_deadline_in_ms(HANDOVER_MS);
  } while (!trilha_text_is(trilha_text_of(obstacle), "colony paused") && !trilha_deadline_passed(end) &&
           !trilha_deadline_passed(handover_end));
  if (obstacle == NULL) return TRILHA_OK;
  *request = 0;
  ret_done->reason = obstacle;
  return r->store->delivery->request_withdraw(r->store, params.request, trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS),
                                              &withdrawn, err);
}

/* A NULL is kept as 0, which no dead letter has. */
static trilha_status keep_requested(void *user, const trilha_sql_letters_requested_row *row, trilha_error *err) {
  trilha_buffer_append(user, &row->id, sizeof row->id);
  return trilha_buffer_check(user, err);
}

trilha_status trilha_reprocess_requested(const trilha_reprocessor *r, const trilha_lease *lease,
                                         const trilha_reprocess_how *how, trilha_reprocessed *ret_done,
                                         trilha_error *err) {
  TRILHA_BUFFER_SCOPED ids;
  trilha_buffer_init(&ids, 0);
  const trilha_sql_letters_requested_params params = {.lease = *lease};
  const trilha_statement_call call = trilha_sql_letters_requested(&params, keep_requested, &ids);
  trilha_status status = trilha_statement_on_log(r->store, call, err);
  if (status != TRILHA_OK || ids.size == 0) return status; /* none: a newer holder has taken the requests */
  trilha_reprocess_how chosen = *how;
  chosen.ids = (const int64_t *)(const void *)ids.data;
  chosen.id_count = ids.size / sizeof *chosen.ids;
  chosen.requests_of = lease;
  for (size_t i = 0; i < chosen.id_count; i++)
    if (chosen.ids[i] == 0) chosen.id_count = 0;
  trilha_error own = {0};
  status = trilha_reprocess_rows(r, &chosen, ret_done, &own);
  if (status == TRILHA_OK || !trilha_reprocess_left_unreadable(&own)) return trilha_error_copy(err, &own);
  /* A consumer that has caught up must not end because an old file is out of reach. */
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", how->colonia);
  trilha_fields_error(&fields, &own);
  trilha_emit(r->diagnostics, TRILHA_WARNING, "dlq.event_unreadable",
              "dead letters stay pending, because their archived events could not be read", &fields);
  return TRILHA_OK;
}

/* The store adds up the successes, and replaces the failures. */
void trilha_reprocess_note_progress(trilha_store *store, const trilha_lease *lease, trilha_reprocessed *done) {
  const trilha_sql_request_progress_params params = {
      .lease = *lease, .reprocessados = done->reprocessados, .failed = done->failed};
  if (done->reprocessados + done->failed > 0 &&
      trilha_statement_on_log(store, trilha_sql_request_progress(&params), NULL) == TRILHA_OK)
    done->reprocessados = 0;
}
