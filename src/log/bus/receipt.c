/* bus/receipt: the JSON text with which a foreign driver confirms a delivery. If you change a member, add a migration
 * for core.delivery_confirm, which reads them. */
#include "base/error.h"
#include "base/uuid.h"
#include "bus/live.h"

static void add_lease(trilha_buffer *out, const trilha_lease *lease) {
  trilha_buffer_add_string(out, ",\"colonia\":");
  trilha_json_write_string(out, lease->colonia);
  trilha_buffer_add_string(out, ",\"grupo\":");
  trilha_json_write_string(out, lease->grupo);
  trilha_buffer_add_format(out, ",\"token\":%lld,\"writes\":%lld", (long long)lease->token, (long long)lease->writes);
}

void trilha_receipt_add_finish(trilha_buffer *out, const trilha_lease *lease, const trilha_finish *finish) {
  char id[TRILHA_UUID_TEXT_SIZE];
  trilha_uuid_format(finish->event_id, id);
  add_lease(out, lease);
  trilha_buffer_add_string(out, ",\"finish\":[");
  trilha_json_write_string(out, finish->tipo);
  trilha_buffer_add_format(out, ",%lld,\"%s\",%lld,", (long long)finish->sequence_number, id,
                           (long long)finish->fences);
  trilha_json_write_string(out, finish->after.tipo);
  trilha_buffer_add_format(out, ",%lld]", (long long)finish->after.last_sequence);
}

void trilha_receipt_add_moves(trilha_buffer *out, const trilha_lease *lease, const trilha_cursor *moves, size_t count,
                              const unsigned char (*event_ids)[16], size_t id_count) {
  add_lease(out, lease);
  trilha_buffer_add_string(out, ",\"cursors\":{");
  for (size_t i = 0; i < count; i++) {
    if (i != 0) trilha_buffer_add_char(out, ',');
    trilha_json_write_string(out, moves[i].tipo);
    trilha_buffer_add_format(out, ":%lld", (long long)moves[i].last_sequence);
  }
  trilha_buffer_add_string(out, "},\"events\":[");
  for (size_t i = 0; i < id_count; i++) {
    char id[TRILHA_UUID_TEXT_SIZE];
    trilha_uuid_format(event_ids[i], id);
    trilha_buffer_add_format(out, "%s\"%s\"", i == 0 ? "" : ",", id);
  }
  trilha_buffer_add_char(out, ']');
}

void trilha_receipt_add_retry(trilha_buffer *out, int64_t dead_letter, int64_t token) {
  trilha_buffer_add_format(out, ",\"dead_letter\":%lld,\"token\":%lld", (long long)dead_letter, (long long)token);
}

trilha_status trilha_delivery_receipt(trilha_delivery *delivery, unsigned timeout_ms, trilha_buffer *out,
                                      trilha_error *err) {
  const trilha_attempt *attempt = delivery->attempt;
  if (attempt->connection_socket == NULL)
    return trilha_error_set(err, TRILHA_UNSUPPORTED, "RECEIPT_UNSUPPORTED",
                            "only a PostgreSQL store can confirm a delivery in a foreign driver's transaction: use "
                            "PostgreSQL, or make the handler idempotent");
  trilha_buffer_add_format(out, "{\"timeout_ms\":%u", timeout_ms);
  trilha_status status = attempt->receipt(attempt->advance_user, out, err);
  trilha_buffer_add_char(out, '}');
  return status == TRILHA_OK ? trilha_buffer_check(out, err) : status;
}
