/* routes/routes_internal: the handlers of the shared routes; docs/openapi.yaml describes them. Private header. */
#ifndef TRILHA_ROUTES_ROUTES_INTERNAL_H
#define TRILHA_ROUTES_ROUTES_INTERNAL_H

#include "operations/operations.h"
#include "routes/routes.h"

/* sources.c. All zero if the host has no source of this name. */
trilha_api_source trilha_api_source_named(const trilha_call *call, trilha_text name);

/* operation.c */
void trilha_api_operate(trilha_call *call, const trilha_api_route *route);

void trilha_api_me(trilha_call *call);
void trilha_api_events(trilha_call *call);
void trilha_api_event(trilha_call *call);
void trilha_api_trace(trilha_call *call);
void trilha_api_types(trilha_call *call);
void trilha_api_letters(trilha_call *call);
void trilha_api_letter(trilha_call *call);
void trilha_api_letter_stats(trilha_call *call);
void trilha_api_consumers(trilha_call *call);
void trilha_api_audit(trilha_call *call);
void trilha_api_error_codes(trilha_call *call);
void trilha_api_log(trilha_call *call);
/* Of registered outboxes (outbox_look.c): the same calls of the library as the command line's. */
void trilha_api_outbox_status(trilha_call *call);
void trilha_api_outbox_workers(trilha_call *call);
void trilha_api_outbox_message(trilha_call *call);
void trilha_api_outbox_revisions(trilha_call *call);
void trilha_api_outbox_receipts(trilha_call *call);
void trilha_api_outbox_breakers(trilha_call *call);

/* find.c, story.c */
void trilha_api_outbox_find(trilha_call *call);
void trilha_api_outbox_story(trilha_call *call);

/* scope.c. Audits a view of all tenants of a source. False: that failed, and the call is answered. */
bool trilha_api_audit_view(trilha_call *call, trilha_text source, const char *action);

/* log_browse.c */
void trilha_api_events_search(trilha_call *call);
void trilha_api_audit_search(trilha_call *call);
void trilha_api_audit_actions(trilha_call *call);
void trilha_api_letters_search(trilha_call *call);
void trilha_api_letter_groups(trilha_call *call);
/* USAGE (PARAMETER_INVALID) unless the parameter `by` of a list of groups is absent or "cause". */
trilha_status trilha_api_check_grouping(trilha_text by, trilha_error *error) TRILHA_MUST_USE;
void trilha_api_handlers(trilha_call *call);

/* search.c */
void trilha_api_payload_search(trilha_call *call);

/* outbox_delayed.c */
void trilha_api_outbox_delayed(trilha_call *call);

/* outbox_browse.c */
void trilha_api_outbox_routes(trilha_call *call);
void trilha_api_outbox_destinations(trilha_call *call);
void trilha_api_outbox_blocked(trilha_call *call);
void trilha_api_outbox_lane(trilha_call *call);
void trilha_api_outbox_tenants(trilha_call *call);
void trilha_api_outbox_messages(trilha_call *call);
void trilha_api_outbox_attempts(trilha_call *call);
void trilha_api_outbox_operations(trilha_call *call);
void trilha_api_outbox_message_operations(trilha_call *call);

/* --- CloudEvents (cloudevents.c)
 * ------------------------------------------------------------------------------------------ */

/* Whether the Accept headers name application/cloudevents+json. */
bool trilha_wants_cloudevents(const trilha_http_request *request);
/* Accept names the batch format and not the single one: one event is then a batch of one. */
bool trilha_wants_only_batches(const trilha_http_request *request);
void trilha_write_cloudevent(trilha_buffer *out, const trilha_event *event);

#endif
