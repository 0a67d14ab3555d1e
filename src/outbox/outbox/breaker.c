/* outbox/breaker: the public API of destinations' circuit breakers. */
#include "trilha/breaker.h"

#include "base/arena.h"
#include "base/clock.h"
#include "base/error.h"
#include "outbox/outbox.h"
#include "store/operator.h"

typedef struct breaker_visitor {
  trilha_outbox_breaker_visit visit;
  void *user;
  trilha_arena arena;
  trilha_sql_outages_row outages[TRILHA_OUTBOX_DESTINATIONS_MAX];
  size_t outage_count;
} breaker_visitor;

static trilha_status keep_outage(void *user, const trilha_sql_outages_row *row, trilha_error *err) {
  breaker_visitor *v = user;
  if (v->outage_count == TRILHA_OUTBOX_DESTINATIONS_MAX) return TRILHA_OK;
  trilha_sql_outages_row *kept = &v->outages[v->outage_count++];
  *kept = *row;
  return trilha_sql_outages_keep(kept, &v->arena) ? TRILHA_OK : trilha_error_no_memory(err);
}

/* Unless the whole destination is held, the times of its probes are on its tenants' breakers. */
static void add_tenants(const breaker_visitor *v, trilha_outbox_breaker *breaker) {
  for (size_t i = 0; i < v->outage_count; i++) {
    const trilha_sql_outages_row *outage = &v->outages[i];
    if (!trilha_text_equal(outage->destination, breaker->destination)) continue;
    breaker->only_tenant = outage->only_tenant;
    if (breaker->only_tenant.data != NULL) return;
    breaker->probe_at = outage->probe_at;
    breaker->retry_at = outage->retry_at;
  }
}

static trilha_text time_text(int64_t us, char out[TRILHA_TIMESTAMP_SIZE]) {
  if (us == 0) return (trilha_text){0};
  trilha_timestamp_format(us, out);
  return trilha_text_of(out);
}

static trilha_status visit_stored(void *user, trilha_text destination, const trilha_stored_breaker *b) {
  const breaker_visitor *visitor = user;
  char times[4][TRILHA_TIMESTAMP_SIZE], text[TRILHA_OUTBOX_NOTICE_SIZE];
  bool has_error = b->failing_since_us != 0 && b->code[0] != '\0';
  trilha_outbox_breaker breaker = {
      .destination = destination,
      .open = b->opened_us != 0,
      .failures = b->failures,
      .failing_since = time_text(b->failing_since_us, times[0]),
      .opened_at = time_text(b->opened_us, times[1]),
      .probe_at = time_text(b->probe_us, times[2]),
      .retry_at = time_text(b->retry_us > b->now_us ? b->retry_us : 0, times[3]),
      .error_code = has_error ? trilha_text_of(b->code) : (trilha_text){0},
      .error_text = trilha_outbox_advise_on_hidden(trilha_text_of(has_error ? b->text : NULL), text)};
  if (breaker.open && b->probe_us == 0) add_tenants(visitor, &breaker);
  return visitor->visit(visitor->user, &breaker);
}

trilha_status trilha_outbox_breakers(trilha_outbox *outbox, trilha_outbox_breaker_visit visit, void *user,
                                     trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  breaker_visitor visitor = {visit, user};
  const trilha_statement_call call = trilha_sql_outages(keep_outage, &visitor);
  trilha_status status = trilha_statement_on_outbox(outbox->store, call, error);
  if (status == TRILHA_OK) status = outbox->store->op->breakers(outbox->store, visit_stored, &visitor, error);
  trilha_arena_done(&visitor.arena);
  return status;
}

trilha_status trilha_outbox_probe(trilha_outbox *outbox, trilha_text destination, trilha_text user, trilha_text reason,
                                  bool *ret_asked, trilha_error *error) {
  if (outbox == NULL) return trilha_outbox_missing(error, "the outbox");
  if (reason.size == 0) reason = TRILHA_TEXT("no reason given");
  const trilha_sql_destination_probe_params params = {.destination = destination, .user = user, .reason = reason};
  int64_t asked = -1;
  const trilha_statement_call call = trilha_sql_destination_probe_into(&params, &asked);
  trilha_status status = trilha_outbox_check_destination(destination, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_repair(outbox, user, reason, error);
  if (status == TRILHA_OK) status = trilha_statement_on_outbox(outbox->store, call, error);
  if (status != TRILHA_OK) return status;
  if (asked < 0)
    return trilha_error_set(error, TRILHA_NOT_FOUND, "DESTINATION_UNKNOWN",
                            "this outbox has no such destination; `trilha outbox routes` lists them");
  if (ret_asked != NULL) *ret_asked = asked > 0;
  return TRILHA_OK;
}
