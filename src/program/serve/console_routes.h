/* serve/console_routes: the routes behind the console's screens; docs/openapi.yaml describes them. Room: serve. */
#ifndef TRILHA_SERVE_CONSOLE_ROUTES_H
#define TRILHA_SERVE_CONSOLE_ROUTES_H

#include "serve/serve_internal.h"

/* overview.c */
void trilha_api_me(trilha_call *call);
void trilha_api_gauges(trilha_call *call);
void trilha_api_outbox_gauges(trilha_call *call);

/* logins.c */
trilha_console_logins trilha_serve_logins(trilha_serve *serve);

/* find.c */
void trilha_api_outbox_find(trilha_call *call);

/* scope.c. Audits a view of all tenants of a source. False: that failed, and the call is answered. */
bool trilha_api_audit_view(trilha_call *call, trilha_text source, const char *action);

/* log_browse.c */
void trilha_api_events_search(trilha_call *call);
void trilha_api_audit_search(trilha_call *call);
void trilha_api_letters_search(trilha_call *call);
void trilha_api_letter_groups(trilha_call *call);
void trilha_api_handlers(trilha_call *call);

/* search.c */
void trilha_api_payload_search(trilha_call *call);
void trilha_api_subject_report(trilha_call *call);
void trilha_api_subject_export(trilha_call *call);
void trilha_api_subject_erase(trilha_call *call);

/* log_act.c */
void trilha_api_letters_retry(trilha_call *call);
void trilha_api_letter_retry(trilha_call *call);
void trilha_api_consumer_pause(trilha_call *call);
void trilha_api_consumer_resume(trilha_call *call);
void trilha_api_consumer_cursor(trilha_call *call);

/* outbox_delayed.c */
void trilha_api_outbox_delayed(trilha_call *call);
void trilha_api_outbox_cancel(trilha_call *call);

/* outbox_browse.c */
void trilha_api_outbox_routes(trilha_call *call);
void trilha_api_outbox_destinations(trilha_call *call);
void trilha_api_outbox_pause(trilha_call *call);
void trilha_api_outbox_resume(trilha_call *call);
void trilha_api_outbox_blocked(trilha_call *call);
void trilha_api_outbox_lane(trilha_call *call);
void trilha_api_outbox_tenants(trilha_call *call);
void trilha_api_outbox_messages(trilha_call *call);
void trilha_api_outbox_attempts(trilha_call *call);
void trilha_api_outbox_operations(trilha_call *call);
void trilha_api_outbox_message_operations(trilha_call *call);

#endif
