/* lib/kafka: the public calls of trilha/kafka.h that give a handle its settings and its consumers. */
#include "consumer/kafka.h"

#include <stdlib.h>

#include "base/error.h"
#include "lib/handle.h"
#include "trilha/kafka.h"

void trilha_handle_free_kafka(trilha *handle) {
  free(handle->kafka);
  trilha_kafka_settings_free(handle->kafka_settings);
}

trilha_status trilha_set_kafka(trilha *handle, trilha_text settings, trilha_error *error) {
  trilha_kafka_settings *parsed = NULL;
  trilha_status status = trilha_handle_check(handle, error);
  if (status == TRILHA_OK && settings.data != NULL) status = trilha_kafka_settings_parse(settings, &parsed, error);
  if (status != TRILHA_OK) return status;
  char *copy = NULL;
  if (settings.data != NULL && (copy = strndup(settings.data, settings.size)) == NULL) {
    trilha_kafka_settings_free(parsed);
    return trilha_error_no_memory(error);
  }
  trilha_handle_free_kafka(handle);
  handle->kafka = copy;
  handle->kafka_settings = parsed;
  return TRILHA_OK;
}

trilha_status trilha_handle_default_kafka(trilha *handle, trilha_variable_lookup lookup, void *user,
                                          trilha_error *err) {
  const char *settings = lookup != NULL ? lookup(user, "TRILHA_KAFKA") : getenv("TRILHA_KAFKA");
  if (settings == NULL || settings[0] == '\0') return TRILHA_OK;
  const trilha_status status = trilha_set_kafka(handle, trilha_text_of(settings), err);
  if (status != TRILHA_OK) trilha_error_while(err, "reading TRILHA_KAFKA");
  return status;
}

trilha_status trilha_handle_feed(trilha *handle, trilha_consumer *take_consumer, trilha_consumer **ret_consumer,
                                 trilha_error *err) {
  const trilha_status status =
      handle->kafka == NULL ? TRILHA_OK : trilha_kafka_attach(take_consumer, trilha_text_of(handle->kafka), err);
  if (status == TRILHA_OK)
    *ret_consumer = take_consumer;
  else
    trilha_consumer_destroy(take_consumer);
  return status;
}

bool trilha_kafka_feeds(const trilha *handle, trilha_text colonia, trilha_text tipo) {
  return handle != NULL && handle->kafka != NULL && colonia.data != NULL && tipo.data != NULL &&
         trilha_kafka_settings_feed(handle->kafka_settings, colonia, tipo);
}

trilha_status trilha_handle_check_kafka(const trilha *handle, trilha_error *err) {
  const trilha_status status = trilha_handle_check(handle, err);
  if (status != TRILHA_OK || handle->kafka != NULL) return status;
  return trilha_error_set(err, TRILHA_USAGE, "KAFKA_NOT_CONFIGURED",
                          "there are no Kafka settings: add a kafka section to trilha.yaml, or set TRILHA_KAFKA");
}

trilha_status trilha_kafka_forwarder_new(trilha *handle, bool once, trilha_consumer **ret_consumer,
                                         trilha_error *error) {
  const trilha_status status = trilha_handle_check_kafka(handle, error);
  if (status != TRILHA_OK) return status;
  if (ret_consumer == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "ret_consumer is NULL");
  const trilha_reprocessor parts = {handle->bus, handle->store, handle->deadletter, &handle->diagnostics};
  return trilha_kafka_forwarder_create(&parts, trilha_text_of(handle->kafka), once, ret_consumer, error);
}

trilha_status trilha_kafka_forward_holds(trilha *handle, trilha_kafka_forward_hold_visit visit, void *user,
                                         trilha_error *error) {
  const trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  if (visit == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "visit is NULL");
  return trilha_kafka_holds_list(handle->store, visit, user, error);
}
