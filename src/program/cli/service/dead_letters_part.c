/* cli/service/dead_letters_part: deletes old resolved dead letters. */
#include "base/diagnostics.h"
#include "cli/service/part.h"
#include "trilha/repair.h"

enum { INTERVAL_MS = 3600000, DAY_MS = 86400000 };

static trilha_status plan_purge(trilha_plan *plan, const trilha_config *config, trilha_error *error) {
  const trilha_part_spec spec = {
      .name = "log", .settings = trilha_config_section(config, "dead_letters"), .interval_ms = INTERVAL_MS};
  return trilha_config_number(config, TRILHA_SETTING_DEAD_LETTERS_RESOLVED_DAYS) == 0
             ? TRILHA_OK
             : trilha_plan_add(plan, &spec, error);
}

static bool should_stop(void *user) {
  return trilha_part_stopping(user);
}

static trilha_status run_purge(trilha_part *part, trilha_error *error) {
  const trilha_options where = {.store_url = trilha_config_text(part->config, TRILHA_SETTING_STORE).data,
                                .user = part->user,
                                .diagnostics = part->diagnostics};
  const trilha_dead_letter_purge_options options = {
      .resolved_ms = trilha_config_number(part->config, TRILHA_SETTING_DEAD_LETTERS_RESOLVED_DAYS) * DAY_MS,
      .should_stop = should_stop,
      .user = part};
  trilha *handle = NULL;
  trilha_fields fields = {0};
  int64_t count = 0;
  trilha_status status = trilha_open(&where, &handle, error);
  if (status == TRILHA_OK) status = trilha_dead_letters_purge(handle, &options, &count, error);
  trilha_close(handle);
  trilha_fields_i64(&fields, "dead_letters", count);
  if (count > 0)
    trilha_emit(&part->diagnostics, TRILHA_INFO, "serve.dead_letters_purged", "resolved dead letters were deleted",
                &fields);
  return status;
}

const trilha_part_kind trilha_part_kind_dlq = {.name = "dlq", .plan = plan_purge, .run = run_purge};
