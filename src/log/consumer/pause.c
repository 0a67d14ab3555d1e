/* consumer/pause: reads and sets a colony's pause. The database refuses a paused colony's leases. */
#include "consumer/operate.h"
#include "store/operator.h"

trilha_status trilha_pause_set(trilha_store *store, trilha_text colonia, bool paused, trilha_text reason,
                               const trilha_audit_row *audit, bool *ret_changed, trilha_error *err) {
  trilha_sql_consumer_set_paused_params params = {.colonia = colonia, .paused = paused, .reason = reason};
  params.audit = *audit;
  int64_t changed = -1;
  const trilha_statement_call call = trilha_sql_consumer_set_paused_into(&params, &changed);
  trilha_status status = trilha_statement_on_log(store, call, err);
  if (status != TRILHA_OK) return status;
  if (changed < 0)
    return trilha_error_set(err, TRILHA_NOT_FOUND, "CURSOR_NOT_FOUND",
                            "this colony has no durable consumer; 'trilha consumers list' shows the colonies");
  if (ret_changed != NULL) *ret_changed = changed > 0;
  return TRILHA_OK;
}

static trilha_status visit_pauses(trilha_store *store, trilha_text colonia, trilha_sql_consumer_pauses_visit visit,
                                  void *user, trilha_error *err) {
  const trilha_sql_consumer_pauses_params params = {.colonia = colonia};
  const trilha_statement_call call = trilha_sql_consumer_pauses(&params, visit, user);
  return trilha_statement_on_log(store, call, err);
}

static trilha_status note_paused(void *user, const trilha_sql_consumer_pauses_row *row, trilha_error *err) {
  *(bool *)user = true;
  return TRILHA_OK;
}

trilha_status trilha_pause_read(trilha_store *store, trilha_text colonia, bool *ret_paused, trilha_error *err) {
  *ret_paused = false;
  return visit_pauses(store, colonia, note_paused, ret_paused, err);
}

typedef struct consumer_list {
  trilha_arena *arena;
  trilha_consumer_state *items;
  size_t count;
} consumer_list;

/* A cursor that needs repair, or that a restore holds, keeps that state, which is the more urgent one. */
static trilha_status describe(void *user, const trilha_sql_consumer_pauses_row *row, trilha_error *err) {
  const consumer_list *list = user;
  const char *at = trilha_arena_copy(list->arena, row->paused_at), *by = trilha_arena_copy(list->arena, row->user);
  const char *reason = trilha_arena_copy(list->arena, row->reason);
  if (at == NULL || by == NULL || reason == NULL) return trilha_error_no_memory(err);
  for (size_t i = 0; i < list->count; i++) {
    trilha_consumer_state *item = &list->items[i];
    if (item->is_subscription || !trilha_text_is(row->colonia, item->colonia)) continue;
    item->paused_at = at;
    item->paused_by = by;
    item->pause_reason = reason;
    if (item->needs_repair || strcmp(item->state, "held") == 0) continue;
    item->state = item->holder == NULL ? "paused" : "pausing";
  }
  return TRILHA_OK;
}

trilha_status trilha_pause_describe(trilha_store *store, trilha_text colonia, trilha_arena *arena,
                                    trilha_consumer_state *items, size_t count, trilha_error *err) {
  consumer_list list = {arena, items, count};
  return count == 0 ? TRILHA_OK : visit_pauses(store, colonia, describe, &list, err);
}
