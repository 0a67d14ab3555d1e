/* store/fields: reads parameters from the generated structs, and fills their rows. */
#include "store/fields.h"

trilha_value trilha_statement_param(const trilha_statement_call *call, int index) {
  const trilha_statement_field field = trilha_statement_layout_of(call->statement)->params.fields[index];
  const char *params = call->params;
  const void *member = params + field.offset;
  if (field.has_offset != 0 && !*(const bool *)(params + field.has_offset))
    return (trilha_value){.type = TRILHA_SQL_TEXT};
  if (field.type == TRILHA_SQL_BOOL) return (trilha_value){field.type, .number = *(const bool *)member};
  if (field.type == TRILHA_SQL_INT || field.type == TRILHA_SQL_TIME)
    return (trilha_value){field.type, .number = *(const int64_t *)member};
  return (trilha_value){field.type, .text = *(const trilha_text *)member};
}

trilha_status trilha_statement_visit(const trilha_statement_call *call, const void *row, trilha_error *err) {
  const trilha_statement_layout *layout = trilha_statement_layout_of(call->statement);
  if (call->into == NULL) return call->visit == NULL ? TRILHA_OK : layout->visit(call, row, err);
  const trilha_sql_type type = layout->row.fields->type;
  if (trilha_sql_is_number(type)) {
    memcpy(call->into, row, type == TRILHA_SQL_BOOL ? sizeof(bool) : sizeof(int64_t));
    return TRILHA_OK;
  }
  trilha_buffer_clear(call->into);
  trilha_buffer_add_text(call->into, *(const trilha_text *)row);
  return trilha_buffer_check(call->into, err);
}

trilha_status trilha_statement_visit_cells(const trilha_statement_call *call, const trilha_cell *cells,
                                           trilha_error *err) {
  const trilha_statement_layout *layout = trilha_statement_layout_of(call->statement);
  if (call->into != NULL && cells->is_null) return TRILHA_OK;
  trilha_any_row row;
  char *members = memset(&row, 0, sizeof row);
  for (int i = 0; i < layout->row.count; i++) {
    const trilha_statement_field field = layout->row.fields[i];
    void *member = members + field.offset;
    if (field.has_offset != 0) *(bool *)(members + field.has_offset) = !cells[i].is_null;
    if (field.type == TRILHA_SQL_BOOL)
      *(bool *)member = cells[i].number != 0;
    else if (field.type == TRILHA_SQL_INT)
      *(int64_t *)member = cells[i].number;
    else
      *(trilha_text *)member = cells[i].text;
  }
  return trilha_statement_visit(call, &row, err);
}

bool trilha_statement_keep(int statement, void *row, trilha_arena *arena) {
  const trilha_statement_layout *layout = trilha_statement_layout_of(statement);
  for (int i = 0; i < layout->row.count; i++) {
    if (trilha_sql_is_number(layout->row.fields[i].type)) continue;
    trilha_text *text = (void *)((char *)row + layout->row.fields[i].offset);
    if (text->data == NULL) continue;
    text->data = trilha_arena_copy(arena, *text);
    if (text->data == NULL) return false;
  }
  return true;
}
