/* fuzz: the Parquet reader stays within a file, and what it accepts survives being written and read again. */
#include "fuzz/fuzz.h"
#include "parquet/parquet.h"

enum { TRAILER_SIZE = 8, ARENA_MAX = 64 << 20 };

/* The rows of the file's last group; 0 when it is refused. */
static size_t read_file(trilha_text file, trilha_arena *arena, trilha_event_row **ret_rows) {
  uint32_t length = 0;
  trilha_parquet_group *groups = NULL;
  size_t count = 0;
  if (file.size < TRAILER_SIZE) return 0;
  memcpy(&length, file.data + file.size - TRAILER_SIZE, sizeof length);
  if (length > file.size - TRAILER_SIZE) return 0;
  const trilha_text footer = {file.data + file.size - TRAILER_SIZE - length, (size_t)length + TRAILER_SIZE};
  if (trilha_parquet_read_footer(footer, arena, &groups, &count, NULL) != TRILHA_OK) return 0;
  const trilha_parquet_group *g = &groups[count - 1];
  if (g->offset + g->size > (int64_t)file.size) return 0;
  const trilha_text bytes = {file.data + g->offset, (size_t)g->size};
  return trilha_parquet_read_group(g, bytes, arena, ret_rows, NULL) == TRILHA_OK ? (size_t)g->rows : 0;
}

void trilha_fuzz(const char *data, size_t size) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_arena_init(&arena, ARENA_MAX);
  trilha_event_row *rows = NULL, *again = NULL;
  const size_t count = read_file((trilha_text){data, size}, &arena, &rows);
  if (count == 0) return;
  trilha_parquet_writer *writer = NULL;
  trilha_text file = {0}, footer = {0};
  CHECK(trilha_parquet_writer_new(&writer, NULL) == TRILHA_OK);
  for (size_t i = 0; i < count; i++) CHECK(trilha_parquet_writer_add(writer, &rows[i], NULL) == TRILHA_OK);
  CHECK(trilha_parquet_writer_finish(writer, &file, &footer, NULL) == TRILHA_OK);
  TRILHA_ARENA_SCOPED second = {0};
  const size_t last = read_file(file, &second, &again);
  CHECK(last > 0 && last <= count);
  for (size_t i = 0; i < last; i++) CHECK(trilha_parquet_rows_equal(&rows[count - last + i], &again[i]));
  trilha_parquet_writer_free(writer);
}
