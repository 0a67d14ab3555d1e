/* outbox/breaker: the public API of destinations' circuit breakers. */
#include "trilha/breaker.h"

#include "base/clock.h"
#include "base/error.h"
#include "outbox/outbox.h"
#include "store/operator.h"

typedef struct breaker_visitor {
  trilha_outbox_breaker_visit visit;
  void *user;
} breaker_visitor;

static trilha_text time_text(int64_t us, char out[TRILHA_TIMESTAMP_SIZE]) {
  if (us == 0) return (trilha_text){0};
  trilha_timestamp_format(us, out);
  return trilha_text_of(out);
}

static trilha_status visit_stored(void *user, trilha_text destination, const trilha_stored_breaker *b) {
  const breaker_visitor *visitor = user;
  char times[4][TRILHA_TIMESTAMP_SIZE];
  bool has_error = b->failing_since_us != 0 && b->code[0] != '\0';
  const trilha_outbox_breaker breaker = {.size = sizeof breaker,
                                         .destination = destination,
                                         .open = b->opened_us != 0,
                                         .failures = b->failures,
                                         .failing_since = time_text(b->failing_since_us, times[0]),
                                         .opened_at = time_text(b->opened_us, times[1]),
                                         .probe_at = time_text(b->probe_us, times[2]),
                                         .retry_at = time_text(b->retry_us > b->now_us ? b->retry_us : 0, times[3]),
                                         .error_code = has_error ? trilha_text_of(b->code) : (trilha_text){0},
                                         .error_text = has_error ? trilha_text_of(b->text) : (trilha_text){0}};
  return visitor->visit(visitor->user, &breaker);
}

trilha_status trilha_outbox_breakers(trilha_outbox *outbox, trilha_outbox_breaker_visit visit, void *user,
                                     trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  breaker_visitor visitor = {visit, user};
  return outbox->store->op->breakers(outbox->store, visit_stored, &visitor, error);
}

trilha_status trilha_outbox_probe_as(trilha_outbox *outbox, trilha_text destination, trilha_text user,
                                     trilha_text reason, bool *ret_asked, trilha_error *error) {
  if (outbox == NULL) return trilha_outbox_missing(error, "the outbox");
  if (reason.size == 0) reason = TRILHA_TEXT("no reason given");
  const trilha_value values[] = {trilha_value_text(destination), trilha_value_text(user), trilha_value_text(reason)};
  int64_t asked = -1;
  const trilha_statement_call call = {TRILHA_STATEMENT_destination_probe, values, sizeof values / sizeof values[0],
                                      trilha_cells_first_number, &asked};
  trilha_status status = trilha_outbox_check_destination(destination, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_who(user, reason, error);
  if (status == TRILHA_OK) status = trilha_statement_on_outbox(outbox->store, &call, error);
  if (status != TRILHA_OK) return status;
  if (asked < 0)
    return trilha_error_set(error, TRILHA_NOT_FOUND, "DESTINATION_UNKNOWN",
                            "this outbox has no such destination; `trilha outbox routes` lists them");
  if (ret_asked != NULL) *ret_asked = asked > 0;
  return TRILHA_OK;
}

trilha_status trilha_outbox_probe(trilha_outbox *outbox, trilha_text destination, bool *ret_asked,
                                  trilha_error *error) {
  return trilha_outbox_probe_as(outbox, destination, TRILHA_TEXT("application"), (trilha_text){0}, ret_asked, error);
}
