/* store/postgres/cursor_step: the cursor move that a consumer makes for each event. An unflushed one sets its own
 * options, in place of the two statements that other writes begin with. */
#include <stdio.h>

#include "base/error.h"
#include "delivery.h"

static trilha_status write_unflushed(trilha_pg_store *s, trilha_pg_parameters *p, trilha_deadline deadline,
                                     PGresult **ret_result, trilha_error *err) {
  enum { STEPS = 3 };
  const trilha_pg_step steps[STEPS] = {{.sql = trilha_sql_postgres_transaction_begin_write},
                                       {.sql = trilha_sql_postgres_cursor_step, .parameters = p},
                                       {.sql = trilha_sql_postgres_transaction_commit}};
  PGresult *results[STEPS] = {NULL};
  trilha_pg_connection *c = NULL;
  trilha_pg_reach reach = TRILHA_PG_NOT_SENT;
  trilha_status status = trilha_pg_take_for(s, TRILHA_PG_WRITE, p->colony, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  const int64_t left_ms = trilha_deadline_left_ms(deadline, s->lock_timeout_ms); /* after the wait for the pool */
  trilha_pg_add_i64(p, left_ms > 0 ? left_ms : 1);
  status = trilha_pg_run(c, steps, STEPS, deadline, results, &reach, err);
  trilha_pg_give_back(s, c);
  trilha_pg_clear(&results[0]);
  trilha_pg_clear(&results[2]);
  *ret_result = results[1];
  return trilha_pg_after_commit(status, reach, err);
}

static void keep_address(char out[TRILHA_ROW_ADDRESS_SIZE], trilha_text ctid) {
  (void)snprintf(out, TRILHA_ROW_ADDRESS_SIZE, "%.*s", (int)ctid.size, ctid.data == NULL ? "" : ctid.data);
}

trilha_status trilha_pg_cursor_step(trilha_store *store, const trilha_lease *lease, const trilha_cursor_step *step,
                                    trilha_deadline deadline, trilha_error *err) {
  trilha_pg_store *s = trilha_pg_of(store);
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *result = NULL;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_lease(&p, lease);
  trilha_pg_add_i64(&p, lease->writes);
  trilha_pg_add_text(&p, step->cursor->tipo);
  trilha_pg_add_i64(&p, step->cursor->last_sequence);
  trilha_pg_add_uuid(&p, *step->event_id);
  trilha_pg_add_text(&p, trilha_text_of(step->previous->anchor));
  trilha_pg_add_text(&p, trilha_text_of(step->hint->anchor));
  trilha_pg_add_text(&p, trilha_text_of(step->hint->cursor));
  if (step->flush) trilha_pg_add_i64(&p, 0);
  const trilha_status status = step->flush
                                   ? trilha_pg_write_one(s, trilha_sql_postgres_cursor_step, &p, deadline, &result, err)
                                   : write_unflushed(s, &p, deadline, &result, err);
  if (status != TRILHA_OK) return status;
  if (!trilha_pg_get_bool(result, 0, 0)) return trilha_pg_lease_lost(err);
  keep_address(step->hint->anchor, trilha_pg_get_text(result, 0, 1));
  keep_address(step->hint->cursor, trilha_pg_get_text(result, 0, 2));
  return TRILHA_OK;
}
