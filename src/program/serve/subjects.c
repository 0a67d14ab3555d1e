/* serve/subjects: report, export and erase a person's data. Each is a POST, so that no URL names the person. */
#include "base/error.h"
#include "config/node.h"
#include "serve/serve_internal.h"
#include "sources/archive_settings.h"
#include "sources/subject_sources.h"
#include "view/subject.h"

/* The last two are only for an erasure. */
enum { SUBJECT, TENANT, KIND, EXACT, REASON, DRY_RUN, MENTIONS, COUNT };
enum { REASON_CHARS = 1000, NAME_CHARS = 255 };

typedef enum operation { REPORT, EXPORT, ERASE } operation;

/* The server's own handle has no keyring. A handle for each request also knows a new key without a restart. */
static trilha_status open_log(const trilha_call *call, const trilha_config *config, trilha **ret_log,
                              trilha_error *error) {
  const trilha_options options = {.store_url = trilha_config_text(config, TRILHA_SETTING_STORE).data,
                                  .keyring = trilha_config_text(config, TRILHA_SETTING_KEYRING).data,
                                  .diagnostics = call->diagnostics};
  const trilha_sealing_options sealing = {
      .key_database = trilha_config_text(config, TRILHA_SETTING_KEY_DATABASE).data,
      .erasure_ledger = trilha_config_text(config, TRILHA_SETTING_ERASURE_LEDGER).data};
  trilha_status status = trilha_open(&options, ret_log, error);
  if (status == TRILHA_OK) status = trilha_sealing_configure(*ret_log, &sealing, error);
  return status == TRILHA_OK ? trilha_archive_apply_settings(*ret_log, config, NULL, error) : status;
}

static trilha_status run(trilha_call *call, trilha_view_subject_call work, const trilha_member *m, trilha_buffer *out,
                         trilha_error *error) {
  trilha_gate *gate = &trilha_serve_of(call)->gate;
  trilha_subject_sources sources;
  pthread_rwlock_rdlock(&gate->lock);
  trilha_config *config = trilha_config_retain(gate->rules->config);
  pthread_rwlock_unlock(&gate->lock);
  trilha_subject_sources_init(&sources, config, NULL, NULL);
  work.scope = sources.scope;
  work.scope.erase_mentions = m[MENTIONS].truth;
  work.scope.exact = m[EXACT].truth;
  work.scope.only_its_tenant = !call->caller.identity.all_tenants;
  trilha_status status = open_log(call, config, &work.handle, error);
  if (status == TRILHA_OK) status = trilha_view_subject_result(out, &work, error);
  trilha_close(work.handle);
  trilha_config_free(config);
  return status;
}

/* Faults of the server's configuration are not the caller's, and their texts name paths. */
static bool is_configuration(const trilha_error *error) {
  static const char *const prefixes[] = {"KEYRING_", "REDACTION_KEY_", "ROOT_KEY_", "KEY_DATABASE_", "ERASURE_LEDGER_"};
  for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
    if (strncmp(error->code, prefixes[i], strlen(prefixes[i])) == 0) return true;
  return false;
}

static void answer_error(trilha_call *call, const trilha_error *error, const trilha_buffer *result) {
  if (is_configuration(error)) {
    trilha_answer_problem(call->answer, 500, error->code,
                          "the server cannot use its keyring, key database or erasure ledger; run `trilha doctor`");
  } else if (strcmp(error->code, "SUBJECT_INCOMPLETE") == 0) {
    TRILHA_BUFFER_SCOPED member = {0};
    trilha_answer_problem(call->answer, 503, error->code,
                          "something was not reached or not covered; the result's records say what to do");
    trilha_json_put_raw(&member, "result", trilha_buffer_text(result));
    if (member.failed == TRILHA_OK && result->size != 0)
      trilha_answer_problem_extend(call->answer, trilha_buffer_text(&member));
  } else {
    trilha_answer_error(call, error);
  }
}

/* Each request reads the whole log, so only some of the server's threads may do it at once. */
static void answer(trilha_call *call, operation what, const trilha_member *m) {
  TRILHA_BUFFER_SCOPED result = {0};
  trilha_serve *serve = trilha_serve_of(call);
  trilha_error error = {0};
  const trilha_view_subject_call work = {.request = {.subject = m[SUBJECT].text,
                                                     .tenant_id = m[TENANT].text,
                                                     .kind = m[KIND].text,
                                                     .user = trilha_text_of(call->caller.identity.subject),
                                                     .reason = m[REASON].text,
                                                     .dry_run = !m[DRY_RUN].given || m[DRY_RUN].truth,
                                                     .with_values = what == EXPORT},
                                         .erases = what == ERASE,
                                         .hides_causes = true};
  const trilha_status status =
      atomic_fetch_add(&serve->subject_requests, 1) < serve->reprocess_most
          ? run(call, work, m, &result, &error)
          : trilha_error_set(&error, TRILHA_UNAVAILABLE, "SUBJECT_BUSY", "other requests about subjects are running");
  atomic_fetch_sub(&serve->subject_requests, 1);
  if (status != TRILHA_OK) {
    answer_error(call, &error, &result);
    return;
  }
  trilha_buffer_add_text(&call->answer->body, trilha_buffer_text(&result));
  trilha_answer_json(call);
}

static void handle(trilha_call *call, operation what) {
  trilha_member m[COUNT] = {[SUBJECT] = {.name = "subject", .needed = true},
                            [TENANT] = {.name = "tenant", .chars_max = NAME_CHARS},
                            [KIND] = {.name = "kind"},
                            [EXACT] = {.name = "exact", .kind = TRILHA_MEMBER_BOOLEAN},
                            [REASON] = {.name = "reason", .needed = what != REPORT, .chars_max = REASON_CHARS},
                            [DRY_RUN] = {.name = "dry_run", .kind = TRILHA_MEMBER_BOOLEAN},
                            [MENTIONS] = {.name = "mentions", .kind = TRILHA_MEMBER_BOOLEAN}};
  trilha_json_document *document = NULL;
  if (trilha_api_no_parameters(call) && trilha_api_body(call, m, what == ERASE ? COUNT : DRY_RUN, &document) &&
      trilha_api_tenant(call, &m[TENANT].text, NULL))
    answer(call, what, m);
  trilha_json_document_free(document);
}

void trilha_api_subject_report(trilha_call *call) {
  handle(call, REPORT);
}

void trilha_api_subject_export(trilha_call *call) {
  handle(call, EXPORT);
}

void trilha_api_subject_erase(trilha_call *call) {
  handle(call, ERASE);
}
