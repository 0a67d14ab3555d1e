/* routes: what operators see of registered outboxes. Never a payload: that is another route, which says who and why. */
#include "routes/routes_internal.h"
#include "view/limits.h"
#include "view/outbox.h"
#include "view/quota_holders.h"

/* The rows of an answer. */
typedef struct rows {
  trilha_buffer *out;
  int64_t count;
} rows;

static rows rows_begin(trilha_call *call) {
  return (rows){.out = trilha_view_open_list(&call->answer->body)};
}

/* --- how it stands ----------------------------------------------------------------------------------------------- */

typedef struct standings {
  rows rows;
  trilha_quota_holders holders;
} standings;

static trilha_status add_standing(void *user, const trilha_outbox_standing *s) {
  standings *all = user;
  TRILHA_JSON_PUT_OBJECT(all->rows.out, trilha_view_standing, s, &all->holders);
  return TRILHA_OK;
}

static trilha_status standing(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  standings all = {.rows = rows_begin(call)};
  (void)user;
  trilha_status status = trilha_quota_holders_read(outbox, &all.holders, error);
  if (status == TRILHA_OK) status = trilha_outbox_status(outbox, add_standing, &all, error);
  trilha_view_close_list(all.rows.out);
  trilha_quota_holders_done(&all.holders);
  return status;
}

void trilha_api_outbox_status(trilha_call *call) {
  if (trilha_api_no_parameters(call) && trilha_api_all_tenants(call)) trilha_api_with_outbox(call, standing, NULL);
}

/* --- one message ---------------------------------------------------------------------------------------------------
 */

static trilha_status add_entry(void *user, const trilha_outbox_entry *e) {
  rows *r = user;
  if (r->count++ == 0) {
    trilha_json_open(r->out);
    trilha_view_message(r->out, e);
    trilha_json_open_array(r->out, "deliveries");
  }
  TRILHA_JSON_PUT_OBJECT(r->out, trilha_view_delivery, e);
  return TRILHA_OK;
}

static trilha_status message(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  rows r = {.out = &call->answer->body};
  (void)user;
  trilha_status status = trilha_api_check_message(call, outbox, error);
  if (status == TRILHA_OK) status = trilha_outbox_message(outbox, call->operands[1], add_entry, &r, error);
  trilha_view_close_list(r.out);
  return status;
}

void trilha_api_outbox_message(trilha_call *call) {
  if (trilha_api_no_parameters(call)) trilha_api_with_outbox(call, message, NULL);
}

static trilha_status add_revision(void *user, const trilha_outbox_revision *v) {
  rows *r = user;
  TRILHA_JSON_PUT_OBJECT(r->out, trilha_view_revision, v);
  return TRILHA_OK;
}

static trilha_status revisions(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  rows r = rows_begin(call);
  (void)user;
  trilha_status status = trilha_api_check_message(call, outbox, error);
  if (status == TRILHA_OK) status = trilha_outbox_revisions(outbox, call->operands[1], add_revision, &r, error);
  trilha_view_close_list(r.out);
  return status;
}

void trilha_api_outbox_revisions(trilha_call *call) {
  if (trilha_api_no_parameters(call)) trilha_api_with_outbox(call, revisions, NULL);
}

static trilha_status add_receipt(void *user, const trilha_outbox_receipt *v) {
  rows *r = user;
  TRILHA_JSON_PUT_OBJECT(r->out, trilha_view_receipt, v);
  return TRILHA_OK;
}

/* The receipts of an unknown message are none to the library; here it is 404, as everywhere. */
static trilha_status ignore_entry(void *user, const trilha_outbox_entry *entry) {
  (void)user;
  (void)entry;
  return TRILHA_OK;
}

static trilha_status receipts(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  rows r = rows_begin(call);
  (void)user;
  trilha_status status = trilha_api_check_message(call, outbox, error);
  if (status == TRILHA_OK) status = trilha_outbox_message(outbox, call->operands[1], ignore_entry, NULL, error);
  if (status == TRILHA_OK) status = trilha_outbox_receipts(outbox, call->operands[1], add_receipt, &r, error);
  trilha_view_close_list(r.out);
  return status;
}

void trilha_api_outbox_receipts(trilha_call *call) {
  if (trilha_api_no_parameters(call)) trilha_api_with_outbox(call, receipts, NULL);
}

/* --- workers ----------------------------------------------------------------------------------------------------- */

static trilha_status add_worker(void *user, const trilha_outbox_worker *w) {
  rows *r = user;
  TRILHA_JSON_PUT_OBJECT(r->out, trilha_view_worker, w);
  return TRILHA_OK;
}

static trilha_status add_handler(void *out, const trilha_declared_handler *handler) {
  TRILHA_JSON_PUT_OBJECT(out, trilha_view_declared_handler, handler);
  return TRILHA_OK;
}

static trilha_status add_limits(void *out, const trilha_destination_limits *limits) {
  TRILHA_JSON_PUT_OBJECT(out, trilha_view_limits, limits);
  return TRILHA_OK;
}

static trilha_status workers(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  rows r = rows_begin(call);
  (void)user;
  trilha_status status = trilha_outbox_workers(outbox, add_worker, &r, error);
  trilha_json_close_array(r.out);
  trilha_json_open_array(r.out, "handlers");
  if (status == TRILHA_OK) status = trilha_inspect_declared_handlers(outbox, add_handler, r.out, error);
  trilha_json_close_array(r.out);
  trilha_json_open_array(r.out, "limits");
  if (status == TRILHA_OK) status = trilha_inspect_limits(outbox, add_limits, r.out, error);
  trilha_view_close_list(r.out);
  return status;
}

void trilha_api_outbox_workers(trilha_call *call) {
  if (trilha_api_no_parameters(call) && trilha_api_all_tenants(call)) trilha_api_with_outbox(call, workers, NULL);
}
