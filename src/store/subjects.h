/* store/subjects: the tables of subject keys and of grants to open sealed fields. Room: store (ports). Module header.
 *
 * The rules are in src/log/seal. An adapter runs the statements of the same name in its queries/subjects.sql;
 * parameters and columns are texts, and absent texts are NULL. */
#ifndef TRILHA_STORE_SUBJECTS_H
#define TRILHA_STORE_SUBJECTS_H

#include "store/store.h"

enum { TRILHA_SUBJECT_TEXTS_MAX = 6 }; /* parameters or columns of one statement */

/* A key row is subject_id, key_id, kid, wrapped, created_at, erased_at. A batch is a JSON array of
 * [subject_id, key_id, kid, wrapped]. */
typedef enum trilha_subject_query {
  TRILHA_KEYS_OF_SUBJECT,  /* subject_id -> key rows */
  TRILHA_KEYS_OF_SUBJECTS, /* JSON array of [subject_id] -> key rows */
  TRILHA_KEYS_STATE,       /* subject_id, key_id -> erasure epoch, that key's key_id or NULL, the state 'ledger_keys' */
  TRILHA_KEYS_STALE,       /* kid, after subject_id, limit -> live key rows wrapped by another root key, in order */
  TRILHA_KEYS_COUNT,       /* -> kid (NULL: erased), count; without the index key */
  TRILHA_KEY_STORE_BOUND,  /* -> id of the key store that this log uses, if any */
  TRILHA_GRANTS_LIST,      /* -> colonia, tipo, granted_by, reason, granted_at */
  TRILHA_LOG_APPENDABLE,   /* -> a row if this role may append events */
  TRILHA_KEYS_ERASED,      /* after subject_id, after key_id, limit -> erased key rows, in order */
  TRILHA_STATE_GET,        /* name -> value */
  TRILHA_ERASURE_CLOCK,    /* -> the database's time */
  TRILHA_TOMBSTONES_PRESENT, /* JSON array of [label, event_id] -> the label of each that the log has */
  TRILHA_LOG_SEQUENCE_AT,    /* time -> sequence number of the last event that was stored by then */
  TRILHA_LOG_NEWEST_SEALED,  /* count -> sequence number of the first sealed event among that many newest events */
  TRILHA_LEDGER_LINES,       /* first line number, limit -> line number, line */
  TRILHA_RESEALED_GET,  /* subject_id, key_id, event_id -> event_id, under_key, ciphertext of the value or else the key
                         */
  TRILHA_RESEALED_KEYS, /* JSON array of [label, subject_id, key_id] -> the label of each key that is kept */
  TRILHA_KEYS_BEGIN_CURRENT,  /* -> a row if the first key may have the current format */
  TRILHA_KEYS_LOGGED,         /* -> a row if the server may log the parameters of statements */
  TRILHA_RESEALED_KEYS_COUNT, /* -> the number of kept keys */
  /* The rest write, each in one durable transaction. */
  TRILHA_KEYS_ENSURE, /* batch -> the key rows of its subjects; a given key is stored if none was live */
  TRILHA_KEYS_REWRAP, /* batch: replaces kid and wrapped, except in erased rows */
  /* JSON array of [subject_id, key_id, erased_at], new epoch, keep. Unless `keep` is NULL the keys move to the resealed
   * values; if it is, the subjects' resealed values are deleted. A row's erased_at only moves forward. */
  TRILHA_KEYS_ERASE,
  TRILHA_STATE_PUT,      /* name, value */
  TRILHA_ERASURES_AUDIT, /* JSON array of [subject_id, metadata], change_type, action, user */
  TRILHA_LEDGER_APPEND,  /* JSON array of lines */
  TRILHA_RESEALED_PUT,   /* subject_id, key_id, event_id, under_key, ciphertext */
  /* JSON array of [subject_id, key_id], log. Deletes the kept keys once each log among the states has called it. */
  TRILHA_RESEALED_KEYS_DROP,
  TRILHA_STATE_ADD,          /* name, value; an existing one stays */
  TRILHA_KEY_STORE_BIND,     /* id -> as TRILHA_KEY_STORE_BOUND; the first id stays */
  TRILHA_GRANT_PUT,          /* colonia, tipo, user, reason */
  TRILHA_GRANT_DELETE,       /* colonia, tipo */
  TRILHA_KEYS_EXPIRE_CACHES, /* new epoch */
  TRILHA_SUBJECT_QUERIES
} trilha_subject_query;

static inline bool trilha_subject_query_writes(trilha_subject_query query) {
  return query >= TRILHA_KEYS_ENSURE;
}

/* Called for each row; texts live for the call. It must not use the store. Rows of a call that fails are void. */
typedef trilha_status (*trilha_subject_row_visit)(void *user, const trilha_text *columns, trilha_error *err);

typedef struct trilha_subject_call {
  trilha_subject_query query;
  trilha_text parameters[TRILHA_SUBJECT_TEXTS_MAX];
  size_t parameter_count;
  const trilha_audit_row *audit; /* of a query that writes: stored in its transaction; may be NULL */
  trilha_subject_row_visit visit;
  void *user;
} trilha_subject_call;

#endif
