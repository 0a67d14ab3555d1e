/* outbox/upkeep: the street door of what concerns an outbox as a whole: its workers and its inbox. Arguments
 * are checked here. */
#include <string.h>

#include "base/error.h"
#include "outbox/delayed.h"
#include "outbox/outbox.h"

enum { INBOX_ROWS_DEFAULT = 100 };

/* --- the inbox --------------------------------------------------------------------------------------------------- */

typedef struct inbox_asked {
  trilha_inbox_filter filter;
  unsigned char bytes[16];
  const unsigned char *message_id; /* NULL: any */
} inbox_asked;

static trilha_status read_filter(const trilha_inbox_filter *filter, inbox_asked *asked, trilha_error *error) {
  *asked = (inbox_asked){0};
  if (filter != NULL) asked->filter = *filter;
  if (asked->filter.limit <= 0) asked->filter.limit = INBOX_ROWS_DEFAULT;
  if (asked->filter.limit > TRILHA_INBOX_ROWS_MAX) asked->filter.limit = TRILHA_INBOX_ROWS_MAX;
  if (asked->filter.message_id.data == NULL) return TRILHA_OK;
  asked->message_id = asked->bytes;
  return trilha_outbox_read_id(asked->filter.message_id, asked->bytes, error);
}

trilha_status trilha_inbox_list(trilha_outbox *outbox, const trilha_inbox_filter *filter,
                                trilha_inbox_entry_visit visit, void *user, trilha_error *error) {
  inbox_asked asked;
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  trilha_inbox_place after;
  trilha_status status = read_filter(filter, &asked, error);
  bool goes_on = asked.filter.after.data != NULL;
  if (status == TRILHA_OK && goes_on) status = trilha_inbox_place_read(asked.filter.after, &after, error);
  if (status != TRILHA_OK) return status;
  return outbox->store->op->inbox_list(outbox->store, &asked.filter, asked.message_id, goes_on ? &after : NULL, visit,
                                       user, error);
}

trilha_status trilha_inbox_conflicts(trilha_outbox *outbox, const trilha_inbox_filter *filter,
                                     trilha_inbox_conflict_visit visit, void *user, trilha_error *error) {
  inbox_asked asked;
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  int64_t below = INT64_MAX;
  trilha_status status = read_filter(filter, &asked, error);
  if (status == TRILHA_OK && asked.filter.after.data != NULL && !trilha_inbox_place_number(asked.filter.after, &below))
    status = trilha_inbox_place_refuse(error);
  if (status != TRILHA_OK) return status;
  return outbox->store->op->inbox_conflicts(outbox->store, &asked.filter, asked.message_id, below, visit, user, error);
}

/* --- what the caller may ----------------------------------------------------------------------------------------- */

trilha_status trilha_outbox_duties_of_caller(trilha_outbox *outbox, trilha_outbox_duties *ret_duties,
                                             trilha_error *error) {
  if (outbox == NULL || ret_duties == NULL) return trilha_outbox_missing(error, "the outbox and the output pointer");
  return outbox->store->op->duties(outbox->store, ret_duties, error);
}

/* --- workers ----------------------------------------------------------------------------------------------------- */

trilha_status trilha_outbox_workers(trilha_outbox *outbox, trilha_outbox_worker_visit visit, void *user,
                                    trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  return outbox->store->op->workers(outbox->store, visit, user, error);
}

trilha_status trilha_outbox_worker_drain(trilha_outbox *outbox, trilha_text worker, trilha_text user,
                                         trilha_text reason, trilha_error *error) {
  if (outbox == NULL || worker.size == 0) return trilha_outbox_missing(error, "the outbox and the worker's name");
  trilha_status status = trilha_outbox_check_who(user, reason, error);
  return status == TRILHA_OK ? outbox->store->op->worker_drain(outbox->store, worker, user, reason, error) : status;
}

/* --- guarantees -------------------------------------------------------------------------------------------------- */

trilha_status trilha_outbox_handlers(trilha_outbox *outbox, trilha_outbox_handler_visit visit, void *user,
                                     trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  return outbox->store->op->handlers(outbox->store, visit, user, error);
}

/* --- numbers to watch -------------------------------------------------------------------------------------------- */

trilha_status trilha_outbox_quotas(trilha_outbox *outbox, trilha_outbox_quota_visit visit, void *user,
                                   trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  return outbox->store->op->quotas(outbox->store, visit, user, error);
}

typedef struct gauge_listener {
  trilha_outbox_gauge_visit visit;
  void *user;
} gauge_listener;

static trilha_status tell_quota(void *user, const trilha_outbox_quota *q) {
  const gauge_listener *l = user;
  const bool one = q->tenant_id.data != NULL;
  const trilha_outbox_gauge gauge = {.name = trilha_text_of(one ? "tenant_at_quota" : "tenants_at_quota"),
                                     .label = q->destination,
                                     .tenant = q->tenant_id,
                                     .value = one ? q->leases : q->tenants};
  const trilha_outbox_gauge allowed = {.name = TRILHA_TEXT("tenant_quota"), .label = q->destination, .value = q->quota};
  trilha_status status = one ? TRILHA_OK : l->visit(l->user, &allowed);
  return status == TRILHA_OK ? l->visit(l->user, &gauge) : status;
}

trilha_status trilha_outbox_gauges(trilha_outbox *outbox, trilha_outbox_gauge_visit visit, void *user,
                                   trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  gauge_listener listener = {visit, user};
  trilha_status status = outbox->store->op->gauges(outbox->store, visit, user, error);
  if (status == TRILHA_OK) status = trilha_outbox_delayed_gauges(outbox, visit, user, error);
  return status == TRILHA_OK ? outbox->store->op->quotas(outbox->store, tell_quota, &listener, error) : status;
}
