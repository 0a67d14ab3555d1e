/* store/operator: what the callers of the operators' statements share. */
#include "store/operator.h"

#include "base/error.h"
#include "base/uuid.h"
#include "store/fields.h"
#include "trilha/browse.h"

static trilha_status check_texts(const trilha_statement_call *call, trilha_error *err) {
  for (int i = 0; i < trilha_statement_layout_of(call->statement)->params.count; i++) {
    const trilha_text text = trilha_statement_param(call, i).text;
    if (text.size > 0 && (!trilha_utf8_valid(text.data, text.size) || trilha_text_find(text, '\0') != NULL))
      return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "every text must be UTF-8 without U+0000");
  }
  return TRILHA_OK;
}

trilha_status trilha_statement_on_log(trilha_store *store, trilha_statement_call call, trilha_error *err) {
  trilha_status status = check_texts(&call, err);
  return status == TRILHA_OK ? trilha_statement_run(store, call, err) : status;
}

trilha_status trilha_statement_on_outbox(trilha_outbox_store *store, trilha_statement_call call, trilha_error *err) {
  trilha_status status = check_texts(&call, err);
  return status == TRILHA_OK ? store->op->statements->on_outbox(store, &call, err) : status;
}

trilha_status trilha_uuid_filter(trilha_text text, const char *name, char formatted[37], trilha_text *ret_id,
                                 trilha_error *err) {
  unsigned char id[16];
  *ret_id = text;
  if (text.data == NULL) return TRILHA_OK;
  if (!trilha_uuid_parse(text, id))
    return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "%s must be a UUID", name);
  trilha_uuid_format(id, formatted);
  *ret_id = trilha_text_of(formatted);
  return TRILHA_OK;
}

int64_t trilha_page_rows(int64_t asked) {
  enum { ROWS_DEFAULT = 100 };
  if (asked <= 0) return ROWS_DEFAULT;
  return asked < TRILHA_BROWSE_ROWS_MAX ? asked : TRILHA_BROWSE_ROWS_MAX;
}
