/* transport/wire: headers and bodies, linked without the relay or a store. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "transport/wire/wire.h"
#include "trilha/transport.h"

static void a_wire_keeps_its_own_copy_of_headers_and_body(void **state) {
  char text[] = "first";
  trilha_text value, type;
  trilha_wire *wire = trilha_wire_new();
  assert_non_null(wire);
  trilha_wire_header(wire, TRILHA_TEXT("x-name"), trilha_text_of(text));
  trilha_wire_body(wire, TRILHA_TEXT("text/plain"), trilha_text_of(text));
  text[0] = '-';
  assert_true(trilha_text_is(trilha_wire_header_at(wire, 0, &value), "x-name"));
  assert_true(trilha_text_is(value, "first"));
  assert_true(trilha_text_is(trilha_wire_content(wire, &type), "first"));
  assert_true(trilha_text_is(type, "text/plain"));
  trilha_wire_free(wire);
}

static void a_missing_envelope_is_a_usage_error(void **state) {
  char *json = NULL;
  trilha_error error = {0};
  assert_int_equal(trilha_envelope_to_json(NULL, &json, NULL, &error), TRILHA_USAGE);
  assert_string_equal(error.code, "ARGUMENT_MISSING");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_wire_keeps_its_own_copy_of_headers_and_body),
      cmocka_unit_test(a_missing_envelope_is_a_usage_error),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
