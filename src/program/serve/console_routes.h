/* serve/console_routes: the routes behind the console's screens; docs/openapi.yaml describes them. */
#ifndef TRILHA_SERVE_CONSOLE_ROUTES_H
#define TRILHA_SERVE_CONSOLE_ROUTES_H

#include "serve/serve_internal.h"

/* overview.c */
void trilha_api_me(trilha_call *call);
void trilha_api_gauges(trilha_call *call);
void trilha_api_outbox_gauges(trilha_call *call);
void trilha_api_overview(trilha_call *call);

/* instances.c */
void trilha_api_instance_start(trilha_call *call);
void trilha_api_instance_reload(trilha_call *call);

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
typedef trilha_status (*trilha_log_work)(trilha_call *call, const trilha_member *members, trilha_error *error);
/* Reads the body, does the work, and answers with what it wrote or with its error. */
void trilha_api_act_on_log(trilha_call *call, trilha_member *members, size_t count, trilha_log_work work);
/* An action on many rows is a dry run unless the request has "dry_run": false. */
bool trilha_api_is_dry_run(const trilha_member *dry_run);
/* Reads 1 to 18 decimal digits. */
bool trilha_api_read_digits(trilha_text text, int64_t *ret_number);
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
void trilha_api_tenant_pause(trilha_call *call);
void trilha_api_tenant_resume(trilha_call *call);
void trilha_api_outbox_blocked(trilha_call *call);
void trilha_api_outbox_lane(trilha_call *call);
void trilha_api_outbox_tenants(trilha_call *call);
void trilha_api_outbox_messages(trilha_call *call);
void trilha_api_outbox_attempts(trilha_call *call);
void trilha_api_outbox_operations(trilha_call *call);
void trilha_api_outbox_message_operations(trilha_call *call);

/* repair.c */
void trilha_api_letters_dismiss(trilha_call *call);
void trilha_api_letter_dismiss(trilha_call *call);
void trilha_api_consumer_retire(trilha_call *call);
void trilha_api_outbox_resend(trilha_call *call);
void trilha_api_outbox_attempts_reveal(trilha_call *call);

#endif
