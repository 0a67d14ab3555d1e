/* parquet/summary: a short text that says which values a set of rows lacks, and how many rows each origin has.
 *
 * Minimum and maximum cannot exclude a rare value between two common ones. The text is stored, so its form is fixed:
 *
 *   FILTER[ COUNT:SIZE:ORIGIN]...
 *
 * FILTER is a Bloom filter of the summarised columns' values, with six bits in each character from '?' to '~'. A time
 * is entered as its day. The filter is empty when there are too many values, and the origins are listed all or not at
 * all.
 *
 * A footer's SHA-256 covers its summaries. A file's summary is kept in the database, and ends with a checksum. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "parquet/parquet_internal.h"

enum { PROBES = 8, BITS_PER_CHARACTER = 6, ZERO = '?', FEW_VALUES = 1024, DAYS_MAX = 400, COMPACT_AT = 65536 };

static int64_t day_of(int64_t us) {
  const int64_t day_us = INT64_C(86400000000);
  return us / day_us - (us % day_us < 0);
}

/* FNV-1a, followed by a step that spreads its bits. */
static uint64_t hash_of(size_t column, trilha_text value) {
  uint64_t hash = UINT64_C(0xcbf29ce484222325) + column;
  for (size_t i = 0; i < value.size; i++) hash = (hash ^ (unsigned char)value.data[i]) * UINT64_C(0x100000001b3);
  hash = (hash ^ hash >> 32) * UINT64_C(0x9e3779b97f4a7c15);
  return hash ^ hash >> 32;
}

static uint64_t hash_of_day(int64_t day) {
  return hash_of(TRILHA_PARQUET_TIME, (trilha_text){(const char *)&day, sizeof day});
}

static size_t next_bit(uint64_t *hash, size_t characters) {
  *hash = *hash * UINT64_C(6364136223846793005) + 1;
  return (size_t)((*hash >> 32) % (characters * BITS_PER_CHARACTER));
}

/* --- building ----------------------------------------------------------------------------------------------------- */

static int compare_hashes(const void *a, const void *b) {
  const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
  return (x > y) - (x < y);
}

static void compact(trilha_parquet_summary *s) {
  uint64_t *hashes = (void *)s->hashes.data;
  const size_t count = s->hashes.size / sizeof *hashes;
  size_t distinct = 0;
  if (count > 0) qsort(hashes, count, sizeof *hashes, compare_hashes);
  for (size_t i = 0; i < count; i++)
    if (distinct == 0 || hashes[i] != hashes[distinct - 1]) hashes[distinct++] = hashes[i];
  s->too_many_values = s->too_many_values || distinct > s->values_max;
  s->hashes.size = s->too_many_values ? 0 : distinct * sizeof *hashes;
}

static void add_hash(trilha_parquet_summary *s, uint64_t hash) {
  uint64_t *recent = &s->recent[hash % (sizeof s->recent / sizeof *s->recent)];
  if (s->too_many_values || (*recent == hash && hash != 0)) return;
  *recent = hash;
  trilha_buffer_append(&s->hashes, &hash, sizeof hash);
  if (s->hashes.size == COMPACT_AT * sizeof hash) compact(s);
}

static void count_origin(trilha_parquet_summary *s, trilha_text origin) {
  size_t i = 0;
  while (i < s->origin_count && !trilha_text_equal(origin, (trilha_text){s->origins[i].name, s->origins[i].size})) i++;
  if (i == s->origin_count) {
    s->origins_unlisted = i == sizeof s->origins / sizeof *s->origins || origin.size > sizeof s->origins->name ||
                          !trilha_utf8_valid(origin.data, origin.size) || trilha_text_find(origin, '\0') != NULL;
    if (s->origins_unlisted) return;
    memcpy(s->origins[i].name, origin.data, origin.size);
    s->origins[i].size = origin.size;
    s->origin_count++;
  }
  s->origins[i].rows++;
}

void trilha_parquet_summary_add(trilha_parquet_summary *s, const trilha_event_row *row) {
  add_hash(s, hash_of_day(day_of(row->timestamp_us)));
  for (size_t i = 0; i < TRILHA_PARQUET_COLUMNS; i++) {
    if ((TRILHA_PARQUET_SUMMARISED & TRILHA_PARQUET_BIT(i)) == 0) continue;
    const trilha_text value = trilha_parquet_value(&trilha_parquet_columns[i], row);
    if (value.data == NULL) continue;
    add_hash(s, hash_of(i, value));
    if (i == TRILHA_PARQUET_ORIGIN && !s->origins_unlisted) count_origin(s, value);
  }
}

/* 24 bits a value give one false positive in 20,000, and 12 bits one in 300. */
static void put_filter(const trilha_parquet_summary *s, trilha_buffer *out) {
  const uint64_t *hashes = (const void *)s->hashes.data;
  const size_t count = s->hashes.size / sizeof *hashes, start = out->size;
  const size_t characters = count == 0 ? 0 : count <= FEW_VALUES ? 4 * count + 8 : 2 * count;
  for (size_t i = 0; i < characters; i++) trilha_buffer_add_char(out, ZERO);
  for (size_t i = 0; out->failed == TRILHA_OK && characters > 0 && i < count; i++) {
    uint64_t hash = hashes[i];
    for (int probe = 0; probe < PROBES; probe++) {
      const size_t bit = next_bit(&hash, characters);
      char *c = &out->data[start + bit / BITS_PER_CHARACTER];
      *c = (char)(ZERO + ((unsigned)(*c - ZERO) | 1U << bit % BITS_PER_CHARACTER));
    }
  }
}

void trilha_parquet_summary_finish(trilha_parquet_summary *s, trilha_buffer *out) {
  if (s->hashes.failed != TRILHA_OK) out->failed = s->hashes.failed;
  compact(s);
  put_filter(s, out);
  for (size_t i = 0; !s->origins_unlisted && i < s->origin_count; i++)
    trilha_buffer_add_format(out, " %zu:%zu:%.*s", s->origins[i].rows, s->origins[i].size, (int)s->origins[i].size,
                             s->origins[i].name);
  trilha_buffer_done(&s->hashes);
  *s = (trilha_parquet_summary){.values_max = s->values_max};
}

/* --- the checksum ------------------------------------------------------------------------------------------------- */

enum { CHECKSUM_SIZE = 16 };

static void checksum_of(trilha_text summary, int64_t first, int64_t last, char out[CHECKSUM_SIZE + 1]) {
  const uint64_t parts[] = {hash_of(0, summary), (uint64_t)first, (uint64_t)last};
  snprintf(out, CHECKSUM_SIZE + 1, "%016" PRIx64, hash_of(0, (trilha_text){(const char *)parts, sizeof parts}));
}

void trilha_parquet_summary_add_checksum(trilha_buffer *summary, int64_t first, int64_t last) {
  char checksum[CHECKSUM_SIZE + 1];
  checksum_of(trilha_buffer_text(summary), first, last, checksum);
  trilha_buffer_add_string(summary, checksum);
}

trilha_text trilha_parquet_summary_checked(trilha_text stored, int64_t first, int64_t last) {
  char checksum[CHECKSUM_SIZE + 1];
  if (stored.size < CHECKSUM_SIZE) return TRILHA_TEXT("");
  const trilha_text summary = {stored.data, stored.size - CHECKSUM_SIZE};
  checksum_of(summary, first, last, checksum);
  return memcmp(summary.data + summary.size, checksum, CHECKSUM_SIZE) == 0 ? summary : TRILHA_TEXT("");
}

/* --- asking ------------------------------------------------------------------------------------------------------- */

static trilha_text filter_of(trilha_text summary) {
  const char *space = trilha_text_find(summary, ' ');
  return (trilha_text){summary.data, space == NULL ? summary.size : (size_t)(space - summary.data)};
}

static bool filter_lacks(trilha_text filter, uint64_t hash) {
  for (int probe = 0; filter.size > 0 && probe < PROBES; probe++) {
    const size_t bit = next_bit(&hash, filter.size);
    if (((unsigned)(filter.data[bit / BITS_PER_CHARACTER] - ZERO) >> bit % BITS_PER_CHARACTER & 1) == 0) return true;
  }
  return false;
}

bool trilha_parquet_summary_lacks(trilha_text summary, size_t column, trilha_text value) {
  return (TRILHA_PARQUET_SUMMARISED & TRILHA_PARQUET_BIT(column)) != 0 &&
         filter_lacks(filter_of(summary), hash_of(column, value));
}

bool trilha_parquet_summary_lacks_times(trilha_text summary, int64_t from_us, int64_t to_us) {
  const trilha_text filter = filter_of(summary);
  const int64_t first = day_of(from_us), last = day_of(to_us);
  if (last - first > DAYS_MAX) return false;
  for (int64_t day = first; day <= last; day++)
    if (!filter_lacks(filter, hash_of_day(day))) return false;
  return true;
}

bool trilha_parquet_take_number(trilha_text *text, size_t *ret_number) {
  enum { DIGITS_MAX = 9 };
  size_t digits = 0;
  *ret_number = 0;
  for (; digits < text->size && digits < DIGITS_MAX && text->data[digits] >= '0' && text->data[digits] <= '9'; digits++)
    *ret_number = *ret_number * 10 + (size_t)(text->data[digits] - '0');
  if (digits == 0 || digits == text->size || text->data[digits] != ':') return false;
  *text = (trilha_text){text->data + digits + 1, text->size - digits - 1};
  return true;
}

bool trilha_parquet_take_text(trilha_text *text, trilha_text *ret_value) {
  size_t size = 0;
  if (!trilha_parquet_take_number(text, &size) || size > text->size) return false;
  *ret_value = (trilha_text){text->data, size};
  *text = (trilha_text){text->data + size, text->size - size};
  return true;
}

int64_t trilha_parquet_summary_count(trilha_text summary, trilha_text origin) {
  const size_t skipped = filter_of(summary).size;
  if (skipped == summary.size) return -1;
  for (trilha_text rest = {summary.data + skipped, summary.size - skipped}; rest.size > 0;) {
    size_t rows = 0;
    trilha_text name = {0};
    rest = (trilha_text){rest.data + 1, rest.size - 1};
    if (!trilha_parquet_take_number(&rest, &rows) || !trilha_parquet_take_text(&rest, &name)) return -1;
    if (trilha_text_equal(name, origin)) return (int64_t)rows;
  }
  return 0;
}
