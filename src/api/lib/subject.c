/* lib/subject: the calls of trilha/subject.h. Arguments are checked here. */
#include "base/error.h"
#include "lib/handle.h"
#include "redaction/subjects.h"
#include "seal/find.h"
#include "store/operator.h"

enum { REASON_CHARS_MAX = 1000 };

static trilha_status check(const trilha *handle, bool given, const char *what, trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK || given) return status;
  return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "%s must not be NULL", what);
}

static trilha_text user_or_default(const trilha *handle, trilha_text user) {
  return user.size != 0 ? user : trilha_text_of(handle->user == NULL ? "unknown" : handle->user);
}

static trilha_status check_reason(trilha_text reason, trilha_error *error) {
  if (reason.size != 0) return trilha_bus_check_name(reason, "reason", REASON_CHARS_MAX, error);
  return trilha_error_set(error, TRILHA_INVALID, "REASON_MISSING", "a reason is required; it goes to the audit trail");
}

static trilha_status check_subject(trilha_text tenant_id, trilha_text subject, trilha_error *error) {
  trilha_status status = trilha_bus_check_name(subject, "subject", TRILHA_PAYLOAD_BYTES_MAX, error);
  if (status != TRILHA_OK || tenant_id.data == NULL) return status;
  return trilha_bus_check_name(tenant_id, "tenant_id", TRILHA_SIDE_CHARS_MAX, error);
}

trilha_status trilha_sealing_configure(trilha *handle, const trilha_sealing_options *options, trilha_error *error) {
  trilha_sealing_options own = options != NULL ? *options : (trilha_sealing_options){0};
  trilha_status status = trilha_handle_check(handle, error);
  return status == TRILHA_OK ? trilha_sealer_configure(handle->sealer, &own, error) : status;
}

/* --- grants ------------------------------------------------------------------------------------------------ */

/* A grant for a misspelt type would leave its colony with redacted events, in silence. */
static trilha_status check_registered(trilha *handle, trilha_text tipo, trilha_error *error) {
  trilha_registered_types *types = NULL;
  trilha_status status = trilha_registry_list(handle, tipo, &types, error);
  if (status == TRILHA_OK && types->count == 0)
    status =
        trilha_error_set(error, TRILHA_NOT_FOUND, "EVENT_TYPE_NOT_FOUND",
                         "the type %.*s is not registered: register it before you grant it", (int)tipo.size, tipo.data);
  trilha_registered_types_free(types);
  return status;
}

static trilha_status change_grant(trilha *handle, const trilha_sealed_grant *grant, bool revoke, trilha_error *error) {
  trilha_sealed_grant own = grant != NULL ? *grant : (trilha_sealed_grant){0};
  trilha_status status = check(handle, grant != NULL, "the grant", error);
  if (status == TRILHA_OK) status = trilha_bus_check_name(own.colonia, "colonia", TRILHA_COLONIA_CHARS_MAX, error);
  if (status == TRILHA_OK) status = trilha_bus_check_name(own.tipo, "tipo", TRILHA_TIPO_CHARS_MAX, error);
  if (status == TRILHA_OK) status = check_reason(own.reason, error);
  if (status == TRILHA_OK && !revoke) status = check_registered(handle, own.tipo, error);
  if (status != TRILHA_OK) return status;
  own.user = user_or_default(handle, own.user);
  return trilha_sealer_grant(handle->sealer, &own, revoke, error);
}

trilha_status trilha_sealed_grant_add(trilha *handle, const trilha_sealed_grant *grant, trilha_error *error) {
  return change_grant(handle, grant, false, error);
}

trilha_status trilha_sealed_grant_revoke(trilha *handle, const trilha_sealed_grant *grant, trilha_error *error) {
  return change_grant(handle, grant, true, error);
}

trilha_status trilha_sealed_grants_list(trilha *handle, trilha_sealed_grant_visit visit, void *user,
                                        trilha_error *error) {
  trilha_status status = check(handle, visit != NULL, "visit", error);
  return status == TRILHA_OK ? trilha_sealer_grants(handle->sealer, visit, user, error) : status;
}

/* --- receiving --------------------------------------------------------------------------------------------- */

trilha_status trilha_require_full_payload(trilha *handle, trilha_text colonia, trilha_text tipo, trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  if (status == TRILHA_OK) status = trilha_bus_check_name(colonia, "colonia", TRILHA_COLONIA_CHARS_MAX, error);
  if (status == TRILHA_OK && tipo.data != NULL)
    status = trilha_bus_check_name(tipo, "tipo", TRILHA_TIPO_CHARS_MAX, error);
  return status == TRILHA_OK ? trilha_sealer_require_full(handle->sealer, colonia, tipo, error) : status;
}

trilha_status trilha_dead_letter_reveal(trilha *handle, int64_t id, trilha_text user, trilha_text reason,
                                        trilha_dead_letters **ret_dead_letters, trilha_error *error) {
  trilha_dead_letters *dead_letters = NULL;
  trilha_status status = check(handle, ret_dead_letters != NULL, "the output pointer", error);
  if (status != TRILHA_OK || ret_dead_letters == NULL) return status;
  status = check_reason(reason, error);
  if (status == TRILHA_OK) status = trilha_deadletter_reveal(handle->deadletter, id, &dead_letters, error);
  if (status == TRILHA_OK)
    status = trilha_failure_audit(handle->sealer, id, user_or_default(handle, user), reason, error);
  if (status == TRILHA_OK)
    *ret_dead_letters = dead_letters;
  else
    trilha_deadletter_letters_free(dead_letters);
  return status;
}

bool trilha_delivery_has_sealed_values(const trilha_delivery *delivery) {
  return delivery != NULL && trilha_delivery_is_opened(delivery);
}

/* --- data subjects ----------------------------------------------------------------------------------------- */

static trilha_status check_subjects(const trilha_subject_request *request, bool several, trilha_error *error) {
  const bool listed = request->subject_count != 0;
  if (!several || (!listed && !request->whole_tenant))
    return check_subject(request->tenant_id, request->subject, error);
  if (request->subject.data != NULL || (listed && (request->whole_tenant || request->subjects == NULL)))
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING",
                            "give exactly one of a subject, a list of subjects and a whole tenant");
  if (request->whole_tenant && request->kind.data != NULL)
    return trilha_error_set(error, TRILHA_INVALID, "SUBJECT_KIND_INVALID",
                            "a whole tenant has subjects of every kind: leave out the kind");
  if (request->whole_tenant)
    return trilha_bus_check_name(request->tenant_id, "tenant_id", TRILHA_SIDE_CHARS_MAX, error);
  for (size_t i = 0; i < request->subject_count; i++) {
    const trilha_status status = check_subject(request->tenant_id, request->subjects[i], error);
    if (status == TRILHA_OK) continue;
    trilha_error_while(error, "checking subject %zu of the list", i + 1);
    return status;
  }
  return TRILHA_OK;
}

/* `several`: the request may name a list or a tenant. */
static trilha_status read_request(const trilha *handle, const trilha_subject_request *request, bool several,
                                  trilha_subject_request *own, trilha_error *error) {
  trilha_status status = check(handle, request != NULL, "the request", error);
  *own = request != NULL ? *request : (trilha_subject_request){0};
  if (status == TRILHA_OK) status = check_subjects(own, several, error);
  if (status == TRILHA_OK && own->kind.data != NULL && !trilha_subject_kind_valid(own->kind))
    status = trilha_error_set(error, TRILHA_INVALID, "SUBJECT_KIND_INVALID",
                              "a subject's kind has 1 to %d characters of a-z, 0-9, '-', '_' and '.'",
                              TRILHA_SUBJECT_KIND_MAX);
  if (status == TRILHA_OK) own->user = user_or_default(handle, own->user);
  return status;
}

trilha_status trilha_subject_id(trilha *handle, const trilha_subject_request *request, char out[TRILHA_SUBJECT_ID_SIZE],
                                trilha_error *error) {
  trilha_subject_request own;
  trilha_status status = read_request(handle, request, false, &own, error);
  if (status == TRILHA_OK) status = check(handle, out != NULL, "the output pointer", error);
  return status == TRILHA_OK ? trilha_sealer_subject_id(handle->sealer, &own, out, error) : status;
}

static trilha_status note_tenants(void *user, const trilha_sql_person_facts_row *row, trilha_error *err) {
  *(bool *)user = row->has_tenants;
  return TRILHA_OK;
}

trilha_status trilha_subjects_match(trilha *handle, const trilha_subject_request *request,
                                    trilha_subject_match_visit visit, void *user, trilha_error *error) {
  trilha_subject_request own;
  bool has_tenants = true;
  const trilha_statement_call facts = trilha_sql_person_facts(note_tenants, &has_tenants);
  trilha_status status = read_request(handle, request, true, &own, error);
  if (status == TRILHA_OK)
    status = check(handle, visit != NULL && !own.whole_tenant, "the subjects and the visitor", error);
  if (status == TRILHA_OK) status = trilha_sealer_match(handle->sealer, &own, false, visit, user, error);
  if (status == TRILHA_OK && own.tenant_id.data == NULL) status = trilha_statement_on_log(handle->store, facts, error);
  if (status != TRILHA_OK || !has_tenants) return status;
  return trilha_sealer_match(handle->sealer, &own, true, visit, user, error);
}

trilha_status trilha_subject_erase(trilha *handle, const trilha_subject_request *request, trilha_erasure *ret_erasure,
                                   trilha_error *error) {
  trilha_subject_request own;
  trilha_erasure erasure = {0};
  trilha_status status = read_request(handle, request, true, &own, error);
  if (status == TRILHA_OK) status = check_reason(own.reason, error);
  if (status == TRILHA_OK && ret_erasure != NULL) *ret_erasure = erasure;
  if (status == TRILHA_OK && !own.dry_run) status = trilha_handle_refuse_copy(handle, error);
  if (status == TRILHA_OK) status = trilha_sealer_refuse_damaged(handle->sealer, &own, error);
  if (status == TRILHA_OK) status = trilha_sealer_erase(handle->sealer, &own, false, &erasure, error);
  if (status == TRILHA_OK && !own.dry_run) status = trilha_sealer_remove_clear_texts(handle->sealer, error);
  if (status != TRILHA_OK) return status;
  if (ret_erasure != NULL) *ret_erasure = erasure;
  trilha_error cause = {0};
  if (own.dry_run || trilha_sealer_clean_files(handle->sealer, true, &cause) == TRILHA_OK) return TRILHA_OK;
  if (cause.status == TRILHA_NO_MEMORY) return trilha_error_no_memory(error);
  return trilha_error_set(error, TRILHA_UNAVAILABLE, "SUBJECT_INCOMPLETE",
                          "the key is destroyed, but SQLite's files may still hold it: %s", cause.text);
}

trilha_status trilha_erasures_reapply(trilha *handle, trilha_text user, int64_t *ret_count, trilha_error *error) {
  int64_t unused = 0;
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  return trilha_sealer_reapply(handle->sealer, user_or_default(handle, user), ret_count == NULL ? &unused : ret_count,
                               error);
}

trilha_status trilha_erasure_ledger_rebuild(trilha *handle, trilha_text user, trilha_text reason, int64_t *ret_count,
                                            trilha_error *error) {
  int64_t unused = 0;
  trilha_status status = trilha_handle_check(handle, error);
  if (status == TRILHA_OK) status = check_reason(reason, error);
  if (status != TRILHA_OK) return status;
  return trilha_sealer_rebuild_ledger(handle->sealer, user_or_default(handle, user), reason,
                                      ret_count == NULL ? &unused : ret_count, error);
}

trilha_status trilha_erasures_reject(trilha *handle, trilha_text user, trilha_text reason, int64_t *ret_count,
                                     trilha_error *error) {
  int64_t unused = 0;
  trilha_status status = trilha_handle_check(handle, error);
  if (status == TRILHA_OK) status = check_reason(reason, error);
  if (status == TRILHA_OK) status = trilha_handle_refuse_copy(handle, error);
  if (status != TRILHA_OK) return status;
  return trilha_sealer_reject(handle->sealer, user_or_default(handle, user), reason,
                              ret_count == NULL ? &unused : ret_count, error);
}

trilha_status trilha_erasure_ledger_check(trilha *handle, trilha_error *error) {
  const trilha_status status = trilha_handle_check(handle, error);
  return status == TRILHA_OK ? trilha_sealer_start(handle->sealer, error) : status;
}

trilha_status trilha_handle_subject_request(const trilha *handle, const trilha_subject_request *request, bool erases,
                                            trilha_subject_request *ret_own, trilha_error *err) {
  trilha_status status = read_request(handle, request, false, ret_own, err);
  if (status == TRILHA_OK && (ret_own->whole_tenant || ret_own->subject_count != 0))
    return trilha_error_set(err, TRILHA_USAGE, "ARGUMENT_MISSING",
                            "this call takes one subject, not a list or a tenant");
  if (status == TRILHA_OK && (erases || ret_own->with_values || ret_own->reason.size != 0))
    status = check_reason(ret_own->reason, err);
  return status == TRILHA_OK ? trilha_sealer_refuse_damaged(handle->sealer, ret_own, err) : status;
}

/* --- keys -------------------------------------------------------------------------------------------------- */

trilha_status trilha_subject_keys_rotate(trilha *handle, const trilha_rotation_options *options,
                                         trilha_rotation *ret_rotation, trilha_error *error) {
  trilha_rotation_options own = options != NULL ? *options : (trilha_rotation_options){0};
  trilha_rotation rotation = {0};
  trilha_status status = trilha_handle_check(handle, error);
  if (status == TRILHA_OK && (own.abandon_lost || own.reason.size != 0)) status = check_reason(own.reason, error);
  if (status == TRILHA_OK && ret_rotation != NULL) *ret_rotation = rotation;
  if (status != TRILHA_OK) return status;
  own.user = user_or_default(handle, own.user);
  status = trilha_sealer_rotate(handle->sealer, &own, &rotation, error);
  if (ret_rotation != NULL) *ret_rotation = rotation;
  return status;
}

trilha_status trilha_subject_keys_check(trilha *handle, trilha_subject_keys_state *ret_state, trilha_error *error) {
  const trilha_status status = check(handle, ret_state != NULL, "the output pointer", error);
  if (status != TRILHA_OK || ret_state == NULL) return status;
  *ret_state = (trilha_subject_keys_state){0};
  return trilha_sealer_check(handle->sealer, ret_state, error);
}
