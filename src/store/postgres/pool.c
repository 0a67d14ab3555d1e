/* store/postgres: whose turn it is on which connection. One writer (the domain commits in groups), a few readers. */
#include <time.h>

#include "base/error.h"
#include "base/wait.h"
#include "postgres_internal.h"

static trilha_pg_connection *first_free(trilha_pg_connection *connections, unsigned count) {
  trilha_pg_connection *found = NULL;
  for (unsigned i = 0; i < count; i++) {
    if (connections[i].busy) continue;
    if (connections[i].pg != NULL) return &connections[i]; /* a warm one first */
    if (found == NULL) found = &connections[i];
  }
  return found;
}

static trilha_status set_search_path(trilha_pg_connection *c, trilha_deadline deadline, trilha_error *err) {
  trilha_pg_reach reach;
  TRILHA_PG_RESULT_SCOPED *set = NULL;
  const trilha_pg_step step = {.sql = trilha_sql_postgres_session_search_path, .once = true};
  return trilha_pg_run(c, &step, 1, deadline, &set, &reach, err);
}

static trilha_status take(trilha_pg_store *s, trilha_pg_connection *connections, unsigned count,
                          trilha_deadline deadline, trilha_pg_connection **ret_connection, trilha_error *err) {
  pthread_mutex_lock(&s->lock);
  trilha_pg_connection *c = first_free(connections, count);
  while (c == NULL && trilha_cond_wait(&s->freed, &s->lock, deadline)) c = first_free(connections, count);
  if (c != NULL) c->busy = true;
  pthread_mutex_unlock(&s->lock);
  if (c == NULL)
    return trilha_error_set(err, TRILHA_TIMEOUT, "STORE_BUSY", "timed out waiting for a free connection in the pool");
  uint64_t before = c->generation;
  trilha_status status = trilha_pg_connect(&s->target, c, deadline, err);
  const bool is_new = c->generation != before;
  if (is_new) trilha_pg_forget_durable(s);
  if (is_new && status == TRILHA_OK && !c->pooled) status = set_search_path(c, deadline, err);
  if (status == TRILHA_OK) status = trilha_pg_check_losses(s, c, is_new, deadline, err);
  if (status != TRILHA_OK) {
    trilha_pg_disconnect(c); /* or it would be taken for one that is ready */
    trilha_pg_give_back(s, c);
    return status;
  }
  *ret_connection = c;
  return TRILHA_OK;
}

trilha_status trilha_pg_take_writer(trilha_pg_store *s, trilha_deadline deadline, trilha_pg_connection **ret_connection,
                                    trilha_error *err) {
  return take(s, &s->writer, 1, deadline, ret_connection, err);
}

trilha_status trilha_pg_take_reader(trilha_pg_store *s, trilha_deadline deadline, trilha_pg_connection **ret_connection,
                                    trilha_error *err) {
  return take(s, s->readers, s->reader_count, deadline, ret_connection, err);
}

void trilha_pg_give_back(trilha_pg_store *s, trilha_pg_connection *c) {
  pthread_mutex_lock(&s->lock);
  c->busy = false;
  pthread_cond_broadcast(&s->freed); /* a waiter for the other kind would swallow a signal */
  pthread_mutex_unlock(&s->lock);
}
