/* memory: the rules of the API's gate are whole or refused, whichever allocation fails. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "serve/serve_internal.h"
#include "support/expect.h"
#include "support/failing_heap.h"

static trilha_status make_rules(void *config, trilha_error *err) {
  trilha_gate_rules *rules = NULL;
  trilha_status status = trilha_gate_rules_new(config, &rules, err);
  if (status != TRILHA_OK) return status;
  const trilha_token_rules *t = &rules->token;
  assert_true(trilha_text_is(t->sources_role, "platform"));
  assert_true(trilha_text_is(t->issuer, "us") && trilha_text_is(t->tenant_claim, "tenants"));
  assert_true(t->audience.size > 0 && t->role_claim.size > 0 && t->role.size > 0);
  trilha_gate_rules_free(rules);
  return TRILHA_OK;
}

static void no_rule_is_left_out_for_want_of_memory(void **state) {
  const trilha_config_sources sources = {
      .yaml = TRILHA_TEXT("serve: {access: {jwks_url: 'https://keys.example/', issuer: us, tenant_claim: tenants, "
                          "sources_role: platform}}"),
      .path = "trilha.yaml"};
  trilha_config *config = NULL;
  CHECKED(trilha_config_load(&sources, &config, error));
  assert_true(failing_heap_exhaust(make_rules, config) > 0);
  trilha_config_free(config);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(no_rule_is_left_out_for_want_of_memory)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
