/* consumer/limit: what a consumer records on its lease for the health checks: its time limit, and a normal end. */
#include "bus/deferred.h"
#include "consumer/consumer_internal.h"
#include "consumer/lease_name.h"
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

void trilha_consumer_publish_end(trilha_consumer *c) {
  const trilha_sql_lease_end_once_params params = {
      .lease = {.colonia = c->lease.colonia, .grupo = c->lease.grupo, .token = c->lease.token}};
  if (c->options.once) (void)!trilha_statement_on_log(c->store, trilha_sql_lease_end_once(&params), NULL);
}

typedef struct consumer_list {
  trilha_consumer_state *items;
  size_t count;
} consumer_list;

static trilha_status describe(void *user, const trilha_sql_lease_limits_row *row, trilha_error *err) {
  const consumer_list *list = user;
  for (size_t i = 0; i < list->count; i++) {
    const trilha_consumer_state *item = &list->items[i];
    if (item->holder != NULL && trilha_text_is(row->colonia, item->colonia) &&
        trilha_text_is(row->holder, item->holder))
      list->items[i].time_limit_ms = row->limit_ms;
  }
  return TRILHA_OK;
}

static trilha_status describe_end(void *user, const trilha_sql_leases_ended_once_row *row, trilha_error *err) {
  const consumer_list *list = user;
  const trilha_lease_name lease = trilha_lease_name_parse(row->grupo);
  for (size_t i = 0; i < list->count; i++) {
    const trilha_consumer_state *item = &list->items[i];
    const trilha_text group = trilha_text_of(item->grupo);
    if (item->holder != NULL || !trilha_text_is(row->colonia, item->colonia)) continue;
    list->items[i].ran_once |= item->kafka != NULL ? strcmp(lease.group.hex, trilha_lease_mark_of(&group, 1).hex) == 0
                                                   : trilha_text_is(row->grupo, item->grupo);
  }
  return TRILHA_OK;
}

trilha_status trilha_limit_describe(trilha_store *store, trilha_text colonia, trilha_consumer_state *items,
                                    size_t count, trilha_error *err) {
  consumer_list list = {items, count};
  const trilha_sql_lease_limits_params params = {.colonia = colonia};
  const trilha_statement_call call = trilha_sql_lease_limits(&params, describe, &list);
  for (size_t i = 0; i < count; i++) items[i].time_limit_ms = -1;
  const trilha_sql_leases_ended_once_params ended = {.colonia = colonia};
  bool any_stopped = false;
  for (size_t i = 0; i < count; i++) any_stopped |= items[i].holder == NULL;
  const trilha_status status = count == 0 ? TRILHA_OK : trilha_statement_on_log(store, call, err);
  if (status != TRILHA_OK || !any_stopped) return status;
  return trilha_statement_on_log(store, trilha_sql_leases_ended_once(&ended, describe_end, &list), err);
}
