/* store/postgres/outbox/reaction: a consumer's connection, in blocking mode while a handler has it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "base/uuid.h"
#include "os/os.h"
#include "store/postgres/outbox/outbox.h"
#include "store/reaction.h"

typedef struct reaction {
  trilha_reaction_store port; /* first */
  trilha_pg_store *s;         /* for its target */
  trilha_pg_connection c;     /* not from a pool: the handler's own SQL runs on it, for as long as that takes */
  PGresult *found;            /* behind a pooler: the last answer to reaction_found; NULL: none yet */
  int socket;                 /* duplicate of the connection's while an abandonable transaction is open; else -1 */
  bool has_standby;           /* a synchronous one, when the transaction began */
  pid_t pid;
  char schema[TRILHA_OUTBOX_SCHEMA_BYTES_MAX + 1];
  char prefix[TRILHA_OUTBOX_PREFIX_SIZE];
} reaction;

static reaction *of(trilha_reaction_store *store) {
  return (reaction *)(void *)store;
}

static PGconn *connection(const reaction *r) {
  return r->c.pg;
}

static void close_reaction(trilha_reaction_store *store) {
  reaction *r = of(store);
  if (r->pid != getpid()) return; /* a child's farewell would end the parent's session */
  trilha_pg_clear(&r->found);
  trilha_pg_disconnect(&r->c);
  trilha_pg_close(r->s);
  free(r);
}

static trilha_status answered(const reaction *r, const PGresult *result, trilha_pg_reach *ret_reach,
                              trilha_error *err) {
  ExecStatusType said = PQresultStatus(result);
  *ret_reach = TRILHA_PG_ANSWERED;
  if (said == PGRES_COMMAND_OK || said == PGRES_TUPLES_OK) return TRILHA_OK;
  if (result != NULL && PQstatus(connection(r)) == CONNECTION_OK) return trilha_pg_failure(result, err);
  *ret_reach = TRILHA_PG_LOST;
  return trilha_pg_lost(connection(r), r->s->target->password, TRILHA_UNAVAILABLE, "STORE_UNREACHABLE", err);
}

static trilha_status run(reaction *r, const char *sql, trilha_error *err) {
  trilha_pg_reach reach;
  TRILHA_PG_RESULT_SCOPED *result = PQexec(connection(r), sql);
  return answered(r, result, &reach, err);
}

/* --- beginning --------------------------------------------------------------------------------------------------- */

static void add_scope(trilha_pg_parameters *p, const reaction *r, const trilha_scope *s, trilha_deadline deadline) {
  const trilha_text texts[] = {trilha_text_of(r->port.settings),
                               s->tenant_id,
                               s->company_id,
                               s->correlation_id,
                               s->causation_id,
                               s->traceparent,
                               s->credential};
  int64_t left = trilha_deadline_left_ms(deadline, INT32_MAX);
  trilha_pg_add_i64(p, left > 0 ? left : 1); /* 0 would be no time-out */
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
    trilha_pg_add_text(p, texts[i].data == NULL ? TRILHA_TEXT("") : texts[i]);
}

/* BEGIN, the scope, the question to the inbox and any check of the source, in one round trip. */
static trilha_status open_and_ask(reaction *r, const trilha_scope *scope, const trilha_pg_step *question,
                                  const trilha_pg_step *check, trilha_deadline deadline,
                                  trilha_inbox_answer *ret_answer, trilha_error *err) {
  enum { FOUND = 1, STEPS_MAX = 5 };
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_PARAMETERS_SCOPED names;
  trilha_pg_step steps[STEPS_MAX] = {{.sql = trilha_sql_postgres_transaction_begin_write}};
  PGresult *results[STEPS_MAX];
  size_t count = 1;
  trilha_pg_reach reach;
  trilha_pg_parameters_init(&p);
  trilha_pg_parameters_init(&names);
  uint64_t generation = r->c.generation;
  trilha_status status = trilha_pg_connect(r->s->target, &r->c, deadline, err);
  if (status != TRILHA_OK) return status;
  if (r->c.generation != generation) trilha_pg_clear(&r->found);
  if (r->c.pooled) {
    trilha_pg_add_text(&names, r->found == NULL ? (trilha_text){0} : trilha_pg_get_text(r->found, 0, 0));
    steps[count++] = (trilha_pg_step){.sql = trilha_sql_postgres_outbox_reaction_found, .parameters = &names};
  }
  add_scope(&p, r, scope, deadline);
  steps[count++] = (trilha_pg_step){.sql = trilha_sql_postgres_outbox_reaction_scope, .parameters = &p};
  const size_t asked = count;
  steps[count++] = *question;
  if (check->sql != NULL) steps[count++] = *check;
  if (PQsetnonblocking(connection(r), 1) != 0) return trilha_error_no_memory(err);
  status = trilha_pg_run(&r->c, steps, count, deadline, results, &reach, err);
  if (status == TRILHA_OK) r->has_standby = trilha_pg_get_bool(results[asked - 1], 0, 0);
  if (status == TRILHA_OK) status = trilha_pg_inbox_answer(results[asked], ret_answer, err);
  if (status == TRILHA_OK && r->c.pooled) {
    trilha_pg_clear(&r->found);
    r->found = results[FOUND];
    results[FOUND] = NULL;
  }
  for (size_t i = 0; i < count; i++) trilha_pg_clear(&results[i]);
  if (status == TRILHA_OK && PQsetnonblocking(connection(r), 0) != 0) status = trilha_error_no_memory(err);
  if (status != TRILHA_OK && PQtransactionStatus(connection(r)) != PQTRANS_IDLE) {
    trilha_pg_disconnect(&r->c);
    r->port.closed++;
  }
  return status;
}

static void add_source(trilha_pg_parameters *p, const trilha_inbox_message *messages, size_t count,
                       trilha_text source) {
  trilha_pg_add_text(p, messages->tenant_id);
  trilha_pg_add_text(p, messages->consumer);
  trilha_pg_array_begin(p, TRILHA_PG_UUID, count);
  for (size_t i = 0; i < count; i++) {
    unsigned char id[16] = {0};
    (void)trilha_uuid_parse(messages[i].message_id, id); /* the question has checked it */
    trilha_pg_element_uuid(p, id);
  }
  trilha_pg_array_end(p);
  trilha_pg_add_text(p, source);
}

static trilha_status begin(trilha_reaction_store *store, const trilha_inbox_message *messages, size_t count,
                           trilha_text source, const trilha_scope *scope, trilha_deadline deadline,
                           trilha_inbox_outcome *ret_outcome, trilha_error *err) {
  reaction *r = of(store);
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_BUFFER_SCOPED sql;
  TRILHA_PG_PARAMETERS_SCOPED check_p;
  TRILHA_BUFFER_SCOPED check_sql = {0};
  trilha_pg_step question = {.parameters = &p};
  trilha_pg_step check = {.parameters = &check_p, .made_from = trilha_sql_postgres_outbox_reaction_check_source};
  trilha_inbox_answer answer = {0};
  trilha_error own = {0}; /* its SQLSTATE is looked at, so there has to be one */
  trilha_pg_parameters_init(&p);
  trilha_pg_parameters_init(&check_p);
  trilha_buffer_init(&sql, 0);
  trilha_status status = trilha_pg_outbox_check_process(r->pid, err);
  if (status == TRILHA_OK) status = trilha_pg_inbox_question(&p, messages, count, &question.made_from, err);
  if (status == TRILHA_OK) trilha_outbox_sql(&sql, question.made_from, r->prefix);
  if (status == TRILHA_OK) status = trilha_buffer_check(&sql, err);
  if (status == TRILHA_OK && source.data != NULL) {
    add_source(&check_p, messages, count, source);
    trilha_outbox_sql(&check_sql, check.made_from, r->prefix);
    status = trilha_buffer_check(&check_sql, err);
  }
  if (status != TRILHA_OK) return status;
  question.sql = sql.data;
  check.sql = check_sql.data;
  status = open_and_ask(r, scope, &question, &check, deadline, &answer, &own);
  if (strcmp(own.sqlstate, "26000") == 0) { /* the last handler deallocated our statements with its own */
    trilha_error_clear(&own);
    status = open_and_ask(r, scope, &question, &check, deadline, &answer, &own);
  }
  free(answer.result);
  if (trilha_pg_outbox_explain(status, r->schema, &own) != TRILHA_OK) return trilha_error_copy(err, &own);
  store->postgres = connection(r);
  if (store->abandonable) r->socket = trilha_os_socket_duplicate(PQsocket(store->postgres));
  *ret_outcome = answer.outcome;
  return TRILHA_OK;
}

static trilha_status finish(trilha_reaction_store *store, const trilha_inbox_message *message, trilha_text result,
                            trilha_error *err) {
  reaction *r = of(store);
  return trilha_postgres_inbox_finish(connection(r), r->schema, message, result, err);
}

/* --- ending ------------------------------------------------------------------------------------------------------- */

static bool put(PGconn *pg, const char *sql, int count, const char *const *values) {
  return PQsendQueryParams(pg, sql, count, NULL, values, NULL, NULL, 0) == 1;
}

/* Of the pipeline's next statement. */
static PGresult *take_result(PGconn *pg) {
  PGresult *result = PQgetResult(pg);
  if (result != NULL) PQclear(PQgetResult(pg)); /* the NULL that ends it */
  return result;
}

/* A pooler gives its session away when the server says that no transaction is open, and ends one whose client leaves
 * before. So another transaction follows at once, for the clearing; and no Sync is sent, because none follows a commit
 * that is refused. Clearing before the commit would take scope and locks away from deferred triggers. */
static PGresult *end_pooled(PGconn *pg, const char *sql) {
  bool sent = PQenterPipelineMode(pg) == 1 && put(pg, sql, 0, NULL) && PQsendFlushRequest(pg) == 1 && PQflush(pg) == 0;
  return sent ? take_result(pg) : NULL;
}

/* After end_pooled(). What fails leaves the transaction open: do not roll it back, the session would go to others. */
static bool clear_pooled(const reaction *r) {
  PGconn *pg = connection(r);
  const char *found[] = {PQgetvalue(r->found, 0, 0), PQgetvalue(r->found, 0, 1)};
  static const ExecStatusType wanted[] = {PGRES_COMMAND_OK, PGRES_TUPLES_OK, PGRES_COMMAND_OK, PGRES_PIPELINE_SYNC};
  bool clean = put(pg, trilha_sql_postgres_outbox_reaction_clear_pooled, 0, NULL) &&
               put(pg, trilha_sql_postgres_outbox_reaction_restore, 2, found) &&
               put(pg, trilha_sql_postgres_transaction_commit, 0, NULL) && PQpipelineSync(pg) == 1;
  for (size_t i = 0; clean && i < sizeof wanted / sizeof wanted[0]; i++) {
    TRILHA_PG_RESULT_SCOPED *result = take_result(pg);
    clean = PQresultStatus(result) == wanted[i];
  }
  return clean && PQexitPipelineMode(pg) == 1;
}

static bool clear_own(reaction *r) {
  return PQtransactionStatus(connection(r)) == PQTRANS_IDLE && PQpipelineStatus(connection(r)) == PQ_PIPELINE_OFF &&
         run(r, trilha_sql_postgres_outbox_reaction_clear, NULL) == TRILHA_OK;
}

/* Settings, a role, locks and temporary tables that a handler left are not the next message's. What cannot be cleared
 * is closed. `ended`: the server did what end_transaction() asked. */
static void clear_session(reaction *r, bool ended) {
  trilha_pg_connection *c = &r->c;
  r->port.postgres = NULL;
  if (r->socket >= 0) trilha_os_socket_close(r->socket);
  r->socket = -1;
  if (c->pg == NULL) return;
  if (PQstatus(c->pg) == CONNECTION_OK && (c->pooled ? ended && clear_pooled(r) : clear_own(r))) return;
  trilha_pg_disconnect(c);
  r->port.closed++;
}

static bool may_be_ended(const reaction *r) {
  PGTransactionStatusType stands = PQtransactionStatus(connection(r));
  return (stands == PQTRANS_INTRANS || stands == PQTRANS_INERROR) && PQpipelineStatus(connection(r)) == PQ_PIPELINE_OFF;
}

static PGresult *end_transaction(const reaction *r, bool commits) {
  if (r->c.pooled)
    return end_pooled(connection(r), commits ? trilha_sql_postgres_outbox_reaction_commit_pooled
                                             : trilha_sql_postgres_outbox_reaction_rollback_pooled);
  return PQexec(connection(r),
                commits ? trilha_sql_postgres_transaction_commit : trilha_sql_postgres_transaction_rollback);
}

static void abort_reaction(trilha_reaction_store *store) {
  reaction *r = of(store);
  TRILHA_PG_RESULT_SCOPED *result = may_be_ended(r) ? end_transaction(r, false) : NULL;
  clear_session(r, PQresultStatus(result) == PGRES_COMMAND_OK);
}

/* The server rolls back when its client is gone; statement_timeout ends a running statement. */
static void abandon(trilha_reaction_store *store) {
  if (of(store)->socket >= 0) trilha_os_socket_abort(of(store)->socket);
}

/* PostgreSQL answers the COMMIT of a failed transaction with success and the word ROLLBACK. */
static trilha_status judge_commit(const reaction *r, PGresult *result, trilha_error *err) {
  trilha_pg_reach reach;
  trilha_error own = {0};
  trilha_status status = answered(r, result, &reach, &own);
  if (status == TRILHA_OK && PQcmdStatus(result)[0] == 'R')
    return trilha_error_set(
        err, TRILHA_UNAVAILABLE, "REACTION_ROLLED_BACK",
        "the handler reported success, but one of its statements failed and aborted the transaction");
  if (status == TRILHA_OK && r->c.wait_cancelled) return trilha_pg_cancelled_wait(err);
  status = trilha_pg_after_commit(status, reach, &own);
  return status == TRILHA_OK ? TRILHA_OK : trilha_error_copy(err, &own);
}

static trilha_status commit(trilha_reaction_store *store, trilha_error *err) {
  reaction *r = of(store);
  bool ends = may_be_ended(r);
  /* The handler may have changed the settings. If this fails, so does the commit. */
  if (r->has_standby && ends) PQclear(PQexec(connection(r), trilha_sql_postgres_transaction_durable_again));
  TRILHA_PG_RESULT_SCOPED *result = ends ? end_transaction(r, true) : NULL;
  trilha_status status = TRILHA_OK;
  if (ends)
    status = judge_commit(r, result, err);
  else
    status = trilha_error_set(
        err, TRILHA_OUTCOME_UNKNOWN, "REACTION_TRANSACTION",
        "the handler ended its transaction, or left a statement running: leave COMMIT and ROLLBACK to Trilha");
  clear_session(r, PQresultStatus(result) == PGRES_COMMAND_OK);
  return status;
}

/* --- opening -------------------------------------------------------------------------------------------------------
 */

static const trilha_reaction_operations operations = {.close = close_reaction,
                                                      .begin = begin,
                                                      .finish = finish,
                                                      .commit = commit,
                                                      .abort = abort_reaction,
                                                      .abandon = abandon};

trilha_status trilha_postgres_reaction_open(const trilha_store_options *options, const char *schema,
                                            trilha_reaction_store **ret_store, trilha_error *err) {
  if (schema == NULL)
    return trilha_error_set(err, TRILHA_USAGE, "SCHEMA_MISSING",
                            "on PostgreSQL the inbox's schema is required: give the consumer's schema");
  reaction *r = calloc(1, sizeof *r);
  if (r == NULL) return trilha_error_no_memory(err);
  r->port.op = &operations;
  r->pid = getpid();
  r->socket = -1;
  snprintf(r->schema, sizeof r->schema, "%s", schema);
  trilha_pg_outbox_prefix(schema, r->prefix);
  trilha_status status = trilha_pg_open_bare(options, &r->s, err);
  if (status != TRILHA_OK) {
    free(r);
    return status;
  }
  *ret_store = &r->port;
  return TRILHA_OK;
}
