/* cli/service/service: the order in which the service starts, reloads and stops. */
#include "cli/service/service.h"
#include "cli/core/archive_settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "base/periodic.h"
#include "cli/kafka/settings.h"
#include "cli/service/check.h"
#include "cli/service/passwords.h"
#include "view/object.h"

static void write_metrics(void *user, trilha_buffer *out) {
  trilha_service *service = user;
  trilha_supervisor_write_metrics(service->supervisor, out);
  trilha_buffer_add_format(out,
                           "# HELP trilha_reload_refused Whether the last reload was refused.\n"
                           "# TYPE trilha_reload_refused gauge\ntrilha_reload_refused %d\n",
                           trilha_reporter_reload_refused(service->reporter) ? 1 : 0);
}

/* Each part has a handle of its own, which a restart of the part replaces. So their losses are kept here. */
static void keep_loss(trilha_service *service, const trilha_field *field) {
  char digits[24];
  snprintf(digits, sizeof digits, "%.*s", (int)field->text.size, field->text.data);
  const bool is_first = strcmp(field->name, "first_sequence") == 0;
  if (!is_first && strcmp(field->name, "last_sequence") != 0) return;
  _Atomic int64_t *bound = is_first ? &service->lost_first : &service->lost_last;
  int64_t now = strtoll(digits, NULL, 10), known = atomic_load(bound);
  while ((known == 0 || (is_first ? now < known : now > known)) && !atomic_compare_exchange_weak(bound, &known, now))
    continue;
}

static void watch_parts(void *user, const trilha_diagnostic *diagnostic) {
  trilha_service *service = user;
  const bool is_loss = strcmp(diagnostic->name, "postgres.events_lost") == 0;
  for (size_t i = 0; is_loss && i < diagnostic->field_count; i++) keep_loss(service, &diagnostic->fields[i]);
  if (service->diagnostics.emit != NULL) service->diagnostics.emit(service->diagnostics.user, diagnostic);
}

static void write_status(void *user, trilha_buffer *out) {
  trilha_service *service = user;
  const long long lost_last = atomic_load(&service->lost_last), lost_first = atomic_load(&service->lost_first);
  (void)trilha_supervisor_write_parts(service->supervisor, TRILHA_CAUSES_NONE, out);
  if (lost_last != 0) {
    trilha_json_put_name(out, "lost_events");
    trilha_json_open(out);
    trilha_json_put_sequence(out, "first_sequence", lost_first);
    trilha_json_put_sequence(out, "last_sequence", lost_last);
    trilha_json_close(out);
  }
  trilha_json_put_bool(out, "reload_refused", trilha_reporter_reload_refused(service->reporter));
}

static void write_instance(void *user, trilha_buffer *out) {
  trilha_reporter_write(((trilha_service *)user)->reporter, out);
}

/* --- starting --------------------------------------------------------------------------------------------------- */

static trilha_status open_log(trilha_service *service, bool is_first_try, trilha_error *error) {
  const trilha_options options = {.store_url = trilha_config_text(service->config, TRILHA_SETTING_STORE).data,
                                  .user = service->cli->user,
                                  .lock_timeout_ms = TRILHA_PART_MIGRATION_WAIT_MS,
                                  .diagnostics = service->diagnostics};
  bool migrates = trilha_text_is(trilha_config_text(service->config, TRILHA_SETTING_SERVE_MIGRATE), "true");
  trilha_error own = {0};
  trilha_status status = migrates ? trilha_migrate(&options, false, NULL, NULL, &own) : TRILHA_OK;
  if (status == TRILHA_OK) status = trilha_open(&options, &service->handle, &own);
  if (status == TRILHA_OK) status = trilha_cli_use_kafka(service->handle, service->config, &own);
  if (status == TRILHA_OK) status = trilha_archive_apply_settings(service->handle, service->config, NULL, &own);
  if (status == TRILHA_OK) return TRILHA_OK;
  if (status == TRILHA_NOT_FOUND && service->handle == NULL && !service->needs_log) {
    /* A store that the file names must exist, because a missing one may be a lost volume. */
    service->without_log = trilha_config_origin(service->config, TRILHA_SETTING_STORE) == TRILHA_ORIGIN_DEFAULT;
    if (service->without_log) return TRILHA_OK;
    return trilha_error_set(error, status, own.code, "%s; or set serve.event_log to false, since no part needs it",
                            own.text);
  }
  if (!service->declares_parts || (status != TRILHA_UNAVAILABLE && status != TRILHA_TIMEOUT))
    return trilha_error_copy(error, &own);
  trilha_fields fields = {0};
  trilha_fields_error(&fields, &own);
  if (is_first_try)
    trilha_emit(&service->diagnostics, TRILHA_ERROR, "serve.log_unreachable",
                "the event log is unreachable: the parts start now, and the listeners when it answers", &fields);
  return TRILHA_OK;
}

static void note_time_limits(trilha_service *service, const trilha_plan *plan) {
  for (size_t i = 0; i < plan->count; i++) {
    const trilha_planned_part *planned = plan->parts[i];
    int64_t ms = 0;
    if (planned->kind == &trilha_part_kind_worker) {
      ms = ((const trilha_config_destination *)planned->part.spec.item)->timeout_ms;
      if (ms == 0) ms = planned->part.spec.source->timeout_ms;
    }
    if (planned->kind == &trilha_part_kind_consumer)
      ms = ((const trilha_config_consumer *)planned->part.spec.item)->timeout_ms;
    if (ms > service->longest_call_ms) service->longest_call_ms = ms;
  }
}

trilha_status trilha_service_start(trilha_service *service, trilha_config *take_config, trilha_error *error) {
  trilha_plan plan = {.cli = service->cli, .config = take_config, .sink = {watch_parts, service}};
  service->config = take_config;
  trilha_status status = trilha_plan_make(&plan, error);
  service->runs_api = plan.runs_api;
  service->declares_parts = plan.declares_parts;
  service->needs_log = trilha_plan_log_user(&plan) != NULL;
  service->without_log = plan.without_log;
  if (status == TRILHA_OK) status = trilha_check_start(&plan, take_config, error);
  if (status == TRILHA_OK) status = trilha_supervisor_new(&service->supervisor, error);
  if (status == TRILHA_OK)
    status = trilha_reporter_new(service->supervisor, service->cli->config_path, service->file, &service->diagnostics,
                                 &service->reporter, error);
  if (status == TRILHA_OK) trilha_reporter_watch_files(service->reporter, take_config);
  if (status == TRILHA_OK && !service->without_log) status = open_log(service, true, error);
  if (status == TRILHA_OK) {
    trilha_reporter_set_partial(service->reporter, plan.is_partial);
    note_time_limits(service, &plan);
    trilha_supervisor_apply(service->supervisor, &plan, service->config);
    /* Whoever sees the service ready may enqueue and publish at once. */
    status = trilha_supervisor_await_setup(service->supervisor, error);
  }
  trilha_plan_done(&plan);
  return status;
}

static bool awaits_log(const trilha_service *service) {
  return service->handle == NULL && !service->without_log;
}

trilha_status trilha_service_listen(trilha_service *service, trilha_error *error) {
  trilha_status status = awaits_log(service) ? open_log(service, false, error) : TRILHA_OK;
  if (awaits_log(service)) return status;
  const trilha_serve_options options = {
      .handle = service->handle,
      .config = service->config,
      .diagnostics = service->diagnostics,
      .without_api = !service->runs_api,
      .extra = {write_metrics, write_status, write_instance, trilha_reporter_name(service->reporter), service}};
  status = trilha_serve_start(&options, &service->server, error);
  return status == TRILHA_OK ? trilha_reporter_start(service->reporter, service->handle, service->server, error)
                             : status;
}

/* --- reloading -------------------------------------------------------------------------------------------------- */

static bool has_changed(const trilha_config *a, const trilha_config *b, trilha_setting setting) {
  if (setting == TRILHA_SETTING_STORE &&
      trilha_only_password_differs(trilha_config_text(a, setting), trilha_config_text(b, setting)))
    return false;
  size_t count = 0, other_count = 0;
  const trilha_text *list = trilha_config_list(a, setting, &count),
                    *other = trilha_config_list(b, setting, &other_count);
  for (size_t i = 0; count == other_count && i < count; i++)
    if (!trilha_text_equal(list[i], other[i])) return true;
  return count != other_count || !trilha_text_equal(trilha_config_text(a, setting), trilha_config_text(b, setting));
}

static void warn_of_restart(const trilha_service *service, const char *setting) {
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "setting", setting);
  trilha_emit(&service->diagnostics, TRILHA_WARNING, "serve.restart_needed",
              "a changed setting takes effect only after a restart", &fields);
}

static void warn_of_fixed_settings(const trilha_service *service, const trilha_plan *plan) {
  static const char *const fixed[] = {"store",
                                      "dead_letters.",
                                      "serve.alerts.",
                                      "serve.event_log",
                                      "serve.limits.",
                                      "serve.api.address",
                                      "serve.api.port",
                                      "serve.api.requests_per_minute",
                                      "serve.api.burst",
                                      "serve.api.reprocess_wait_ms",
                                      "serve.status.address",
                                      "serve.status.port",
                                      "serve.status.tenant_metrics",
                                      "serve.access.jwks_",
                                      "proxy."};
  for (trilha_setting s = 0; s < TRILHA_SETTING_COUNT; s++)
    for (size_t i = 0; i < sizeof fixed / sizeof fixed[0]; i++)
      if (strncmp(trilha_setting_name(s), fixed[i], strlen(fixed[i])) == 0 &&
          has_changed(service->config, plan->config, s))
        warn_of_restart(service, trilha_setting_name(s));
  if (plan->runs_api != service->runs_api) warn_of_restart(service, "serve.api");
}

/* On a handle of its own, because the reload may still be refused. */
static trilha_status try_archive_settings(const trilha_service *service, const trilha_config *config,
                                          trilha_error *error) {
  const trilha_options options = {.store_url = trilha_config_text(service->config, TRILHA_SETTING_STORE).data,
                                  .user = service->cli->user};
  trilha *handle = NULL;
  if (service->without_log || trilha_archive_section(config) == NULL) return TRILHA_OK;
  trilha_status status = trilha_open(&options, &handle, error);
  if (status == TRILHA_OK) status = trilha_archive_apply_settings(handle, config, NULL, error);
  trilha_close(handle);
  return status;
}

static trilha_status prepare(trilha_service *service, trilha_plan *plan, trilha_error *error) {
  plan->without_log = service->without_log;
  trilha_status status = trilha_plan_make(plan, error);
  if (status != TRILHA_OK) return status;
  /* The parts would use another log than the API. */
  if (plan->count > 0 && has_changed(service->config, plan->config, TRILHA_SETTING_STORE))
    return trilha_error_set(error, TRILHA_INVALID, "CONFIG_INVALID", "store has changed, which needs a restart");
  /* The remaining steps need the database, which may refuse the old password already. */
  status = trilha_apply_passwords(plan->config, &service->diagnostics, error);
  if (status != TRILHA_OK) return status;
  if (service->server == NULL)
    return trilha_error_set(error, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE",
                            "a reload is audited in the event log, which is unreachable");
  status = try_archive_settings(service, plan->config, error);
  if (status == TRILHA_OK) status = trilha_supervisor_validate(service->supervisor, plan, error);
  return status == TRILHA_OK ? trilha_supervisor_announce(service->supervisor, plan, true, error) : status;
}

void trilha_service_reload(trilha_service *service, trilha_config *config, trilha_file_digest file,
                           const trilha_error *unloaded) {
  trilha_plan plan = {.cli = service->cli, .config = config, .sink = {watch_parts, service}};
  trilha_error error = {0};
  trilha_reporter_begin_reload(service->reporter);
  trilha_status status = config == NULL ? trilha_error_copy(&error, unloaded) : prepare(service, &plan, &error);
  if (status == TRILHA_OK) {
    status = trilha_serve_reload(service->server, config, trilha_text_of(service->cli->user), &error); /* it logs */
  } else {
    trilha_fields fields = {0};
    trilha_fields_error(&fields, &error);
    trilha_emit(&service->diagnostics, TRILHA_ERROR, "serve.reload_failed", "the old configuration stays", &fields);
  }
  if (status == TRILHA_OK) {
    if (!service->without_log && trilha_archive_apply_settings(service->handle, config, NULL, NULL) != TRILHA_OK)
      warn_of_restart(service, "archive");
    warn_of_fixed_settings(service, &plan);
    trilha_reporter_set_partial(service->reporter, plan.is_partial);
    trilha_reporter_watch_files(service->reporter, config);
    note_time_limits(service, &plan);
    /* First, so that no route goes between a worker's end and its successor's start. */
    (void)!trilha_supervisor_announce(service->supervisor, &plan, false, NULL);
    trilha_supervisor_apply(service->supervisor, &plan, config);
  }
  trilha_reporter_end_reload(service->reporter, file, status == TRILHA_OK ? NULL : &error);
  trilha_plan_done(&plan);
}

/* --- stopping --------------------------------------------------------------------------------------------------- */

/* Calls into a frozen database cannot be interrupted, and every part is safe against a crash. */
static trilha_interval abandon_work(void *user) {
  const trilha_service *service = user;
  trilha_emit(&service->diagnostics, TRILHA_WARNING, "serve.stop_forced",
              "the grace period is over, so the service exits now; work whose result is not stored will be repeated",
              NULL);
  _exit(service->exit_status);
}

static int64_t grace_ms(const trilha_service *service) {
  enum { STORE_RESULTS_MS = 5000 };
  const int64_t requests_ms = trilha_config_number(service->config, TRILHA_SETTING_LIMITS_STOP_MS);
  return (requests_ms > service->longest_call_ms ? requests_ms : service->longest_call_ms) + STORE_RESULTS_MS;
}

void trilha_service_done(trilha_service *service, int exit_status) {
  trilha_periodic limit;
  trilha_periodic_init(&limit, abandon_work, service);
  service->exit_status = exit_status;
  if (service->config != NULL) (void)!trilha_periodic_start(&limit, grace_ms(service), "cannot limit the stop", NULL);
  if (service->supervisor != NULL) trilha_supervisor_stop(service->supervisor);
  trilha_reporter_stop(service->reporter);
  trilha_serve_stop(service->server);
  trilha_supervisor_free(service->supervisor);
  trilha_reporter_free(service->reporter);
  trilha_close(service->handle);
  trilha_periodic_done(&limit);
  trilha_config_free(service->config);
}
