/* cli/service/archive_part: archives closed months at the configured interval. */
#include "base/diagnostics.h"
#include "base/error.h"
#include "cli/core/archive_settings.h"
#include "cli/service/part.h"

static trilha_status plan_archive(trilha_plan *plan, const trilha_config *config, trilha_error *error) {
  const trilha_config_node *archive = trilha_config_section(config, "archive");
  const trilha_part_spec spec = {
      .name = "log", .settings = archive, .interval_ms = trilha_node_number(archive, "interval_s") * 1000};
  if (trilha_node_text(archive, "to") == NULL || spec.interval_ms == 0) return TRILHA_OK;
  static const char *const periods[] = {"ids_days", "sequences_days"};
  for (size_t i = 0; i < sizeof periods / sizeof periods[0]; i++) {
    const int64_t ms = trilha_node_number(archive, periods[i]) * 86400000;
    if (ms != 0 && ms < TRILHA_ARCHIVE_IDS_MS_MIN)
      return trilha_error_set(error, TRILHA_USAGE, "ARCHIVE_SETTING_INVALID", "archive.%s must be at least 7, or 0",
                              periods[i]);
  }
  const trilha_status status =
      trilha_archive_check_sequences(trilha_node_number(archive, "sequences_days") * 86400000, config, error);
  return status == TRILHA_OK ? trilha_plan_add(plan, &spec, error) : status;
}

static bool should_stop(void *user) {
  return trilha_part_step(user);
}

static trilha_status log_part(void *user, const trilha_archive_part *archived) {
  const trilha_part *part = user;
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "location", archived->location);
  trilha_fields_string(&fields, "file", archived->file);
  trilha_fields_i64(&fields, "events", archived->events);
  if (strcmp(archived->state, "expired") == 0)
    trilha_emit(&part->diagnostics, TRILHA_INFO, "serve.ids_expired", "the ids of archived events have expired",
                &fields);
  else
    trilha_emit(&part->diagnostics, TRILHA_INFO, "serve.archived", "events were moved to the archive", &fields);
  return TRILHA_OK;
}

static trilha_status log_notice(void *user, const trilha_archive_notice *notice) {
  const trilha_part *part = user;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "reason", notice->text);
  if (strcmp(notice->kind, "awaited") == 0)
    trilha_emit(&part->diagnostics, TRILHA_WARNING, "serve.ids_awaited", "a consumer keeps ids from expiring", &fields);
  if (strcmp(notice->kind, "unmarked") == 0)
    trilha_emit(&part->diagnostics, TRILHA_WARNING, "serve.archive_unmarked", "the archive has no marker", &fields);
  return TRILHA_OK;
}

static trilha_status run_archive(trilha_part *part, trilha_error *error) {
  const char *owner = trilha_node_text(part->spec.settings, "store");
  const trilha_options options = {
      .store_url = owner != NULL ? owner : trilha_config_text(part->config, TRILHA_SETTING_STORE).data,
      .user = part->user,
      .diagnostics = part->diagnostics};
  char before[TRILHA_TIMESTAMP_SIZE];
  trilha_archive_job job = trilha_archive_configured_job(part->config, before);
  job.visit = log_part;
  job.notice = log_notice;
  job.should_stop = should_stop;
  job.user = part;
  trilha *handle = NULL;
  trilha_status status = trilha_open(&options, &handle, error);
  if (status == TRILHA_OK) status = trilha_archive_apply_settings(handle, part->config, NULL, error);
  if (status == TRILHA_OK) status = trilha_archive_run(handle, &job, error);
  trilha_close(handle);
  return status == TRILHA_CANCELLED ? TRILHA_OK : status;
}

const trilha_part_kind trilha_part_kind_archive = {
    .name = "archive", .plan = plan_archive, .run = run_archive, .step_limit_s = 300};
