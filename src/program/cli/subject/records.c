/* cli/subject/records: prints what a search or an erasure found, and applies recorded erasures to outboxes. */
#include "cli/subject/records.h"
#include <stdlib.h>

#include "base/error.h"
#include "cli/core/archive_settings.h"
#include "cli/core/sealing.h"
#include "cli/serve/serve_internal.h"

/* clang-format off */
#define SAY_SWEPT        "erasures applied to outboxes: %lld", "apagamentos aplicados a outboxes: %lld"
#define SAY_NO_SOURCES_READ "not covered: the outboxes of the section `sources`; correct it, and run this again", \
                         "não coberto: os outboxes da seção `sources`; corrija-a e execute de novo"
#define SAY_NO_LOG       "erasures could not be checked against the log: if people were ever erased, run `trilha subject reapply` before the workers start", \
                         "os apagamentos não puderam ser conferidos com o log: se alguém já foi apagado, execute `trilha subject reapply` antes dos workers"
#define SAY_STILL_HELD   "the outbox %s may still hold payloads of erased people: run `trilha subject reapply` before its workers start", \
                         "o outbox %s ainda pode ter payloads de pessoas apagadas: execute `trilha subject reapply` antes dos seus workers"
/* clang-format on */

void trilha_cli_subject_sources(trilha_cli *cli, trilha_subject_record_visit visit, void *user,
                                trilha_cli_subject_scope *ret) {
  ret->config = NULL;
  /* A script may run without the variables that this section uses. */
  ret->lacks_sources = trilha_cli_load_section(cli, "sources", &ret->config) != TRILHA_EXIT_OK;
  if (ret->lacks_sources) trilha_cli_say(cli, SAY_NO_SOURCES_READ);
  trilha_subject_sources_init(&ret->sources, ret->config, visit, user);
  ret->sources.scope.skip_inaccessible = true;
}

trilha_status trilha_cli_subject_finish(const trilha_cli_subject_scope *scope, trilha_status status,
                                        trilha_error *error) {
  if (status != TRILHA_OK || !scope->lacks_sources) return status;
  return trilha_error_set(error, TRILHA_UNAVAILABLE, "SUBJECT_INCOMPLETE",
                          "the outboxes of the section `sources` are not covered; correct it, and run this again");
}

void trilha_cli_subject_scope_done(trilha_cli_subject_scope *scope) {
  trilha_config_free(scope->config);
}

bool trilha_cli_subject_notice(trilha_cli *cli, const trilha_subject_record *r) {
  TRILHA_BUFFER_SCOPED line = {0}, safe = {0};
  if (r->detail == NULL || (r->code == NULL && strcmp(r->state, "not_covered") != 0)) return false;
  trilha_buffer_add_string(&line, r->kind);
  if (r->source != NULL) trilha_buffer_add_format(&line, " %s", r->source);
  if (r->id != NULL) trilha_buffer_add_format(&line, " %s", r->id);
  trilha_buffer_add_format(&line, ": %s", r->detail);
  trilha_cli_escape(&safe, trilha_buffer_text(&line));
  if (safe.failed != TRILHA_OK || safe.size == 0) return true;
  if (r->code != NULL)
    trilha_cli_say(cli, "not reached: %s [%s]", "não alcançado: %s [%s]", safe.data, r->code);
  else
    trilha_cli_say(cli, "not covered: %s", "não coberto: %s", safe.data);
  return true;
}

typedef struct sweep {
  trilha_cli *cli;
  const char *restored; /* the source that a restore is about, or NULL */
  bool blocked;         /* something of it was not reached */
} sweep;

static trilha_status on_swept(void *user, const trilha_subject_record *r) {
  sweep *s = user;
  if (trilha_cli_subject_notice(s->cli, r) && s->restored != NULL && r->source != NULL)
    s->blocked |= r->code != NULL && strcmp(r->source, s->restored) == 0;
  return TRILHA_OK;
}

static trilha_status run_sweep(trilha_cli *cli, trilha *log, const trilha_subject_scope *scope,
                               bool expects_all_outboxes, trilha_error *error) {
  int64_t pending = 0;
  trilha_subject_scope own = *scope;
  own.expects_all_outboxes = expects_all_outboxes;
  const trilha_status status = trilha_erasures_sweep(log, &own, false, &pending, error);
  if (status == TRILHA_OK && pending != 0) trilha_cli_say(cli, SAY_SWEPT, (long long)pending);
  return status;
}

trilha_status trilha_cli_subject_sweep(trilha_cli *cli, trilha *log, bool expects_all_outboxes, trilha_error *error) {
  TRILHA_CLI_SUBJECT_SCOPE_SCOPED scope = {0};
  sweep s = {.cli = cli};
  trilha_cli_subject_sources(cli, on_swept, &s, &scope);
  scope.sources.scope.skip_inaccessible = false;
  return trilha_cli_subject_finish(&scope, run_sweep(cli, log, &scope.sources.scope, expects_all_outboxes, error),
                                   error);
}

/* TRILHA_STORE names the restored database here, and must not hide the file's store. */
static char *variable_except_store(const char *name) {
  return strcmp(name, "TRILHA_STORE") == 0 ? NULL : getenv(name);
}

static trilha_config *load_store(const trilha_cli *cli) {
  enum { FILE_MAX = 1 << 20 };
  TRILHA_BUFFER_SCOPED yaml = {0};
  trilha_config *config = NULL;
  if (cli->config_path == NULL || trilha_cli_read_file(cli->config_path, FILE_MAX, &yaml, NULL) != TRILHA_OK)
    return NULL;
  const trilha_config_sources sources = {.yaml = trilha_buffer_text(&yaml),
                                         .path = cli->config_path,
                                         .environment = variable_except_store,
                                         .part = "store"};
  return trilha_config_load(&sources, &config, NULL) == TRILHA_OK ? config : NULL;
}

static bool is_outdated(const trilha_error *error) {
  return strcmp(error->code, "STORE_OUTDATED") == 0;
}

/* The log is in the restored database, or else it is the configuration's store. */
trilha_status trilha_cli_open_log_of_outbox(trilha_cli *cli, trilha **ret_log, trilha_error *error) {
  trilha_error cause = {0};
  trilha_options options = trilha_cli_options(cli);
  trilha_config *config = load_store(cli);
  trilha *log = NULL;
  const char *keyring = options.keyring;
  const char *const urls[] = {options.store_url,
                              config == NULL ? NULL : trilha_config_text(config, TRILHA_SETTING_STORE).data};
  /* Counting needs no keyring, so one that cannot be loaded matters only if there is work. */
  for (size_t i = 0; log == NULL && i < 4; i++) {
    options.store_url = urls[i / 2];
    options.keyring = i % 2 == 0 ? keyring : NULL;
    if (options.store_url == NULL && (i >= 2 || urls[1] != NULL)) continue;
    if (cause.status == TRILHA_NOT_FOUND) trilha_error_clear(&cause);
    trilha_error own = {0};
    if (trilha_open(&options, &log, &own) != TRILHA_OK) log = NULL;
    if (cause.status == TRILHA_OK || is_outdated(&own)) cause = own;
  }
  trilha_config_free(config);
  *ret_log = log;
  if (log == NULL) return trilha_error_copy(error, &cause);
  trilha_cli_archive_offer(cli, log);
  return trilha_cli_load_sealing(cli, log, error);
}

trilha_status trilha_cli_subject_sweep_restored(trilha_cli *cli, const trilha_subject_source *outbox,
                                                bool warn_without_log, trilha_error *error) {
  sweep s = {.cli = cli, .restored = outbox == NULL ? NULL : outbox->name};
  const trilha_subject_scope scope = {.sources = outbox, .source_count = outbox != NULL, .visit = on_swept, .user = &s};
  trilha_error own = {0};
  trilha *log = NULL;
  trilha_status status = trilha_cli_open_log_of_outbox(cli, &log, &own);
  if (status == TRILHA_OK) status = run_sweep(cli, log, &scope, false, &own);
  trilha_close(log);
  if (s.blocked || is_outdated(&own)) return trilha_error_copy(error, &own);
  if (status != TRILHA_OK && warn_without_log) trilha_cli_hint(cli, SAY_NO_LOG);
  return TRILHA_OK;
}

static trilha_status on_pending(void *cli, const trilha_subject_record *r) {
  if (!trilha_cli_subject_notice(cli, r) && r->source != NULL) trilha_cli_say(cli, SAY_STILL_HELD, r->source);
  return TRILHA_OK;
}

/* It only counts, because the restored database may be a rehearsal beside production's `sources`. */
void trilha_cli_subject_report_pending(trilha_cli *cli) {
  TRILHA_CLI_SUBJECT_SCOPE_SCOPED scope = {0};
  trilha_subject_keys_state keys = {0};
  trilha *log = NULL;
  if (trilha_cli_open_log_of_outbox(cli, &log, &(trilha_error){0}) == TRILHA_OK &&
      trilha_subject_keys_check(log, &keys, NULL) == TRILHA_OK && keys.erased != 0) {
    trilha_cli_subject_sources(cli, on_pending, cli, &scope);
    (void)!trilha_erasures_sweep(log, &scope.sources.scope, true, NULL, &(trilha_error){0});
  }
  trilha_close(log);
}

static bool has_changed(trilha_restore *restore) {
  trilha_restore_state state = {0};
  return trilha_restore_status(restore, &state, NULL) == TRILHA_OK && state.identity_changed;
}

/* The outbox's owner may have no rights in the log. The sweep that follows warns of that. */
trilha_status trilha_cli_subject_require_ledger(trilha_cli *cli, const trilha_restore_options *finish,
                                                bool shares_database, trilha_error *error) {
  trilha_restore_options options = *finish;
  trilha_restore *restore = NULL;
  trilha_error own = {0};
  trilha *log = NULL;
  options.dry_run = true;
  trilha_status status = trilha_cli_open_log_of_outbox(cli, &log, &own);
  if (status == TRILHA_OK) status = trilha_restore_of_log(log, &restore, &own);
  if (status == TRILHA_OK) status = trilha_restore_finish(restore, &options, &own);
  const bool left_out = strcmp(own.code, "RESTORE_NOT_BEGUN") == 0 && (shares_database || has_changed(restore));
  if ((status == TRILHA_OK || left_out || (restore != NULL && status == TRILHA_DENIED)) &&
      trilha_erasures_reapply(log, options.user, NULL, NULL) != TRILHA_OK)
    trilha_cli_hint(cli, SAY_NO_LOG);
  trilha_restore_free(restore);
  trilha_close(log);
  const bool lacks_ledger = strncmp(own.code, "ERASURE_LEDGER_", strlen("ERASURE_LEDGER_")) == 0;
  return lacks_ledger ? trilha_error_copy(error, &own) : TRILHA_OK;
}
