/* jobs/grant: the service grants of an outbox. */
#include "jobs/jobs_internal.h"

#define GRANT TRILHA_JOB_OUTBOX "credential destination tenant_id company_id operation user reason"

static trilha_status set_granted(trilha_job *job, bool granted, trilha_error *error) {
  const trilha_service_grant grant = {.credential = trilha_job_required(job, "credential"),
                                      .destination = trilha_job_required(job, "destination"),
                                      .tenant_id = trilha_job_required(job, "tenant_id"),
                                      .company_id = trilha_job_text(job, "company_id"),
                                      .operation = trilha_job_required(job, "operation")};
  const trilha_text user = trilha_job_required(job, "user"), reason = trilha_job_required(job, "reason");
  bool changed = false;
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status != TRILHA_OK) return status;
  status = granted ? trilha_outbox_service_grant(job->outbox, &grant, user, reason, &changed, error)
                   : trilha_outbox_service_revoke(job->outbox, &grant, user, reason, &changed, error);
  if (status == TRILHA_OK) TRILHA_JSON_PUT_OBJECT(&job->out, trilha_json_put_bool, "changed", changed);
  return status;
}

static trilha_status grant_service(trilha_job *job, trilha_error *error) {
  return set_granted(job, true, error);
}

static trilha_status revoke_service(trilha_job *job, trilha_error *error) {
  return set_granted(job, false, error);
}

static trilha_status add_grant(void *out, const trilha_service_standing *standing) {
  trilha_json_open(out);
  trilha_json_put_text(out, "credential", standing->grant.credential);
  trilha_json_put_text(out, "destination", standing->grant.destination);
  trilha_json_put_text(out, "tenant_id", standing->grant.tenant_id);
  trilha_json_put_text(out, "company_id", standing->grant.company_id);
  trilha_json_put_text(out, "operation", standing->grant.operation);
  trilha_json_put_string(out, "status", standing->granted ? "granted" : "revoked");
  trilha_json_put_text(out, "at", standing->at);
  trilha_json_put_text(out, "user", standing->user);
  trilha_json_put_text(out, "reason", standing->reason);
  trilha_json_close(out);
  return TRILHA_OK;
}

static trilha_status list_service_grants(trilha_job *job, trilha_error *error) {
  trilha_status status = trilha_job_open_outbox(job, error);
  trilha_buffer_add_char(&job->out, '[');
  if (status == TRILHA_OK) status = trilha_outbox_service_grants(job->outbox, add_grant, &job->out, error);
  trilha_buffer_add_char(&job->out, ']');
  return status;
}

const trilha_job_kind trilha_grant_jobs[] = {
    {"grantService", grant_service, .arguments = GRANT, .without_log = true},
    {"revokeService", revoke_service, .arguments = GRANT, .without_log = true},
    {"listServiceGrants", list_service_grants, .arguments = TRILHA_JOB_OUTBOX, .without_log = true},
    {0},
};
