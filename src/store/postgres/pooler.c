/* store/postgres/pooler: tells a pooler in session mode from one in transaction mode, which the protocol does not.
 *
 * A session that changes between transactions, or that serves two clients, proves transaction mode. Seeing neither
 * proves nothing. The proof of session mode is a notification that reaches an idle connection: in transaction mode an
 * idle client has no session. When in doubt the answer is transaction mode, which works behind both. */
#include <string.h>

#include "postgres_internal.h"

enum { TEST_MS = 1000 }; /* a full pool keeps the second connection waiting */

typedef enum pool_mode { MODE_UNKNOWN, MODE_TRANSACTION, MODE_SESSION } pool_mode;

/* Runs a query about the channel that is named after the backend `pid`. Returns the number in its first column, 0 for
 * a command, or -1 after a failure. */
static int64_t ask(trilha_pg_connection *c, const char *query, int64_t pid, trilha_deadline deadline) {
  const char *mark = strstr(query, "PID");
  TRILHA_BUFFER_SCOPED sql = {0};
  TRILHA_PG_RESULT_SCOPED *result = NULL;
  trilha_pg_reach reach;
  if (mark == NULL)
    trilha_buffer_add_string(&sql, query);
  else
    trilha_buffer_add_format(&sql, "%.*s%lld%s", (int)(mark - query), query, (long long)pid, mark + strlen("PID"));
  const trilha_pg_step step = {.sql = sql.data, .once = true};
  if (c->pg == NULL || sql.failed != TRILHA_OK) return -1;
  if (trilha_pg_run(c, &step, 1, deadline, &result, &reach, NULL) != TRILHA_OK) return -1;
  return PQntuples(result) == 0 ? 0 : trilha_pg_get_i64(result, 0, 0);
}

static bool receives_notification(PGconn *pg, trilha_deadline deadline) {
  while (trilha_pg_wait_socket(pg, false, deadline) && PQconsumeInput(pg) == 1) {
    PGnotify *note = PQnotifies(pg);
    if (note == NULL) continue;
    PQfreemem(note);
    return true;
  }
  return false;
}

static pool_mode test_notification(trilha_pg_connection *c, trilha_pg_connection *other, trilha_deadline deadline) {
  const int64_t pid = c->server.backend_pid;
  if (ask(c, trilha_sql_postgres_pooler_listen, pid, deadline) < 0) return MODE_UNKNOWN;
  trilha_deadline soon = trilha_deadline_earlier(deadline, trilha_deadline_in_ms(TEST_MS));
  bool sent = ask(other, trilha_sql_postgres_pooler_notify, pid, soon) >= 0;
  bool kept =
      sent && receives_notification(c->pg, soon) && ask(c, trilha_sql_postgres_pooler_listening, pid, deadline) == pid;
  if (ask(c, trilha_sql_postgres_pooler_unlisten, pid, deadline) < 0 || !sent) return MODE_UNKNOWN;
  return kept ? MODE_SESSION : MODE_TRANSACTION;
}

/* The cheap tests come first: in transaction mode LISTEN could stay behind in a session that others use. */
static pool_mode test_mode(const trilha_pg_target *target, trilha_pg_connection *c, trilha_pg_connection *other,
                           trilha_deadline deadline) {
  const int64_t pid = c->server.backend_pid;
  int64_t again = ask(c, trilha_sql_postgres_pooler_backend, pid, deadline);
  if (again != pid) return again < 0 ? MODE_UNKNOWN : MODE_TRANSACTION;
  bool silent = false;
  trilha_deadline soon = trilha_deadline_earlier(deadline, trilha_deadline_in_ms(TEST_MS));
  if (trilha_pg_handshake(target, &c->server.endpoint, "any", other, soon, &silent, NULL) != TRILHA_OK ||
      trilha_pg_greet(other, soon, NULL) != TRILHA_OK)
    return MODE_UNKNOWN;
  if (other->server.backend_pid == pid) return MODE_TRANSACTION;
  again = ask(c, trilha_sql_postgres_pooler_backend, pid, deadline);
  if (again != pid) return again < 0 ? MODE_UNKNOWN : MODE_TRANSACTION;
  return test_notification(c, other, deadline);
}

bool trilha_pg_keeps_session(trilha_pg_target *target, trilha_pg_connection *c, trilha_deadline deadline) {
  if (!target->detects_session_pooling || c->server.read_only || atomic_load(&target->seen_transaction_pooler))
    return false;
  trilha_pg_connection other = {0};
  pool_mode mode = test_mode(target, c, &other, deadline);
  trilha_pg_disconnect(&other);
  if (mode == MODE_TRANSACTION) atomic_store(&target->seen_transaction_pooler, true);
  return mode == MODE_SESSION;
}
