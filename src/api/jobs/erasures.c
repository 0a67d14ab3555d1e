/* jobs/erasures: gives a hosted relay its erasure ledger.
 *
 * Without a log in the handle, the option `erasures` says how to open one. It is opened only for a comparison
 * with the ledger, so ordinary delivery does not depend on it. */
#include "base/store_url.h"
#include "jobs/hosted.h"
#include "redaction/keyring_text.h"
#include "redaction/redaction.h"
#include "trilha/subject.h"
#include "trilha/subject_data.h"

static trilha_status open_at(const trilha_hosted *h, const char *url, trilha **ret_log, trilha_error *err) {
  const trilha_hosted_erasures *e = &h->erasures;
  const trilha_options options = {.store_url = url,
                                  .keyring = e->keyring,
                                  .keys = e->keys,
                                  .user = "application",
                                  .diagnostics = h->outbox.diagnostics};
  const trilha_sealing_options sealing = {.erasure_ledger = e->named_ledger};
  const trilha_status status = trilha_open(&options, ret_log, err);
  return status == TRILHA_OK ? trilha_sealing_configure(*ret_log, &sealing, err) : status;
}

static trilha_status open_log(void *hosted, trilha **ret_log, trilha_error *err) {
  const trilha_hosted *h = hosted;
  trilha_error own = {0};
  if (open_at(h, h->outbox.url, ret_log, &own) == TRILHA_OK) return TRILHA_OK;
  if (own.status == TRILHA_NOT_FOUND && h->erasures.log_url != NULL)
    return open_at(h, h->erasures.log_url, ret_log, err);
  return trilha_error_copy(err, &own);
}

static bool is_sqlite(const char *url) {
  return trilha_store_url_kind(trilha_text_of(url)) == TRILHA_STORE_KIND_SQLITE;
}

static trilha_status read_option(trilha_job *job, trilha_hosted *h, trilha_error *err) {
  static const char file[] = "file:";
  trilha_hosted_erasures *e = &h->erasures;
  const char *ledger = e->named_ledger = trilha_job_string(job, "erasures.ledger");
  e->keys = trilha_job_text(job, "erasures.keys");
  e->keyring = e->keys.data != NULL ? NULL : trilha_job_string(job, "erasures.keyring");
  e->log_url = trilha_job_string(job, "erasures.logUrl");
  if (ledger != NULL && *ledger != '\0')
    trilha_buffer_add_string(&e->ledger, ledger);
  else if (e->keyring != NULL && strncmp(e->keyring, file, strlen(file)) == 0 &&
           (is_sqlite(h->outbox.url) || is_sqlite(e->log_url)))
    trilha_buffer_add_format(&e->ledger, "%s" TRILHA_LEDGER_SUFFIX, e->keyring + strlen(file));
  const trilha_status status = trilha_error_copy(err, &job->invalid);
  return status == TRILHA_OK ? trilha_buffer_check(&e->ledger, err) : status;
}

/* Finds a mistake before the failover does. It only warns, because the keyring may come from a variable that is meant
 * for another program. */
static void check_keyring(const trilha_hosted *h) {
  const trilha_hosted_erasures *e = &h->erasures;
  trilha_keyring *keyring = NULL;
  trilha_error cause = {0};
  trilha_status status = TRILHA_OK;
  if (e->keys.data != NULL)
    status = trilha_keyring_from_text(e->keys, &keyring, &cause);
  else if (e->keyring != NULL)
    status = trilha_keyring_load(trilha_text_of(e->keyring), &keyring, &cause);
  else
    status = trilha_error_set(&cause, TRILHA_INVALID, "REDACTION_KEY_MISSING", "it has a ledger, but no keyring");
  trilha_keyring_free(keyring);
  if (status == TRILHA_OK) return;
  trilha_fields fields = {0};
  trilha_fields_error(&fields, &cause);
  trilha_emit(&h->outbox.diagnostics, TRILHA_WARNING, "relay.keyring_unusable",
              "the relay could not apply the erasure ledger after a failover: give it the keyring that erasures use",
              &fields);
}

trilha_status trilha_hosted_read_ledger(trilha_hosted *hosted, trilha_relay_ledger *ret_ledger, trilha_error *err) {
  const trilha_hosted_erasures *e = &hosted->erasures;
  *ret_ledger = (trilha_relay_ledger){.log = hosted->job.handle};
  if (ret_ledger->log != NULL) return TRILHA_OK;
  const trilha_status status = read_option(&hosted->job, hosted, err);
  const bool has_keys = e->keyring != NULL || e->keys.data != NULL;
  if (status != TRILHA_OK || (!has_keys && e->ledger.size == 0)) return status;
  check_keyring(hosted);
  *ret_ledger =
      (trilha_relay_ledger){.open = open_log, .user = hosted, .erasure_ledger = trilha_buffer_text(&e->ledger).data};
  return TRILHA_OK;
}

/* Lets a host refuse its start. Any other trouble is for its relay to report. */
static trilha_status check_ledger(trilha_job *job, trilha_error *error) {
  trilha_hosted h = {.outbox.url = trilha_job_string(job, "url")};
  trilha *log = NULL;
  if (job->handle != NULL) return trilha_erasure_ledger_check(job->handle, error);
  trilha_status status = read_option(job, &h, error);
  if (status == TRILHA_OK && open_log(&h, &log, &(trilha_error){0}) == TRILHA_OK)
    status = trilha_erasure_ledger_check(log, error);
  trilha_close(log);
  trilha_buffer_done(&h.erasures.ledger);
  return status;
}

const trilha_job_kind trilha_erasure_jobs[] = {
    {"checkLedger", check_ledger, .arguments = "url " TRILHA_HOSTED_ERASURES, .without_log = true},
    {0},
};
