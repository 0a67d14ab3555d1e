/* store/sqlite/outbox/reaction: a consumer's handle. One writer at a time: a handler's transaction has the file's turn.
 */
#include "store/reaction.h"

#include <stdio.h>
#include <stdlib.h>

#include "store/sqlite/outbox/outbox.h"

typedef struct reaction {
  trilha_reaction_store port; /* first */
  trilha_sqlite_store *s;
  bool undone;    /* the transaction was rolled back under the handler */
  bool abandoned; /* by abandon(), which has released the write lock */
  bool prefixed;
  char schema[TRILHA_OUTBOX_SCHEMA_BYTES_MAX + 1];
} reaction;

static reaction *of(trilha_reaction_store *store) {
  return (reaction *)(void *)store;
}

static const char *schema_of(const reaction *r) {
  return r->prefixed ? r->schema : NULL;
}

static void close_reaction(trilha_reaction_store *store) {
  reaction *r = of(store);
  r->s->base.op->close(&r->s->base);
  free(r);
}

static void note_rollback(void *user) {
  ((reaction *)user)->undone = true;
}

static int refuse_when_undone(void *user) {
  return ((const reaction *)user)->undone;
}

/* Some errors roll the acceptance back; what a handler writes after one would commit by itself, at every attempt. The
 * schema is the handler's own, whose triggers and views may use virtual tables. */
static void lend(reaction *r, trilha_sqlite_connection *c) {
  r->undone = false;
  sqlite3_rollback_hook(c->db, note_rollback, r);
  sqlite3_commit_hook(c->db, refuse_when_undone, r);
  sqlite3_db_config(c->db, SQLITE_DBCONFIG_TRUSTED_SCHEMA, 1, NULL);
  c->lent = true;
  r->port.sqlite = c->db;
}

static trilha_status begin(trilha_reaction_store *store, const trilha_inbox_message *messages, size_t count,
                           trilha_text source, const trilha_scope *scope, trilha_deadline deadline,
                           trilha_inbox_outcome *ret_outcome, trilha_error *err) {
  reaction *r = of(store);
  trilha_sqlite_connection *c = NULL;
  (void)scope; /* SQLite has no session that could carry the scope */
  r->s->shares_writer = store->abandonable;
  trilha_status status = trilha_sqlite_write_begin(r->s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  *ret_outcome = TRILHA_INBOX_NEW;
  for (size_t i = 0; i < count && status == TRILHA_OK && *ret_outcome == TRILHA_INBOX_NEW; i++) {
    trilha_inbox_answer answer = {0};
    status = trilha_sqlite_inbox_accept(c->db, schema_of(r), &messages[i], &answer, err);
    free(answer.result);
    *ret_outcome = answer.outcome;
  }
  if (status == TRILHA_OK)
    lend(r, c);
  else
    trilha_sqlite_write_abort(r->s);
  return status;
}

static trilha_status finish(trilha_reaction_store *store, const trilha_inbox_message *message, trilha_text result,
                            trilha_error *err) {
  return trilha_sqlite_inbox_finish(store->sqlite, schema_of(of(store)), message, result, err);
}

static bool is_ours(const trilha_sqlite_connection *c, sqlite3_stmt *statement) {
  for (size_t i = 0; i < TRILHA_SQLITE_QUERIES; i++)
    if (c->statements[i] == statement) return true;
  return trilha_sqlite_is_kept(statement);
}

static sqlite3_stmt *next_of_others(const trilha_sqlite_connection *c, sqlite3_stmt *at) {
  do at = sqlite3_next_stmt(c->db, at);
  while (at != NULL && is_ours(c, at));
  return at;
}

/* Also where that cannot be told. */
static bool has_any(trilha_sqlite_connection *c, const char *query) {
  TRILHA_SQLITE_SCOPED *look = NULL;
  int64_t count = 0;
  bool any = false;
  trilha_sqlite_set_deadline(c, TRILHA_NO_DEADLINE);
  return trilha_sqlite_outbox_kept(c, "", query, &look, NULL) != TRILHA_OK ||
         trilha_sqlite_value(c, look, &count, &any, NULL) != TRILHA_OK || count > 0;
}

/* Before the transaction ends, which a statement that the handler left under way would prevent. One without SQL is a
 * blob; one of those that only reads may be an R*Tree's. */
static void take_back(reaction *r) {
  trilha_sqlite_connection *c = r->s->writer;
  for (sqlite3_stmt *at = NULL; (at = next_of_others(c, at)) != NULL;)
    if (sqlite3_sql(at) != NULL || !sqlite3_stmt_readonly(at)) sqlite3_reset(at);
  if (!c->shares_statements && next_of_others(c, NULL) != NULL)
    c->shares_statements = has_any(c, trilha_sql_sqlite_outbox_has_virtual_tables);
  sqlite3_rollback_hook(c->db, NULL, NULL);
  sqlite3_commit_hook(c->db, NULL, NULL);
  r->port.sqlite = NULL;
}

/* After the transaction: until then a virtual table that was undone has statements. What a handler left would keep a
 * snapshot, or the handle, open for ever. The statements of a virtual table (FTS5, R*Tree) cannot be told from that, so
 * beside one they are only reset. Attached databases and temporary tables end with their handle. */
static void clear_handle(reaction *r, bool spoiled) {
  trilha_sqlite_connection *c = r->s->writer;
  if (c == NULL) return;
  for (sqlite3_stmt *at = NULL; (at = next_of_others(c, at)) != NULL;) sqlite3_reset(at);
  for (sqlite3_stmt *at; !c->shares_statements && (at = next_of_others(c, NULL)) != NULL;) sqlite3_finalize(at);
  if (!spoiled && !has_any(c, trilha_sql_sqlite_outbox_has_attached)) return;
  trilha_sqlite_disconnect(c);
  r->s->writer = NULL;
  r->port.closed++;
}

static void undo(reaction *r, bool spoiled) {
  take_back(r);
  if (!r->abandoned) trilha_sqlite_write_abort(r->s);
  clear_handle(r, spoiled);
}

static int deny(void *user, int action, const char *a, const char *b, const char *database, const char *trigger) {
  (void)user, (void)action, (void)a, (void)b, (void)database, (void)trigger;
  return SQLITE_DENY;
}

/* The deadline interrupts a running statement. A handler that hangs inside SQLite, in a function of its own, keeps the
 * connection's mutex and with it the write lock. */
static void abandon(trilha_reaction_store *store) {
  enum { MUTEX_WAIT_MS = 2000 };
  reaction *r = of(store);
  sqlite3_mutex *mutex = sqlite3_db_mutex(store->sqlite);
  for (trilha_deadline end = trilha_deadline_in_ms(MUTEX_WAIT_MS); sqlite3_mutex_try(mutex) != SQLITE_OK;
       trilha_clock_sleep_ms(1))
    if (trilha_deadline_passed(end)) return;
  trilha_sqlite_set_deadline(r->s->writer, TRILHA_NO_DEADLINE);
  r->abandoned = sqlite3_get_autocommit(store->sqlite) ||
                 trilha_sqlite_run(r->s->writer, TRILHA_SQLITE_ROLLBACK, NULL) == TRILHA_OK;
  sqlite3_set_authorizer(store->sqlite, deny, NULL);
  sqlite3_mutex_leave(mutex);
  if (!r->abandoned) return;
  trilha_writers_lock_release(r->s->lock);
  trilha_sqlite_turn_give(r->s);
}

static void abort_reaction(trilha_reaction_store *store) {
  if (store->abandonable) sqlite3_set_authorizer(store->sqlite, NULL, NULL);
  undo(of(store), sqlite3_get_autocommit(store->sqlite)); /* the handler may have committed by itself */
}

static trilha_status commit(trilha_reaction_store *store, trilha_error *err) {
  reaction *r = of(store);
  if (r->undone || sqlite3_get_autocommit(store->sqlite)) {
    undo(r, true);
    return trilha_error_set(err, TRILHA_OUTCOME_UNKNOWN, "REACTION_TRANSACTION",
                            "the handler's transaction ended early, by its own SQL or a database error");
  }
  bool temporary = sqlite3_txn_state(store->sqlite, "temp") == SQLITE_TXN_WRITE &&
                   has_any(r->s->writer, trilha_sql_sqlite_outbox_has_temporaries);
  take_back(r);
  trilha_status status = trilha_sqlite_write_commit(r->s, err);
  clear_handle(r, temporary);
  return status;
}

static const trilha_reaction_operations operations = {.close = close_reaction,
                                                      .begin = begin,
                                                      .finish = finish,
                                                      .commit = commit,
                                                      .abort = abort_reaction,
                                                      .abandon = abandon};

trilha_status trilha_sqlite_reaction_open(const trilha_store_options *options, const char *schema,
                                          trilha_reaction_store **ret_store, trilha_error *err) {
  trilha_store_options unmigrated = *options;
  unmigrated.allow_unmigrated = true; /* the consumer's file need hold no Trilha store */
  trilha_store *store = NULL;
  reaction *r = calloc(1, sizeof *r);
  if (r == NULL) return trilha_error_no_memory(err);
  trilha_status status = trilha_sqlite_open(&unmigrated, &store, err);
  if (status != TRILHA_OK) {
    free(r);
    return status;
  }
  r->port.op = &operations;
  r->s = trilha_sqlite_of(store);
  r->s->of_outbox = true;
  r->prefixed = schema != NULL;
  if (schema != NULL) snprintf(r->schema, sizeof r->schema, "%s", schema);
  *ret_store = &r->port;
  return TRILHA_OK;
}
