/* cli/service/plan: asks each kind for its parts, and keeps those that this instance runs. */
#include "cli/service/plan.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#include "access/token.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/url_pairs.h"
#include "cli/core/archive_settings.h"
#include "cli/core/sealing.h"
#include "cli/core/telemetry.h"
#include "cli/kafka/settings.h"
#include "cli/subject/records.h"

enum { FIELDS_MAX = 32 };

static const char API[] = "api";

/* --- what a part may call --------------------------------------------------------------------------------------- */

/* A part that retries by itself stays running, and only its log says what it meets. */
static void remember_error(trilha_planned_part *planned, const trilha_diagnostic *diagnostic) {
  if (diagnostic->level != TRILHA_WARNING && diagnostic->level != TRILHA_ERROR) return;
  trilha_error error = {0};
  for (const trilha_field *f = diagnostic->fields; f != NULL && f < diagnostic->fields + diagnostic->field_count; f++) {
    if (strcmp(f->name, "code") == 0) snprintf(error.code, sizeof error.code, "%.*s", (int)f->text.size, f->text.data);
    if (strcmp(f->name, "error") == 0) snprintf(error.text, sizeof error.text, "%.*s", (int)f->text.size, f->text.data);
  }
  /* The errors of single sends and handler calls, and those of telemetry, stop nothing. */
  if (error.text[0] == '\0' || fnmatch("webhook.*", diagnostic->name, 0) == 0 ||
      fnmatch("event.*", diagnostic->name, 0) == 0 || fnmatch("otlp.*", diagnostic->name, 0) == 0)
    return;
  pthread_mutex_lock(&planned->mutex);
  planned->retried = error;
  planned->retried_us = trilha_clock_wall_us();
  pthread_mutex_unlock(&planned->mutex);
}

static void emit_with_name(void *user, const trilha_diagnostic *diagnostic) {
  trilha_planned_part *planned = user;
  remember_error(planned, diagnostic);
  if (planned->sink.emit == NULL) return;
  trilha_field fields[FIELDS_MAX] = {{"part", trilha_text_of(planned->part.name), false}};
  trilha_diagnostic named = *diagnostic;
  named.fields = fields;
  named.field_count = 1;
  for (size_t i = 0; i < diagnostic->field_count && named.field_count < FIELDS_MAX; i++)
    fields[named.field_count++] = diagnostic->fields[i];
  planned->sink.emit(planned->sink.user, &named);
}

bool trilha_part_stopping(const trilha_part *part) {
  return atomic_load(&((const trilha_planned_part *)part)->stopping);
}

bool trilha_part_step(trilha_part *part) {
  atomic_store(&((trilha_planned_part *)part)->stepped_ns, trilha_clock_monotonic_ns());
  return trilha_part_stopping(part);
}

trilha_status trilha_part_open_own_log(const trilha_part *part, trilha **ret_log, trilha_error *error) {
  if (part->foreground != NULL) {
    pthread_mutex_lock(&part->foreground->cli_lock);
    const trilha_status found = trilha_cli_open_log_of_outbox(part->foreground->cli, ret_log, error);
    pthread_mutex_unlock(&part->foreground->cli_lock);
    return found;
  }
  const trilha_options options = {.store_url = trilha_config_text(part->config, TRILHA_SETTING_STORE).data,
                                  .keyring = trilha_config_text(part->config, TRILHA_SETTING_KEYRING).data,
                                  .user = part->user,
                                  .diagnostics = part->diagnostics};
  trilha_status status = trilha_cli_open_with_telemetry(&options, part->config, ret_log, error);
  if (status == TRILHA_OK) status = trilha_cli_use_sealing(*ret_log, part->config, error);
  if (status == TRILHA_OK) status = trilha_cli_use_kafka(*ret_log, part->config, error);
  return status == TRILHA_OK ? trilha_archive_apply_settings(*ret_log, part->config, NULL, error) : status;
}

trilha_status trilha_part_open_log(trilha_part *part, trilha_error *error) {
  if (part->log != NULL) return TRILHA_OK;
  if (part->foreground == NULL) return trilha_part_open_own_log(part, &part->log, error);
  part->log = part->foreground->log;
  return TRILHA_OK;
}

trilha_outbox_options trilha_part_outbox(const trilha_part *part) {
  return (trilha_outbox_options){
      .url = part->spec.source->store.data, .schema = part->spec.source->schema.data, .diagnostics = part->diagnostics};
}

trilha_status trilha_planned_open(trilha_planned_part *planned, trilha_error *error) {
  return planned->kind->open == NULL || planned->part.state != NULL ? TRILHA_OK
                                                                    : planned->kind->open(&planned->part, error);
}

void trilha_planned_close(trilha_planned_part *planned) {
  if (planned->kind->close != NULL && planned->part.state != NULL) planned->kind->close(&planned->part);
  planned->part.state = NULL;
  /* The handle knows which events it has acknowledged, and so reports those that a failover has lost. */
  if (atomic_load(&planned->part.runs_again)) return;
  if (planned->part.foreground == NULL) trilha_close(planned->part.log);
  planned->part.log = NULL;
}

void trilha_planned_free(trilha_planned_part *planned) {
  if (planned == NULL) return;
  trilha_planned_close(planned);
  pthread_mutex_destroy(&planned->mutex);
  free(planned);
}

/* --- digests ---------------------------------------------------------------------------------------------------- */

/* Chains `text` into the digest, so that no buffer has to collect secrets. */
static void mix(unsigned char digest[TRILHA_SHA256_SIZE], trilha_text text) {
  unsigned char pair[2 * TRILHA_SHA256_SIZE];
  memcpy(pair, digest, TRILHA_SHA256_SIZE);
  trilha_sha256(text.data == NULL ? TRILHA_TEXT("") : text, pair + TRILHA_SHA256_SIZE);
  trilha_sha256((trilha_text){(const char *)pair, sizeof pair}, digest);
}

static void mix_file(unsigned char digest[TRILHA_SHA256_SIZE], const char *path) {
  TRILHA_BUFFER_SCOPED content = {0};
  bool is_private = false;
  if (trilha_key_file_read(path, &content, &is_private, NULL) == TRILHA_OK) mix(digest, trilha_buffer_text(&content));
  if (content.data != NULL) explicit_bzero(content.data, content.size);
}

static void mix_node(unsigned char digest[TRILHA_SHA256_SIZE], const trilha_config_node *node) {
  if (node == NULL) return;
  mix(digest, trilha_text_of(node->name));
  mix(digest, trilha_text_of(node->text));
  if (node->text != NULL && node->opens != NULL && strcmp(node->opens, "program") != 0) mix_file(digest, node->text);
  for (size_t i = 0; i < node->count; i++) mix_node(digest, &node->children[i]);
  mix(digest, TRILHA_TEXT("end"));
}

/* A new password reaches a running part by itself, and a restart would close connections that still work. */
static void mix_store(unsigned char digest[TRILHA_SHA256_SIZE], trilha_text url) {
  trilha_url_pairs pairs = {0};
  if (trilha_url_split(url, &pairs, NULL) == TRILHA_OK) {
    mix(digest, (trilha_text){(const char *)&pairs.dialect, sizeof pairs.dialect});
    for (trilha_url_pair pair = {0}; trilha_url_next_pair(&pairs, &pair);) {
      mix(digest, trilha_text_of(pair.name));
      if (!trilha_url_is_password(pair.name) || *pair.value == '\0') mix(digest, trilha_text_of(pair.value));
    }
  } else {
    mix(digest, url);
  }
  trilha_url_pairs_done(&pairs);
}

static void mix_source(unsigned char digest[TRILHA_SHA256_SIZE], const trilha_part *part) {
  const trilha_config_node *node = trilha_config_source_node(part->config, part->spec.source);
  mix_store(digest, part->spec.source->store);
  for (size_t i = 0; node != NULL && i < node->count; i++)
    if (strcmp(node->children[i].name, "store") != 0) mix_node(digest, &node->children[i]);
}

static void take_digest(trilha_planned_part *planned) {
  const trilha_part *part = &planned->part;
  mix_node(planned->digest, part->spec.settings);
  mix_node(planned->digest, part->spec.related);
  if (part->spec.source != NULL) mix_source(planned->digest, part);
  if (part->spec.source != NULL && part->spec.source->counts_attempts) mix(planned->digest, TRILHA_TEXT("attempts"));
  mix_node(planned->digest, trilha_config_section(part->config, "telemetry"));
  mix_node(planned->digest, trilha_config_section(part->config, "kafka"));
  mix_node(planned->digest, trilha_config_section(part->config, "proxy"));
  mix_node(planned->digest, trilha_node_member(trilha_archive_section(part->config), "to"));
  mix_node(planned->digest, trilha_node_member(trilha_archive_section(part->config), "s3"));
  mix(planned->digest, trilha_config_text(part->config, TRILHA_SETTING_KEYRING));
  mix(planned->digest, trilha_config_text(part->config, TRILHA_SETTING_KEY_DATABASE));
  mix(planned->digest, trilha_config_text(part->config, TRILHA_SETTING_ERASURE_LEDGER));
  mix(planned->digest, trilha_config_text(part->config, TRILHA_SETTING_SERVE_MIGRATE));
}

/* --- planning --------------------------------------------------------------------------------------------------- */

/* False: it is too long. */
static bool write_name(char out[TRILHA_PART_NAME_SIZE], const trilha_part_kind *kind, const char *name,
                       const char *detail) {
  const int size = snprintf(out, TRILHA_PART_NAME_SIZE, "%s/%s%s%s", kind->name, name, detail == NULL ? "" : "/",
                            detail == NULL ? "" : detail);
  return size >= 0 && size < TRILHA_PART_NAME_SIZE;
}

trilha_status trilha_plan_add(trilha_plan *plan, const trilha_part_spec *spec, trilha_error *error) {
  trilha_planned_part **parts = reallocarray(plan->parts, plan->count + 1, sizeof(trilha_planned_part *));
  if (parts == NULL) return trilha_error_no_memory(error);
  plan->parts = parts;
  trilha_planned_part *planned = calloc(1, sizeof *planned);
  if (planned == NULL) return trilha_error_no_memory(error);
  parts[plan->count++] = planned;
  pthread_mutex_init(&planned->mutex, NULL);
  planned->kind = plan->kind;
  planned->sink = plan->sink;
  trilha_part *part = &planned->part;
  *part = (trilha_part){.spec = *spec,
                        .config = plan->config,
                        .diagnostics = {emit_with_name, planned},
                        .user = plan->cli->user,
                        .cli = plan->cli,
                        .foreground = plan->foreground};
  if (plan->foreground != NULL) { /* it is never reloaded, and its log lines need no name */
    part->diagnostics = plan->sink;
    return TRILHA_OK;
  }
  if (!write_name(part->name, plan->kind, spec->name, spec->detail))
    return trilha_error_set(error, TRILHA_INVALID, "CONFIG_INVALID", "the name of a %s is longer than %zu bytes",
                            plan->kind->name, sizeof part->name - 1);
  for (size_t i = 0; i + 1 < plan->count; i++)
    if (strcmp(parts[i]->part.name, part->name) == 0)
      return trilha_error_set(error, TRILHA_INVALID, "CONFIG_INVALID", "%s is declared twice", part->name);
  take_digest(planned);
  return TRILHA_OK;
}

static bool matches(const char *pattern, const char *name) {
  return fnmatch(pattern, name, FNM_LEADING_DIR) == 0;
}

static bool is_listed(const trilha_config *config, trilha_setting setting, const char *name) {
  size_t count = 0;
  const trilha_text *patterns = trilha_config_list(config, setting, &count);
  for (size_t i = 0; i < count; i++)
    if (matches(patterns[i].data, name)) return true;
  return count == 0 && setting == TRILHA_SETTING_SERVE_ONLY;
}

static bool is_selected(const trilha_config *config, const char *name) {
  return is_listed(config, TRILHA_SETTING_SERVE_ONLY, name) && !is_listed(config, TRILHA_SETTING_SERVE_SKIP, name);
}

bool trilha_plan_selects(const trilha_config *config, const trilha_part_kind *kind, const char *name,
                         const char *detail) {
  char whole[TRILHA_PART_NAME_SIZE];
  return write_name(whole, kind, name, detail) && is_selected(config, whole);
}

/* A misspelt pattern would silently run a part that should be off, or the reverse. */
static trilha_status check_patterns(const trilha_plan *plan, trilha_setting setting, trilha_error *error) {
  size_t count = 0;
  const trilha_text *patterns = trilha_config_list(plan->config, setting, &count);
  for (size_t i = 0; i < count; i++) {
    bool known = matches(patterns[i].data, API);
    for (size_t k = 0; !known && trilha_part_kinds[k] != NULL; k++)
      known = matches(patterns[i].data, trilha_part_kinds[k]->name);
    for (size_t k = 0; !known && k < plan->count; k++) known = matches(patterns[i].data, plan->parts[k]->part.name);
    if (known) continue;
    TRILHA_BUFFER_SCOPED names = {0};
    for (size_t k = 0; k < plan->count; k++) trilha_buffer_add_format(&names, ", %s", plan->parts[k]->part.name);
    return trilha_error_set(error, TRILHA_INVALID, "CONFIG_INVALID", "%s: '%s' matches no part; the parts are %s%s",
                            trilha_setting_name(setting), patterns[i].data, API, trilha_buffer_text(&names).data);
  }
  return TRILHA_OK;
}

/* A file that declares other parts may do without the API. */
static bool configures_api(const trilha_config *config) {
  size_t keys = 0, allowed = 0, count = 0;
  trilha_config_list(config, TRILHA_SETTING_ACCESS_KEYS, &keys);
  trilha_config_list(config, TRILHA_SETTING_API_ALLOW, &allowed);
  const trilha_config_source *sources = trilha_config_outboxes(config, &count);
  for (size_t i = 0; i < count; i++)
    if (sources[i].callback_count > 0) return true;
  if (trilha_config_section(config, "console") != NULL) return true;
  return keys > 0 || allowed > 0 || trilha_config_text(config, TRILHA_SETTING_ACCESS_JWKS_URL).data != NULL;
}

const char *trilha_plan_log_user(const trilha_plan *plan) {
  for (size_t i = 0; i < plan->count; i++) {
    const trilha_planned_part *planned = plan->parts[i];
    const trilha_part_spec *spec = &planned->part.spec;
    const bool sends_to_log =
        planned->kind == &trilha_part_kind_worker && trilha_node_member(spec->settings, "log") != NULL;
    if (sends_to_log || (spec->source == NULL && !planned->kind->is_implicit)) return planned->part.name;
  }
  return plan->runs_api ? API : NULL;
}

trilha_status trilha_plan_make(trilha_plan *plan, trilha_error *error) {
  trilha_status status = TRILHA_OK;
  plan->without_log |= trilha_text_is(trilha_config_text(plan->config, TRILHA_SETTING_SERVE_EVENT_LOG), "false");
  for (size_t i = 0; status == TRILHA_OK && trilha_part_kinds[i] != NULL; i++) {
    plan->kind = trilha_part_kinds[i];
    status = plan->kind->plan(plan, plan->config, error);
  }
  if (status == TRILHA_OK) status = check_patterns(plan, TRILHA_SETTING_SERVE_ONLY, error);
  if (status == TRILHA_OK) status = check_patterns(plan, TRILHA_SETTING_SERVE_SKIP, error);
  if (status != TRILHA_OK) return status;
  for (size_t i = 0; i < plan->count; i++)
    plan->declares_parts = plan->declares_parts || !plan->parts[i]->kind->is_implicit;
  plan->configures_api = configures_api(plan->config);
  plan->runs_api = is_selected(plan->config, API) && (!plan->declares_parts || plan->configures_api);
  size_t kept = 0;
  for (size_t i = 0; i < plan->count; i++) {
    if (is_selected(plan->config, plan->parts[i]->part.name))
      plan->parts[kept++] = plan->parts[i];
    else
      trilha_planned_free(plan->parts[i]);
  }
  plan->is_partial = kept < plan->count;
  plan->count = kept;
  const char *log_user = plan->without_log ? trilha_plan_log_user(plan) : NULL;
  if (log_user == NULL) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_INVALID, "CONFIG_INVALID",
                          "the part %s needs the event log: remove the part, or start the service with a log and "
                          "without serve.event_log: false",
                          log_user);
}

void trilha_plan_done(trilha_plan *plan) {
  for (size_t i = 0; i < plan->count; i++) trilha_planned_free(plan->parts[i]);
  free((void *)plan->parts);
  plan->parts = NULL;
  plan->count = 0;
}
