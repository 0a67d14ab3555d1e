/* store/operator: what the callers of the operators' statements share. */
#include "store/operator.h"

#include "base/error.h"
#include "base/uuid.h"
#include "trilha/browse.h"

static trilha_status check_texts(const trilha_statement_call *call, trilha_error *err) {
  for (size_t i = 0; i < call->value_count; i++) {
    const trilha_text text = call->values[i].text;
    if (text.size > 0 && (!trilha_utf8_valid(text.data, text.size) || trilha_text_find(text, '\0') != NULL))
      return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "every text must be UTF-8 without U+0000");
  }
  return TRILHA_OK;
}

trilha_status trilha_statement_on_log(trilha_store *store, const trilha_statement_call *call, trilha_error *err) {
  trilha_status status = check_texts(call, err);
  return status == TRILHA_OK ? trilha_statement_run(store, call, err) : status;
}

trilha_status trilha_statement_on_outbox(trilha_outbox_store *store, const trilha_statement_call *call,
                                         trilha_error *err) {
  trilha_status status = check_texts(call, err);
  return status == TRILHA_OK ? store->op->statements->on_outbox(store, call, err) : status;
}

trilha_status trilha_cells_first_number(void *user, const trilha_cell *row, trilha_error *err) {
  if (!row[0].is_null) *(int64_t *)user = row[0].number;
  return TRILHA_OK;
}

void trilha_values_of_audit(const trilha_audit_row *audit, trilha_value out[6]) {
  const trilha_text texts[] = {audit->entity, audit->entity_id, audit->change_type,
                               audit->action, audit->user,      audit->metadata};
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) out[i] = trilha_value_text(texts[i]);
}

trilha_status trilha_value_uuid(trilha_text text, const char *name, char room[37], trilha_value *ret_value,
                                trilha_error *err) {
  unsigned char id[16];
  *ret_value = trilha_value_text(text);
  if (text.data == NULL) return TRILHA_OK;
  if (!trilha_uuid_parse(text, id))
    return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "%s must be a UUID", name);
  trilha_uuid_format(id, room);
  ret_value->text = trilha_text_of(room);
  return TRILHA_OK;
}

int64_t trilha_page_rows(int64_t asked) {
  enum { ROWS_DEFAULT = 100 };
  if (asked <= 0) return ROWS_DEFAULT;
  return asked < TRILHA_BROWSE_ROWS_MAX ? asked : TRILHA_BROWSE_ROWS_MAX;
}
