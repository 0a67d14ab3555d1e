/* parquet: events as a Parquet file. Module header.
 *
 * One flat schema with a column for each column of the log, PLAIN encoding, one zstd page a column chunk, and min/max
 * statistics. The reader takes only files of this shape, and trusts nothing in them.
 *
 * Format 1 has ids as 16 bytes and a SHA-256 of each row group. Format 2 has ids as text, and adds a summary of each
 * row group and a SHA-256 of each column chunk that a filter may need. The writer writes format 2.
 *
 * A batch is a run of row groups that is read in one request. It has one row group, unless events of rare types have
 * been given their own. The limits of a row group hold for a batch. */
#ifndef TRILHA_PARQUET_PARQUET_H
#define TRILHA_PARQUET_PARQUET_H

#include "base/hash.h"
#include "store/store.h"

enum {
  TRILHA_PARQUET_GROUP_ROWS_MAX = 8192,
  TRILHA_PARQUET_GROUP_BYTES_AIM = 4 << 20,   /* uncompressed; the row that passes it ends the row group */
  TRILHA_PARQUET_GROUP_BYTES_MAX = 512 << 20, /* uncompressed */
  TRILHA_PARQUET_COLUMNS = 19,
  TRILHA_PARQUET_FORMAT = 2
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

/* The columns that filters test, by their index in trilha_parquet_columns. */
enum {
  TRILHA_PARQUET_SEQUENCE = 0,
  TRILHA_PARQUET_TYPE = 2,
  TRILHA_PARQUET_TIME = 4,
  TRILHA_PARQUET_ORIGIN = 5,
  TRILHA_PARQUET_CORRELATION = 6,
  TRILHA_PARQUET_TENANT = 9,
  TRILHA_PARQUET_AGGREGATE_TYPE = 11,
  TRILHA_PARQUET_AGGREGATE_KEY = 12
};

typedef uint32_t trilha_parquet_set; /* of columns */
#define TRILHA_PARQUET_BIT(column) ((trilha_parquet_set)1 << (column))
/* Both sets are part of format 2: the columns whose values a summary holds, and those that can be read alone. */
#define TRILHA_PARQUET_SUMMARISED                                                        \
  (TRILHA_PARQUET_BIT(TRILHA_PARQUET_TYPE) | TRILHA_PARQUET_BIT(TRILHA_PARQUET_ORIGIN) | \
   TRILHA_PARQUET_BIT(TRILHA_PARQUET_TENANT) | TRILHA_PARQUET_BIT(TRILHA_PARQUET_AGGREGATE_TYPE))
#define TRILHA_PARQUET_FILTERED                                                                                        \
  (TRILHA_PARQUET_SUMMARISED | TRILHA_PARQUET_BIT(TRILHA_PARQUET_SEQUENCE) | TRILHA_PARQUET_BIT(TRILHA_PARQUET_TIME) | \
   TRILHA_PARQUET_BIT(TRILHA_PARQUET_CORRELATION) | TRILHA_PARQUET_BIT(TRILHA_PARQUET_AGGREGATE_KEY))

/* The bytes of a row's value, borrowed from the row: an int64_t, 16 bytes or a string. Absent for NULL. */
trilha_text trilha_parquet_value(const trilha_parquet_column *column, const trilha_event_row *row);
/* Replaces the row's strings with copies in `arena`. False: out of memory. */
bool trilha_parquet_row_keep(trilha_event_row *row, trilha_arena *arena);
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

/* The summary of the whole file with a checksum, after trilha_parquet_writer_finish(). Borrowed from the writer. */
trilha_text trilha_parquet_writer_summary(const trilha_parquet_writer *writer);

/* --- summaries ---------------------------------------------------------------------------------------------------- */

/* The summary within a text of trilha_parquet_writer_summary(). Empty if the text has been changed, or is that of
 * another range of sequence numbers. */
trilha_text trilha_parquet_summary_checked(trilha_text stored, int64_t first, int64_t last);
/* True: no row has this value, or a timestamp in this range. False proves nothing. An empty summary lacks nothing. */
bool trilha_parquet_summary_lacks(trilha_text summary, size_t column, trilha_text value);
bool trilha_parquet_summary_lacks_times(trilha_text summary, int64_t from_us, int64_t to_us);
/* The exact number of rows with this origin; -1: the summary does not say. */
int64_t trilha_parquet_summary_count(trilha_text summary, trilha_text origin);

/* --- reading ------------------------------------------------------------------------------------------------------ */

typedef struct trilha_parquet_chunk {
  int64_t offset, size; /* size 0: the file lacks this optional column */
  int64_t nulls;
  trilha_text min, max; /* absent without statistics */
  trilha_text sha256;   /* in hexadecimal; absent: only the row group's covers it */
} trilha_parquet_chunk;

typedef struct trilha_parquet_group {
  int64_t offset, size, rows;
  int64_t first_sequence, last_sequence, min_timestamp_us, max_timestamp_us;
  char sha256[2 * TRILHA_SHA256_SIZE + 1]; /* of its bytes, in hexadecimal */
  int format;                              /* of its file */
  bool continues;                          /* it is in the batch of the row group before it */
  trilha_text summary;                     /* empty in format 1 */
  trilha_parquet_chunk chunks[TRILHA_PARQUET_COLUMNS];
} trilha_parquet_group;

/* These return CORRUPT (ARCHIVE_DAMAGED) for anything that no writer has produced. Results are in `arena`. */

/* UNSUPPORTED (ARCHIVE_FORMAT_NEWER) for a later format. */
trilha_status trilha_parquet_read_footer(trilha_text footer, trilha_arena *arena, trilha_parquet_group **ret_groups,
                                         size_t *ret_count, trilha_error *err) TRILHA_MUST_USE;
/* `bytes` are the group->size bytes at group->offset. Returns group->rows rows. */
trilha_status trilha_parquet_read_group(const trilha_parquet_group *group, trilha_text bytes, trilha_arena *arena,
                                        trilha_event_row **ret_rows, trilha_error *err) TRILHA_MUST_USE;
/* The same for the adjacent row groups of a batch, from `first` to `last`. */
trilha_status trilha_parquet_read_groups(const trilha_parquet_group *first, const trilha_parquet_group *last,
                                         trilha_text bytes, trilha_arena *arena, trilha_event_row **ret_rows,
                                         size_t *ret_count, trilha_error *err) TRILHA_MUST_USE;
/* `bytes` are one column's chunk. Sets that column in group->rows zero-initialised rows. */
trilha_status trilha_parquet_read_column(const trilha_parquet_group *group, size_t column, trilha_text bytes,
                                         trilha_arena *arena, trilha_event_row *rows,
                                         trilha_error *err) TRILHA_MUST_USE;

#endif
