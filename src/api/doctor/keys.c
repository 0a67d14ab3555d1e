/* doctor/keys: whether the keyring can be read, and has the keys that the types and the newest events need. */
#include "doctor/check.h"
#include "os/shell.h"
#include "redaction/redaction.h"
#include "trilha/browse.h"

enum { NEWEST_EVENTS = 100, KID_MAX = 16 };

static bool needs_key(const trilha_registered_type *type) {
  trilha_json_document *schema = NULL;
  trilha_error ignored = {0}; /* a schema that the registry accepted and this check does not is not its concern */
  bool needs = false;
  if (type->schema == NULL || strcmp(type->status, "ativo") != 0) return false;
  trilha_status status = trilha_json_parse(trilha_text_of(type->schema), NULL, &schema, NULL, &ignored);
  if (status == TRILHA_OK) status = trilha_redaction_check(schema, &needs, &ignored);
  trilha_json_document_free(schema);
  return status == TRILHA_OK && needs;
}

static trilha_status check_types(trilha_doctor *d, trilha_error *error) {
  if (d->options->application_has_keyring) return TRILHA_OK;
  trilha_registered_types *types = NULL;
  trilha_status status = trilha_registry_list(d->log, (trilha_text){0}, &types, error);
  for (size_t i = 0; status == TRILHA_OK && i < types->count && d->reported == 0; i++) {
    if (!needs_key(&types->items[i])) continue;
    trilha_buffer_add_string(&d->fix, TRILHA_OS_EXPORT("TRILHA_KEYRING", "file:trilha.keyring"));
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "no keyring is configured, so %s cannot be published from here. Name the keyring that its "
                         "publishers use, or create one with `trilha keyring add`",
                         "nenhum chaveiro está configurado, e %s não pode ser publicado daqui. Indique o chaveiro dos "
                         "publicadores ou crie um com `trilha keyring add`",
                         types->items[i].tipo);
  }
  trilha_registered_types_free(types);
  return status;
}

/* The key id of the first token "h1:KID:…" that the keyring lacks; absent: none. */
static trilha_text unknown_kid(const trilha_keyring *keyring, const char *payload) {
  for (const char *at = payload; (at = strstr(at, "\"h1:")) != NULL;) {
    at += strlen("\"h1:");
    const trilha_text kid = {at, strspn(at, "abcdefghijklmnopqrstuvwxyz0123456789-")};
    if (kid.size > 0 && kid.size <= KID_MAX && at[kid.size] == ':' && !trilha_keyring_has(keyring, kid)) return kid;
  }
  return (trilha_text){0};
}

typedef struct token_check {
  trilha_doctor *d;
  const trilha_keyring *keyring;
} token_check;

static trilha_status check_event(void *user, const trilha_event *event, trilha_error *error) {
  const token_check *check = user;
  trilha_doctor *d = check->d;
  const trilha_text kid = unknown_kid(check->keyring, event->payload);
  if (kid.data == NULL || d->reported > 0) return TRILHA_OK;
  trilha_buffer_add_string(&d->fix, "trilha keyring list");
  bool is_file = d->options->may_name_places && strncmp(d->options->keyring, "file:", strlen("file:")) == 0;
  trilha_doctor_add_word(&d->fix, trilha_text_of(is_file ? d->options->keyring : "FILE"));
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "recent events were hashed with key %.*s, which this keyring lacks. Copy the publishers' "
                       "keyring here, or equal values get different tokens",
                       "eventos recentes usam a chave %.*s, que falta neste chaveiro. Copie para cá o chaveiro dos "
                       "publicadores, ou valores iguais terão tokens diferentes",
                       (int)kid.size, kid.data);
  return TRILHA_OK;
}

/* Reads no archived event: the archive has its own check, which also gives the handle its credentials. */
static trilha_status check_tokens(trilha_doctor *d, const trilha_keyring *keyring, trilha_error *error) {
  trilha_log_status log = {0};
  const trilha_status status = trilha_log_get_status(d->log, &log, error);
  if (status != TRILHA_OK || log.first_sequence == 0) return status;
  const trilha_events_browse_filter filter = {.since = log.first_sequence - 1, .limit = NEWEST_EVENTS};
  int64_t next = 0;
  return trilha_events_browse(d->log, &filter, check_event, &(token_check){d, keyring}, &next, NULL, error);
}

void trilha_doctor_keys(trilha_doctor *d) {
  trilha_keyring *keyring = NULL;
  trilha_error error = {0};
  trilha_status status = TRILHA_OK;
  if (d->options->keyring != NULL) status = trilha_keyring_load(trilha_text_of(d->options->keyring), &keyring, &error);
  if (status == TRILHA_OK && d->options->quick) d->reported++;
  if (status == TRILHA_OK && !d->options->quick)
    status = keyring == NULL ? check_types(d, &error) : check_tokens(d, keyring, &error);
  if (status != TRILHA_OK) trilha_doctor_report_error(d, &error);
  trilha_keyring_free(keyring);
}
