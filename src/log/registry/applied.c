/* The digest of a set of versions, and its record in the store. */
#include "registry/applied.h"

#include "base/hash.h"
#include "store/operator.h"

enum { RECORD_WAIT_MS = 2000 }; /* the record is not worth delaying a start for */

/* An absent member differs from an empty one. */
static void digest_of(const trilha_type_version *versions, size_t count, char out[TRILHA_APPLIED_DIGEST_SIZE]) {
  enum { MEMBERS = 5 };
  unsigned char sum[TRILHA_SHA256_SIZE] = {0};
  for (const trilha_type_version *v = versions; v < versions + count; v++) {
    const trilha_text members[MEMBERS] = {v->tipo, v->versao, v->descricao, v->status, v->schema};
    unsigned char parts[MEMBERS + 1][TRILHA_SHA256_SIZE] = {{0}};
    for (size_t i = 0; i < MEMBERS; i++)
      if (members[i].data != NULL) trilha_sha256(members[i], parts[i]);
    memcpy(parts[MEMBERS], sum, sizeof sum);
    trilha_sha256((trilha_text){(const char *)parts, sizeof parts}, sum);
  }
  trilha_hex(sum, TRILHA_APPLIED_DIGEST_SIZE / 2, out);
  out[TRILHA_APPLIED_DIGEST_SIZE - 1] = ' ';
}

static trilha_text digest_text(const trilha_applied *applied) {
  return (trilha_text){applied->digest, sizeof applied->digest};
}

static trilha_status take_row(void *user, const trilha_sql_registry_applied_row *row, trilha_error *err) {
  trilha_applied *applied = user;
  applied->unchanged = row->recorded;
  return TRILHA_OK;
}

trilha_status trilha_applied_read(trilha_store *store, const trilha_type_version *versions, size_t count,
                                  trilha_deadline deadline, trilha_applied *ret_applied, trilha_error *err) {
  *ret_applied = (trilha_applied){0};
  if (store->op->statements == NULL) return TRILHA_OK;
  digest_of(versions, count, ret_applied->digest);
  const trilha_sql_registry_applied_params params = {.digest = digest_text(ret_applied)};
  trilha_statement_call call = trilha_sql_registry_applied(&params, take_row, ret_applied);
  call.deadline = &deadline;
  return trilha_statement_run(store, call, err);
}

void trilha_applied_record(trilha_store *store, const trilha_applied *applied, int64_t revision) {
  if (store->op->statements == NULL) return;
  const trilha_deadline deadline = trilha_deadline_in_ms(RECORD_WAIT_MS);
  const trilha_sql_registry_note_applied_params params = {
      .digest = digest_text(applied),
      .revision = revision,
      .keep_chars = (int64_t)TRILHA_APPLIED_SETS_MAX * TRILHA_APPLIED_DIGEST_SIZE};
  trilha_statement_call call = trilha_sql_registry_note_applied(&params);
  call.deadline = &deadline;
  trilha_error ignored = {0};
  (void)trilha_statement_run(store, call, &ignored);
}
