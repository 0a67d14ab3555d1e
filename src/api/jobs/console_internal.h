/* jobs/console_internal: one request to a console that an application has mounted. Private header. */
#ifndef TRILHA_JOBS_CONSOLE_INTERNAL_H
#define TRILHA_JOBS_CONSOLE_INTERNAL_H

#include "jobs/jobs_internal.h"
#include "routes/routes.h"
#include "story/spares.h"

typedef struct trilha_mounted_source {
  trilha_api_source shown;
  const char *url;
  bool has_audit_trail;
  const char *viewed; /* the action by which this request viewed all tenants; NULL: it did not */

  /* The overview's results. One checking thread writes them. */
  trilha_picture findings;
  trilha_buffer destinations; /* JSON objects */
  bool up;
  trilha_error error;
} trilha_mounted_source;

/* A call's host_state. */
typedef struct trilha_mounted {
  trilha_job *job;
  trilha_mounted_source *sources; /* only those that the caller may see */
  size_t source_count;
  trilha_spare_outboxes spares;
  trilha_picture log_findings;
} trilha_mounted;

/* --- console_sources.c --- */

#define TRILHA_MOUNTED_OUTBOXES                                                                              \
  "outboxes outboxes.name outboxes.database outboxes.url outboxes.schema outboxes.retryMs outboxes.tenants " \
  "outboxes.audited "
trilha_status trilha_mounted_read_sources(trilha_mounted *mounted, const trilha_token_identity *caller,
                                          trilha_error *err) TRILHA_MUST_USE;
/* NULL if the caller has no source of this name. */
trilha_mounted_source *trilha_mounted_source_named(const trilha_call *call, trilha_text name);

/* --- console_host.c --- */

extern const trilha_api_host trilha_mounted_host;
/* Writes the views of all tenants to their databases' audit trails. Adds the member "views" with the rest. */
void trilha_mounted_record_views(const trilha_call *call, trilha_buffer *out);

/* --- console_overview.c --- */

void trilha_mounted_overview(trilha_call *call);

#endif
