/* seal/targets: the subjects that a search is for, and up to when their erasures reach. */
#include <stdlib.h>

#include "seal/find.h"
#include "seal/seal_internal.h"
#include "store/operator.h"

enum { ERASURES_PAGE = 10000 };

static int compare(const void *a, const void *b) {
  return memcmp(a, b, TRILHA_SUBJECT_ID_BYTES);
}

void trilha_targets_done(trilha_targets *targets) {
  trilha_buffer_done(&targets->items);
  trilha_buffer_done(&targets->mentions);
}

const trilha_target *trilha_targets_find(const trilha_targets *targets, const unsigned char *id) {
  const size_t count = TRILHA_ITEM_COUNT(trilha_target, &targets->items);
  return count == 0 ? NULL : bsearch(id, targets->items.data, count, sizeof(trilha_target), compare);
}

bool trilha_subject_id_parse(trilha_text text, unsigned char *ret_id) {
  trilha_key_name name;
  if (!trilha_key_name_parse(text, TRILHA_TEXT("0000000000000000"), &name)) return false;
  memcpy(ret_id, name.subject, sizeof name.subject);
  return true;
}

static int64_t covers_us(trilha_text erased_at) {
  int64_t us = 0;
  return trilha_timestamp_parse(erased_at, &us) ? us + TRILHA_ERASURE_SKEW_MS * INT64_C(1000) : 0;
}

trilha_status trilha_targets_of(trilha_sealer *sealer, const trilha_subject_request *request, bool create,
                                trilha_targets *targets, trilha_error *err) {
  TRILHA_BUFFER_SCOPED rows = {0};
  trilha_subject_names names;
  trilha_status status = trilha_subject_names_of(sealer, request, create, &names, err);
  if (status == TRILHA_OK) status = trilha_subject_names_rows(sealer, &names, &rows, err);
  if (status != TRILHA_OK) return status;
  const trilha_key_row *all = TRILHA_ITEMS(const trilha_key_row, &rows);
  targets->has_keys = rows.size != 0;
  trilha_hex((rows.size == 0 ? &names.names[0] : &all->name)->subject, TRILHA_SUBJECT_ID_BYTES, targets->subject_id);
  trilha_buffer_clear(&targets->items);
  for (size_t n = 0; n < names.count; n++) {
    trilha_target target = {0};
    memcpy(target.id, names.names[n].subject, sizeof target.id);
    for (size_t i = 0; i < TRILHA_ITEM_COUNT(trilha_key_row, &rows); i++) {
      const int64_t us = compare(all[i].name.subject, target.id) == 0 ? covers_us(trilha_text_of(all[i].erased_at)) : 0;
      if (us > target.covers_us) target.covers_us = us;
    }
    trilha_buffer_append(&targets->items, &target, sizeof target);
  }
  status = trilha_buffer_check(&targets->items, err);
  if (status == TRILHA_OK) qsort(targets->items.data, names.count, sizeof(trilha_target), compare);
  return status;
}

trilha_status trilha_targets_tenant(trilha_sealer *sealer, const trilha_targets *targets, trilha_text tenant_id,
                                    int64_t *ret_us, trilha_error *err) {
  trilha_key_name name;
  const trilha_status status = trilha_keys_tenant(sealer, tenant_id, false, &name, err);
  const trilha_target *target = status == TRILHA_OK ? trilha_targets_find(targets, name.subject) : NULL;
  *ret_us = target == NULL ? 0 : target->covers_us;
  return status;
}

static trilha_status add_erased(void *user, const trilha_sql_person_erasures_row *row, trilha_error *err) {
  trilha_target target = {.covers_us = covers_us(row->erased_at)};
  if (trilha_subject_id_parse(row->subject_id, target.id)) trilha_buffer_append(user, &target, sizeof target);
  return trilha_buffer_check(user, err);
}

trilha_status trilha_targets_erased(trilha_sealer *sealer, trilha_targets *targets, trilha_error *err) {
  trilha_buffer *items = &targets->items;
  trilha_store *keys = NULL;
  char after[TRILHA_SUBJECT_ID_SIZE] = "";
  trilha_status status = trilha_sealer_key_store(sealer, &keys, err);
  for (size_t before = SIZE_MAX; status == TRILHA_OK && items->size != before;) {
    before = items->size;
    if (before != 0)
      trilha_hex(((trilha_target *)(void *)(items->data + before))[-1].id, TRILHA_SUBJECT_ID_BYTES, after);
    const trilha_sql_person_erasures_params params = {.after_subject = trilha_text_of(after), .limit = ERASURES_PAGE};
    const trilha_statement_call call = trilha_sql_person_erasures(&params, add_erased, items);
    status = trilha_statement_on_log(keys, call, err);
  }
  /* The database's collation need not be the order of the bytes. */
  if (items->size != 0) qsort(items->data, TRILHA_ITEM_COUNT(trilha_target, items), sizeof(trilha_target), compare);
  return status;
}
