/* lib/delayed: the calls of trilha/delayed.h that run in the caller's transaction. */
#include "outbox/delayed.h"

#include "outbox/outbox.h"

static trilha_status check_enqueue(const void *connection, const char *schema, bool schema_needed,
                                   const trilha_message *message, const trilha_delay *delay,
                                   trilha_delayed *ret_delayed, trilha_due *ret_due, trilha_error *err) {
  trilha_status status = trilha_outbox_check_call(connection, schema, schema_needed,
                                                  message != NULL && delay != NULL && ret_delayed != NULL, err);
  if (status != TRILHA_OK || ret_delayed == NULL) return status;
  *ret_delayed = (trilha_delayed){0};
  return trilha_outbox_read_delay(delay, ret_due, err);
}

trilha_status trilha_outbox_enqueue_delayed_postgres(struct pg_conn *connection, const char *schema,
                                                     const trilha_message *message, const trilha_delay *delay,
                                                     trilha_delayed *ret_delayed, trilha_error *error) {
  trilha_delayed own = {0};
  trilha_due due;
  trilha_status status = check_enqueue(connection, schema, true, message, delay, ret_delayed, &due, error);
  if (status == TRILHA_OK) status = trilha_postgres_enqueue_delayed(connection, schema, message, &due, &own, error);
  if (status == TRILHA_OK && ret_delayed != NULL) *ret_delayed = own;
  return status;
}

trilha_status trilha_outbox_enqueue_delayed_sqlite(struct sqlite3 *connection, const char *schema,
                                                   const trilha_message *message, const trilha_delay *delay,
                                                   trilha_delayed *ret_delayed, trilha_error *error) {
  trilha_delayed own = {0};
  trilha_due due;
  trilha_status status = check_enqueue(connection, schema, false, message, delay, ret_delayed, &due, error);
  if (status == TRILHA_OK) status = trilha_sqlite_enqueue_delayed(connection, schema, message, &due, &own, error);
  if (status == TRILHA_OK && ret_delayed != NULL) *ret_delayed = own;
  return status;
}

trilha_status trilha_outbox_cancel_delayed_postgres(struct pg_conn *connection, const char *schema,
                                                    trilha_text tenant_id, trilha_text key,
                                                    trilha_cancel_outcome *ret_outcome, trilha_error *error) {
  trilha_status status = trilha_outbox_check_call(connection, schema, true, ret_outcome != NULL, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_delay_key(tenant_id, key, error);
  return status == TRILHA_OK ? trilha_postgres_cancel_delayed(connection, schema, tenant_id, key, ret_outcome, error)
                             : status;
}

trilha_status trilha_outbox_cancel_delayed_sqlite(struct sqlite3 *connection, const char *schema, trilha_text tenant_id,
                                                  trilha_text key, trilha_cancel_outcome *ret_outcome,
                                                  trilha_error *error) {
  trilha_status status = trilha_outbox_check_call(connection, schema, false, ret_outcome != NULL, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_delay_key(tenant_id, key, error);
  return status == TRILHA_OK ? trilha_sqlite_cancel_delayed(connection, schema, tenant_id, key, ret_outcome, error)
                             : status;
}
