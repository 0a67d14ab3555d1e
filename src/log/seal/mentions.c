/* seal/mentions: the erasures that also cover messages which only mention the subject.
 *
 * No rule gives such a message a subject id, so the erasure keeps a keyed hash of the subject's value, in its ledger
 * line and in the key store. A restored outbox is searched by hashing its texts. Message ids would not do: a backup may
 * have messages that were purged before the erasure.
 *
 * The hash stands for the value as a word in any text. An erasure of release 0.7.0 has another, for the value as a
 * whole text, and must not reach the messages that its report did not list. */
#include <stdlib.h>
#include <utf8proc.h>

#include "seal/ledger.h"
#include "store/operator.h"

static char ascii_lower(char c) {
  return (char)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
}

/* The byte `at` of a word in lower case. Beyond ASCII it changes the letters of two bytes that keep their size: those
 * of the Latin, Greek and Cyrillic alphabets. The word may be cut inside a character. */
static char word_lower(trilha_text word, size_t at) {
  const unsigned char *bytes = (const unsigned char *)word.data;
  const size_t first = at > 0 && (bytes[at] & 0xc0) == 0x80 ? at - 1 : at;
  if ((bytes[first] & 0xe0) != 0xc0 || first + 1 == word.size || (bytes[first + 1] & 0xc0) != 0x80)
    return ascii_lower(word.data[at]);
  utf8proc_uint8_t lower[4];
  const utf8proc_int32_t letter = (bytes[first] & 0x1f) << 6 | (bytes[first + 1] & 0x3f);
  return (char)(utf8proc_encode_char(utf8proc_tolower(letter), lower) == 2 ? lower[at - first] : bytes[at]);
}

bool trilha_mention_words_equal(trilha_text a, trilha_text b) {
  for (size_t i = 0; i < a.size; i++)
    if (word_lower(a, i) != word_lower(b, i)) return false;
  return true;
}

/* A subject's spelling has one U+0000 after the tenant, and a tenant's nothing after that, so neither hashes alike. */
trilha_status trilha_mention_of(trilha_sealer *sealer, trilha_text tenant_id, trilha_text value, bool as_word,
                                trilha_mention *ret_mention, trilha_error *err) {
  TRILHA_BUFFER_SCOPED spelled = {0};
  trilha_key_name name = {0};
  trilha_buffer_add_text(&spelled, tenant_id);
  trilha_buffer_append(&spelled, "\0\0\0", as_word ? 3 : 2);
  for (size_t i = 0; i < value.size; i++)
    trilha_buffer_add_char(&spelled, (char)(as_word ? word_lower(value, i) : ascii_lower(value.data[i])));
  trilha_status status = trilha_buffer_check(&spelled, err);
  if (status == TRILHA_OK) status = trilha_keys_subject(sealer, trilha_buffer_text(&spelled), false, &name, err);
  memcpy(ret_mention->digest, name.subject, sizeof ret_mention->digest);
  ret_mention->size = (int64_t)value.size;
  return status;
}

/* --- sorted lists ------------------------------------------------------------------------------------------ */

/* By size, digest and subject. */
static int compare(const void *left, const void *right) {
  const trilha_erased_mention *a = left, *b = right;
  if (a->mention.size != b->mention.size) return a->mention.size < b->mention.size ? -1 : 1;
  const int order = memcmp(a->mention.digest, b->mention.digest, sizeof a->mention.digest);
  return order != 0 ? order : memcmp(a->name.subject, b->name.subject, sizeof a->name.subject);
}

static size_t count_of(const trilha_buffer *list) {
  return TRILHA_ITEM_COUNT(trilha_erased_mention, list);
}

static trilha_erased_mention *item_at(const trilha_buffer *list, size_t index) {
  return &TRILHA_ITEMS(trilha_erased_mention, list)[index];
}

/* Keeps the latest of each value and subject. */
static void sort(trilha_buffer *list) {
  size_t kept = 0;
  if (list->size != 0) qsort(list->data, count_of(list), sizeof(trilha_erased_mention), compare);
  for (size_t i = 0; i < count_of(list); i++) {
    if (kept == 0 || compare(item_at(list, kept - 1), item_at(list, i)) != 0)
      *item_at(list, kept++) = *item_at(list, i);
    else if (item_at(list, i)->erased_ms > item_at(list, kept - 1)->erased_ms)
      *item_at(list, kept - 1) = *item_at(list, i);
  }
  list->size = kept * sizeof(trilha_erased_mention);
}

/* The index of the first item that does not sort before `wanted`. */
static size_t lower_bound(const trilha_buffer *list, const trilha_erased_mention *wanted) {
  size_t low = 0;
  for (size_t high = count_of(list); low < high;) {
    const size_t middle = low + (high - low) / 2;
    if (compare(item_at(list, middle), wanted) < 0)
      low = middle + 1;
    else
      high = middle;
  }
  return low;
}

/* --- the key store and the ledger -------------------------------------------------------------------------- */

static trilha_status add_row(void *list, const trilha_sql_erased_mentions_row *row, trilha_error *err) {
  trilha_erased_mention erased = {.mention.size = row->value_size, .erased_ms = row->erased_ms};
  if (row->value_size > 0 && trilha_subject_id_parse(row->digest, erased.mention.digest) &&
      trilha_key_name_parse(row->subject_id, row->key_id, &erased.name))
    trilha_buffer_append(list, &erased, sizeof erased);
  return trilha_buffer_check(list, err);
}

static trilha_status read_stored(trilha_store *keys, trilha_buffer *list, trilha_error *err) {
  trilha_buffer_clear(list);
  const trilha_status status = trilha_statement_run(keys, trilha_sql_erased_mentions(add_row, list), err);
  sort(list);
  return status;
}

trilha_status trilha_mention_store(trilha_store *keys, const trilha_erased_mention *erased, trilha_error *err) {
  const trilha_key_name_text name = trilha_key_name_format(&erased->name);
  char digest[TRILHA_SUBJECT_ID_SIZE];
  trilha_hex(erased->mention.digest, sizeof erased->mention.digest, digest);
  const trilha_sql_erased_mention_put_params params = {.subject_id = trilha_text_of(name.subject),
                                                       .digest = trilha_text_of(digest),
                                                       .value_size = erased->mention.size,
                                                       .key_id = trilha_text_of(name.id),
                                                       .erased_ms = erased->erased_ms};
  return trilha_statement_run(keys, trilha_sql_erased_mention_put(&params), err);
}

static trilha_status difference(const trilha_erasures *list, bool of_ledger, trilha_buffer *out, trilha_error *err) {
  TRILHA_BUFFER_SCOPED ledger = {0}, stored = {0};
  const trilha_buffer *own = of_ledger ? &ledger : &stored, *other = of_ledger ? &stored : &ledger;
  trilha_buffer_add_text(&ledger, trilha_buffer_text(&list->mentions));
  trilha_status status = trilha_buffer_check(&ledger, err);
  if (status == TRILHA_OK) status = read_stored(list->keys, &stored, err);
  if (status != TRILHA_OK) return status;
  sort(&ledger);
  for (size_t i = 0; i < count_of(own); i++) {
    const trilha_erased_mention *m = item_at(own, i);
    const size_t at = lower_bound(other, m);
    if (at == count_of(other) || compare(item_at(other, at), m) != 0 || item_at(other, at)->erased_ms < m->erased_ms)
      trilha_buffer_append(out, m, sizeof *m);
  }
  return trilha_buffer_check(out, err);
}

trilha_status trilha_mentions_only_in_ledger(const trilha_erasures *list, trilha_buffer *out, trilha_error *err) {
  return list->mentions.size == 0 ? TRILHA_OK : difference(list, true, out, err);
}

trilha_status trilha_mentions_only_in_store(const trilha_erasures *list, trilha_buffer *out, trilha_error *err) {
  return difference(list, false, out, err);
}

trilha_status trilha_mentions_apply(const trilha_erasures *list, trilha_error *err) {
  TRILHA_BUFFER_SCOPED lacking = {0};
  trilha_status status = trilha_mentions_only_in_ledger(list, &lacking, err);
  for (size_t i = 0; status == TRILHA_OK && i < count_of(&lacking); i++)
    status = trilha_mention_store(list->keys, item_at(&lacking, i), err);
  return status;
}

/* --- searching messages ------------------------------------------------------------------------------------ */

trilha_status trilha_targets_load_mentions(trilha_sealer *sealer, trilha_targets *targets, trilha_error *err) {
  trilha_buffer *list = &targets->mentions;
  trilha_store *keys = NULL;
  size_t kept = 0;
  trilha_status status = trilha_sealer_key_store(sealer, &keys, err);
  if (status == TRILHA_OK) status = read_stored(keys, list, err);
  for (size_t i = 0; i < count_of(list); i++)
    if (trilha_targets_find(targets, item_at(list, i)->name.subject) != NULL)
      *item_at(list, kept++) = *item_at(list, i);
  list->size = kept * sizeof(trilha_erased_mention);
  return status;
}

size_t trilha_targets_mention_count(const trilha_targets *targets) {
  return count_of(&targets->mentions);
}

static int64_t covers_us(const trilha_erased_mention *erased) {
  return (erased->erased_ms + TRILHA_ERASURE_SKEW_MS) * 1000;
}

trilha_mention_target trilha_targets_mention_at(const trilha_targets *targets, size_t index) {
  const trilha_erased_mention *erased = item_at(&targets->mentions, index);
  trilha_mention_target target = {.subject.covers_us = covers_us(erased), .value_size = (size_t)erased->mention.size};
  memcpy(target.subject.id, erased->name.subject, sizeof target.subject.id);
  memcpy(target.digest, erased->mention.digest, sizeof target.digest);
  return target;
}

bool trilha_targets_erase_mentions_of(const trilha_targets *targets, const unsigned char *id, int64_t enqueued_us) {
  for (size_t i = 0; i < count_of(&targets->mentions); i++) {
    const trilha_erased_mention *erased = item_at(&targets->mentions, i);
    if (memcmp(erased->name.subject, id, TRILHA_SUBJECT_ID_BYTES) == 0 && enqueued_us <= covers_us(erased)) return true;
  }
  return false;
}

trilha_status trilha_mention_search_try(trilha_sealer *sealer, trilha_mention_search *search, trilha_text text,
                                        bool as_word, trilha_error *err) {
  const trilha_buffer *list = &search->targets->mentions;
  trilha_erased_mention wanted = {.mention.size = (int64_t)text.size};
  size_t at = lower_bound(list, &wanted);
  if (search->found || at == count_of(list) || item_at(list, at)->mention.size != wanted.mention.size) return TRILHA_OK;
  const trilha_status status = trilha_mention_of(sealer, search->tenant_id, text, as_word, &wanted.mention, err);
  for (at = lower_bound(list, &wanted); status == TRILHA_OK && !search->found && at < count_of(list); at++) {
    const trilha_erased_mention *erased = item_at(list, at);
    if (memcmp(erased->mention.digest, wanted.mention.digest, sizeof wanted.mention.digest) != 0) break;
    search->found = search->enqueued_us <= covers_us(erased);
    memcpy(search->id, erased->name.subject, sizeof search->id);
  }
  return status;
}
