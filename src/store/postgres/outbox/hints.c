/* store/postgres/outbox/hints: NOTIFY trilha_outbox with a schema's name ends the sleep of that outbox's workers. Each
 * listens on the connection it claims with, so whatever brings that one back brings the listening back (field report
 * B19). An outbox has one owner, so its connection is looked at here without being taken. */
#include <string.h>

#include "store/postgres/outbox/outbox.h"

trilha_status trilha_pg_outbox_hint(trilha_outbox_store *store, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_outbox *o = trilha_pg_outbox_of(store);
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, trilha_text_of(o->schema));
  return trilha_pg_outbox_call(o, trilha_sql_postgres_outbox_hint, &p, &r, err);
}

int trilha_pg_outbox_listen(trilha_outbox_store *store) {
  trilha_pg_outbox *o = trilha_pg_outbox_of(store);
  trilha_pg_connection *c = &o->s->writer;
  if (c->pg != NULL && !c->pooled && o->listens_in != c->generation) {
    const trilha_pg_step step = {.sql = trilha_sql_postgres_outbox_listen, .once = true};
    TRILHA_PG_RESULT_SCOPED *r = NULL;
    trilha_pg_reach reach;
    o->listens_in = c->generation; /* refused, it is not asked again: the scan interval holds */
    o->hint_missed = trilha_pg_run(c, &step, 1, trilha_deadline_in_ms(o->timeout_ms), &r, &reach, NULL) == TRILHA_OK;
  }
  return c->pg == NULL || c->pooled ? -1 : PQsocket(c->pg);
}

bool trilha_pg_outbox_hinted(trilha_outbox_store *store, bool readable) {
  trilha_pg_outbox *o = trilha_pg_outbox_of(store);
  trilha_pg_connection *c = &o->s->writer;
  bool hinted = o->hint_missed;
  o->hint_missed = false;
  if (c->pg == NULL) return hinted;
  if (readable && PQconsumeInput(c->pg) != 1) {
    trilha_pg_disconnect(c);
    return true; /* the look connects again, or says why it cannot */
  }
  for (PGnotify *note = PQnotifies(c->pg); note != NULL; note = PQnotifies(c->pg)) {
    hinted = hinted || strcmp(note->extra, o->schema) == 0;
    PQfreemem(note);
  }
  return hinted;
}
