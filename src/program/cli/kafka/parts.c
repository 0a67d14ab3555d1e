/* cli/kafka/parts: Kafka in `trilha serve`: the transport, the forwarder, and the refresh of the lag. */
#include <stdatomic.h>
#include <stdlib.h>

#include "base/error.h"
#include "cli/kafka/settings.h"
#include "cli/service/transport.h"
#include "config/kafka.h"
#include "json/json.h"

enum { LAG_EVERY_MS = 10000 };

static trilha_status check_settings(const trilha_part *part, trilha_error *error) {
  TRILHA_BUFFER_SCOPED settings = {0};
  const trilha_status status = trilha_config_kafka(part->config, &settings, error);
  if (status != TRILHA_OK) return status;
  if (settings.size > 0) return trilha_kafka_check_settings(trilha_buffer_text(&settings), error);
  return trilha_error_set(error, TRILHA_INVALID, "CONFIG_INVALID",
                          "a destination with the transport kafka needs the top-level section kafka");
}

/* --- the transport ---------------------------------------------------------------------------------------------- */

static trilha_status open_transport(const trilha_part *part, const trilha_config_node *node,
                                    trilha_transport *transport, void **ret_state, trilha_error *error) {
  return check_settings(part, error);
}

static trilha_status connect_transport(trilha_part *part, trilha_transport *transport, void **state,
                                       trilha_error *error) {
  TRILHA_BUFFER_SCOPED settings = {0};
  trilha_kafka_producer *producer = NULL;
  trilha_status status = trilha_config_kafka(part->config, &settings, error);
  if (status == TRILHA_OK)
    status = trilha_kafka_producer_new(trilha_buffer_text(&settings), &part->diagnostics, &producer, error);
  if (status == TRILHA_OK) *transport = trilha_kafka_transport(producer, transport->destination);
  *state = producer;
  return status;
}

static void close_transport(void *take_state) {
  trilha_kafka_producer_free(take_state);
}

const trilha_transport_kind trilha_transport_kind_kafka = {"kafka", open_transport, connect_transport, close_transport};

/* --- the parts -------------------------------------------------------------------------------------------------- */

typedef struct running {
  _Atomic(trilha_consumer *) forwarder;
} running;

static trilha_status plan_parts(trilha_plan *plan, const trilha_config *config, trilha_error *error) {
  const trilha_json_limits limits = TRILHA_JSON_LIMITS;
  const trilha_part_spec forward = {.name = "forward"}, lag = {.name = "lag", .interval_ms = LAG_EVERY_MS};
  TRILHA_BUFFER_SCOPED settings = {0};
  trilha_json_document *document = NULL;
  trilha_status status = trilha_config_kafka(config, &settings, error);
  if (status != TRILHA_OK || settings.size == 0) return status;
  status = trilha_json_parse(trilha_buffer_text(&settings), &limits, &document, NULL, error);
  if (status != TRILHA_OK) trilha_error_while(error, "reading TRILHA_KAFKA");
  if (status == TRILHA_OK && trilha_json_member(document->values, "forward") != NULL)
    status = trilha_plan_add(plan, &forward, error);
  if (status == TRILHA_OK && trilha_json_member(document->values, "consume") != NULL)
    status = trilha_plan_add(plan, &lag, error);
  trilha_json_document_free(document);
  return status;
}

static trilha_status open_part(trilha_part *part, trilha_error *error) {
  part->state = calloc(1, sizeof(running));
  if (part->state == NULL) return trilha_error_no_memory(error);
  return part->foreground != NULL ? TRILHA_OK : check_settings(part, error);
}

static trilha_status run_part(trilha_part *part, trilha_error *error) {
  running *r = part->state;
  trilha_consumer *forwarder = NULL;
  trilha_status status = trilha_part_open_log(part, error);
  if (status != TRILHA_OK) return status;
  if (part->spec.interval_ms > 0) return trilha_kafka_refresh_lag(part->log, error);
  status = trilha_kafka_forwarder_new(part->log, part->foreground != NULL && part->foreground->once, &forwarder, error);
  atomic_store(&r->forwarder, forwarder);
  return status != TRILHA_OK || trilha_part_stopping(part) ? status : trilha_consumer_run(forwarder, error);
}

static void stop_part(trilha_part *part) {
  running *r = part->state;
  trilha_consumer_stop(atomic_load(&r->forwarder));
}

static void close_part(trilha_part *part) {
  running *r = part->state;
  trilha_consumer_free(atomic_load(&r->forwarder));
  free(r);
}

const trilha_part_kind trilha_part_kind_kafka = {"kafka", plan_parts, open_part, run_part, stop_part, close_part};
