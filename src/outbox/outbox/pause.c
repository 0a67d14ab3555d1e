/* outbox/pause: the public API of paused destinations and tenants. */
#include "trilha/pause.h"

#include "base/error.h"
#include "outbox/outbox.h"
#include "store/operator.h"

static trilha_status unknown_destination(trilha_error *error) {
  return trilha_error_set(error, TRILHA_NOT_FOUND, "DESTINATION_UNKNOWN",
                          "this outbox has no such destination; `trilha outbox routes` lists them");
}

trilha_status trilha_outbox_set_paused(trilha_outbox *outbox, trilha_text destination, bool paused, trilha_text user,
                                       trilha_text reason, bool *ret_changed, trilha_error *error) {
  if (outbox == NULL) return trilha_outbox_missing(error, "the outbox");
  const trilha_sql_destination_set_paused_params params = {
      .destination = destination, .paused = paused, .user = user, .reason = reason};
  int64_t changed = -1;
  const trilha_statement_call call = trilha_sql_destination_set_paused_into(&params, &changed);
  trilha_status status = trilha_outbox_check_destination(destination, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_repair(outbox, user, reason, error);
  if (status == TRILHA_OK) status = trilha_statement_on_outbox(outbox->store, call, error);
  if (status != TRILHA_OK) return status;
  if (changed < 0) return unknown_destination(error);
  if (ret_changed != NULL) *ret_changed = changed > 0;
  return TRILHA_OK;
}

typedef struct tenant_change {
  bool found, changed, known;
} tenant_change;

static trilha_status keep_change(void *user, const trilha_sql_tenant_set_paused_row *row, trilha_error *err) {
  *(tenant_change *)user = (tenant_change){true, row->changed > 0, row->known};
  return TRILHA_OK;
}

trilha_status trilha_outbox_set_tenant_paused(trilha_outbox *outbox, trilha_text tenant_id, trilha_text destination,
                                              bool paused, trilha_text user, trilha_text reason, bool *ret_changed,
                                              bool *ret_known, trilha_error *error) {
  if (outbox == NULL) return trilha_outbox_missing(error, "the outbox");
  if (tenant_id.size == 0)
    return trilha_error_set(error, TRILHA_USAGE, "TENANT_MISSING",
                            "the tenant's name is empty: name the tenant to pause or resume");
  const trilha_sql_tenant_set_paused_params params = {
      .tenant_id = tenant_id, .destination = destination, .paused = paused, .user = user, .reason = reason};
  tenant_change change = {0};
  const trilha_statement_call call = trilha_sql_tenant_set_paused(&params, keep_change, &change);
  trilha_status status = destination.data == NULL ? TRILHA_OK : trilha_outbox_check_destination(destination, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_repair(outbox, user, reason, error);
  if (status == TRILHA_OK) status = trilha_statement_on_outbox(outbox->store, call, error);
  if (status != TRILHA_OK) return status;
  if (!change.found) return unknown_destination(error);
  if (ret_changed != NULL) *ret_changed = change.changed;
  if (ret_known != NULL) *ret_known = change.known;
  return TRILHA_OK;
}

typedef struct destination_visitor {
  trilha_outbox_destination_visit visit;
  void *user;
} destination_visitor;

static trilha_status visit_destination(void *user, const trilha_sql_destinations_row *row, trilha_error *err) {
  const destination_visitor *v = user;
  const trilha_outbox_destination destination = {row->destination, row->paused_at, row->paused_by, row->pause_reason};
  return v->visit(v->user, &destination);
}

trilha_status trilha_outbox_destinations(trilha_outbox *outbox, trilha_outbox_destination_visit visit, void *user,
                                         trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  destination_visitor visitor = {visit, user};
  const trilha_statement_call call = trilha_sql_destinations(visit_destination, &visitor);
  return trilha_statement_on_outbox(outbox->store, call, error);
}
