/* parquet/columns: the schema of an archive file, and where each column is in a row. */
#include <stddef.h>

#include "parquet/parquet_internal.h"

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "numbers are copied as Parquet stores them: little-endian");

#define AT(member) offsetof(trilha_event_row, member)

/* A new column goes at the end and is optional, so that older files stay readable. Add it to restore_rows in
 * sql/sqlite/queries/archive.sql too. */
const trilha_parquet_column trilha_parquet_columns[TRILHA_PARQUET_COLUMNS] = {
    {"sequence_number", TRILHA_PARQUET_INTEGER, false, true, AT(sequence_number), 0},
    {"event_id", TRILHA_PARQUET_UUID, false, false, AT(event_id), 0},
    {"tipo", TRILHA_PARQUET_STRING, false, true, AT(tipo), 0},
    {"versao_schema", TRILHA_PARQUET_STRING, false, false, AT(versao_schema), 0},
    {"timestamp", TRILHA_PARQUET_TIMESTAMP, false, true, AT(timestamp_us), 0},
    {"origem", TRILHA_PARQUET_STRING, false, true, AT(origem), 0},
    {"correlacao_id", TRILHA_PARQUET_UUID, true, false, AT(correlacao_id), AT(has_correlacao_id)},
    {"payload", TRILHA_PARQUET_STRING, false, false, AT(payload), 0},
    {"criado_em", TRILHA_PARQUET_TIMESTAMP, false, true, AT(criado_em_us), 0},
    {"tenant_id", TRILHA_PARQUET_STRING, true, true, AT(tenant_id), 0},
    {"company_id", TRILHA_PARQUET_STRING, true, false, AT(company_id), 0},
    {"aggregate_type", TRILHA_PARQUET_STRING, true, true, AT(aggregate_type), 0},
    {"aggregate_key", TRILHA_PARQUET_STRING, true, false, AT(aggregate_key), 0},
    {"aggregate_sequence", TRILHA_PARQUET_INTEGER, true, false, AT(aggregate_sequence), AT(has_aggregate_sequence)},
    {"causation_id", TRILHA_PARQUET_UUID, true, false, AT(causation_id), AT(has_causation_id)},
    {"traceparent", TRILHA_PARQUET_STRING, true, false, AT(traceparent), 0},
    {"tracestate", TRILHA_PARQUET_STRING, true, false, AT(tracestate), 0},
    {"digest", TRILHA_PARQUET_STRING, true, false, AT(digest), 0},
    {"sealed", TRILHA_PARQUET_STRING, true, false, AT(sealed), 0},
};

const char *const trilha_parquet_keys[TRILHA_PARQUET_KEYS] = {"trilha.format", "trilha.row_group_sha256",
                                                              "trilha.column_sha256", "trilha.row_group_summaries",
                                                              "trilha.row_group_batches"};

trilha_text trilha_parquet_value(const trilha_parquet_column *column, const trilha_event_row *row) {
  const char *base = (const char *)row;
  trilha_text value = {base + column->value_at, column->kind == TRILHA_PARQUET_UUID ? 16 : sizeof(int64_t)};
  if (column->kind == TRILHA_PARQUET_STRING) {
    memcpy(&value, base + column->value_at, sizeof value);
    return value.data == NULL && !column->optional ? TRILHA_TEXT("") : value;
  }
  return column->optional && base[column->present_at] == 0 ? (trilha_text){0} : value;
}

bool trilha_parquet_row_keep(trilha_event_row *row, trilha_arena *arena) {
  for (size_t i = 0; i < TRILHA_PARQUET_COLUMNS; i++) {
    const trilha_parquet_column *column = &trilha_parquet_columns[i];
    trilha_text value = trilha_parquet_value(column, row);
    if (column->kind != TRILHA_PARQUET_STRING || value.data == NULL) continue;
    value.data = trilha_arena_copy(arena, value);
    if (value.data == NULL) return false;
    memcpy((char *)row + column->value_at, &value, sizeof value);
  }
  return true;
}

__attribute__((nonnull)) bool trilha_parquet_rows_equal(const trilha_event_row *a, const trilha_event_row *b) {
  for (size_t i = 0; i < TRILHA_PARQUET_COLUMNS; i++) {
    trilha_text x = trilha_parquet_value(&trilha_parquet_columns[i], a);
    trilha_text y = trilha_parquet_value(&trilha_parquet_columns[i], b);
    if ((x.data == NULL) != (y.data == NULL) || trilha_text_compare(x, y) != 0) return false;
  }
  return true;
}
