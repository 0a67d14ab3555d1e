/* Opens a bus. A new option of openBus() is read here. */
#include "addon.h"

/* The environment comes with the arguments: a worker thread has its own, and getenv() races with process.env. */
static const char *variable(void *user, const char *name) {
  return node_text(user, name).data;
}

trilha_status node_open(node_session *session, node_arguments *arguments, trilha_async_part part, void *user,
                        trilha_error *error) {
  const trilha_options options = {
      .store_url = node_string(arguments, "store"),
      .keyring = node_string(arguments, "keyring"),
      .user = node_string(arguments, "user"),
      .registry_refresh_ms = node_unsigned(arguments, "registryRefreshMs"),
      .lock_timeout_ms = node_unsigned(arguments, "lockTimeoutMs"),
      .dead_letter_attempts_max = node_unsigned(arguments, "maxAttempts"),
      .dead_letter_alert_at = node_unsigned(arguments, "deadLetterAlertAt"),
      .unsafe_no_fsync = node_flag(arguments, "unsafeNoFsync"),
      .keys = node_text(arguments, "keys"),
      .lookup = variable,
      .lookup_user = arguments,
  };
  const trilha_async_options async_options = {
      .publishes_max = node_unsigned(arguments, "maxPendingPublishes"),
      .publish_bytes_max = (size_t)node_integer(arguments, "maxPendingPublishBytes"),
      .deliveries_max = node_unsigned(arguments, "maxPendingDeliveries"),
      .delivery_bytes_max = (size_t)node_integer(arguments, "maxPendingDeliveryBytes"),
      .diagnostics = true,
      .level = (trilha_level)node_unsigned(arguments, "level"),
      .explicit_begin = true,
  };
  trilha_status status = node_check(arguments, error);
  if (status == TRILHA_OK) status = node_password_attach(session, error);
  const char *migration = node_text(arguments, "migration").data;
  char *migrated = NULL;
  if (status == TRILHA_OK && migration != NULL)
    status = trilha_async_call(NULL, "migrate", migration, part, user, &migrated, error);
  trilha_free(migrated);
  trilha_async *async = NULL;
  if (status == TRILHA_OK && node_text_is(node_text(arguments, "eventLog"), "false"))
    status = trilha_async_open_without_log(&async_options, &async, error);
  else if (status == TRILHA_OK)
    status = trilha_async_open(&options, &async_options, &async, error);
  if (status != TRILHA_OK) node_password_detach(session);
  session->async = async;
  return status;
}
