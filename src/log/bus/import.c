/* bus/import: turns another service's event into a row, redacting it at most once. */
#include "bus/import.h"

#include <stdio.h>

#include "base/error.h"
#include "bus/bus_internal.h"

static const char mark[] = "@imported:";
enum { REDACTED_BYTES_MOST = 8 << 20 }; /* hashes, and PostgreSQL's spacing, can make a payload larger */

trilha_text trilha_import_mark(int64_t published_sequence, char out[TRILHA_IMPORT_MARK_SIZE]) {
  (void)snprintf(out, TRILHA_IMPORT_MARK_SIZE, "%s%lld", mark, (long long)published_sequence);
  return trilha_text_of(out);
}

bool trilha_is_imported(const trilha_event_row *row) {
  return row->digest.size >= sizeof mark && memcmp(row->digest.data, mark, sizeof mark - 1) == 0;
}

int64_t trilha_published_sequence(const trilha_event_row *row) {
  if (!trilha_is_imported(row)) return row->sequence_number;
  uint64_t number = 0;
  for (size_t i = sizeof mark - 1; i < row->digest.size; i++) number = number * 10 + (row->digest.data[i] & 15);
  return (int64_t)number;
}

static trilha_status check_redacted(trilha_workbench *bench, trilha_text payload, trilha_error *err) {
  const trilha_json_limits limits = {REDACTED_BYTES_MOST, TRILHA_JSON_DEPTH_MAX, TRILHA_JSON_NUMBER_SIZE_MAX};
  const trilha_json_document *document = NULL;
  trilha_json_fault fault;
  fault.code[0] = '\0';
  trilha_status status = trilha_json_read(bench->reader, payload, &limits, NULL, &document, &fault, NULL);
  if (status == TRILHA_OK && document->values[0].type != TRILHA_JSON_OBJECT)
    return trilha_error_set(err, TRILHA_INVALID, "PAYLOAD_NOT_OBJECT", "Payload deve ser um objeto não nulo");
  if (status == TRILHA_OK) status = trilha_json_check_storable(document, payload, &fault, NULL);
  if (status == TRILHA_OK) return TRILHA_OK;
  if (fault.code[0] == '\0') return trilha_error_no_memory(err);
  return trilha_error_set(err, TRILHA_INVALID, fault.code, "the payload cannot be accepted: line %u, column %u: %s",
                          fault.line, fault.column, fault.text);
}

static bool keep(trilha_arena *arena, trilha_text *text) {
  return text->data == NULL || (text->data = trilha_arena_copy(arena, *text)) != NULL;
}

/* The version's status counts as of the event's time, as for a message that waited in an outbox. */
static trilha_status redact(trilha_bus *bus, trilha_workbench *bench, const trilha_publication *publication,
                            int64_t recorded_at_us, trilha_arena *arena, trilha_event_row *row, trilha_error *err) {
  trilha_result_memory memory = {0};
  trilha_publish_result result = {.memory = &memory};
  trilha_append_item item = {.arena = &memory.arena};
  trilha_preparation p = {.publication = publication,
                          .enqueued_at_us = row->timestamp_us,
                          .recorded_at_us = recorded_at_us,
                          .result = &result,
                          .item = &item};
  trilha_status status = trilha_prepare(bus, bench, &p, err);
  if (p.type != NULL) trilha_registry_release(bus->registry, p.type);
  if (status == TRILHA_OK) trilha_seal_prepared(&p, 1);
  if (item.status != TRILHA_OK) status = trilha_error_copy(err, &item.error);
  row->payload = item.row.payload;
  row->sealed = item.row.sealed;
  if (status == TRILHA_OK && !(keep(arena, &row->payload) && keep(arena, &row->sealed)))
    status = trilha_error_no_memory(err);
  trilha_arena_done(&memory.arena);
  return status;
}

trilha_status trilha_bus_import(trilha_bus *bus, const trilha_publication *publication, bool redacted,
                                int64_t recorded_at_us, trilha_arena *arena, trilha_event_row *row, trilha_error *err) {
  *row = (trilha_event_row){.payload = publication->payload};
  trilha_status status = trilha_prepare_columns(publication, publication->versao_schema, row, err);
  if (status != TRILHA_OK) return status;
  trilha_workbench *bench = trilha_workbench_take(bus, err);
  if (bench == NULL) return TRILHA_NO_MEMORY;
  status = redacted ? check_redacted(bench, row->payload, err)
                    : redact(bus, bench, publication, recorded_at_us, arena, row, err);
  trilha_workbench_give(bus, bench);
  return status;
}
