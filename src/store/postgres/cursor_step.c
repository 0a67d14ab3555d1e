/* store/postgres/cursor_step: a cursor move that does not wait for the WAL flush. A consumer makes one for each event,
 * so the function sets its own options, in place of the two statements that other writes begin with. */
#include "base/error.h"
#include "delivery.h"

trilha_status trilha_pg_cursor_step(trilha_store *store, const trilha_lease *lease, const trilha_cursor *cursor,
                                    const unsigned char event_id[16], trilha_deadline deadline, trilha_error *err) {
  enum { STEPS = 3 };
  trilha_pg_store *s = trilha_pg_of(store);
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_lease(&p, lease);
  trilha_pg_add_i64(&p, lease->writes);
  trilha_pg_add_text(&p, cursor->tipo);
  trilha_pg_add_i64(&p, cursor->last_sequence);
  trilha_pg_add_uuid(&p, event_id);
  trilha_pg_add_i64(&p, trilha_deadline_left_ms(deadline, s->lock_timeout_ms));
  const trilha_pg_step steps[STEPS] = {{.sql = trilha_sql_postgres_transaction_begin_write},
                                       {.sql = trilha_sql_postgres_cursor_step, .parameters = &p},
                                       {.sql = trilha_sql_postgres_transaction_commit}};
  PGresult *results[STEPS] = {NULL};
  trilha_pg_connection *c = NULL;
  trilha_pg_reach reach = TRILHA_PG_NOT_SENT;
  trilha_status status = trilha_pg_take_writer(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  status = trilha_pg_run(c, steps, STEPS, deadline, results, &reach, err);
  trilha_pg_give_back(s, c);
  status = trilha_pg_after_commit(status, reach, err);
  if (status == TRILHA_OK && !trilha_pg_get_bool(results[1], 0, 0)) status = trilha_pg_lease_lost(err);
  for (size_t i = 0; i < STEPS; i++) trilha_pg_clear(&results[i]);
  return status;
}
