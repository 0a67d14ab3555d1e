/* store/postgres: opening and closing the store. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/error.h"
#include "base/wait.h"
#include "delivery.h"
#include "os/os.h"
#include "pool.h"
#include "store/postgres/restore.h"
#include "store/postgres/statements.h"

static void close_store(trilha_store *store) {
  if (store == NULL) return;
  trilha_pg_store *s = trilha_pg_of(store);
  if (s->pool != NULL && s->pool->pid != getpid()) return; /* a child would end its parent's sessions */
  if (s->pool != NULL) trilha_pg_pool_leave(s);
  pthread_cond_destroy(&s->signals.grown);
  pthread_mutex_destroy(&s->lock);
  free(s);
}

static const char *kind(const trilha_store *store) {
  (void)store;
  return "postgresql";
}

static const char *display_url(const trilha_store *store) {
  return ((const trilha_pg_store *)store)->display_url;
}

static const trilha_store_operations operations = {
    .close = close_store,
    .append = trilha_pg_append,
    .event_by_id = trilha_pg_event_by_id,
    .events_query = trilha_pg_events_query,
    .events_after = trilha_pg_events_after,
    .events_ask = trilha_pg_events_ask,
    .answer_row = trilha_pg_answer_row,
    .answer_done = trilha_pg_answer_done,
    .last_event = trilha_pg_last_event,
    .lost_events = trilha_pg_lost_events,
    .wait = trilha_pg_wait,
    .watch = trilha_pg_attach_watch,
    .registry_revision = trilha_pg_registry_revision,
    .types_list = trilha_pg_types_list,
    .type_read = trilha_pg_type_read,
    .types_apply = trilha_pg_types_apply,
    .confirm = trilha_pg_confirm_store,
    .audit_insert = trilha_pg_audit_insert,
    .audit_list = trilha_pg_audit_list,
    .restore = &trilha_postgres_restore,
    .statements = &trilha_postgres_statements,
    .migrate = trilha_pg_migrate,
    .kind = kind,
    .display_url = display_url,
};

static int64_t or_default(int64_t value, int64_t otherwise) {
  return value > 0 ? value : otherwise;
}

/* Returns NULL after a failure. Appends and relays give a session different settings, each with its lock timeout. */
static trilha_pg_store *new_store(const trilha_store_options *o, const char *schema, bool shared, trilha_error *err) {
  enum { LOCK_MS = 30000, MIGRATION_WAIT_MS = 600000, READERS = 4 };
  trilha_pg_store *s = calloc(1, sizeof *s);
  if (s == NULL) return trilha_error_no_memory(err), NULL;
  pthread_mutex_init(&s->lock, NULL);
  trilha_cond_init(&s->signals.grown);
  s->port.op = &operations;
  s->port.delivery = &trilha_postgres_delivery;
  snprintf(s->schema, sizeof s->schema, "%s", schema);
  s->lock_timeout_ms = or_default(o->lock_timeout_ms, LOCK_MS);
  s->migration_wait_ms = or_default(o->lock_timeout_ms, MIGRATION_WAIT_MS);
  s->profile = *schema == '\0' ? s->lock_timeout_ms : -s->lock_timeout_ms;
  s->scan_interval_ms = or_default(o->scan_interval_ms, TRILHA_STORE_SCAN_MS_POSTGRES);
  s->durable = !o->unsafe_no_fsync;
  s->diagnostics = o->diagnostics;
  s->reader_count = o->readers_max == 0 || o->readers_max > READERS ? READERS : o->readers_max;
  s->page_rows = TRILHA_PG_PAGE_ROWS_START;
  if (trilha_pg_pool_join(s, o, shared, err) == TRILHA_OK) return s;
  close_store(&s->port);
  return NULL;
}

static trilha_status open_store(const trilha_store_options *options, const char *schema, bool shared,
                                trilha_pg_store **ret_store, trilha_error *err) {
  trilha_error cause = {0};
  *ret_store = new_store(options, schema, shared, &cause);
  return *ret_store != NULL ? TRILHA_OK : trilha_error_copy(err, &cause);
}

trilha_status trilha_pg_open_bare(const trilha_store_options *options, trilha_pg_store **ret_store, trilha_error *err) {
  return open_store(options, "", false, ret_store, err);
}

trilha_status trilha_pg_open_for_outbox(const trilha_store_options *options, const char *schema,
                                        trilha_pg_store **ret_store, trilha_error *err) {
  return open_store(options, schema, true, ret_store, err);
}

void trilha_pg_close(trilha_pg_store *take_store) {
  if (take_store != NULL) close_store(&take_store->port);
}

trilha_status trilha_postgres_open(const trilha_store_options *options, trilha_store **ret_store, trilha_error *err) {
  trilha_pg_store *s = NULL;
  trilha_status status = open_store(options, "", true, &s, err);
  if (s == NULL) return status;
  status =
      trilha_pg_check_schema(s, options->allow_unmigrated, trilha_deadline_in_ms(s->target->connect_timeout_ms), err);
  if (status != TRILHA_OK) {
    trilha_error_while(err, "opening %s", s->display_url);
    close_store(&s->port);
    return status;
  }
  *ret_store = &s->port;
  return TRILHA_OK;
}
