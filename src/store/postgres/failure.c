/* store/postgres: PostgreSQL's errors as Trilha's. */
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "postgres_internal.h"

typedef struct failure_kind {
  const char *sqlstate; /* five characters, or a class of two */
  trilha_status status;
  const char *code;
  const char *advice;
} failure_kind;

/* The first match counts, so exact states stand before their class. */
static const failure_kind kinds[] = {
    {"55P03", TRILHA_TIMEOUT, "STORE_BUSY", "another writer held the lock for too long"},
    {"57014", TRILHA_TIMEOUT, "STORE_TIMEOUT", NULL},
    {"25006", TRILHA_UNAVAILABLE, "STORE_READ_ONLY", "the server is a standby or in read-only mode"},
    {"25P03", TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE", "idle_in_transaction_session_timeout ended the session"},
    {"25P04", TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE", "transaction_timeout ended the session"},
    {"55006", TRILHA_UNAVAILABLE, "STORE_CONTENTION", NULL},
    {"72000", TRILHA_UNAVAILABLE, "STORE_CONTENTION", NULL},
    {"26000", TRILHA_UNAVAILABLE, "STORE_SESSION_CHANGED", "a connection pooler reassigned the session"},
    {"42P05", TRILHA_UNAVAILABLE, "STORE_SESSION_CHANGED", "a connection pooler supplied another client's session"},
    {"42501", TRILHA_DENIED, "STORE_DENIED", NULL},
    {"42P01", TRILHA_NOT_FOUND, "STORE_NOT_INITIALIZED", "run `trilha init`"},
    {"3F000", TRILHA_NOT_FOUND, "STORE_NOT_INITIALIZED", "run `trilha init`"},
    {"42883", TRILHA_CORRUPT, "STORE_ALTERED", "a function of the schema is missing"},
    {"42703", TRILHA_CORRUPT, "STORE_ALTERED", "a column of the schema is missing"},
    {"53100", TRILHA_UNAVAILABLE, "STORE_FULL", NULL},
    {"53300", TRILHA_UNAVAILABLE, "STORE_CONNECTIONS", NULL},
    {"3B001", TRILHA_USAGE, "SAVEPOINT_UNKNOWN", "the caller ended it with its own SQL"},
    {"3D000", TRILHA_UNAVAILABLE, "STORE_NO_DATABASE", NULL},
    {"08", TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE", NULL},
    {"57", TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE", NULL},
    {"53", TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE", NULL},
    {"58", TRILHA_UNAVAILABLE, "STORE_IO", NULL},
    {"40", TRILHA_UNAVAILABLE, "STORE_CONTENTION", NULL},
    {"28", TRILHA_DENIED, "STORE_DENIED", NULL},
    {"22", TRILHA_INVALID, "STORE_REFUSED", NULL},
    {"23", TRILHA_INVALID, "STORE_REFUSED", NULL},
    {"54", TRILHA_INVALID, "STORE_REFUSED", NULL},
    /* Raised by the functions of sql/postgres/outbox, in words without values. */
    {"TL001", TRILHA_INVALID, "MESSAGE_REFUSED", NULL},
    {"TL002", TRILHA_NOT_FOUND, "NO_ROUTE", NULL},
    {"TL004", TRILHA_NOT_FOUND, "DESTINATION_UNKNOWN", NULL},
    {"TL005", TRILHA_CONFLICT, "LANE_NOT_DEAD", NULL},
    {"TL006", TRILHA_NOT_FOUND, "MESSAGE_NOT_FOUND", NULL},
    {"TL007", TRILHA_NOT_FOUND, "NOT_ACCEPTED", NULL},
    {"TL008", TRILHA_CONFLICT, "RECONCILIATION_MISSING", NULL},
    {"TL009", TRILHA_CONFLICT, "MESSAGE_IN_FLIGHT", NULL},
    {"TL010", TRILHA_CONFLICT, "REVISION_CHANGED", NULL},
    {"TL011", TRILHA_CONFLICT, "MESSAGE_FINISHED", NULL},
    {"TL012", TRILHA_NOT_FOUND, "WORKER_NOT_FOUND", NULL},
    {"TL013", TRILHA_NOT_FOUND, "CREDENTIAL_UNKNOWN", NULL},
    {"TL014", TRILHA_NOT_FOUND, "GRANT_NOT_FOUND", NULL},
    {"TL015", TRILHA_CONFLICT, "PATH_HELD", NULL},
    {"TL016", TRILHA_CONFLICT, "PATH_HELD_BY_OTHER", NULL},
    {"TL017", TRILHA_INVALID, "IMPORT_TABLE", NULL},
    {"TL018", TRILHA_CONFLICT, "IMPORT_CLOSED", NULL},
    {"TL019", TRILHA_CONFLICT, "IMPORT_PATH", NULL},
    {"TL020", TRILHA_CONFLICT, "IMPORT_CHANGED", NULL},
    {"TL021", TRILHA_NOT_FOUND, "PATH_NOT_HELD", NULL},
    {"TL022", TRILHA_CONFLICT, "IMPORT_ORDER", NULL},
    {"TL030", TRILHA_CONFLICT, "RESTORE_IN_PROGRESS", NULL},
    {"TL031", TRILHA_UNAVAILABLE, "SEQUENCE_BEHIND", "a sequence is behind its table: see `trilha restore status`"},
    {"TL032", TRILHA_UNAVAILABLE, "SERVER_CHANGED", NULL},
    {"TL040", TRILHA_CONFLICT, "PARTITION_OBSTACLE", NULL},
    {"TL064", TRILHA_CONFLICT, "ARCHIVE_OBSTACLE", NULL},
    {"TL065", TRILHA_CORRUPT, "ARCHIVE_EVENTS_LEFT_BEHIND", NULL},
    {"TL066", TRILHA_DENIED, "ARCHIVE_ROW_SECURITY", NULL},
    {"TL070", TRILHA_INVALID, "AUDIT_ACTION_INVALID", NULL},
    {"TL071", TRILHA_INVALID, "AUDIT_ENTRY_INVALID", NULL},
    {"TL072", TRILHA_NOT_FOUND, "STORE_NOT_INITIALIZED", NULL},
    {"TL080", TRILHA_USAGE, "RESET_NOT_CONFIRMED", NULL},
    {"TL081", TRILHA_CORRUPT, "STORE_ALTERED", NULL},
    {"XX", TRILHA_CORRUPT, "STORE_CORRUPT", NULL},
};

static const failure_kind *kind_of(const char *sqlstate) {
  for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
    if (strncmp(sqlstate, kinds[i].sqlstate, strlen(kinds[i].sqlstate)) == 0) return &kinds[i];
  return NULL;
}

static const char *field(const PGresult *result, int code) {
  const char *value = PQresultErrorField(result, code);
  return value == NULL ? "" : value;
}

/* These keys come from sequences, so a repeated one is no fault of the row. */
static bool is_sequence_behind(const PGresult *result) {
  const char *constraint = field(result, PG_DIAG_CONSTRAINT_NAME);
  return (strncmp(constraint, "event_log_", 10) == 0 && strstr(constraint, "_pkey") != NULL) ||
         strcmp(constraint, "outbox_sequence_behind_run_trilha_restore_acknowledge") == 0;
}

/* Messages are translated, and 0A000 has many causes. The name of the server's function tells them apart. */
static bool is_unsupported_in(const PGresult *result, const char *function) {
  return strcmp(field(result, PG_DIAG_SQLSTATE), "0A000") == 0 &&
         strcmp(field(result, PG_DIAG_SOURCE_FUNCTION), function) == 0;
}

static bool is_stale_plan(const PGresult *result) {
  return is_unsupported_in(result, "RevalidateCachedQuery");
}

bool trilha_pg_lost_statements(const PGresult *failed) {
  const char *sqlstate = field(failed, PG_DIAG_SQLSTATE);
  return strcmp(sqlstate, "26000") == 0 || strcmp(sqlstate, "42P05") == 0 || is_stale_plan(failed);
}

/* A standby refuses BEGIN READ WRITE as an invalid value of the setting transaction_read_only. */
bool trilha_pg_is_read_only(const PGresult *failed) {
  return strcmp(field(failed, PG_DIAG_SQLSTATE), "25006") == 0 || is_unsupported_in(failed, "call_bool_check_hook");
}

bool trilha_pg_is_refusal(const trilha_error *error) {
  static const char *const refusals[] = {"42501", "42883", "55000", "0A000", "P0001"};
  for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++)
    if (strcmp(error->sqlstate, refusals[i]) == 0) return strcmp(error->code, "STORE_READ_ONLY") != 0;
  return false;
}

/* The warning has no SQLSTATE of its own. Its text counts too, for a proxy that drops the function's name. */
bool trilha_pg_is_cancelled_wait(const PGresult *notice) {
  return strcmp(field(notice, PG_DIAG_SOURCE_FUNCTION), "SyncRepWaitForLSN") == 0 ||
         strstr(field(notice, PG_DIAG_MESSAGE_PRIMARY), "wait for synchronous replication") != NULL;
}

trilha_status trilha_pg_cancelled_wait(trilha_error *err) {
  return trilha_error_set(err, TRILHA_OUTCOME_UNKNOWN, "STORE_COMMIT_UNKNOWN",
                          "the primary committed, but its wait for the synchronous standby was cancelled, so a "
                          "failover may lose the change: check the standby, then repeat the call");
}

/* DETAIL and HINT are never shown: they repeat rows and keys. A data exception's own message repeats the value. */
static void tell(const PGresult *result, const failure_kind *kind, const char *sqlstate, trilha_error *err) {
  trilha_status status = kind == NULL ? TRILHA_INTERNAL : kind->status;
  const char *code = kind == NULL ? "STORE_FAILED" : kind->code;
  const char *advice = kind == NULL || kind->advice == NULL ? "" : kind->advice;
  const char *gap = *advice == '\0' ? "" : "; ";
  if (strncmp(sqlstate, "22", 2) == 0) {
    const char *column = field(result, PG_DIAG_COLUMN_NAME);
    trilha_error_set(err, status, code, "PostgreSQL refused a value%s%s (SQLSTATE %s)", *column ? " of column " : "",
                     column, sqlstate);
  } else {
    trilha_error_set(err, status, code, "PostgreSQL: %s%s%s (SQLSTATE %s)", field(result, PG_DIAG_MESSAGE_PRIMARY), gap,
                     advice, sqlstate);
  }
}

/* An error that ends the session is an outage unless its SQLSTATE says more. Proxies send XX000 for their own. */
static const failure_kind *classify(const PGresult *result, const char *sqlstate) {
  static const failure_kind session_ended = {"", TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE", NULL};
  static const failure_kind stale_plan = {"", TRILHA_UNAVAILABLE, "STORE_SESSION_CHANGED",
                                          "the schema changed under a prepared statement"};
  if (is_stale_plan(result)) return &stale_plan;
  const failure_kind *kind = kind_of(trilha_pg_is_read_only(result) ? "25006" : sqlstate);
  if (kind != NULL && strcmp(sqlstate, "XX000") != 0) return kind;
  const char *severity = field(result, PG_DIAG_SEVERITY_NONLOCALIZED);
  if (*severity == '\0') severity = field(result, PG_DIAG_SEVERITY);
  return strcmp(severity, "FATAL") == 0 || strcmp(severity, "PANIC") == 0 ? &session_ended : kind;
}

trilha_status trilha_pg_failure(const PGresult *result, trilha_error *err) {
  const char *sqlstate = field(result, PG_DIAG_SQLSTATE);
  if (*sqlstate == '\0') /* libpq's own: the connection broke, or it ran out of memory */
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE", "the connection to PostgreSQL was lost");
  const failure_kind *kind = is_sequence_behind(result) ? kind_of("TL031") : classify(result, sqlstate);
  trilha_status status = kind == NULL ? TRILHA_INTERNAL : kind->status;
  if (err != NULL && err->status == TRILHA_OK) {
    tell(result, kind, sqlstate, err);
    snprintf(err->sqlstate, sizeof err->sqlstate, "%s", sqlstate);
  }
  return status;
}

/* Every occurrence becomes "***". The URL was checked, so libpq has no reason to repeat the password; this is the
 * second fence. */
static void mask(char *text, const char *secret) {
  size_t size = secret == NULL ? 0 : strlen(secret);
  if (size < 3) return; /* masking every "a" would tell more than it hides */
  for (char *at = strstr(text, secret); at != NULL; at = strstr(at, secret)) {
    memmove(at + 3, at + size, strlen(at + size) + 1);
    memcpy(at, "***", 3);
    at += 3;
  }
}

static void join_lines(char *text) {
  size_t size = strlen(text);
  while (size > 0 && (text[size - 1] == '\n' || text[size - 1] == ' ')) text[--size] = '\0';
  for (size_t i = 0; i < size; i++)
    if (text[i] == '\n' || text[i] == '\t') text[i] = ' ';
}

trilha_status trilha_pg_lost(const PGconn *pg, const char *password, trilha_status status, const char *code,
                             trilha_error *err) {
  char text[TRILHA_ERROR_TEXT_MAX];
  snprintf(text, sizeof text, "%s", pg == NULL ? "out of memory" : PQerrorMessage(pg));
  text[trilha_utf8_boundary(text, strlen(text))] = '\0';
  join_lines(text);
  mask(text, password);
  size_t size = strlen(text);
  if (!trilha_utf8_valid(text, size)) /* a server that speaks another encoding */
    for (size_t i = 0; i < size; i++)
      if ((unsigned char)text[i] >= 0x80) text[i] = '?';
  return trilha_error_set(err, status, code, "PostgreSQL: %s", *text == '\0' ? "the connection was lost" : text);
}
