/* consumer/inherited: in a copy of a database, a consumer waits instead of repeating its original's work.
 *
 * A consumer reads in order, so all its events are behind an inherited one. One that has none left goes on. */
#include "base/copy_question.h"
#include "base/error.h"
#include "base/idle.h"
#include "consumer/consumer_internal.h"
#include "consumer/operate.h"
#include "json/json.h"
#include "store/history.h"
#include "store/operator.h"

enum { POLL_MS = 1000 };

void trilha_inherited_add(trilha_buffer *list, size_t item, trilha_text tipo, int64_t last_sequence) {
  trilha_buffer_add_format(list, "%c[%zu,", list->size == 0 ? '[' : ',', item);
  trilha_json_write_string(list, tipo);
  trilha_buffer_add_format(list, ",%lld]", (long long)last_sequence);
}

static trilha_status visit_held(trilha_store *store, trilha_buffer *list, trilha_sql_log_inherited_unread_visit visit,
                                void *user, trilha_error *err) {
  if (list->size == 0) return trilha_buffer_check(list, err);
  trilha_buffer_add_char(list, ']');
  const trilha_sql_log_inherited_unread_params params = {.cursors = trilha_buffer_text(list),
                                                         .addresses = trilha_log_addresses(store)};
  const trilha_status status = trilha_buffer_check(list, err);
  return status == TRILHA_OK
             ? trilha_statement_on_log(store, trilha_sql_log_inherited_unread(&params, visit, user), err)
             : status;
}

static trilha_status note_held(void *user, const trilha_sql_log_inherited_unread_row *row, trilha_error *err) {
  *(bool *)user = true;
  return TRILHA_OK;
}

trilha_status trilha_consumer_has_inherited(const trilha_consumer *c, bool *ret_has, trilha_error *err) {
  TRILHA_BUFFER_SCOPED list = {0};
  if (c->feed != NULL) trilha_buffer_add_string(&list, "[[0]");
  for (size_t i = 0; c->feed == NULL && i < c->options.type_count; i++)
    trilha_inherited_add(&list, i, c->types[i], c->positions[i].last_sequence);
  *ret_has = false;
  const trilha_status status = trilha_log_record_address(c->store, err);
  return status == TRILHA_OK ? visit_held(c->store, &list, note_held, ret_has, err) : status;
}

trilha_status trilha_event_is_inherited(trilha_store *store, trilha_text tipo, int64_t sequence_number, bool *ret_is,
                                        trilha_error *err) {
  TRILHA_BUFFER_SCOPED list = {0};
  if (tipo.data == NULL)
    trilha_buffer_add_string(&list, "[[0]");
  else
    trilha_inherited_add(&list, 0, tipo, sequence_number - 1);
  *ret_is = false;
  return visit_held(store, &list, note_held, ret_is, err);
}

static trilha_status keep_last(void *user, const trilha_sql_log_inherited_unread_row *row, trilha_error *err) {
  if (row->item > *(int64_t *)user) *(int64_t *)user = row->item;
  return TRILHA_OK;
}

trilha_status trilha_inherited_last(trilha_store *store, trilha_buffer *list, int64_t *item, trilha_error *err) {
  return visit_held(store, list, keep_last, item, err);
}

trilha_status trilha_consumer_copy_held(trilha_error *err) {
  return trilha_error_set(
      err, TRILHA_CONFLICT, "COPY_HELD",
      "this database looks like a copy, so the events that it inherited wait. " TRILHA_COPY_QUESTION);
}

trilha_status trilha_consumer_wait_while_inherited(trilha_consumer *c, const trilha_error *why, trilha_error *err) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", c->options.colonia);
  trilha_fields_error(&fields, why);
  trilha_emit(&c->diagnostics, TRILHA_WARNING, "consumer.copy_held", "this consumer waits for an operator", &fields);
  atomic_store(&c->resumed, true);
  trilha_status status = TRILHA_OK;
  for (bool held = true; status == TRILHA_OK && held && !trilha_consumer_pause(c, trilha_idle_poll_ms(POLL_MS));) {
    status = trilha_consumer_seed_missing(c, err); /* reads the cursors, which an operator may have moved */
    if (status == TRILHA_OK) status = trilha_consumer_has_inherited(c, &held, err);
  }
  return status;
}

static trilha_status mark_held(void *user, const trilha_sql_log_inherited_unread_row *row, trilha_error *err) {
  ((trilha_consumer_state *)user)[row->item].state = "held";
  return TRILHA_OK;
}

trilha_status trilha_inherited_describe(trilha_store *store, trilha_consumer_state *items, size_t count,
                                        trilha_error *err) {
  TRILHA_BUFFER_SCOPED list = {0};
  for (size_t i = 0; i < count; i++)
    if (items[i].kafka == NULL && strcmp(items[i].state, "stopped") == 0)
      trilha_inherited_add(&list, i, trilha_text_of(items[i].tipo), items[i].last_sequence);
  return visit_held(store, &list, mark_held, items, err);
}
