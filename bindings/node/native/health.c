/* The job that runs the doctor's quick checks on the bus's log, or with "url" on an outbox. With "store", it checks the
 * database server of either. */
#include "addon.h"
#include "doctor/picture.h"
#include "view/object.h"

static void check_outbox(const trilha_doctor_options *options, const trilha_doctor_outbox *where) {
  const trilha_outbox_options opening = {where->url, where->schema, .lock_timeout_ms = TRILHA_DOCTOR_LOCK_TIMEOUT_MS};
  trilha_outbox *outbox = NULL;
  trilha_error error = {0};
  error.status = trilha_outbox_open(&opening, &outbox, &error);
  trilha_doctor_run_outbox(options, where, outbox, &error);
  trilha_outbox_close(outbox);
}

/* Health endpoints are often public, so the findings have no cause. A probe must not wait for Kafka either. */
trilha_status node_job_check_health(node_job *job, trilha_error *error) {
  const trilha_finding_style style = {.causes = TRILHA_CAUSES_NONE, .without_actions = true};
  trilha_picture picture = {0};
  const trilha_doctor_options options = {.store_url = node_string(&job->arguments, "store"),
                                         .log = job->handle,
                                         .without_outboxes = true,
                                         .without_databases = true,
                                         .without_brokers = true,
                                         .old_transaction_s = -1,
                                         .quick = true,
                                         .visit = trilha_picture_add,
                                         .user = &picture};
  const char *schema = node_string(&job->arguments, "schema");
  const trilha_doctor_outbox where = {
      .name = schema == NULL ? "default" : schema, .url = node_string(&job->arguments, "url"), .schema = schema};
  const trilha_status status = trilha_error_copy(error, &job->arguments.error);
  if (status != TRILHA_OK) return status;
  if (options.store_url != NULL)
    trilha_doctor_run_database(&options, where.url == NULL ? NULL : &where);
  else if (where.url != NULL)
    check_outbox(&options, &where);
  else
    trilha_doctor_run(&options);
  TRILHA_VIEW_OBJECT(&job->out, trilha_picture_view, &picture, style);
  trilha_picture_done(&picture);
  return TRILHA_OK;
}
