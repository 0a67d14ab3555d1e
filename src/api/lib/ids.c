/* lib/ids: the ids that begin with a prefix, read one by one from the top of its range. */
#include "trilha/ids.h"

#include "base/error.h"
#include "base/uuid.h"
#include "lib/handle.h"
#include "outbox/outbox.h"
#include "store/operator.h"

enum { ID_BYTES = 16 };

typedef struct search {
  trilha_statement statement;
  trilha_store *log; /* one of the two stores is set */
  trilha_outbox_store *outbox;
  unsigned char low[ID_BYTES], high[ID_BYTES];
  bool found; /* `high` is an id of the store */
} search;

static bool complete(trilha_text prefix, const char *filler, unsigned char id[ID_BYTES]) {
  char text[TRILHA_UUID_TEXT_SIZE];
  if (prefix.data == NULL || prefix.size >= sizeof text) return false;
  memcpy(text, filler, sizeof text);
  memcpy(text, prefix.data, prefix.size);
  return trilha_uuid_parse((trilha_text){text, sizeof text - 1}, id);
}

static trilha_status keep_highest(void *user, const trilha_cell *row, trilha_error *err) {
  search *s = user;
  s->found = !row[0].is_null && trilha_uuid_parse(row[0].text, s->high);
  return TRILHA_OK;
}

static trilha_status find_highest(search *s, trilha_error *error) {
  char low[TRILHA_UUID_TEXT_SIZE], high[TRILHA_UUID_TEXT_SIZE];
  trilha_uuid_format(s->low, low);
  trilha_uuid_format(s->high, high);
  const trilha_value values[] = {trilha_value_text(trilha_text_of(low)), trilha_value_text(trilha_text_of(high)),
                                 trilha_value_number(0)};
  const trilha_statement_call call = {s->statement, values, sizeof values / sizeof values[0], keep_highest, s};
  s->found = false;
  return s->log != NULL ? trilha_statement_on_log(s->log, &call, error)
                        : trilha_statement_on_outbox(s->outbox, &call, error);
}

static trilha_status visit_ids(search *s, trilha_text prefix, size_t limit, trilha_id_visit visit, void *user,
                               trilha_error *error) {
  if (visit == NULL) return trilha_outbox_missing(error, "the visitor");
  if (!complete(prefix, "00000000-0000-0000-0000-000000000000", s->low) ||
      !complete(prefix, "ffffffff-ffff-ffff-ffff-ffffffffffff", s->high))
    return trilha_error_set(error, TRILHA_USAGE, "FILTER_INVALID", "the prefix must be the beginning of a UUID");
  for (size_t count = 0; count < limit; count++) {
    trilha_status status = find_highest(s, error);
    if (status != TRILHA_OK || !s->found) return status;
    char id[TRILHA_UUID_TEXT_SIZE];
    trilha_uuid_format(s->high, id);
    status = visit(user, trilha_text_of(id));
    if (status != TRILHA_OK || memcmp(s->high, s->low, ID_BYTES) == 0) return status;
    for (size_t i = ID_BYTES; i-- > 0;) /* subtracts one */
      if (s->high[i]-- != 0) break;
  }
  return TRILHA_OK;
}

trilha_status trilha_event_ids(trilha *handle, trilha_text prefix, size_t limit, trilha_id_visit visit, void *user,
                               trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  return visit_ids(&(search){TRILHA_STATEMENT_event_id_in_range, handle->store}, prefix, limit, visit, user, error);
}

trilha_status trilha_correlation_ids(trilha *handle, trilha_text prefix, size_t limit, trilha_id_visit visit,
                                     void *user, trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  return visit_ids(&(search){TRILHA_STATEMENT_correlation_in_range, handle->store}, prefix, limit, visit, user, error);
}

trilha_status trilha_outbox_message_ids(trilha_outbox *outbox, trilha_text prefix, size_t limit, trilha_id_visit visit,
                                        void *user, trilha_error *error) {
  if (outbox == NULL) return trilha_outbox_missing(error, "the outbox");
  return visit_ids(&(search){TRILHA_STATEMENT_messages_boundary, NULL, outbox->store}, prefix, limit, visit, user,
                   error);
}
