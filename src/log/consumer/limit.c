/* consumer/limit: the time limit of a consumer's handler calls, recorded on its lease for the health checks. */
#include "bus/deferred.h"
#include "consumer/consumer_internal.h"
#include "consumer/operate.h"
#include "store/operator.h"

void trilha_consumer_publish_limit(trilha_consumer *c) {
  const unsigned of_colony_ms = trilha_bus_longest_timeout_ms(c->bus, c->options.colonia);
  const unsigned limit_ms = c->own_limit_ms > of_colony_ms ? c->own_limit_ms : of_colony_ms;
  if (c->limit_token == c->lease.token && c->limit_ms == limit_ms) return;
  /* The consumer's thread changes the lease's other members meanwhile. */
  const trilha_lease lease = {.colonia = c->lease.colonia, .grupo = c->lease.grupo, .token = c->lease.token};
  const trilha_sql_lease_set_limit_params params = {.lease = lease, .limit_ms = limit_ms};
  const trilha_deadline deadline =
      trilha_deadline_in_ms(c->options.lease_ms / 6); /* the next renewal must be on time */
  trilha_statement_call call = trilha_sql_lease_set_limit(&params);
  call.deadline = &deadline;
  if (trilha_statement_on_log(c->store, call, NULL) != TRILHA_OK) return;
  c->limit_token = c->lease.token;
  c->limit_ms = limit_ms;
}

typedef struct consumer_list {
  const trilha_consumer_state *items;
  trilha_consumer_details *details;
  size_t count;
} consumer_list;

static trilha_status describe(void *user, const trilha_sql_lease_limits_row *row, trilha_error *err) {
  const consumer_list *list = user;
  for (size_t i = 0; i < list->count; i++) {
    const trilha_consumer_state *item = &list->items[i];
    if (item->holder != NULL && trilha_text_is(row->colonia, item->colonia) &&
        trilha_text_is(row->holder, item->holder))
      list->details[i].time_limit_ms = row->limit_ms;
  }
  return TRILHA_OK;
}

trilha_status trilha_limit_describe(trilha_store *store, trilha_text colonia, const trilha_consumer_state *items,
                                    trilha_consumer_details *details, size_t count, trilha_error *err) {
  consumer_list list = {items, details, count};
  const trilha_sql_lease_limits_params params = {.colonia = colonia};
  const trilha_statement_call call = trilha_sql_lease_limits(&params, describe, &list);
  for (size_t i = 0; i < count; i++) details[i].time_limit_ms = -1;
  return count == 0 ? TRILHA_OK : trilha_statement_on_log(store, call, err);
}
