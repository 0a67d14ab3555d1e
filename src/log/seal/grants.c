/* seal/grants: which colonies may open which types, and which of this process's colonies require the full payload. */
#include "audit/audit.h"
#include "seal/seal_internal.h"

static void add_pair(trilha_buffer *pairs, trilha_text colonia, trilha_text tipo) {
  if (!trilha_buffer_reserve(pairs, colonia.size + tipo.size + 2)) return;
  trilha_buffer_add_text(pairs, colonia);
  trilha_buffer_add_char(pairs, '\0');
  trilha_buffer_add_text(pairs, tipo);
  trilha_buffer_add_char(pairs, '\0');
}

/* An absent `tipo` matches every pair of the colony. */
static bool has_pair(const trilha_buffer *pairs, trilha_text colonia, trilha_text tipo) {
  for (size_t at = 0; at < pairs->size;) {
    const trilha_text first = {pairs->data + at, strlen(pairs->data + at)};
    const trilha_text second = {first.data + first.size + 1, strlen(first.data + first.size + 1)};
    if (trilha_text_equal(first, colonia) && (tipo.data == NULL || trilha_text_equal(second, tipo))) return true;
    at += first.size + second.size + 2;
  }
  return false;
}

/* --- requirements: an empty type stands for all ------------------------------------------------------------ */

bool trilha_sealer_has_requirements(const trilha_sealer *sealer) {
  return sealer != NULL && atomic_load_explicit(&sealer->has_requirements, memory_order_relaxed);
}

trilha_status trilha_sealer_require_full(trilha_sealer *sealer, trilha_text colonia, trilha_text tipo,
                                         trilha_error *err) {
  if (tipo.data == NULL) tipo = TRILHA_TEXT("");
  pthread_mutex_lock(&sealer->mutex);
  if (!has_pair(&sealer->requirements, colonia, tipo)) add_pair(&sealer->requirements, colonia, tipo);
  trilha_status status = trilha_buffer_check(&sealer->requirements, err);
  sealer->requirements.failed = TRILHA_OK; /* add_pair() added all or nothing */
  pthread_mutex_unlock(&sealer->mutex);
  atomic_store(&sealer->has_requirements, true);
  return status;
}

bool trilha_sealer_requires_full(trilha_sealer *sealer, trilha_text colonia, trilha_text tipo) {
  if (!trilha_sealer_has_requirements(sealer)) return false;
  pthread_mutex_lock(&sealer->mutex);
  const bool required =
      has_pair(&sealer->requirements, colonia, tipo) || has_pair(&sealer->requirements, colonia, TRILHA_TEXT(""));
  pthread_mutex_unlock(&sealer->mutex);
  return required;
}

/* --- grants ------------------------------------------------------------------------------------------------ */

static trilha_status list(trilha_sealer *sealer, trilha_sql_grants_list_visit visit, void *user, trilha_error *err) {
  const trilha_statement_call call = trilha_sql_grants_list(visit, user);
  return trilha_statement_run(sealer->parts.log, call, err);
}

static trilha_status keep_pair(void *user, const trilha_sql_grants_list_row *row, trilha_error *err) {
  add_pair(user, row->colonia, row->tipo);
  return trilha_buffer_check(user, err);
}

static trilha_status reload(trilha_sealer *sealer, trilha_error *err) {
  TRILHA_BUFFER_SCOPED grants = {0};
  const int64_t began_ns = trilha_clock_monotonic_ns();
  trilha_status status = list(sealer, keep_pair, &grants, err);
  if (status != TRILHA_OK) return status;
  pthread_mutex_lock(&sealer->mutex);
  if (began_ns > sealer->grants_checked_ns) {
    const trilha_buffer replaced = sealer->grants;
    sealer->grants = grants;
    grants = replaced;
    sealer->grants_checked_ns = began_ns;
  }
  pthread_mutex_unlock(&sealer->mutex);
  return TRILHA_OK;
}

trilha_status trilha_grants_allow(trilha_sealer *sealer, trilha_text colonia, trilha_text tipo, bool *ret_allowed,
                                  trilha_error *err) {
  const int64_t oldest_ns = trilha_clock_monotonic_ns() - TRILHA_SEAL_REFRESH_MS * INT64_C(1000000);
  for (;;) {
    pthread_mutex_lock(&sealer->mutex);
    const bool fresh = sealer->grants_checked_ns != 0 && sealer->grants_checked_ns > oldest_ns;
    *ret_allowed = fresh && has_pair(&sealer->grants, colonia, tipo);
    pthread_mutex_unlock(&sealer->mutex);
    trilha_status status = fresh ? TRILHA_OK : reload(sealer, err);
    if (fresh || status != TRILHA_OK) return status;
  }
}

static trilha_status check_granted(trilha_sealer *sealer, const trilha_sealed_grant *grant, trilha_error *err) {
  bool granted = false;
  trilha_status status = reload(sealer, err);
  if (status == TRILHA_OK) status = trilha_grants_allow(sealer, grant->colonia, grant->tipo, &granted, err);
  if (status != TRILHA_OK || granted) return status;
  return trilha_error_set(err, TRILHA_NOT_FOUND, "SEALED_GRANT_MISSING",
                          "colony %.*s has no grant for %.*s: see `trilha subject grants`", (int)grant->colonia.size,
                          grant->colonia.data, (int)grant->tipo.size, grant->tipo.data);
}

trilha_status trilha_sealer_grant(trilha_sealer *sealer, const trilha_sealed_grant *grant, bool revoke,
                                  trilha_error *err) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_audit_row row;
  const trilha_audit_pair pairs[] = {{"tipo", grant->tipo}, {"reason", grant->reason}};
  const trilha_audit_entry entry = {
      .entity = TRILHA_TEXT("colony"),
      .entity_id = grant->colonia,
      .change_type = trilha_text_of(revoke ? "Deleted" : "Created"),
      .action = trilha_text_of(revoke ? "trilha.sealed.revoked" : "trilha.sealed.granted"),
      .user = grant->user,
      .pairs = pairs,
      .pair_count = sizeof pairs / sizeof pairs[0]};
  const trilha_sql_grant_delete_params revoked = {.colonia = grant->colonia, .tipo = grant->tipo};
  const trilha_sql_grant_put_params granted = {
      .colonia = grant->colonia, .tipo = grant->tipo, .user = grant->user, .reason = grant->reason};
  trilha_statement_call call = revoke ? trilha_sql_grant_delete(&revoked) : trilha_sql_grant_put(&granted);
  call.audit = &row;
  trilha_status status = trilha_audit_row_build(&entry, &arena, &row, err);
  if (status == TRILHA_OK && revoke) status = check_granted(sealer, grant, err);
  if (status == TRILHA_OK) status = trilha_statement_run(sealer->parts.log, call, err);
  if (status == TRILHA_DENIED) trilha_error_while(err, "changing a grant, which needs the duty operator");
  pthread_mutex_lock(&sealer->mutex);
  sealer->grants_checked_ns = 0; /* this handle sees its own change at once */
  pthread_mutex_unlock(&sealer->mutex);
  return status;
}

typedef struct listing {
  trilha_arena arena;
  trilha_buffer grants;
} listing;

static trilha_status keep_grant(void *user, const trilha_sql_grants_list_row *row, trilha_error *err) {
  listing *l = user;
  trilha_sql_grants_list_row kept = *row;
  if (!trilha_sql_grants_list_keep(&kept, &l->arena)) return trilha_error_no_memory(err);
  const trilha_sealed_grant grant = {.colonia = kept.colonia,
                                     .tipo = kept.tipo,
                                     .user = kept.granted_by,
                                     .reason = kept.reason,
                                     .granted_at = kept.granted_at};
  trilha_buffer_append(&l->grants, &grant, sizeof grant);
  return trilha_buffer_check(&l->grants, err);
}

trilha_status trilha_sealer_grants(trilha_sealer *sealer, trilha_sealed_grant_visit visit, void *user,
                                   trilha_error *err) {
  listing l = {0};
  trilha_status status = list(sealer, keep_grant, &l, err);
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_ITEM_COUNT(trilha_sealed_grant, &l.grants); i++)
    status = visit(user, &TRILHA_ITEMS(const trilha_sealed_grant, &l.grants)[i]);
  trilha_arena_done(&l.arena);
  trilha_buffer_done(&l.grants);
  return status;
}
