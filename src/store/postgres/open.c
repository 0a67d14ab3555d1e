/* store/postgres: opening and closing the store. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/error.h"
#include "base/wait.h"
#include "delivery.h"
#include "postgres_internal.h"
#include "store/postgres/restore.h"
#include "store/postgres/statements.h"

static void close_store(trilha_store *store) {
  if (store == NULL) return;
  trilha_pg_store *s = trilha_pg_of(store);
  trilha_pg_signals_free(s->signals);
  trilha_pg_disconnect(&s->writer);
  for (unsigned i = 0; i < s->reader_count; i++) trilha_pg_disconnect(&s->readers[i]);
  pthread_cond_destroy(&s->freed);
  pthread_mutex_destroy(&s->lock);
  trilha_pg_target_done(&s->target);
  free(s->display_url);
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
    .registry_revision = trilha_pg_registry_revision,
    .types_list = trilha_pg_types_list,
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

static void init_shared(trilha_pg_store *s) {
  trilha_cond_init(&s->freed);
  pthread_mutex_init(&s->lock, NULL);
}

static trilha_pg_store *new_store(const trilha_store_options *o) {
  enum { LOCK_MS = 30000, CONNECT_MS = 10000, READERS = 4 };
  trilha_pg_store *s = calloc(1, sizeof *s);
  if (s == NULL) return NULL;
  init_shared(s);
  s->port.op = &operations;
  s->port.delivery = &trilha_postgres_delivery;
  s->target.connect_timeout_ms = or_default(o->connect_timeout_ms, CONNECT_MS);
  s->lock_timeout_ms = or_default(o->lock_timeout_ms, LOCK_MS);
  s->scan_interval_ms = or_default(o->scan_interval_ms, TRILHA_STORE_SCAN_MS_POSTGRES);
  s->durable = !o->unsafe_no_fsync;
  s->diagnostics = o->diagnostics;
  s->reader_count = o->readers_max == 0 ? READERS : o->readers_max;
  if (s->reader_count > TRILHA_PG_READERS_MAX) s->reader_count = TRILHA_PG_READERS_MAX;
  s->page_rows = TRILHA_PG_PAGE_ROWS_START;
  return s;
}

static trilha_status take_url(trilha_pg_store *s, const trilha_store_options *options, trilha_error *err) {
  trilha_pg_target *target = &s->target;
  TRILHA_BUFFER_SCOPED conninfo = {0};
  trilha_status status = trilha_pg_url_translate(options->url, &conninfo, &target->declared_pooled, err);
  const char *text = trilha_buffer_text(&conninfo).data;
  if (status == TRILHA_OK) status = trilha_pg_target_init(target, text, target->connect_timeout_ms, err);
  if (status == TRILHA_OK) status = trilha_pg_url_display(text, &s->display_url, err);
  if (conninfo.data != NULL) explicit_bzero(conninfo.data, conninfo.size);
  if (status != TRILHA_OK) return status;
  int64_t all_hosts_ms = target->host_timeout_ms * (int64_t)(target->host_count == 0 ? 1 : target->host_count);
  if (options->connect_timeout_ms <= 0 && all_hosts_ms > target->connect_timeout_ms)
    target->connect_timeout_ms = all_hosts_ms;
  return trilha_pg_monitor_new(target, s->display_url, &s->diagnostics, err);
}

trilha_status trilha_pg_open_bare(const trilha_store_options *options, trilha_pg_store **ret_store, trilha_error *err) {
  trilha_pg_store *s = new_store(options);
  if (s == NULL) return trilha_error_no_memory(err);
  trilha_status status = take_url(s, options, err);
  if (status == TRILHA_OK)
    *ret_store = s;
  else
    close_store(&s->port);
  return status;
}

void trilha_pg_close(trilha_pg_store *take_store) {
  if (take_store != NULL) close_store(&take_store->port);
}

trilha_status trilha_postgres_open(const trilha_store_options *options, trilha_store **ret_store, trilha_error *err) {
  trilha_pg_store *s = new_store(options);
  if (s == NULL) return trilha_error_no_memory(err);
  s->target.detects_session_pooling = true;
  trilha_status status = take_url(s, options, err);
  if (status == TRILHA_OK) status = trilha_pg_signals_new(s, &s->signals, err);
  if (status == TRILHA_OK) {
    trilha_deadline deadline = trilha_deadline_in_ms(s->target.connect_timeout_ms);
    status = trilha_pg_check_schema(s, options->allow_unmigrated, deadline, err);
    if (status != TRILHA_OK) trilha_error_while(err, "opening %s", s->display_url);
  }
  if (status != TRILHA_OK) {
    close_store(&s->port);
    return status;
  }
  *ret_store = &s->port;
  return TRILHA_OK;
}
