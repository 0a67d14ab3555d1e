/* parquet: Thrift's compact protocol, in which Parquet keeps its metadata, and libzstd. Private. */
#ifndef TRILHA_PARQUET_PARQUET_INTERNAL_H
#define TRILHA_PARQUET_PARQUET_INTERNAL_H

#include <zstd.h>
#include <zstd_errors.h>

#include "late/late.h"
#include "parquet/parquet.h"

#define TRILHA_PARQUET_MAGIC "PAR1"

/* The footer's key-value metadata, in the order of trilha_parquet_keys. Format 1 has only the row groups' digests. */
enum {
  TRILHA_PARQUET_KEY_FORMAT,
  TRILHA_PARQUET_KEY_GROUP_DIGESTS,  /* 64 hexadecimal digits for each row group */
  TRILHA_PARQUET_KEY_COLUMN_DIGESTS, /* the same for each of its TRILHA_PARQUET_FILTERED chunks */
  TRILHA_PARQUET_KEY_SUMMARIES,      /* SIZE:SUMMARY for each row group */
  TRILHA_PARQUET_KEY_BATCHES,        /* for each row group '|' if it begins a batch, or else '+' */
  TRILHA_PARQUET_KEYS
};
extern const char *const trilha_parquet_keys[TRILHA_PARQUET_KEYS];

/* The rows of the open batch. Zero-initialised. */
typedef struct trilha_parquet_batch {
  trilha_buffer rows; /* trilha_event_row */
  trilha_arena texts;
  size_t count, bytes;
} trilha_parquet_batch;

/* Both return false when out of memory. `rare` has a zero-initialised element for each row. */
bool trilha_parquet_batch_add(trilha_parquet_batch *batch, const trilha_event_row *row);
bool trilha_parquet_batch_mark_rare(const trilha_parquet_batch *batch, bool *rare);
void trilha_parquet_batch_clear(trilha_parquet_batch *batch);

/* A summary while it is built. Zero-initialise all but values_max. */
typedef struct trilha_parquet_summary {
  size_t values_max;    /* with more distinct values the filter stays empty */
  trilha_buffer hashes; /* uint64_t */
  uint64_t recent[256]; /* spares most repeated values an entry in `hashes` */
  struct {
    char name[128];
    size_t size, rows;
  } origins[32];
  size_t origin_count;
  bool too_many_values, origins_unlisted;
} trilha_parquet_summary;

void trilha_parquet_summary_add(trilha_parquet_summary *summary, const trilha_event_row *row);
/* Appends the text, and begins a new summary. Running out of memory marks `out` as failed. */
void trilha_parquet_summary_finish(trilha_parquet_summary *summary, trilha_buffer *out);
/* Appends a checksum to a file's summary. */
void trilha_parquet_summary_add_checksum(trilha_buffer *summary, int64_t first, int64_t last);
/* These take "NUMBER:" and "SIZE:TEXT" from the start of `text`. False: it has none. */
bool trilha_parquet_take_number(trilha_text *text, size_t *ret_number);
bool trilha_parquet_take_text(trilha_text *text, trilha_text *ret_value);

enum { TRILHA_THRIFT_DEPTH_MAX = 12 };

typedef enum trilha_thrift_type {
  TRILHA_THRIFT_STOP,
  TRILHA_THRIFT_TRUE,
  TRILHA_THRIFT_FALSE,
  TRILHA_THRIFT_I32 = 5,
  TRILHA_THRIFT_I64,
  TRILHA_THRIFT_BINARY = 8,
  TRILHA_THRIFT_LIST,
  TRILHA_THRIFT_STRUCT = 12
} trilha_thrift_type;

/* Fields of a struct are written in ascending order. The field id 0 writes a list's element or the outermost struct. */
typedef struct trilha_thrift_writer {
  trilha_buffer *out;
  int depth, last_id[TRILHA_THRIFT_DEPTH_MAX];
} trilha_thrift_writer;

void trilha_thrift_put_varint(trilha_buffer *out, uint64_t value);
void trilha_thrift_put_bool(trilha_thrift_writer *w, int id, bool value);
void trilha_thrift_put_i32(trilha_thrift_writer *w, int id, int64_t value);
void trilha_thrift_put_i64(trilha_thrift_writer *w, int id, int64_t value);
void trilha_thrift_put_binary(trilha_thrift_writer *w, int id, trilha_text value);
void trilha_thrift_put_list(trilha_thrift_writer *w, int id, trilha_thrift_type element, size_t count);
void trilha_thrift_begin(trilha_thrift_writer *w, int id);
void trilha_thrift_end(trilha_thrift_writer *w);

/* After the first fault every call returns zero or an empty text. */
typedef struct trilha_thrift_reader {
  trilha_text rest;
  bool failed;
} trilha_thrift_reader;

typedef struct trilha_thrift_field {
  int id, type;
} trilha_thrift_field;

void trilha_thrift_fail(trilha_thrift_reader *r);
trilha_text trilha_thrift_get_bytes(trilha_thrift_reader *r, uint64_t size);
uint64_t trilha_thrift_get_varint(trilha_thrift_reader *r);
int64_t trilha_thrift_get_integer(trilha_thrift_reader *r);
trilha_text trilha_thrift_get_binary(trilha_thrift_reader *r);
/* The number of elements, which must be of this type; at most the number of remaining bytes. */
size_t trilha_thrift_get_list(trilha_thrift_reader *r, trilha_thrift_type element);
/* Moves `field`, zeroed at a struct's start, to the next field. False at the struct's end. */
bool trilha_thrift_next(trilha_thrift_reader *r, trilha_thrift_field *field);
void trilha_thrift_skip(trilha_thrift_reader *r, int type);

static inline bool trilha_thrift_is(trilha_thrift_field field, int id, trilha_thrift_type type) {
  return field.id == id && field.type == (int)type;
}

/* clang-format off */
#define TRILHA_ZSTD(F) F(ZSTD_compress) F(ZSTD_compressBound) F(ZSTD_decompress) \
  F(ZSTD_getErrorCode) F(ZSTD_getFrameContentSize) F(ZSTD_isError)
/* clang-format on */

typedef struct trilha_zstd {
  TRILHA_ZSTD(TRILHA_LATE_MEMBER)
} trilha_zstd;

/* Loads libzstd at the first call. Thread-safe. UNSUPPORTED (LIBRARY_MISSING). */
trilha_status trilha_zstd_load(const trilha_zstd **ret_zstd, trilha_error *err) TRILHA_MUST_USE;

#endif
