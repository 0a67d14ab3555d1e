/* seal/key_store: rows of the key store. */
#include <stdlib.h>

#include "base/uuid.h"
#include "seal/seal_internal.h"

trilha_status trilha_seal_random(void *out, size_t size, trilha_error *err) {
  if (trilha_random_bytes(out, size)) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_IO, "RANDOM_UNAVAILABLE", "the system's random source failed");
}

trilha_key_name_text trilha_key_name_format(const trilha_key_name *name) {
  trilha_key_name_text text;
  trilha_hex(name->subject, sizeof name->subject, text.subject);
  trilha_hex(name->id, sizeof name->id, text.id);
  return text;
}

static bool parse_hex(trilha_text text, unsigned char *out, size_t size) {
  if (text.size != 2 * size) return false;
  unsigned valid = 1;
  for (size_t i = 0; i < text.size; i++) {
    const unsigned c = (unsigned char)text.data[i];
    /* Without branches, which random digits would defeat. */
    valid &= (unsigned)(c - '0' < 10) | (unsigned)(c - 'a' < 6);
    const unsigned digit = (c & 15) + 9 * (c >> 6);
    out[i / 2] = (unsigned char)(i % 2 == 0 ? digit << 4 : out[i / 2] | digit);
  }
  return valid != 0;
}

bool trilha_key_name_parse(trilha_text subject, trilha_text id, trilha_key_name *ret_name) {
  return parse_hex(subject, ret_name->subject, sizeof ret_name->subject) &&
         parse_hex(id, ret_name->id, sizeof ret_name->id);
}

/* --- rows -------------------------------------------------------------------------------------------------- */

static bool copy_column(trilha_text column, char *out, size_t room) {
  if (column.size >= room) return false;
  if (column.size != 0) memcpy(out, column.data, column.size);
  return true;
}

trilha_status trilha_key_rows_add(void *user, const trilha_sql_keys_of_subject_row *columns, trilha_error *err) {
  trilha_key_row row = {0};
  if (!trilha_key_name_parse(columns->subject_id, columns->key_id, &row.name) ||
      !copy_column(columns->kid, row.kid, sizeof row.kid) ||
      !copy_column(columns->wrapped, row.wrapped, sizeof row.wrapped) ||
      !copy_column(columns->created_at, row.created_at, sizeof row.created_at) ||
      !copy_column(columns->erased_at, row.erased_at, sizeof row.erased_at))
    return trilha_error_set(err, TRILHA_CORRUPT, "SUBJECT_KEY_DAMAGED", "a row of the subject keys is malformed");
  trilha_buffer_append(user, &row, sizeof row);
  return trilha_buffer_check(user, err);
}

trilha_status trilha_key_rows_of(trilha_store *store, const trilha_key_name *subject, trilha_buffer *rows,
                                 trilha_error *err) {
  const trilha_key_name_text text = trilha_key_name_format(subject);
  const trilha_sql_keys_of_subject_params params = {.subject_id = trilha_text_of(text.subject)};
  const trilha_statement_call call = trilha_sql_keys_of_subject(&params, trilha_key_rows_add, rows);
  trilha_buffer_clear(rows);
  return trilha_statement_run(store, call, err);
}

trilha_status trilha_key_rows_of_all(trilha_store *store, const trilha_key_name *subjects, size_t count,
                                     trilha_buffer *rows, trilha_error *err) {
  TRILHA_BUFFER_SCOPED batch = {0};
  trilha_buffer_clear(rows);
  if (count == 0) return TRILHA_OK;
  for (size_t i = 0; i < count; i++)
    if (i == 0 || memcmp(subjects[i - 1].subject, subjects[i].subject, sizeof subjects->subject) != 0)
      trilha_buffer_add_format(&batch, "%c[\"%s\"]", i == 0 ? '[' : ',', trilha_key_name_format(&subjects[i]).subject);
  const trilha_status status = trilha_key_batch_run(store, trilha_sql_keys_of_subjects, &batch, rows, err);
  trilha_items_sort(rows, sizeof(trilha_key_row));
  return status;
}

int trilha_key_name_compare(const void *a, const void *b) {
  return memcmp(a, b, sizeof(trilha_key_name));
}

void trilha_items_sort(trilha_buffer *items, size_t item_size) {
  if (items->size != 0) qsort(items->data, items->size / item_size, item_size, trilha_key_name_compare);
}

const void *trilha_items_of_subject(const trilha_buffer *items, size_t item_size, const trilha_key_name *subject,
                                    size_t *ret_count) {
  const size_t count = items->size / item_size;
  size_t low = 0, high = count;
  while (low < high) {
    const size_t middle = low + (high - low) / 2;
    if (memcmp(items->data + middle * item_size, subject->subject, sizeof subject->subject) < 0)
      low = middle + 1;
    else
      high = middle;
  }
  while (high < count && memcmp(items->data + high * item_size, subject->subject, sizeof subject->subject) == 0) high++;
  *ret_count = high - low;
  return high == low ? NULL : items->data + low * item_size;
}

int64_t trilha_seal_time_ms(trilha_text timestamp) {
  int64_t us = 0;
  return timestamp.size != 0 && trilha_timestamp_parse(timestamp, &us) ? us / 1000 : 0;
}

const trilha_key_row *trilha_key_rows_find(const trilha_buffer *rows, const trilha_key_name *name) {
  const trilha_key_row *all = TRILHA_ITEMS(const trilha_key_row, rows);
  for (size_t i = 0; i < TRILHA_ITEM_COUNT(trilha_key_row, rows); i++)
    if (trilha_key_name_equal(&all[i].name, name)) return &all[i];
  return NULL;
}

/* --- batches ----------------------------------------------------------------------------------------------- */

trilha_status trilha_key_batch_add(trilha_buffer *batch, const trilha_wrapping *wrapping, trilha_aead *aead,
                                   const trilha_subject_key *key, trilha_error *err) {
  trilha_key_row row;
  trilha_status status = trilha_key_wrap(wrapping, aead, key, &row, err);
  if (status != TRILHA_OK) return status;
  const trilha_key_name_text name = trilha_key_name_format(&key->name);
  trilha_buffer_add_format(batch, "%c[\"%s\",\"%s\",\"%s\",\"%s\"]", batch->size == 0 ? '[' : ',', name.subject,
                           name.id, row.kid, row.wrapped);
  return trilha_buffer_check(batch, err);
}

trilha_status trilha_key_batch_add_new(trilha_buffer *batch, const trilha_wrapping *wrapping, trilha_aead *aead,
                                       const trilha_key_name *subject, trilha_error *err) {
  trilha_subject_key key = {0};
  trilha_status status = trilha_seal_random(&key, sizeof key, err);
  memcpy(key.name.subject, subject->subject, sizeof subject->subject);
  if (status == TRILHA_OK) status = trilha_key_batch_add(batch, wrapping, aead, &key, err);
  explicit_bzero(&key, sizeof key);
  return status;
}

trilha_status trilha_key_batch_run(trilha_store *store, trilha_key_batch_call call_of, trilha_buffer *batch,
                                   trilha_buffer *rows, trilha_error *err) {
  trilha_buffer_add_char(batch, ']');
  const trilha_sql_keys_of_subjects_params params = {.batch = trilha_buffer_text(batch)};
  const trilha_statement_call call = call_of(&params, trilha_key_rows_add, rows);
  trilha_buffer_clear(rows);
  trilha_status status = trilha_buffer_check(batch, err);
  return status == TRILHA_OK ? trilha_statement_run(store, call, err) : status;
}

trilha_status trilha_key_refuse(const trilha_subject_key *key, trilha_error *err) {
  const trilha_key_name_text name = trilha_key_name_format(&key->name);
  if (key->state == TRILHA_KEY_NO_ROOT)
    return trilha_error_set(err, TRILHA_NOT_FOUND, "ROOT_KEY_MISSING",
                            "a subject key is wrapped by a root key that this process lacks: restart it with the "
                            "complete keyring");
  if (key->state == TRILHA_KEY_DAMAGED)
    return trilha_error_set(err, TRILHA_CORRUPT, "SUBJECT_KEY_DAMAGED",
                            "the key of subject %s does not unwrap: restore its row, or use the keyring that made it",
                            name.subject);
  if (key->unapplied) return trilha_ledger_refuse_unapplied(err);
  return trilha_error_set(err, TRILHA_CORRUPT, "SUBJECT_KEY_MISSING",
                          "the key store has no key %s of subject %s, and no erasure of it: restore a newer backup of "
                          "the key store",
                          name.id, name.subject);
}
