/* parquet: what is written is read back, and no damage makes the reader misbehave. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>

#include "parquet/parquet.h"

typedef struct file {
  trilha_parquet_writer *writer;
  trilha_text bytes, footer;
} file;

static trilha_event_row row_of(int64_t n, trilha_text payload) {
  return (trilha_event_row){.sequence_number = INT64_C(5000000000) + 2 * n,
                            .event_id = {(unsigned char)n, 1},
                            .tipo = TRILHA_TEXT("a.b"),
                            .versao_schema = TRILHA_TEXT("1.0.0"),
                            .timestamp_us = n % 2 == 0 ? -n : n,
                            .origem = TRILHA_TEXT(""),
                            .payload = payload,
                            .tenant_id = n % 3 == 0 ? TRILHA_TEXT("") : (trilha_text){0},
                            .has_aggregate_sequence = n % 200 > 20,
                            .aggregate_sequence = n % 200 > 20 ? INT64_MIN + n : 0,
                            .has_causation_id = n % 2 == 1,
                            .sealed = n == 1 ? TRILHA_TEXT("opaque") : (trilha_text){0}};
}

static file write_rows(int64_t count, trilha_text payload) {
  file f = {0};
  assert_int_equal(trilha_parquet_writer_new(&f.writer, NULL), TRILHA_OK);
  for (int64_t n = 0; n < count; n++) {
    const trilha_event_row row = row_of(n, payload);
    assert_int_equal(trilha_parquet_writer_add(f.writer, &row, NULL), TRILHA_OK);
  }
  assert_int_equal(trilha_parquet_writer_finish(f.writer, &f.bytes, &f.footer, NULL), TRILHA_OK);
  return f;
}

static void round_trip(int64_t count, trilha_text payload, size_t expected_groups) {
  TRILHA_ARENA_SCOPED arena = {0};
  const file f = write_rows(count, payload);
  trilha_parquet_group *groups = NULL;
  size_t group_count = 0;
  int64_t n = 0;
  assert_int_equal(trilha_parquet_read_footer(f.footer, &arena, &groups, &group_count, NULL), TRILHA_OK);
  assert_int_equal(group_count, expected_groups);
  for (const trilha_parquet_group *g = groups; g < groups + group_count; g++) {
    trilha_event_row *rows = NULL;
    const trilha_text bytes = {f.bytes.data + g->offset, (size_t)g->size};
    assert_int_equal(trilha_parquet_read_group(g, bytes, &arena, &rows, NULL), TRILHA_OK);
    for (int64_t i = 0; i < g->rows; i++) {
      const trilha_event_row same = row_of(n, payload), next = row_of(n + 1, payload);
      assert_true(trilha_parquet_rows_equal(&rows[i], &same));
      assert_false(trilha_parquet_rows_equal(&rows[i], &next));
      n++;
    }
  }
  assert_int_equal(n, count);
  trilha_parquet_writer_free(f.writer);
}

static void row_groups_end_by_their_rows_or_their_bytes(void **state) {
  enum { LARGE = TRILHA_PARQUET_GROUP_BYTES_AIM / 2 };
  char *large = calloc(1, LARGE);
  assert_non_null(large);
  round_trip(1, TRILHA_TEXT("{}"), 1);
  round_trip(TRILHA_PARQUET_GROUP_ROWS_MAX, TRILHA_TEXT("{}"), 1);
  round_trip(TRILHA_PARQUET_GROUP_ROWS_MAX + 1, TRILHA_TEXT("{}"), 2);
  round_trip(31, (trilha_text){large, LARGE}, 16);
  free(large);
}

static trilha_status read_all(trilha_text bytes, size_t footer_size) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_parquet_group *g = NULL;
  trilha_event_row *rows = NULL;
  size_t count = 0;
  const trilha_text footer = {bytes.data + bytes.size - footer_size, footer_size};
  trilha_status status = trilha_parquet_read_footer(footer, &arena, &g, &count, NULL);
  if (status != TRILHA_OK || g->offset + g->size > (int64_t)bytes.size) return TRILHA_CORRUPT;
  return trilha_parquet_read_group(g, (trilha_text){bytes.data + g->offset, (size_t)g->size}, &arena, &rows, NULL);
}

static void a_flipped_bit_is_refused_or_stays_within_the_file(void **state) {
  const file f = write_rows(30, TRILHA_TEXT("{\"a\":1}"));
  unsigned char *copy = malloc(f.bytes.size);
  size_t refused = 0;
  assert_non_null(copy);
  for (size_t at = 0; at < f.bytes.size; at++) {
    memcpy(copy, f.bytes.data, f.bytes.size);
    copy[at] ^= (unsigned char)(1U << at % 8);
    trilha_status status = read_all((trilha_text){(const char *)copy, f.bytes.size}, f.footer.size);
    assert_true(status == TRILHA_OK || status == TRILHA_CORRUPT);
    refused += status == TRILHA_CORRUPT;
  }
  assert_true(refused > f.bytes.size / 4);
  free(copy);
  trilha_parquet_writer_free(f.writer);
}

static trilha_text name_of(int64_t n, char out[24]) {
  snprintf(out, 24, "n %lld:", (long long)n);
  return trilha_text_of(out);
}

/* Every second name is present. */
static void check_summary(int64_t names, bool filters, bool counts) {
  enum { ROWS = 4000 };
  const int64_t day_us = INT64_C(86400000000);
  TRILHA_ARENA_SCOPED arena = {0};
  file f = {0};
  char name[24];
  assert_int_equal(trilha_parquet_writer_new(&f.writer, NULL), TRILHA_OK);
  for (int64_t n = 0; n < ROWS; n++) {
    trilha_event_row row = row_of(n, TRILHA_TEXT("{}"));
    row.origem = row.tenant_id = name_of(n % names * 2, name);
    row.timestamp_us = n % 2 == 0 ? -1 : 5 * day_us;
    assert_int_equal(trilha_parquet_writer_add(f.writer, &row, NULL), TRILHA_OK);
  }
  assert_int_equal(trilha_parquet_writer_finish(f.writer, &f.bytes, &f.footer, NULL), TRILHA_OK);
  trilha_parquet_group *g = NULL;
  size_t count = 0;
  assert_int_equal(trilha_parquet_read_footer(f.footer, &arena, &g, &count, NULL), TRILHA_OK);
  const trilha_text of_file =
      trilha_parquet_summary_checked(trilha_parquet_writer_summary(f.writer), g->first_sequence, g->last_sequence);
  int64_t excluded = 0;
  for (int64_t n = 0; n < names; n++) {
    assert_false(trilha_parquet_summary_lacks(g->summary, TRILHA_PARQUET_TENANT, name_of(2 * n, name)));
    assert_false(trilha_parquet_summary_lacks(of_file, TRILHA_PARQUET_ORIGIN, name_of(2 * n, name)));
    assert_int_equal(trilha_parquet_summary_count(of_file, name_of(2 * n, name)), counts ? ROWS / names : -1);
    assert_int_equal(trilha_parquet_summary_count(g->summary, name_of(2 * n + 1, name)), counts ? 0 : -1);
    excluded += trilha_parquet_summary_lacks(g->summary, TRILHA_PARQUET_TENANT, name_of(2 * n + 1, name));
  }
  assert_true(excluded >= names - names / 100);
  assert_int_equal(trilha_parquet_summary_lacks(of_file, TRILHA_PARQUET_TYPE, TRILHA_TEXT("a.c")), filters);
  assert_int_equal(trilha_parquet_summary_lacks_times(of_file, 0, 5 * day_us - 1), filters);
  assert_false(trilha_parquet_summary_lacks_times(g->summary, -1, 0));
  assert_false(trilha_parquet_summary_lacks_times(g->summary, 0, 5 * day_us));
  trilha_parquet_writer_free(f.writer);
}

static void a_summary_excludes_absent_values_and_never_a_present_one(void **state) {
  check_summary(4, true, true);
  check_summary(200, true, false);
  check_summary(4000, false, false);
}

static void a_later_format_is_refused_as_such(void **state) {
  static const char format[] = "trilha.format\x18\x01";
  TRILHA_ARENA_SCOPED arena = {0};
  const file f = write_rows(1, TRILHA_TEXT("{}"));
  char *footer = trilha_arena_copy(&arena, f.footer), *key = memmem(footer, f.footer.size, format, strlen(format));
  trilha_parquet_group *g = NULL;
  size_t count = 0;
  trilha_error error = {0};
  assert_non_null(key);
  key[strlen(format)] = '3';
  assert_int_equal(trilha_parquet_read_footer((trilha_text){footer, f.footer.size}, &arena, &g, &count, &error),
                   TRILHA_UNSUPPORTED);
  assert_string_equal(error.code, "ARCHIVE_FORMAT_NEWER");
  trilha_parquet_writer_free(f.writer);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(row_groups_end_by_their_rows_or_their_bytes),
                                     cmocka_unit_test(a_summary_excludes_absent_values_and_never_a_present_one),
                                     cmocka_unit_test(a_later_format_is_refused_as_such),
                                     cmocka_unit_test(a_flipped_bit_is_refused_or_stays_within_the_file)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
