/* jobs/health: the doctor's quick checks of the log, of an outbox, or of the database server of either. */
#include "doctor/picture.h"
#include "jobs/hosted.h"
#include "outbox/outbox.h"
#include "store/operator.h"

/* The other checks report any error of the database. */
static void check_purged(const trilha_job *job, const trilha_doctor_options *options, const trilha_doctor_outbox *where,
                         trilha_outbox *outbox) {
  const trilha_sql_never_purged_params params = {.age_ms = TRILHA_DOCTOR_UNPURGED_DAYS * TRILHA_JOB_DAY_MS};
  const trilha_text option = trilha_job_text(job, "retentionOption");
  trilha_error ignored = {0};
  bool never = false;
  if (trilha_statement_on_outbox(outbox->store, trilha_sql_never_purged_into(&params, &never), &ignored) != TRILHA_OK ||
      !never)
    return;
  const trilha_doctor_application state = {.missing_option = option.size > 0 ? option.data : "retention"};
  trilha_doctor_run_application(options, where, &state);
}

/* Asking a database again that did not answer would double the wait. */
static bool has_answered(const trilha_picture *picture) {
  const trilha_finding *finding;
  for (size_t i = 0; (finding = trilha_picture_at(picture, i)) != NULL; i++)
    if (finding->about.is_unknown || strcmp(finding->check, "connection") == 0) return false;
  return true;
}

trilha_doctor_options trilha_job_health_options(const trilha_job *job, trilha_picture *picture) {
  return (trilha_doctor_options){.log = job->handle,
                                 .without_outboxes = true,
                                 .without_databases = true,
                                 .without_brokers = true,
                                 .old_transaction_s = -1,
                                 .quick = true,
                                 .visit = trilha_picture_add,
                                 .user = picture};
}

static void check_open_outbox(const trilha_job *job, const trilha_doctor_options *options,
                              const trilha_doctor_options *of_relays, const trilha_doctor_outbox *where,
                              trilha_outbox *outbox, const trilha_error *error) {
  trilha_doctor_run_outbox(options, where, outbox, error);
  const bool purges = trilha_hosted_check(job->caller.async, of_relays, where);
  if (!purges && outbox != NULL && has_answered(options->user)) check_purged(job, options, where, outbox);
}

void trilha_job_check_outbox(const trilha_job *job, const trilha_doctor_options *options,
                             const trilha_doctor_outbox *where, trilha_outbox *outbox, const trilha_error *error) {
  check_open_outbox(job, options, options, where, outbox, error);
}

static void ignore_finding(void *user, const trilha_finding *finding) {}

/* The `part` "relay" is the state of this process's relays, which asks no database. "database" is the rest, which a
 * caller may keep for a while. Without a part, both are checked. */
static void check_outbox(const trilha_job *job, const trilha_doctor_options *options,
                         const trilha_doctor_outbox *where) {
  const trilha_text part = trilha_job_text(job, "part");
  if (trilha_text_is(part, "relay")) {
    (void)trilha_hosted_check(job->caller.async, options, where);
    return;
  }
  trilha_doctor_options of_relays = *options;
  if (trilha_text_is(part, "database")) of_relays.visit = ignore_finding;
  const trilha_outbox_options opening = {where->url, where->schema, .lock_timeout_ms = TRILHA_DOCTOR_LOCK_TIMEOUT_MS};
  trilha_outbox *outbox = NULL;
  trilha_error error = {0};
  error.status = trilha_outbox_open(&opening, &outbox, &error);
  check_open_outbox(job, options, &of_relays, where, outbox, &error);
  trilha_outbox_close(outbox);
}

/* Health endpoints are often public, so the findings have no cause. A probe must not wait for Kafka either. */
static trilha_status check_health(trilha_job *job, trilha_error *error) {
  const trilha_finding_style style = {.causes = TRILHA_CAUSES_NONE, .without_actions = true};
  const char *url = trilha_job_string(job, "url");
  const bool of_server = trilha_job_flag(job, "server");
  trilha_picture picture = {0};
  trilha_doctor_options options = trilha_job_health_options(job, &picture);
  if (of_server) options.store_url = url != NULL ? url : job->caller.store_url;
  const char *schema = trilha_job_string(job, "schema");
  const trilha_doctor_outbox where = {.name = schema == NULL ? "default" : schema, .url = url, .schema = schema};
  const trilha_status status = trilha_error_copy(error, &job->invalid);
  if (status != TRILHA_OK) return status;
  if (url == NULL && schema != NULL)
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_INVALID", "schema needs url");
  if (url == NULL && job->handle == NULL) return trilha_async_refuse_without_log(error);
  if (of_server)
    trilha_doctor_run_database(&options, where.url == NULL ? NULL : &where);
  else if (where.url != NULL)
    check_outbox(job, &options, &where);
  else
    trilha_doctor_run(&options);
  TRILHA_JSON_PUT_OBJECT(&job->out, trilha_picture_view, &picture, style);
  trilha_picture_done(&picture);
  return TRILHA_OK;
}

const trilha_job_kind trilha_health_jobs[] = {
    {"checkHealth", check_health, .arguments = "url schema server part retentionOption", .without_log = true},
    {0},
};
