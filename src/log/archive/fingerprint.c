/* archive/fingerprint: 24 bits for each id, correlation and aggregate of an expired file.
 *
 * A value's hash gives its bucket (the upper half) and its fingerprint. A row holds the fingerprints of about
 * ROW_VALUES adjacent buckets, so a look-up reads one row for each file, and is sent to a wrong file once in about
 * 16,000 files. */
#include <stdlib.h>

#include "archive/expiry.h"

enum { ROW_VALUES = 240, BATCH_BYTES = 64 << 10 };

static uint64_t hash_of(trilha_text bytes) {
  unsigned char sha256[TRILHA_SHA256_SIZE];
  uint64_t hash = 0;
  trilha_sha256(bytes, sha256);
  for (size_t i = 0; i < sizeof hash; i++) hash = hash << 8 | sha256[i];
  return hash;
}

uint64_t trilha_archive_id_hash(const unsigned char id[16]) {
  return hash_of((trilha_text){(const char *)id, 16});
}

uint64_t trilha_archive_aggregate_hash(const trilha_event_row *row) {
  enum { ODD = 1000003 };
  return (hash_of(row->tenant_id) * ODD + hash_of(row->aggregate_type)) * ODD + hash_of(row->aggregate_key);
}

static int64_t bucket_of(uint64_t hash) {
  return (int64_t)(hash >> 32);
}

static void add_fingerprint(trilha_buffer *out, uint64_t hash) {
  static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  for (int shift = 0; shift < 24; shift += 6) trilha_buffer_add_char(out, digits[hash >> shift & 63]);
}

static void open_element(trilha_buffer *array, int64_t bucket) {
  trilha_buffer_add_format(array, "%c[%lld,\"", array->size == 0 ? '[' : ',', (long long)bucket);
}

void trilha_archive_add_probe(trilha_buffer *probes, uint64_t hash) {
  open_element(probes, bucket_of(hash));
  add_fingerprint(probes, hash);
  trilha_buffer_add_string(probes, "\"]");
}

typedef struct collection {
  trilha_buffer hashes;
  int64_t newest_us;
} collection;

static void add_hash(collection *c, uint64_t hash) {
  trilha_buffer_append(&c->hashes, &hash, sizeof hash);
}

static trilha_status collect(void *user, const trilha_event_row *rows, size_t count, trilha_error *err) {
  collection *c = user;
  for (const trilha_event_row *row = rows; row < rows + count; row++) {
    add_hash(c, trilha_archive_id_hash(row->event_id));
    if (row->has_correlacao_id) add_hash(c, trilha_archive_id_hash(row->correlacao_id));
    if (row->has_aggregate_sequence) add_hash(c, trilha_archive_aggregate_hash(row));
    if (row->criado_em_us > c->newest_us) c->newest_us = row->criado_em_us;
  }
  return trilha_buffer_check(&c->hashes, err);
}

static int compare(const void *left, const void *right) {
  const uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
  return (a > b) - (a < b);
}

/* Returns where the next row begins. A bucket is never split. */
static size_t add_row(trilha_buffer *batch, const uint64_t *hashes, size_t at, size_t count) {
  open_element(batch, at == 0 ? 0 : bucket_of(hashes[at]));
  add_fingerprint(batch, hashes[at++]);
  for (size_t values = 1; at < count; at++) {
    if (values >= ROW_VALUES && bucket_of(hashes[at]) != bucket_of(hashes[at - 1])) break;
    if (hashes[at] == hashes[at - 1]) continue;
    add_fingerprint(batch, hashes[at]);
    values++;
  }
  trilha_buffer_add_string(batch, "\"]");
  return at;
}

static trilha_status store_batch(trilha_archive *a, const trilha_archive_record *part, trilha_buffer *batch,
                                 trilha_error *err) {
  trilha_buffer_add_char(batch, ']');
  const trilha_sql_archive_expiry_fingerprints_params params = {
      .last = part->last, .sha256 = trilha_text_of(part->sha256), .rows = trilha_buffer_text(batch)};
  const trilha_statement_call insert = trilha_sql_archive_expiry_fingerprints(&params);
  trilha_status status = trilha_buffer_check(batch, err);
  if (status == TRILHA_OK) status = trilha_archive_sql(a, insert, trilha_archive_soon(), err);
  trilha_buffer_clear(batch);
  return status;
}

trilha_status trilha_archive_store_fingerprints(trilha_archive *a, const trilha_archive_record *part, int64_t *ret_rows,
                                                int64_t *ret_newest_us, trilha_error *err) {
  TRILHA_BUFFER_SCOPED batch = {0};
  collection c = {.newest_us = INT64_MIN};
  trilha_status status = trilha_archive_read_whole(a, part, collect, &c, err);
  const size_t count = status == TRILHA_OK ? c.hashes.size / sizeof(uint64_t) : 0;
  if (count > 0) qsort(c.hashes.data, count, sizeof(uint64_t), compare);
  *ret_rows = 0;
  *ret_newest_us = c.newest_us;
  for (size_t at = 0; status == TRILHA_OK && at < count; ++*ret_rows) {
    at = add_row(&batch, (const void *)c.hashes.data, at, count);
    if (at == count || batch.size >= BATCH_BYTES) status = store_batch(a, part, &batch, err);
  }
  trilha_buffer_done(&c.hashes);
  return status;
}
