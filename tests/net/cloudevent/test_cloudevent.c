/* cloudevent: attribute values and the JSON format, linked without a transport. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka needs the four above */
#include <cmocka.h>

#include "cloudevent/cloudevent.h"

static void json_escapes_values_and_omits_absent_attributes(void **state) {
  (void)state;
  const trilha_cloudevent event = {.fields = {[TRILHA_CE_ID] = TRILHA_TEXT("a\"b"),
                                              [TRILHA_CE_SOURCE] = TRILHA_TEXT("my \"shop\""),
                                              [TRILHA_CE_TYPE] = TRILHA_TEXT("a:b"),
                                              [TRILHA_CE_VERSION] = TRILHA_TEXT("1")},
                                   .payload = TRILHA_TEXT("{}")};
  TRILHA_BUFFER_SCOPED out = {0};
  trilha_buffer_init(&out, 0);
  trilha_cloudevent_write_json(&out, &event);
  assert_string_equal(out.data,
                      "{\"specversion\":\"1.0\",\"id\":\"a\\\"b\",\"source\":\"my%20%22shop%22\",\"type\":\"a:b\","
                      "\"dataschema\":\"urn:trilha:a%3Ab:1\",\"datacontenttype\":\"application/json\",\"data\":{}}");
}

static void sequences_are_written_from_zero_to_the_largest(void **state) {
  (void)state;
  char digits[TRILHA_DIGITS_SIZE];
  assert_true(trilha_text_equal(trilha_digits(0, digits), TRILHA_TEXT("0")));
  assert_true(trilha_text_equal(trilha_digits(INT64_MAX, digits), TRILHA_TEXT("9223372036854775807")));
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(json_escapes_values_and_omits_absent_attributes),
                                     cmocka_unit_test(sequences_are_written_from_zero_to_the_largest)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
