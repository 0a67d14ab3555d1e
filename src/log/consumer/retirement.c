/* consumer/retirement: marks retired consumers in a list of consumers. */
#include "base/position_name.h"
#include "consumer/operate.h"
#include "store/operator.h"

trilha_retirement_key trilha_retirement_key_of(const trilha_consumer_state *item) {
  if (item->kafka == NULL) return (trilha_retirement_key){TRILHA_TEXT(""), trilha_text_of(item->tipo)};
  return (trilha_retirement_key){trilha_text_of(item->grupo), trilha_position_name_of(item->tipo).without_partition};
}

typedef struct consumer_list {
  trilha_consumer_state *items;
  size_t count;
} consumer_list;

static trilha_status mark(void *user, const trilha_sql_retirements_row *row, trilha_error *err) {
  const consumer_list *list = user;
  for (size_t i = 0; i < list->count; i++) {
    trilha_consumer_state *item = &list->items[i];
    if (!trilha_text_is(row->colonia, item->colonia) || item->tipo == NULL) continue;
    if (item->holder != NULL && strcmp(item->state, "held") != 0) continue;
    const trilha_retirement_key key = trilha_retirement_key_of(item);
    if (trilha_text_equal(key.grupo, row->grupo) && trilha_text_equal(key.tipo, row->tipo)) item->state = "retired";
  }
  return TRILHA_OK;
}

trilha_status trilha_retirement_describe(trilha_store *store, trilha_text colonia, trilha_consumer_state *items,
                                         size_t count, trilha_error *err) {
  consumer_list list = {items, count};
  const trilha_sql_retirements_params params = {.colonia = colonia};
  const trilha_statement_call call = trilha_sql_retirements(&params, mark, &list);
  return count == 0 ? TRILHA_OK : trilha_statement_on_log(store, call, err);
}
