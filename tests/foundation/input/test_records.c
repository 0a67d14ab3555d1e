/* input: encodings and record boundaries do not depend on how the bytes arrive. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "input/records.h"

enum { RECORD_BYTES = 32 };

/* Appends "LINE:RECORD|" for each record, and "LINE:CODE|" for each error. */
static void drain(trilha_records *records, trilha_buffer *out) {
  for (;;) {
    trilha_error error = {0};
    trilha_text record;
    if (trilha_records_next(records, &record, &error) != TRILHA_OK) record = trilha_text_of(error.code);
    if (record.data == NULL) return;
    trilha_buffer_add_format(out, "%lld:%.*s|", (long long)records->line, (int)record.size, record.data);
  }
}

/* Feeds the input in pieces of every size. */
static void expect(trilha_text input, bool only_objects, const char *expected) {
  for (size_t step = 1; step <= input.size + 1; step++) {
    TRILHA_BUFFER_SCOPED seen = {0};
    trilha_records records;
    trilha_error error = {0};
    trilha_records_init(&records, RECORD_BYTES, only_objects);
    for (size_t at = 0; !records.ended && error.status == TRILHA_OK;) {
      size_t size = input.size - at < step ? input.size - at : step;
      trilha_status status = trilha_records_feed(&records, (trilha_text){input.data + at, size}, &error);
      drain(&records, &seen);
      if (status != TRILHA_OK) trilha_buffer_add_string(&seen, error.code);
      at += size;
    }
    trilha_records_done(&records);
    assert_string_equal(trilha_buffer_text(&seen).data, expected);
  }
}

static void utf8_is_read_with_or_without_a_byte_order_mark(void **state) {
  expect(TRILHA_TEXT("\xEF\xBB\xBF\"ã€😀\"\n"), false, "1:\"ã€😀\"|");
  expect(TRILHA_TEXT("\"ã€😀\""), false, "1:\"ã€😀\"|");
  expect(TRILHA_TEXT("1"), false, "1:1|");
  expect(TRILHA_TEXT("\xEF\xBB\xBF"), false, "");
  expect(TRILHA_TEXT(""), false, "");
}

static void any_other_encoding_is_refused(void **state) {
  expect(TRILHA_TEXT("\xFF\xFE{\0}\0\n\0"), false, "FILE_ENCODING");
  expect(TRILHA_TEXT("\xFE\xFF\0{\0}\0\n"), false, "FILE_ENCODING");
  expect(TRILHA_TEXT("{\0}\0\n\0"), false, "FILE_ENCODING");
  expect(TRILHA_TEXT("\0\0\0{\0\0\0}"), false, "FILE_ENCODING");
  expect(TRILHA_TEXT("\"S\xE3o\"\n{}\n"), false, "FILE_ENCODING");
  expect(TRILHA_TEXT("\"\xF0\x9F\x98"), false, "FILE_ENCODING");
}

static void malformed_line_of_ndjson_costs_no_other_line(void **state) {
  expect(TRILHA_TEXT("\n{\"a\":\n \n{}\n\xEF\xBB\xBF{}"), true, "2:{\"a\":|4:{}|5:{}|");
  expect(TRILHA_TEXT("{\"a\":1,\n{}\n{}\n"), true, "1:{\"a\":1,|2:{}|3:{}|");
  expect(TRILHA_TEXT("[warn] starting export\n{}\n"), true, "1:[warn] starting export|2:{}|");
  expect(TRILHA_TEXT("[2026-06-15] a, b\n{}\n[1, 2]\n"), true, "1:[2026-06-15] a, b|2:{}|3:[1, 2]|");
  expect(TRILHA_TEXT("{\"a\":[1,\n{}\n"), true, "1:{\"a\":[1,|2:{}|");
  expect(TRILHA_TEXT("{\"a\":\"x,\n{}\n"), true, "1:{\"a\":\"x,|2:{}|");
}

static void stray_bracket_before_ndjson_is_reported_on_its_own_line(void **state) {
  expect(TRILHA_TEXT("[{\n{}\n{}"), true, "1:{|2:{}|3:{}|1:JSON_SYNTAX|");
  expect(TRILHA_TEXT("[\n{}\n{}\n"), true, "2:{}|3:{}|1:JSON_SYNTAX|");
  expect(TRILHA_TEXT("[{},\n{}\n{}"), true, "1:{}|2:{}|3:{}|1:JSON_SYNTAX|");
  expect(TRILHA_TEXT("[{\"a\":\n{}\n\n{}\n"), true, "1:{\"a\":|2:{}|4:{}|1:JSON_SYNTAX|");
  expect(TRILHA_TEXT("[{\"a\":[1,\r\n{\"b\":{}}"), true, "1:{\"a\":[1,\r|2:{\"b\":{}}|1:JSON_SYNTAX|");
  expect(TRILHA_TEXT("[{\n{\"a\":\n{}\nx\n{}"), true, "1:{|2:{\"a\":|3:{}|4:x|5:{}|1:JSON_SYNTAX|");
  expect(TRILHA_TEXT("[] done\n{}\n{}"), true, "1:done|2:{}|3:{}|");
  expect(TRILHA_TEXT("[]\n{}\n{}"), true, "2:{}|3:{}|");
}

static void nested_object_on_a_line_of_its_own_stays_in_its_record(void **state) {
  expect(TRILHA_TEXT("[{\"a\":\n{}\n,\"b\":[\n{},\n{}\n]}]"), true, "1:{\"a\":\n{}\n,\"b\":[\n{},\n{}\n]}|");
}

static void array_that_is_cut_after_a_nested_object_gives_no_record_of_it(void **state) {
  expect(TRILHA_TEXT("[\n{},\n{\"a\":\n{}"), true, "2:{}|3:{\"a\":\n{}|4:JSON_SYNTAX|");
  expect(TRILHA_TEXT("[{\"a\":[\n{},\n{}"), true, "1:{\"a\":[\n{},\n{}|3:JSON_SYNTAX|");
}

static void indented_objects_and_arrays_are_split_outside_strings(void **state) {
  expect(TRILHA_TEXT("{\n\"a\": \"}\\\"\\\\\"\n}\n{\n\"b\":\n{}\n}"), true,
         "1:{\n\"a\": \"}\\\"\\\\\"\n}|4:{\n\"b\":\n{}\n}|");
  expect(TRILHA_TEXT("[{\"a\":[1,2]},\n 7, \"],\"]\n[]\n[{}]"), true, "1:{\"a\":[1,2]}|2:7|2:\"],\"|4:{}|");
  expect(TRILHA_TEXT("{\n\"a\": 1\n{\n}\n"), true, "1:{\n\"a\": 1|3:{\n}|");
}

static void array_on_one_line_is_one_record_where_arrays_are_values(void **state) {
  expect(TRILHA_TEXT("[1,2]\n[{}]\n"), false, "1:[1,2]|2:[{}]|");
  expect(TRILHA_TEXT("[\n1,\n[2]\n]\n"), false, "2:1|3:[2]|");
}

static void array_that_is_cut_short_is_an_error(void **state) {
  expect(TRILHA_TEXT("[\n{},\n{}"), true, "2:{}|3:{}|3:JSON_SYNTAX|");
}

static void oversized_record_is_reported_once_and_skipped(void **state) {
#define LONG "\"0123456789012345678901234567890123456789\""
  expect(TRILHA_TEXT(LONG "\n{}\n" LONG), true, "1:LINE_TOO_LONG|2:{}|3:LINE_TOO_LONG|");
  expect(TRILHA_TEXT("[{\"a\":" LONG "},\n{}]"), true, "1:LINE_TOO_LONG|2:{}|");
}

static void secret_is_private_at_0600_or_at_0640_of_root(void **state) {
  static const struct {
    uid_t owner;
    mode_t mode;
    bool is_private;
  } cases[] = {{1000, 0600, true}, {1000, 0440, false}, {0, 0440, true}, {0, 0640, true},
               {0, 0660, false},   {0, 0650, false},    {0, 0444, false}};
  for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
    struct stat about = {.st_uid = cases[i].owner, .st_mode = S_IFREG | cases[i].mode};
    assert_int_equal(trilha_input_is_private(&about), cases[i].is_private);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(utf8_is_read_with_or_without_a_byte_order_mark),
      cmocka_unit_test(any_other_encoding_is_refused),
      cmocka_unit_test(malformed_line_of_ndjson_costs_no_other_line),
      cmocka_unit_test(stray_bracket_before_ndjson_is_reported_on_its_own_line),
      cmocka_unit_test(nested_object_on_a_line_of_its_own_stays_in_its_record),
      cmocka_unit_test(array_that_is_cut_after_a_nested_object_gives_no_record_of_it),
      cmocka_unit_test(indented_objects_and_arrays_are_split_outside_strings),
      cmocka_unit_test(array_on_one_line_is_one_record_where_arrays_are_values),
      cmocka_unit_test(array_that_is_cut_short_is_an_error),
      cmocka_unit_test(oversized_record_is_reported_once_and_skipped),
      cmocka_unit_test(secret_is_private_at_0600_or_at_0640_of_root),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
