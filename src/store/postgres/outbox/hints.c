/* store/postgres/outbox/hints: NOTIFY trilha_outbox with a schema's name ends the sleep of that outbox's workers. */
#include "store/postgres/outbox/outbox.h"

trilha_status trilha_pg_outbox_hint(trilha_outbox_store *store, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_outbox *o = trilha_pg_outbox_of(store);
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, trilha_text_of(o->schema));
  return trilha_pg_outbox_call(o, trilha_sql_postgres_outbox_hint, &p, &r, err);
}

void trilha_pg_outbox_watch(trilha_outbox_store *store, struct trilha_watch *watch) {
  trilha_pg_attach_watch(&trilha_pg_outbox_of(store)->s->port, watch);
}
