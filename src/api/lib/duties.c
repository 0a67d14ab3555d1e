/* lib/duties: granting and revoking the duties of database roles. */
#include <string.h>

#include "base/error.h"
#include "lib/handle.h"
#include "store/postgres/postgres.h"
#include "store/postgres/setup.h"
#include "trilha/setup.h"

static trilha_status check_duty(const char *duty, bool outbox, trilha_error *err) {
  static const char *const of_log[] = {"writer", "operator", "reader", NULL};
  static const char *const of_outbox[] = {"producer", "relay", "consumer", "operator", "reader", NULL};
  for (const char *const *known = outbox ? of_outbox : of_log; duty != NULL && *known != NULL; known++)
    if (strcmp(duty, *known) == 0) return TRILHA_OK;
  return trilha_error_set(
      err, TRILHA_USAGE, "DUTY_UNKNOWN", "%s",
      outbox ? "an outbox duty must be producer, relay, consumer, operator or reader"
             : "a log duty must be writer, operator or reader; grant outbox duties with `trilha outbox grant`");
}

static trilha_status set_duty(const trilha_duty_options *given, bool revoke, trilha_error *err) {
  trilha_duty_options o = given != NULL ? *given : (trilha_duty_options){0};
  trilha_status status = TRILHA_OK;
  if (o.role == NULL || *o.role == '\0')
    return trilha_error_set(err, TRILHA_USAGE, "ARGUMENT_MISSING", "the name of a role is required");
  if (!revoke || (o.duty != NULL && strcmp(o.duty, "extra") != 0)) status = check_duty(o.duty, o.schema != NULL, err);
  if (status == TRILHA_OK && o.schema != NULL) status = trilha_outbox_schema_check(o.schema, err);
  if (status != TRILHA_OK) return status;
  trilha_store_options store = {.url = trilha_text_of(o.store_url == NULL ? "sqlite:trilha.db" : o.store_url)};
  const trilha_adapter *adapter = trilha_adapter_find(store.url);
  if (adapter == NULL) /* the text is not repeated: it may hold a password */
    return trilha_error_set(err, TRILHA_USAGE, "STORE_URL_INVALID",
                            "the store must be given as postgresql://USER@HOST:PORT/DATABASE");
  if (adapter->open != trilha_postgres_open)
    return trilha_error_set(err, TRILHA_UNSUPPORTED, "GRANT_UNSUPPORTED",
                            "SQLite has no roles: the file's permissions decide who may read and write");
  if (o.diagnostics != NULL) store.diagnostics = *o.diagnostics;
  const trilha_duty_change change = {
      .outbox = o.schema, .role = trilha_text_of(o.role), .duty = trilha_text_of(o.duty), .revoke = revoke};
  return trilha_postgres_set_duty(&store, &change, err);
}

trilha_status trilha_grant(const trilha_duty_options *options, trilha_error *error) {
  return set_duty(options, false, error);
}

trilha_status trilha_revoke(const trilha_duty_options *options, trilha_error *error) {
  return set_duty(options, true, error);
}
