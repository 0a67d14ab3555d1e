/* parquet/write: builds a file in memory. The numbers passed with Thrift fields are their ids in parquet.thrift. */
#include <stdlib.h>

#include "base/error.h"
#include "base/uuid.h"
#include "parquet/parquet_internal.h"

enum { ZSTD_LEVEL = 1 };        /* higher levels gain nothing on ids and hashes */
enum { FILE_VALUES_MAX = 512 }; /* every query reads the files' summaries from the database */
enum { TYPE_INT64 = 2, TYPE_BYTE_ARRAY = 6, PLAIN = 0, RLE = 3, CODEC_ZSTD = 6 };

/* One column of the open row group. */
typedef struct chunk {
  trilha_buffer values, levels, min, max;
  size_t nulls, run; /* run: rows since presence last changed */
  bool run_present;
} chunk;

struct trilha_parquet_writer {
  const trilha_zstd *zstd;
  trilha_buffer file, groups, page, packed;           /* groups: the footer's RowGroup structs */
  trilha_buffer values[TRILHA_PARQUET_KEYS], summary; /* of the footer's keys, and of the last group or the file */
  trilha_parquet_summary of_group, of_file;
  chunk chunks[TRILHA_PARQUET_COLUMNS];
  trilha_parquet_batch batch;
  size_t group_count, rows, group_rows;
  int64_t first, last; /* sequence numbers */
};

trilha_status trilha_parquet_writer_new(trilha_parquet_writer **ret_writer, trilha_error *err) {
  const trilha_zstd *zstd = NULL;
  trilha_status status = trilha_zstd_load(&zstd, err);
  if (status != TRILHA_OK) return status;
  trilha_parquet_writer *w = calloc(1, sizeof *w);
  if (w == NULL) return trilha_error_no_memory(err);
  w->zstd = zstd;
  w->of_group.values_max = SIZE_MAX;
  w->of_file.values_max = FILE_VALUES_MAX;
  trilha_buffer_add_i64(&w->values[TRILHA_PARQUET_KEY_FORMAT], TRILHA_PARQUET_FORMAT);
  trilha_buffer_add_string(&w->file, TRILHA_PARQUET_MAGIC);
  *ret_writer = w;
  return TRILHA_OK;
}

void trilha_parquet_writer_free(trilha_parquet_writer *w) {
  if (w == NULL) return;
  for (chunk *c = w->chunks; c < w->chunks + TRILHA_PARQUET_COLUMNS; c++) {
    trilha_buffer_done(&c->values);
    trilha_buffer_done(&c->levels);
    trilha_buffer_done(&c->min);
    trilha_buffer_done(&c->max);
  }
  trilha_buffer_done(&w->file);
  trilha_buffer_done(&w->groups);
  for (size_t i = 0; i < TRILHA_PARQUET_KEYS; i++) trilha_buffer_done(&w->values[i]);
  trilha_buffer_done(&w->summary);
  trilha_buffer_done(&w->of_group.hashes);
  trilha_buffer_done(&w->of_file.hashes);
  trilha_buffer_done(&w->batch.rows);
  trilha_arena_done(&w->batch.texts);
  trilha_buffer_done(&w->page);
  trilha_buffer_done(&w->packed);
  free(w);
}

size_t trilha_parquet_writer_size(const trilha_parquet_writer *w) {
  return w->file.size;
}

trilha_text trilha_parquet_writer_summary(const trilha_parquet_writer *w) {
  return trilha_buffer_text(&w->summary);
}

/* --- values ------------------------------------------------------------------------------------------------------- */

/* Spark cannot read Parquet's type UUID, and Polars shows it as bytes. */
static bool is_text(const trilha_parquet_column *column) {
  return column->kind == TRILHA_PARQUET_STRING || column->kind == TRILHA_PARQUET_UUID;
}

static void add_length(trilha_buffer *out, size_t size) {
  uint32_t length = (uint32_t)size;
  trilha_buffer_append(out, &length, sizeof length);
}

static void end_run(chunk *c) {
  if (c->run == 0) return;
  trilha_thrift_put_varint(&c->levels, c->run << 1);
  trilha_buffer_add_char(&c->levels, c->run_present ? 1 : 0);
  c->run = 0;
}

static int compare(const trilha_parquet_column *column, trilha_text a, trilha_text b) {
  int64_t x = 0, y = 0;
  if (is_text(column) || a.size != b.size) return trilha_text_compare(a, b);
  memcpy(&x, a.data, sizeof x);
  memcpy(&y, b.data, sizeof y);
  return (x > y) - (x < y);
}

static void replace(trilha_buffer *bound, trilha_text value) {
  if (bound->failed != TRILHA_OK) return;
  trilha_buffer_clear(bound);
  trilha_buffer_add_text(bound, value);
}

static void add_value(const trilha_parquet_column *column, chunk *c, trilha_text value, size_t earlier_rows) {
  const bool present = value.data != NULL, first = earlier_rows == c->nulls;
  if (column->optional) {
    if (present != c->run_present) end_run(c);
    c->run_present = present;
    c->run++;
  }
  if (!present) {
    c->nulls++;
    return;
  }
  char id[TRILHA_UUID_TEXT_SIZE];
  if (column->kind == TRILHA_PARQUET_UUID) {
    trilha_uuid_format((const unsigned char *)value.data, id);
    value = trilha_text_of(id);
  }
  if (is_text(column)) add_length(&c->values, value.size);
  trilha_buffer_add_text(&c->values, value);
  if (!column->statistics) return;
  if (first || compare(column, value, trilha_buffer_text(&c->min)) < 0) replace(&c->min, value);
  if (first || compare(column, value, trilha_buffer_text(&c->max)) > 0) replace(&c->max, value);
}

/* --- row groups --------------------------------------------------------------------------------------------------- */

static int physical_type(const trilha_parquet_column *column) {
  return is_text(column) ? TYPE_BYTE_ARRAY : TYPE_INT64;
}

static trilha_status pack_page(trilha_parquet_writer *w, size_t index, size_t *ret_size, trilha_error *err) {
  chunk *c = &w->chunks[index];
  trilha_buffer_clear(&w->page);
  if (trilha_parquet_columns[index].optional) {
    end_run(c);
    add_length(&w->page, c->levels.size);
    trilha_buffer_add_text(&w->page, trilha_buffer_text(&c->levels));
  }
  trilha_buffer_add_text(&w->page, trilha_buffer_text(&c->values));
  size_t room = w->zstd->ZSTD_compressBound(w->page.size);
  if (c->values.failed != TRILHA_OK || c->levels.failed != TRILHA_OK || c->min.failed != TRILHA_OK ||
      c->max.failed != TRILHA_OK || w->page.failed != TRILHA_OK || !trilha_buffer_reserve(&w->packed, room))
    return trilha_error_no_memory(err);
  *ret_size = w->zstd->ZSTD_compress(w->packed.data, room, w->page.data, w->page.size, ZSTD_LEVEL);
  return w->zstd->ZSTD_isError(*ret_size) ? trilha_error_no_memory(err) : TRILHA_OK;
}

static void put_page_header(trilha_parquet_writer *w, size_t packed_size) {
  trilha_thrift_writer t = {.out = &w->file};
  trilha_thrift_begin(&t, 0);
  trilha_thrift_put_i32(&t, 1, 0); /* a data page */
  trilha_thrift_put_i32(&t, 2, (int64_t)w->page.size);
  trilha_thrift_put_i32(&t, 3, (int64_t)packed_size);
  trilha_thrift_begin(&t, 5);
  trilha_thrift_put_i32(&t, 1, (int64_t)w->group_rows);
  trilha_thrift_put_i32(&t, 2, PLAIN);
  trilha_thrift_put_i32(&t, 3, RLE);
  trilha_thrift_put_i32(&t, 4, RLE);
  trilha_thrift_end(&t);
  trilha_thrift_end(&t);
}

static void put_column_chunk(trilha_parquet_writer *w, trilha_thrift_writer *t, size_t index, size_t offset,
                             size_t unpacked_size) {
  const trilha_parquet_column *column = &trilha_parquet_columns[index];
  const chunk *c = &w->chunks[index];
  trilha_thrift_begin(t, 0);
  trilha_thrift_put_i64(t, 2, 0);
  trilha_thrift_begin(t, 3); /* ColumnMetaData */
  trilha_thrift_put_i32(t, 1, physical_type(column));
  trilha_thrift_put_list(t, 2, TRILHA_THRIFT_I32, 2);
  trilha_thrift_put_i32(t, 0, PLAIN);
  trilha_thrift_put_i32(t, 0, RLE);
  trilha_thrift_put_list(t, 3, TRILHA_THRIFT_BINARY, 1);
  trilha_thrift_put_binary(t, 0, trilha_text_of(column->name));
  trilha_thrift_put_i32(t, 4, CODEC_ZSTD);
  trilha_thrift_put_i64(t, 5, (int64_t)w->group_rows);
  trilha_thrift_put_i64(t, 6, (int64_t)unpacked_size);
  trilha_thrift_put_i64(t, 7, (int64_t)(w->file.size - offset));
  trilha_thrift_put_i64(t, 9, (int64_t)offset);
  trilha_thrift_begin(t, 12); /* Statistics */
  trilha_thrift_put_i64(t, 3, (int64_t)c->nulls);
  if (column->statistics && c->nulls < w->group_rows) {
    trilha_thrift_put_binary(t, 5, trilha_buffer_text(&c->max));
    trilha_thrift_put_binary(t, 6, trilha_buffer_text(&c->min));
  }
  trilha_thrift_end(t);
  trilha_thrift_end(t);
  trilha_thrift_end(t);
}

/* Of the file's bytes from `start` on. */
static void add_digest(trilha_parquet_writer *w, size_t key, size_t start) {
  unsigned char digest[TRILHA_SHA256_SIZE];
  char hex[2 * TRILHA_SHA256_SIZE + 1];
  trilha_sha256((trilha_text){w->file.data + start, w->file.size - start}, digest);
  trilha_hex(digest, sizeof digest, hex);
  trilha_buffer_add_string(&w->values[key], hex);
}

static trilha_status summarise(trilha_parquet_writer *w, trilha_parquet_summary *rows, trilha_error *err) {
  trilha_buffer_clear(&w->summary);
  trilha_parquet_summary_finish(rows, &w->summary);
  return w->summary.failed == TRILHA_OK ? TRILHA_OK : trilha_error_no_memory(err);
}

static trilha_status end_group(trilha_parquet_writer *w, trilha_error *err) {
  const size_t start = w->file.size;
  size_t unpacked_total = 0;
  trilha_thrift_writer t = {.out = &w->groups};
  trilha_thrift_begin(&t, 0);
  trilha_thrift_put_list(&t, 1, TRILHA_THRIFT_STRUCT, TRILHA_PARQUET_COLUMNS);
  for (size_t i = 0; i < TRILHA_PARQUET_COLUMNS; i++) {
    size_t offset = w->file.size, packed_size = 0;
    trilha_status status = pack_page(w, i, &packed_size, err);
    if (status != TRILHA_OK) return status;
    put_page_header(w, packed_size);
    size_t unpacked_size = w->file.size - offset + w->page.size;
    trilha_buffer_append(&w->file, w->packed.data, packed_size);
    if (w->file.failed != TRILHA_OK) return trilha_error_no_memory(err);
    if ((TRILHA_PARQUET_FILTERED & TRILHA_PARQUET_BIT(i)) != 0)
      add_digest(w, TRILHA_PARQUET_KEY_COLUMN_DIGESTS, offset);
    put_column_chunk(w, &t, i, offset, unpacked_size);
    unpacked_total += unpacked_size;
    trilha_buffer_clear(&w->chunks[i].values);
    trilha_buffer_clear(&w->chunks[i].levels);
    w->chunks[i].nulls = 0;
  }
  trilha_thrift_put_i64(&t, 2, (int64_t)unpacked_total);
  trilha_thrift_put_i64(&t, 3, (int64_t)w->group_rows);
  trilha_thrift_end(&t);
  add_digest(w, TRILHA_PARQUET_KEY_GROUP_DIGESTS, start);
  const trilha_status status = summarise(w, &w->of_group, err);
  trilha_buffer_add_format(&w->values[TRILHA_PARQUET_KEY_SUMMARIES], "%zu:", w->summary.size);
  trilha_buffer_add_text(&w->values[TRILHA_PARQUET_KEY_SUMMARIES], trilha_buffer_text(&w->summary));
  w->group_count++;
  w->group_rows = 0;
  return status;
}

static void add_row(trilha_parquet_writer *w, const trilha_event_row *row) {
  for (size_t i = 0; i < TRILHA_PARQUET_COLUMNS; i++)
    add_value(&trilha_parquet_columns[i], &w->chunks[i], trilha_parquet_value(&trilha_parquet_columns[i], row),
              w->group_rows);
  trilha_parquet_summary_add(&w->of_group, row);
  trilha_parquet_summary_add(&w->of_file, row);
  w->group_rows++;
}

static trilha_status end_batch(trilha_parquet_writer *w, trilha_error *err) {
  const trilha_event_row *rows = (const void *)w->batch.rows.data;
  const size_t count = w->batch.count, earlier_groups = w->group_count;
  bool rare[TRILHA_PARQUET_GROUP_ROWS_MAX] = {false};
  trilha_status status = trilha_parquet_batch_mark_rare(&w->batch, rare) ? TRILHA_OK : trilha_error_no_memory(err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    add_row(w, &rows[i]);
    if (i + 1 < count && !rare[i] && !rare[i + 1]) continue;
    trilha_buffer_add_char(&w->values[TRILHA_PARQUET_KEY_BATCHES], w->group_count == earlier_groups ? '|' : '+');
    status = end_group(w, err);
  }
  trilha_parquet_batch_clear(&w->batch);
  return status;
}

trilha_status trilha_parquet_writer_add(trilha_parquet_writer *w, const trilha_event_row *row, trilha_error *err) {
  if (!trilha_parquet_batch_add(&w->batch, row)) return trilha_error_no_memory(err);
  if (w->rows++ == 0) w->first = row->sequence_number;
  w->last = row->sequence_number;
  const bool full = w->batch.count == TRILHA_PARQUET_GROUP_ROWS_MAX || w->batch.bytes >= TRILHA_PARQUET_GROUP_BYTES_AIM;
  return full ? end_batch(w, err) : TRILHA_OK;
}

/* --- the footer --------------------------------------------------------------------------------------------------- */

static void put_empty_struct(trilha_thrift_writer *t, int id) {
  trilha_thrift_begin(t, id);
  trilha_thrift_end(t);
}

static void put_logical_type(trilha_thrift_writer *t, trilha_parquet_kind kind) {
  enum { UTF8 = 0, TIMESTAMP_MICROS = 10 }; /* the older converted types */
  if (kind == TRILHA_PARQUET_INTEGER) return;
  trilha_thrift_put_i32(t, 6, kind == TRILHA_PARQUET_TIMESTAMP ? TIMESTAMP_MICROS : UTF8);
  trilha_thrift_begin(t, 10);
  if (kind == TRILHA_PARQUET_TIMESTAMP) {
    trilha_thrift_begin(t, 8);
    trilha_thrift_put_bool(t, 1, true); /* UTC */
    trilha_thrift_begin(t, 2);
    put_empty_struct(t, 2); /* microseconds */
    trilha_thrift_end(t);
    trilha_thrift_end(t);
  } else {
    put_empty_struct(t, 1); /* a string */
  }
  trilha_thrift_end(t);
}

static void put_schema(trilha_thrift_writer *t) {
  trilha_thrift_put_list(t, 2, TRILHA_THRIFT_STRUCT, TRILHA_PARQUET_COLUMNS + 1);
  trilha_thrift_begin(t, 0);
  trilha_thrift_put_binary(t, 4, TRILHA_TEXT("event"));
  trilha_thrift_put_i32(t, 5, TRILHA_PARQUET_COLUMNS);
  trilha_thrift_end(t);
  for (size_t i = 0; i < TRILHA_PARQUET_COLUMNS; i++) {
    const trilha_parquet_column *column = &trilha_parquet_columns[i];
    trilha_thrift_begin(t, 0);
    trilha_thrift_put_i32(t, 1, physical_type(column));
    trilha_thrift_put_i32(t, 3, column->optional ? 1 : 0);
    trilha_thrift_put_binary(t, 4, trilha_text_of(column->name));
    put_logical_type(t, column->kind);
    trilha_thrift_end(t);
  }
}

trilha_status trilha_parquet_writer_finish(trilha_parquet_writer *w, trilha_text *ret_file, trilha_text *ret_footer,
                                           trilha_error *err) {
  trilha_status status = end_batch(w, err);
  if (status == TRILHA_OK) status = summarise(w, &w->of_file, err);
  if (status != TRILHA_OK) return status;
  trilha_parquet_summary_add_checksum(&w->summary, w->first, w->last);
  if (w->summary.failed != TRILHA_OK) return trilha_error_no_memory(err);
  const size_t start = w->file.size;
  trilha_thrift_writer t = {.out = &w->file};
  trilha_thrift_begin(&t, 0);
  trilha_thrift_put_i32(&t, 1, 1);
  put_schema(&t);
  trilha_thrift_put_i64(&t, 3, (int64_t)w->rows);
  trilha_thrift_put_list(&t, 4, TRILHA_THRIFT_STRUCT, w->group_count);
  trilha_buffer_add_text(&w->file, trilha_buffer_text(&w->groups));
  trilha_thrift_put_list(&t, 5, TRILHA_THRIFT_STRUCT, TRILHA_PARQUET_KEYS);
  for (size_t i = 0; i < TRILHA_PARQUET_KEYS; i++) {
    if (w->values[i].failed != TRILHA_OK) return trilha_error_no_memory(err);
    trilha_thrift_begin(&t, 0);
    trilha_thrift_put_binary(&t, 1, trilha_text_of(trilha_parquet_keys[i]));
    trilha_thrift_put_binary(&t, 2, trilha_buffer_text(&w->values[i]));
    trilha_thrift_end(&t);
  }
  trilha_thrift_put_binary(&t, 6, TRILHA_TEXT("trilha version 2"));
  trilha_thrift_put_list(&t, 7, TRILHA_THRIFT_STRUCT, TRILHA_PARQUET_COLUMNS); /* readers ignore statistics without */
  for (size_t i = 0; i < TRILHA_PARQUET_COLUMNS; i++) {
    trilha_thrift_begin(&t, 0);
    put_empty_struct(&t, 1);
    trilha_thrift_end(&t);
  }
  trilha_thrift_end(&t);
  add_length(&w->file, w->file.size - start);
  trilha_buffer_add_string(&w->file, TRILHA_PARQUET_MAGIC);
  if (w->file.failed != TRILHA_OK || w->groups.failed != TRILHA_OK) return trilha_error_no_memory(err);
  *ret_file = trilha_buffer_text(&w->file);
  *ret_footer = (trilha_text){w->file.data + start, w->file.size - start};
  return TRILHA_OK;
}
