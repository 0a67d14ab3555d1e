/* The job that runs the doctor's quick checks on the bus's log, or with "store" on its database server. */
#include "addon.h"
#include "doctor/picture.h"
#include "view/object.h"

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
  const trilha_status status = trilha_error_copy(error, &job->arguments.error);
  if (status != TRILHA_OK) return status;
  if (options.store_url == NULL)
    trilha_doctor_run(&options);
  else
    trilha_doctor_run_database(&options, NULL);
  TRILHA_VIEW_OBJECT(&job->out, trilha_picture_view, &picture, style);
  trilha_picture_done(&picture);
  return TRILHA_OK;
}
