/* parquet: events as a Parquet file. Room: parquet. Module header.
 *
 * One flat schema with a column for each column of the log, PLAIN encoding, one zstd page a column chunk, and min/max
 * statistics. The reader takes only files of this shape, and trusts nothing in them. */
#ifndef TRILHA_PARQUET_PARQUET_H
#define TRILHA_PARQUET_PARQUET_H

#include "base/hash.h"
#include "store/store.h"

enum {
  TRILHA_PARQUET_GROUP_ROWS_MAX = 8192,
  TRILHA_PARQUET_GROUP_BYTES_AIM = 4 << 20,   /* uncompressed; the row that passes it ends the row group */
  TRILHA_PARQUET_GROUP_BYTES_MAX = 512 << 20, /* uncompressed */
  TRILHA_PARQUET_COLUMNS = 19
};

/* --- columns ------------------------------------------------------------------------------------------------------ */

typedef enum trilha_parquet_kind {
  TRILHA_PARQUET_INTEGER,
  TRILHA_PARQUET_TIMESTAMP, /* microseconds, UTC */
  TRILHA_PARQUET_UUID,
  TRILHA_PARQUET_STRING
} trilha_parquet_kind;

typedef struct trilha_parquet_column {
  const char *name;
  trilha_parquet_kind kind;
  bool optional, statistics;
  size_t value_at, present_at; /* offsets in trilha_event_row; the second only for an optional number or UUID */
} trilha_parquet_column;

extern const trilha_parquet_column trilha_parquet_columns[TRILHA_PARQUET_COLUMNS];

/* The bytes of a row's value, borrowed from the row: an int64_t, 16 bytes or a string. Absent for NULL. */
trilha_text trilha_parquet_value(const trilha_parquet_column *column, const trilha_event_row *row);
bool trilha_parquet_rows_equal(const trilha_event_row *a, const trilha_event_row *b);

/* --- writing ------------------------------------------------------------------------------------------------------ */

typedef struct trilha_parquet_writer trilha_parquet_writer;

/* UNSUPPORTED (LIBRARY_MISSING) without libzstd. */
trilha_status trilha_parquet_writer_new(trilha_parquet_writer **ret_writer, trilha_error *err) TRILHA_MUST_USE;
void trilha_parquet_writer_free(trilha_parquet_writer *writer);
/* Rows come in the order of their sequence numbers. */
trilha_status trilha_parquet_writer_add(trilha_parquet_writer *writer, const trilha_event_row *row,
                                        trilha_error *err) TRILHA_MUST_USE;
/* Bytes of the finished row groups. */
size_t trilha_parquet_writer_size(const trilha_parquet_writer *writer);
/* Ends the file, once. Both texts are borrowed from the writer; the footer is the end of the file. The same rows give
 * the same bytes. */
trilha_status trilha_parquet_writer_finish(trilha_parquet_writer *writer, trilha_text *ret_file,
                                           trilha_text *ret_footer, trilha_error *err) TRILHA_MUST_USE;

/* --- reading ------------------------------------------------------------------------------------------------------ */

typedef struct trilha_parquet_group {
  int64_t offset, size, rows;
  int64_t first_sequence, last_sequence, min_timestamp_us, max_timestamp_us;
  char sha256[2 * TRILHA_SHA256_SIZE + 1]; /* of its bytes, in hexadecimal */
  struct {
    int64_t offset, size; /* size 0: the file lacks this optional column */
  } chunks[TRILHA_PARQUET_COLUMNS];
} trilha_parquet_group;

/* Both return CORRUPT (ARCHIVE_DAMAGED) for anything that the writer does not produce. Results are in `arena`. */
trilha_status trilha_parquet_read_footer(trilha_text footer, trilha_arena *arena, trilha_parquet_group **ret_groups,
                                         size_t *ret_count, trilha_error *err) TRILHA_MUST_USE;
/* `bytes` are the group->size bytes at group->offset. Returns group->rows rows. */
trilha_status trilha_parquet_read_group(const trilha_parquet_group *group, trilha_text bytes, trilha_arena *arena,
                                        trilha_event_row **ret_rows, trilha_error *err) TRILHA_MUST_USE;

#endif
