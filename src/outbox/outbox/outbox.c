/* outbox: installing, routes, and the argument checks that the public calls share. */
#include "outbox/outbox.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/exit.h"
#include "store/migrations.h"

enum { PATTERN_BYTES_MAX = 1024, DESTINATION_BYTES_MAX = 63 };

trilha_status trilha_outbox_missing(trilha_error *error, const char *what) {
  return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "%s must not be NULL", what);
}

void trilha_outbox_close(trilha_outbox *outbox) {
  if (trilha_exit_gave_up()) return;
  if (outbox == NULL) return;
  outbox->store->op->close(outbox->store);
  free(outbox);
}

trilha_status trilha_outbox_wake(trilha_outbox *outbox, trilha_error *error) {
  if (outbox == NULL) return trilha_outbox_missing(error, "the outbox");
  return outbox->store->op->hint == NULL ? TRILHA_OK : outbox->store->op->hint(outbox->store, error);
}

/* --- installing, routes ----------------------------------------------------------------------------------------- */

trilha_status trilha_outbox_install(trilha_outbox *outbox, bool dry_run, trilha_migration_report report, void *user,
                                    trilha_error *error) {
  if (outbox == NULL) return trilha_outbox_missing(error, "the outbox");
  return outbox->store->op->install(outbox->store, dry_run, report, user, error);
}

trilha_status trilha_outbox_check_schema(trilha_outbox *outbox, trilha_error *error) {
  if (outbox == NULL) return trilha_outbox_missing(error, "the outbox");
  return trilha_migrations_require_outbox(outbox->store, error);
}

trilha_status trilha_outbox_check_repair(trilha_outbox *outbox, trilha_text user, trilha_text reason,
                                         trilha_error *error) {
  const trilha_status status = trilha_outbox_check_who(user, reason, error);
  return status == TRILHA_OK ? trilha_outbox_check_schema(outbox, error) : status;
}

trilha_status trilha_outbox_check_pattern(trilha_text pattern, trilha_error *error) {
  const char *star = pattern.size == 0 ? NULL : memchr(pattern.data, '*', pattern.size);
  if (pattern.size > 0 && pattern.size <= PATTERN_BYTES_MAX &&
      (star == NULL || star == pattern.data + pattern.size - 1))
    return TRILHA_OK;
  return trilha_error_set(error, TRILHA_INVALID, "PATTERN_INVALID",
                          "a type pattern must be a type, a prefix followed by *, or *");
}

trilha_status trilha_outbox_check_destination(trilha_text name, trilha_error *error) {
  bool ok = name.size > 0 && name.size <= DESTINATION_BYTES_MAX && name.data[0] >= 'a' && name.data[0] <= 'z';
  for (size_t i = 0; ok && i < name.size; i++) {
    char c = name.data[i];
    ok = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-';
  }
  if (ok) return TRILHA_OK;
  return trilha_error_set(
      error, TRILHA_INVALID, "DESTINATION_INVALID",
      "a destination name must start with a letter and have at most %d lower-case letters, digits and hyphens",
      DESTINATION_BYTES_MAX);
}

trilha_status trilha_outbox_route_add(trilha_outbox *outbox, trilha_text type_pattern, trilha_text destination,
                                      trilha_error *error) {
  if (outbox == NULL) return trilha_outbox_missing(error, "the outbox");
  trilha_status status = trilha_outbox_check_pattern(type_pattern, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_destination(destination, error);
  return status == TRILHA_OK ? outbox->store->op->route_add(outbox->store, type_pattern, destination, error) : status;
}

trilha_status trilha_outbox_route_remove(trilha_outbox *outbox, trilha_text type_pattern, trilha_text destination,
                                         trilha_error *error) {
  if (outbox == NULL) return trilha_outbox_missing(error, "the outbox");
  trilha_status status = trilha_outbox_check_pattern(type_pattern, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_destination(destination, error);
  return status == TRILHA_OK ? outbox->store->op->route_remove(outbox->store, type_pattern, destination, error)
                             : status;
}

trilha_status trilha_outbox_routes(trilha_outbox *outbox, trilha_outbox_route_visit visit, void *user,
                                   trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  return outbox->store->op->routes(outbox->store, visit, user, error);
}

trilha_status trilha_outbox_check_call(const void *connection, const char *schema, bool schema_needed, bool arguments,
                                       trilha_error *error) {
  if (connection == NULL || !arguments || (schema_needed && schema == NULL))
    return trilha_outbox_missing(error, schema_needed ? "connection, schema, message and the output pointer"
                                                      : "handle, message and the output pointer");
  return schema == NULL ? TRILHA_OK : trilha_outbox_schema_check(schema, error);
}

trilha_status trilha_outbox_check_inbox(const trilha_inbox_message *m, trilha_error *error) {
  if (m->tenant_id.size == 0 || m->consumer.size == 0)
    return trilha_error_set(error, TRILHA_INVALID, "MESSAGE_REFUSED", "tenant_id and consumer are required");
  bool ordered = m->aggregate_type.data != NULL;
  if (ordered && (m->aggregate_key.size == 0 || m->aggregate_sequence < 1 || m->previous_sequence < 0 ||
                  m->previous_sequence >= m->aggregate_sequence))
    return trilha_error_set(error, TRILHA_INVALID, "MESSAGE_REFUSED",
                            "ordered acceptance requires aggregate_key, an aggregate_sequence of 1 or more, and a "
                            "smaller previous_sequence");
  return TRILHA_OK;
}
