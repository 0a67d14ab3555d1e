/* cli/service/partition_part: maintains the partitions of a PostgreSQL log. It also runs on a plain log, which may be
 * converted at any time. */
#include "base/diagnostics.h"
#include "base/store_url.h"
#include "cli/service/plan.h"
#include "trilha/partition.h"

enum { INTERVAL_MS = 600000 }; /* well inside the hour by which a month's partition opens early */

static trilha_status plan_maintenance(trilha_plan *plan, const trilha_config *config, trilha_error *error) {
  const trilha_part_spec spec = {.name = "log", .interval_ms = INTERVAL_MS};
  const trilha_text store = trilha_config_text(config, TRILHA_SETTING_STORE);
  if (plan->without_log || store.data == NULL || trilha_store_url_kind(store) != TRILHA_STORE_KIND_POSTGRES)
    return TRILHA_OK;
  return trilha_plan_add(plan, &spec, error);
}

static trilha_status log_step(void *user, const trilha_partition_step *step) {
  const trilha_part *part = user;
  trilha_fields fields = {0};
  if (step->subject.data != NULL && strcmp(step->name, "kept") != 0) { /* which changes nothing: doctor reports it */
    trilha_fields_string(&fields, "step", step->name);
    trilha_fields_text(&fields, "partition", step->subject);
    trilha_emit(&part->diagnostics, TRILHA_INFO, "serve.partition_changed", "maintenance changed a partition", &fields);
  }
  return trilha_part_stopping(part) ? TRILHA_CANCELLED : TRILHA_OK;
}

static trilha_status run_maintenance(trilha_part *part, trilha_error *error) {
  const trilha_options options = {.store_url = trilha_config_text(part->config, TRILHA_SETTING_STORE).data,
                                  .user = part->user};
  const trilha_partition_job job = {.visit = log_step, .user = part};
  trilha *handle = NULL;
  trilha_status status = trilha_open(&options, &handle, error);
  if (status == TRILHA_OK) status = trilha_log_maintain(handle, &job, error);
  trilha_close(handle);
  return status == TRILHA_CANCELLED ? TRILHA_OK : status;
}

const trilha_part_kind trilha_part_kind_partitions = {
    .name = "partitions", .plan = plan_maintenance, .run = run_maintenance, .is_implicit = true};
