/* cli/service/purge_part: purges a source at its interval, unless another instance has. */
#include "base/diagnostics.h"
#include "cli/service/part.h"
#include "sources/source_check.h"
#include "view/purge.h"

static trilha_status plan_purges(trilha_plan *plan, const trilha_config *config, trilha_error *error) {
  size_t count = 0;
  const trilha_config_source *sources = trilha_config_outboxes(config, &count);
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    int64_t interval_s = trilha_node_number(trilha_config_source_node(config, &sources[i]), "purge_interval_s");
    const trilha_part_spec spec = {
        .name = sources[i].name.data, .source = &sources[i], .interval_ms = interval_s * 1000};
    if (interval_s > 0) status = trilha_plan_add(plan, &spec, error);
  }
  return status;
}

static trilha_status check_retention(trilha_part *part, trilha_error *error) {
  return trilha_source_check_retention(part->spec.source, error);
}

static bool goes_on(void *user, const trilha_purged *so_far) {
  return !trilha_part_step(user);
}

static trilha_status run_purge(trilha_part *part, trilha_error *error) {
  const trilha_outbox_options where = trilha_part_outbox(part);
  trilha_purge_options retention = {.user = trilha_text_of(part->user),
                                    .reason = TRILHA_TEXT("scheduled purge"),
                                    .interval_ms = part->spec.interval_ms};
  trilha_outbox *outbox = NULL;
  trilha_purged r = {0};
  trilha_source_purge(part->spec.source, &retention);
  trilha_status status = trilha_outbox_open(&where, &outbox, error);
  if (status == TRILHA_OK) status = trilha_outbox_purge(outbox, &retention, goes_on, part, &r, error);
  trilha_outbox_close(outbox);
  trilha_fields fields = {0};
  if (trilha_view_purged_fields(&fields, &r))
    trilha_emit(&part->diagnostics, TRILHA_INFO, "serve.purged", "a scheduled purge deleted rows", &fields);
  return status;
}

const trilha_part_kind trilha_part_kind_purge = {
    .name = "purge", .plan = plan_purges, .open = check_retention, .run = run_purge, .step_limit_s = 30};
