/* parquet/read: the footer and the row groups. The numbers compared with Thrift fields are their ids in parquet.thrift.
 */
#include "base/error.h"
#include "base/uuid.h"
#include "parquet/parquet_internal.h"

enum { TRAILER_SIZE = 8, HEX_SIZE = 2 * TRILHA_SHA256_SIZE };

static trilha_status damaged(const char *what, trilha_error *err) {
  return trilha_error_set(err, TRILHA_CORRUPT, "ARCHIVE_DAMAGED", "%s is malformed", what);
}

/* --- the footer --------------------------------------------------------------------------------------------------- */

typedef struct column_chunk {
  trilha_text name, min, max;
  int64_t offset, size, nulls;
} column_chunk;

static void read_statistics(trilha_thrift_reader *r, column_chunk *c) {
  for (trilha_thrift_field f = {0}; trilha_thrift_next(r, &f);) {
    if (trilha_thrift_is(f, 3, TRILHA_THRIFT_I64))
      c->nulls = trilha_thrift_get_integer(r);
    else if (trilha_thrift_is(f, 5, TRILHA_THRIFT_BINARY))
      c->max = trilha_thrift_get_binary(r);
    else if (trilha_thrift_is(f, 6, TRILHA_THRIFT_BINARY))
      c->min = trilha_thrift_get_binary(r);
    else
      trilha_thrift_skip(r, f.type);
  }
}

static void read_column_metadata(trilha_thrift_reader *r, column_chunk *c) {
  for (trilha_thrift_field f = {0}; trilha_thrift_next(r, &f);) {
    if (trilha_thrift_is(f, 3, TRILHA_THRIFT_LIST)) {
      if (trilha_thrift_get_list(r, TRILHA_THRIFT_BINARY) != 1) trilha_thrift_fail(r);
      c->name = trilha_thrift_get_binary(r);
    } else if (trilha_thrift_is(f, 7, TRILHA_THRIFT_I64)) {
      c->size = trilha_thrift_get_integer(r);
    } else if (trilha_thrift_is(f, 9, TRILHA_THRIFT_I64)) {
      c->offset = trilha_thrift_get_integer(r);
    } else if (trilha_thrift_is(f, 12, TRILHA_THRIFT_STRUCT)) {
      read_statistics(r, c);
    } else {
      trilha_thrift_skip(r, f.type);
    }
  }
}

static bool copy_bounds(const column_chunk *c, int64_t *ret_min, int64_t *ret_max) {
  if (c->min.size != sizeof *ret_min || c->max.size != sizeof *ret_max) return false;
  memcpy(ret_min, c->min.data, sizeof *ret_min);
  memcpy(ret_max, c->max.data, sizeof *ret_max);
  return *ret_min <= *ret_max;
}

/* The chunks of a group are adjacent and in the order of the schema. */
static void read_column_chunk(trilha_thrift_reader *r, trilha_parquet_group *g, size_t index) {
  column_chunk c = {0};
  for (trilha_thrift_field f = {0}; trilha_thrift_next(r, &f);) {
    if (trilha_thrift_is(f, 3, TRILHA_THRIFT_STRUCT))
      read_column_metadata(r, &c);
    else
      trilha_thrift_skip(r, f.type);
  }
  if (index == 0) g->offset = c.offset;
  bool valid = index < TRILHA_PARQUET_COLUMNS && trilha_text_is(c.name, trilha_parquet_columns[index].name) &&
               g->offset >= 0 && g->offset <= INT64_MAX / 2 && c.offset == g->offset + g->size && c.size > 0 &&
               c.size <= TRILHA_PARQUET_GROUP_BYTES_MAX - g->size;
  if (index == TRILHA_PARQUET_SEQUENCE) valid = valid && copy_bounds(&c, &g->first_sequence, &g->last_sequence);
  if (index == TRILHA_PARQUET_TIME) valid = valid && copy_bounds(&c, &g->min_timestamp_us, &g->max_timestamp_us);
  if (!valid) {
    trilha_thrift_fail(r);
    return;
  }
  g->chunks[index] =
      (trilha_parquet_chunk){.offset = c.offset, .size = c.size, .nulls = c.nulls, .min = c.min, .max = c.max};
  g->size += c.size;
}

static void read_row_group(trilha_thrift_reader *r, trilha_parquet_group *g) {
  for (trilha_thrift_field f = {0}; trilha_thrift_next(r, &f);) {
    if (trilha_thrift_is(f, 1, TRILHA_THRIFT_LIST)) {
      size_t count = trilha_thrift_get_list(r, TRILHA_THRIFT_STRUCT);
      for (size_t i = 0; i < count && !r->failed; i++) read_column_chunk(r, g, i);
    } else if (trilha_thrift_is(f, 3, TRILHA_THRIFT_I64)) {
      g->rows = trilha_thrift_get_integer(r);
    } else {
      trilha_thrift_skip(r, f.type);
    }
  }
  if (g->rows < 1 || g->rows > TRILHA_PARQUET_GROUP_ROWS_MAX) trilha_thrift_fail(r);
  for (size_t i = 0; i < TRILHA_PARQUET_COLUMNS; i++)
    if (g->chunks[i].size == 0 && !trilha_parquet_columns[i].optional) trilha_thrift_fail(r);
}

static void read_key_value(trilha_thrift_reader *r, trilha_text values[TRILHA_PARQUET_KEYS]) {
  trilha_text key = {0}, value = {0};
  for (trilha_thrift_field f = {0}; trilha_thrift_next(r, &f);) {
    if (f.type == TRILHA_THRIFT_BINARY)
      *(f.id == 1 ? &key : &value) = trilha_thrift_get_binary(r);
    else
      trilha_thrift_skip(r, f.type);
  }
  for (size_t i = 0; i < TRILHA_PARQUET_KEYS; i++)
    if (trilha_text_is(key, trilha_parquet_keys[i])) values[i] = value;
}

/* A pass of its own: the row groups come first, and those of a later format may have other columns. */
static void read_key_values(trilha_thrift_reader r, trilha_text values[TRILHA_PARQUET_KEYS]) {
  for (trilha_thrift_field f = {0}; trilha_thrift_next(&r, &f);) {
    if (trilha_thrift_is(f, 5, TRILHA_THRIFT_LIST))
      for (size_t left = trilha_thrift_get_list(&r, TRILHA_THRIFT_STRUCT); left > 0; left--) read_key_value(&r, values);
    else
      trilha_thrift_skip(&r, f.type);
  }
}

static bool take_digest(trilha_text *digests, trilha_text *ret_digest) {
  if (digests->size < HEX_SIZE) return false;
  *ret_digest = (trilha_text){digests->data, HEX_SIZE};
  *digests = (trilha_text){digests->data + HEX_SIZE, digests->size - HEX_SIZE};
  return true;
}

/* Takes the group's part from the start of each value. */
static bool take_values(trilha_text values[TRILHA_PARQUET_KEYS], trilha_parquet_group *g) {
  trilha_text digest = {0};
  if (!take_digest(&values[TRILHA_PARQUET_KEY_GROUP_DIGESTS], &digest)) return false;
  memcpy(g->sha256, digest.data, HEX_SIZE);
  g->format = values[TRILHA_PARQUET_KEY_FORMAT].data == NULL ? 1 : TRILHA_PARQUET_FORMAT;
  if (g->format == 1) return true;
  for (size_t i = 0; i < TRILHA_PARQUET_COLUMNS; i++)
    if ((TRILHA_PARQUET_FILTERED & TRILHA_PARQUET_BIT(i)) != 0 &&
        (g->chunks[i].size == 0 || !take_digest(&values[TRILHA_PARQUET_KEY_COLUMN_DIGESTS], &g->chunks[i].sha256)))
      return false;
  return trilha_parquet_take_text(&values[TRILHA_PARQUET_KEY_SUMMARIES], &g->summary);
}

/* Without the key every row group is a batch. */
static bool mark_batches(trilha_text marks, trilha_parquet_group *groups, size_t count) {
  int64_t rows = 0, size = 0;
  for (size_t i = 0; i < count && i < marks.size; i++) {
    trilha_parquet_group *g = &groups[i];
    g->continues = marks.data[i] == '+';
    rows = g->rows + (g->continues ? rows : 0);
    size = g->size + (g->continues ? size : 0);
    if (rows > TRILHA_PARQUET_GROUP_ROWS_MAX || size > TRILHA_PARQUET_GROUP_BYTES_MAX ||
        (g->continues && (i == 0 || g->offset != g[-1].offset + g[-1].size)))
      return false;
  }
  return marks.data == NULL || marks.size == count;
}

static bool has_trailer(trilha_text footer) {
  uint32_t length = 0;
  if (footer.size < TRAILER_SIZE) return false;
  memcpy(&length, footer.data + footer.size - TRAILER_SIZE, sizeof length);
  return length == footer.size - TRAILER_SIZE && memcmp(footer.data + footer.size - 4, TRILHA_PARQUET_MAGIC, 4) == 0;
}

trilha_status trilha_parquet_read_footer(trilha_text footer, trilha_arena *arena, trilha_parquet_group **ret_groups,
                                         size_t *ret_count, trilha_error *err) {
  if (!has_trailer(footer)) return damaged("the footer", err);
  trilha_thrift_reader r = {.rest = {trilha_arena_copy(arena, footer), footer.size - TRAILER_SIZE}};
  if (r.rest.data == NULL) return trilha_error_no_memory(err);
  trilha_text values[TRILHA_PARQUET_KEYS] = {{0}};
  read_key_values(r, values);
  if (values[TRILHA_PARQUET_KEY_FORMAT].data != NULL && !trilha_text_is(values[TRILHA_PARQUET_KEY_FORMAT], "2"))
    return trilha_error_set(err, TRILHA_UNSUPPORTED, "ARCHIVE_FORMAT_NEWER",
                            "a later version of Trilha wrote the file; upgrade this program");
  trilha_parquet_group *groups = NULL;
  size_t count = 0;
  for (trilha_thrift_field f = {0}; trilha_thrift_next(&r, &f);) {
    if (trilha_thrift_is(f, 4, TRILHA_THRIFT_LIST)) {
      count = trilha_thrift_get_list(&r, TRILHA_THRIFT_STRUCT);
      if (count > footer.size / HEX_SIZE) return damaged("the footer", err);
      groups = trilha_arena_array(arena, count, sizeof *groups);
      if (groups == NULL) return trilha_error_no_memory(err);
      for (size_t i = 0; i < count && !r.failed; i++) read_row_group(&r, &groups[i]);
    } else {
      trilha_thrift_skip(&r, f.type);
    }
  }
  if (r.failed || count == 0) return damaged("the footer", err);
  for (size_t i = 0; i < count; i++)
    if ((i > 0 && groups[i].first_sequence <= groups[i - 1].last_sequence) || !take_values(values, &groups[i]))
      return damaged("the footer", err);
  if (values[TRILHA_PARQUET_KEY_GROUP_DIGESTS].size != 0 ||
      !mark_batches(values[TRILHA_PARQUET_KEY_BATCHES], groups, count))
    return damaged("the footer", err);
  *ret_groups = groups;
  *ret_count = count;
  return TRILHA_OK;
}

/* --- row groups --------------------------------------------------------------------------------------------------- */

/* `room` is what the group may still take uncompressed. */
static trilha_status unpack_page(const trilha_zstd *zstd, trilha_text chunk, int64_t *room, trilha_arena *arena,
                                 trilha_text *ret_page, trilha_error *err) {
  trilha_thrift_reader r = {.rest = chunk};
  int64_t size = -1;
  for (trilha_thrift_field f = {0}; trilha_thrift_next(&r, &f);) {
    if (trilha_thrift_is(f, 2, TRILHA_THRIFT_I32))
      size = trilha_thrift_get_integer(&r);
    else
      trilha_thrift_skip(&r, f.type);
  }
  if (r.failed || size < 0 || size > *room ||
      zstd->ZSTD_getFrameContentSize(r.rest.data, r.rest.size) != (unsigned long long)size)
    return damaged("a page header", err);
  *room -= size;
  char *page = trilha_arena_alloc(arena, (size_t)size);
  if (page == NULL) return trilha_error_no_memory(err);
  size_t unpacked = zstd->ZSTD_decompress(page, (size_t)size, r.rest.data, r.rest.size);
  if (zstd->ZSTD_getErrorCode(unpacked) == ZSTD_error_memory_allocation) return trilha_error_no_memory(err);
  if (unpacked != (size_t)size) return damaged("a compressed page", err);
  *ret_page = (trilha_text){page, (size_t)size};
  return TRILHA_OK;
}

static trilha_text get_prefixed(trilha_thrift_reader *r) {
  uint32_t length = 0;
  trilha_text prefix = trilha_thrift_get_bytes(r, sizeof length);
  if (prefix.size == sizeof length) memcpy(&length, prefix.data, sizeof length);
  return trilha_thrift_get_bytes(r, length);
}

static void read_values(const trilha_parquet_column *column, int format, trilha_thrift_reader *r,
                        trilha_event_row *rows, size_t count) {
  for (size_t i = 0; i < count && !r->failed; i++) {
    char *row = (char *)&rows[i];
    if (column->kind == TRILHA_PARQUET_STRING) {
      trilha_text value = get_prefixed(r);
      memcpy(row + column->value_at, &value, sizeof value);
      continue;
    }
    if (column->kind == TRILHA_PARQUET_UUID && format > 1) {
      if (!trilha_uuid_parse(get_prefixed(r), (unsigned char *)row + column->value_at)) trilha_thrift_fail(r);
    } else {
      trilha_text value = trilha_thrift_get_bytes(r, column->kind == TRILHA_PARQUET_UUID ? 16 : sizeof(int64_t));
      memcpy(row + column->value_at, value.data, value.size);
    }
    if (column->optional) row[column->present_at] = 1;
  }
}

/* Definition levels are runs of present or of NULL values. */
static bool read_page(const trilha_parquet_column *column, int format, trilha_text page, trilha_event_row *rows,
                      size_t count) {
  trilha_thrift_reader values = {.rest = page};
  if (!column->optional) {
    read_values(column, format, &values, rows, count);
    return !values.failed && values.rest.size == 0;
  }
  trilha_thrift_reader levels = {.rest = get_prefixed(&values)};
  for (size_t done = 0; done < count;) {
    uint64_t head = trilha_thrift_get_varint(&levels), run = head >> 1;
    trilha_text level = trilha_thrift_get_bytes(&levels, 1);
    if (levels.failed || (head & 1) != 0 || run == 0 || run > count - done) return false;
    if (level.data[0] != 0) read_values(column, format, &values, rows + done, run);
    done += run;
  }
  return !values.failed && values.rest.size == 0 && levels.rest.size == 0;
}

/* Callers skip and search by the statistics. */
static bool fits_statistics(const trilha_parquet_group *g, const trilha_event_row *rows) {
  for (int64_t i = 0; i < g->rows; i++) {
    const trilha_event_row *row = &rows[i];
    if (i > 0 && row->sequence_number <= rows[i - 1].sequence_number) return false;
    if (row->timestamp_us < g->min_timestamp_us || row->timestamp_us > g->max_timestamp_us) return false;
  }
  return rows[0].sequence_number == g->first_sequence && rows[g->rows - 1].sequence_number == g->last_sequence;
}

static trilha_status read_chunk(const trilha_parquet_group *group, size_t column, trilha_text chunk, int64_t *room,
                                trilha_arena *arena, trilha_event_row *rows, trilha_error *err) {
  const trilha_zstd *zstd = NULL;
  trilha_text page = TRILHA_TEXT("");
  trilha_status status = trilha_zstd_load(&zstd, err);
  if (status == TRILHA_OK) status = unpack_page(zstd, chunk, room, arena, &page, err);
  if (status != TRILHA_OK) return status;
  return read_page(&trilha_parquet_columns[column], group->format, page, rows, (size_t)group->rows)
             ? TRILHA_OK
             : damaged("a page", err);
}

trilha_status trilha_parquet_read_column(const trilha_parquet_group *group, size_t column, trilha_text bytes,
                                         trilha_arena *arena, trilha_event_row *rows, trilha_error *err) {
  int64_t room = TRILHA_PARQUET_GROUP_BYTES_MAX;
  return read_chunk(group, column, bytes, &room, arena, rows, err);
}

static trilha_status read_rows(const trilha_parquet_group *group, const char *bytes, int64_t *room, trilha_arena *arena,
                               trilha_event_row *rows, trilha_error *err) {
  for (size_t i = 0; i < TRILHA_PARQUET_COLUMNS && group->chunks[i].size > 0; i++) {
    const trilha_text chunk = {bytes + (group->chunks[i].offset - group->offset), (size_t)group->chunks[i].size};
    const trilha_status status = read_chunk(group, i, chunk, room, arena, rows, err);
    if (status != TRILHA_OK) return status;
  }
  return fits_statistics(group, rows) ? TRILHA_OK : damaged("a row group", err);
}

trilha_status trilha_parquet_read_groups(const trilha_parquet_group *first, const trilha_parquet_group *last,
                                         trilha_text bytes, trilha_arena *arena, trilha_event_row **ret_rows,
                                         size_t *ret_count, trilha_error *err) {
  if (bytes.size != (size_t)(last->offset + last->size - first->offset)) return damaged("a row group", err);
  size_t count = 0;
  for (const trilha_parquet_group *g = first; g <= last; g++) count += (size_t)g->rows;
  trilha_event_row *rows = trilha_arena_array(arena, count, sizeof *rows), *next = rows;
  if (rows == NULL) return trilha_error_no_memory(err);
  int64_t room = TRILHA_PARQUET_GROUP_BYTES_MAX;
  for (const trilha_parquet_group *g = first; g <= last; next += g->rows, g++) {
    const trilha_status status = read_rows(g, bytes.data + (g->offset - first->offset), &room, arena, next, err);
    if (status != TRILHA_OK) return status;
  }
  *ret_rows = rows;
  *ret_count = count;
  return TRILHA_OK;
}

trilha_status trilha_parquet_read_group(const trilha_parquet_group *group, trilha_text bytes, trilha_arena *arena,
                                        trilha_event_row **ret_rows, trilha_error *err) {
  size_t count = 0;
  return trilha_parquet_read_groups(group, group, bytes, arena, ret_rows, &count, err);
}
